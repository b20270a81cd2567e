//! The reports of Lab 5. They say only what the journal shows: the key and its shard, the move, the
//! groups that answered, and what the tester did in between. The hint follows from those facts.

mod answers;
mod configs;
mod waits;

use std::ops::RangeInclusive;
use std::time::Duration;

use labworld::text::seconds;
use shardapi::{ConfigNum, GroupId, Shard};

pub(crate) use self::answers::{
    answered_in_outage, no_snapshot, not_deleted, not_served_by_owner, value_from_elsewhere,
    violation, went_back,
};
pub(crate) use self::configs::{invented_config, not_published, old_config, two_configs};
pub(crate) use self::waits::{stuck_clerk, stuck_constructor, stuck_controller, stuck_in_store};
use crate::journal::{Event, EventKind, Journal, Journey};

/// How many events a report lists; the latest ones.
const MOST_EVENTS: usize = 5;

/// What happened to a key's shard during some period.
struct Background<'a> {
    journal: &'a Journal,
    key: &'a str,
    /// The latest move that had been proposed by the end of the period.
    journey: Option<Journey>,
    /// `true` if that move was not complete when the period began.
    is_during_move: bool,
    /// What happened in the period and during that move: to controllers, and to its two groups.
    events: Vec<&'a Event>,
}

impl<'a> Background<'a> {
    fn of(journal: &'a Journal, key: &'a str, period: RangeInclusive<Duration>) -> Background<'a> {
        let mut journeys = journal.journeys(Shard::of(key));
        journeys.retain(|journey| journey.proposed <= *period.end());
        let journey = journeys.pop();
        let is_during_move = journey
            .as_ref()
            .is_some_and(|journey| journey.published.is_none_or(|end| end >= *period.start()));

        let groups = journey.as_ref().map_or([GroupId::FIRST; 2], |it| [it.step.from, it.step.to]);
        // The cause may be anywhere in the move, even if the period begins later.
        let start = match &journey {
            Some(journey) if is_during_move => journey.proposed.min(*period.start()),
            _ => *period.start(),
        };
        let mut events = events_in(journal, start..=*period.end());
        events.retain(|event| match event.group {
            Some(group) => groups.contains(&group),
            None => event.kind != EventKind::Doubt,
        });
        Background { journal, key, journey, is_during_move, events }
    }

    /// Returns the group that owns the shard once its latest move is complete.
    fn destination(&self) -> GroupId {
        self.journey.as_ref().map_or(GroupId::FIRST, |journey| journey.step.to)
    }

    fn has(&self, kind: EventKind) -> bool {
        self.events.iter().any(|event| event.kind == kind)
    }

    /// Returns `true` if a server of the move's groups may have started from a snapshot since the
    /// move began. What it has forgotten then can show much later.
    fn may_have_restored(&self) -> bool {
        let Some(Journey { step, proposed, .. }) = &self.journey else {
            return self.has(EventKind::Restarted);
        };
        events_in(self.journal, *proposed..=Duration::MAX).iter().any(|event| {
            matches!(event.kind, EventKind::Restarted | EventKind::LeaderLost)
                && [Some(step.from), Some(step.to)].contains(&event.group)
        })
    }

    /// Returns the sentence that names the key, its shard and its move.
    fn whereabouts(&self) -> String {
        let key = self.key;
        let shard = Shard::of(key);
        let Some(Journey { step, num, proposed, published }) = &self.journey else {
            return format!("{key:?} is in {shard}, which has always been at {}.", GroupId::FIRST);
        };
        let route = format!("from {} to {} for {num}", step.from, step.to);
        let began = seconds(*proposed);
        match published {
            None => {
                format!("{key:?} is in {shard}, which has been moving {route} since {began} s.")
            }
            Some(end) => {
                let when = if self.is_during_move { "meanwhile" } else { "earlier" };
                format!(
                    "{key:?} is in {shard}, which {when} moved {route} ({began} to {} s).",
                    seconds(*end)
                )
            }
        }
    }

    /// Returns the sentences about the events of the period, and about rival controllers.
    fn circumstances(&self) -> String {
        format!("{}{}", self.rivals(), list_events(&self.events))
    }

    /// Returns a sentence if a proposal that has lost would have put the shard elsewhere.
    fn rivals(&self) -> String {
        let shard = Shard::of(self.key);
        for winner in self.journal.published.iter().rev().take(3) {
            let owner = winner.config.owner(shard);
            let mut proposals = self.journal.proposals_for(winner.config.num);
            if let Some(loser) = proposals
                .find(|it| it.config.owner(shard) != owner && self.has_called_groups(&it.by, it.at))
            {
                return format!(
                    "\nController {} had proposed another {}, with {shard} at {}; it lost, and called groups.",
                    loser.by,
                    loser.config.num,
                    loser.config.owner(shard),
                );
            }
        }
        String::new()
    }

    /// Returns `true` if a controller called a group in the call that it began at this moment.
    fn has_called_groups(&self, controller: &str, began: Duration) -> bool {
        let turn =
            self.journal.turns.iter().find(|it| it.controller == controller && it.from >= began);
        let end = turn.and_then(|turn| turn.to).unwrap_or(Duration::MAX);
        let contacts = self.journal.contacts_since(controller, began);
        contacts.iter().any(|contact| contact.at <= end && contact.group.is_some())
    }

    /// Adds to a hint what the events of the period suggest.
    fn hint(&self, first: &str) -> String {
        let mut clauses = vec![first];
        if !self.rivals().is_empty() {
            clauses.insert(0, ONE_WINNER);
        }
        if self.may_have_restored() {
            clauses.push(SNAPSHOTS);
        }
        clauses.join("; and ")
    }

    /// Like [`hint`](Self::hint), for a wrong answer. That may come from a new or an old leader.
    fn hint_for_answer(&self, first: &str) -> String {
        let hint = self.hint(first);
        if self.has(EventKind::Restarted) || self.has(EventKind::LeaderLost) {
            return format!("{hint}; and that gets and all steps of a move go through the log");
        }
        hint
    }
}

/// What to check if two controllers may both have believed that they had won.
const ONE_WINNER: &str = "that a controller moves shards only if its own proposal is the recorded \
    one: by a put at the version that it read, and after Maybe by reading again";

/// What to check if a group has restarted.
const SNAPSHOTS: &str = "that a snapshot has the status and the number of every shard, and \
    replaces the initial state completely";

/// What to check if a step may have been carried out twice, or late.
const REPEATED_STEP: &str = "what a freeze, install or delete does if its number is not higher \
    than the shard's: a repeated or old one must leave the keys and the status as they are";

fn events_in(journal: &Journal, period: RangeInclusive<Duration>) -> Vec<&Event> {
    journal.events.iter().filter(|event| period.contains(&event.at)).collect()
}

/// Returns a further line that lists events, or nothing if there are none.
fn list_events(events: &[&Event]) -> String {
    let mut events = events.to_vec();
    events.dedup_by_key(|event| &event.text);
    let left_out = events.len().saturating_sub(MOST_EVENTS);
    let listed: Vec<String> = events[left_out..]
        .iter()
        .map(|event| format!("{} ({} s)", event.text, seconds(event.at)))
        .collect();
    match (listed.is_empty(), left_out) {
        (true, _) => String::new(),
        (false, 0) => format!("\nIn that time: {}.", listed.join("; ")),
        (false, _) => {
            format!("\nIn that time, among other things: {}.", listed.join("; "))
        }
    }
}

/// Returns the events since the first proposal for a number.
fn events_of_change(journal: &Journal, num: ConfigNum) -> Vec<&Event> {
    let began = journal.proposals_for(num).next().map_or(Duration::ZERO, |proposal| proposal.at);
    events_in(journal, began..=Duration::MAX)
}
