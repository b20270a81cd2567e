//! Rules for what leaders know about their followers.

use crate::model::{Micros, Role};
use crate::replay::State;
use crate::table::Table;

use super::{Act, Context, Rule};
use crate::messages::{Message, Method, Way};

/// A leader that has to send a snapshot does so within this time.
const SNAPSHOT_LIMIT: Micros = 1_500_000;

/// The keys are a leader and one of its followers.
#[derive(Default)]
pub(super) struct Progress {
    /// Since when the follower has needed a snapshot and has not been sent one, and at which event.
    starving: Table<(usize, usize), (Micros, usize)>,
    /// When the leader's indexes for the follower last changed.
    changed: Table<(usize, usize), Micros>,
    /// The term in which the follower last acknowledged a snapshot, and its last index.
    installed: Table<(usize, usize), (u64, u64)>,
}

impl Progress {
    pub(super) fn state(&mut self, context: &mut Context, old: &State) {
        let (server, new) = (context.server, context.memory());
        if new.role != Role::Leader {
            return;
        }
        let elected = new.is_elected_since(old);
        for &(follower, next, matched) in &new.followers {
            let pair = (server, follower);
            let before = old.followers.iter().find(|(peer, ..)| *peer == follower && !elected);
            if before != Some(&(follower, next, matched)) {
                self.changed.insert(pair, context.at);
            }
            if elected {
                begins(context, old, (follower, next, matched));
            } else if let Some(&(_, _, before)) = before {
                moves(context, before, (follower, next, matched));
            }
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let (server, memory, other) = (context.server, context.memory(), message.other);
        if let (Way::ReplyArrives, Some(term), Some((index, _))) =
            (message.way, message.request.term, message.request.snapshot)
        {
            self.installed.insert((server, other), (term, index));
        }
        if message.way != Way::RequestLeaves || memory.role != Role::Leader {
            return;
        }
        let follower = memory.followers.iter().find(|(follower, ..)| *follower == other);
        let Some(&(_, next, matched)) = follower else { return };
        let (pair, term, base) = ((server, other), memory.term, memory.base.0);
        if message.method == Method::Install {
            self.starving.remove(&pair);
        }
        if message.method != Method::Append {
            return;
        }
        // A leader need not send a snapshot to a follower that does not answer.
        let lately = context.at.saturating_sub(SNAPSHOT_LIMIT / 3)..context.at;
        let answers = context.past.answered(server, other, lately);
        if next <= base && base > 0 && answers {
            let now = (context.at, context.event);
            let (since, event) = *self.starving.or_insert(pair, now);
            if since + SNAPSHOT_LIMIT < context.at {
                let text = format!(
                    "S{server} leads T{term} but does not send its snapshot to S{other}, which lacks i{next}, although S{server}'s log begins after i{base}"
                );
                let place = (since, event, server);
                let found = context.report_at(place, Rule::Followers, Act::Request, None, text);
                if let Some((_, index)) =
                    self.installed.get(&pair).filter(|got| **got >= (term, next))
                {
                    found.act = Act::Progress;
                    found.text = format!(
                        "S{server} leaves nextIndex of S{other} at i{next}, although S{other} has acknowledged its snapshot up to i{index}"
                    );
                }
            }
        } else {
            self.starving.remove(&pair);
        }
        let (Some((prev, _)), Some(end)) = (message.request.prev, message.request.end()) else {
            return;
        };
        if message.request.term != Some(term) {
            return;
        }
        let settled = self.changed.get(&pair).is_none_or(|at| at + 1_000 < context.at);
        if end > prev && prev < matched && settled {
            let text = format!(
                "S{server} sends S{other} its log from i{} on, although S{other} has acknowledged everything up to i{matched}",
                prev + 1
            );
            context.report(Rule::Followers, Act::Request, Some(matched), text);
        }
    }
}

/// Checks what a new leader assumes about a follower.
fn begins(context: &mut Context, old: &State, (follower, next, matched): (usize, u64, u64)) {
    let (server, new) = (context.server, context.memory());
    let (term, last) = (new.term, new.last().0);
    if matched > 0 {
        let text = format!(
            "S{server} begins to lead T{term} and assumes that S{follower} has its log up to i{matched}, before it has acknowledged anything"
        );
        context.report(Rule::Followers, Act::Elected, Some(matched), text);
    } else if next > last + 1 || next <= old.last().0.min(last) {
        let text = format!(
            "S{server} begins to lead T{term} with nextIndex i{next} for S{follower}, but S{server}'s log ends at i{last}"
        );
        context.report(Rule::Followers, Act::Elected, Some(next), text);
    }
}

/// Checks what a leader knows about a follower whose match index was `before`.
fn moves(context: &mut Context, before: u64, (follower, next, matched): (usize, u64, u64)) {
    let (server, new) = (context.server, context.memory());
    let peer = &context.past.replay.servers[follower];
    let holds = new.term_at(matched).is_none_or(|term| {
        // It may have followed another leader since then.
        !context.run.shows(follower)
            || peer.memory.term != new.term
            || peer.memory.holds(matched, term)
            || peer.disk.as_ref().is_some_and(|disk| disk.holds(matched, term))
    });
    let text = if matched < before {
        format!("S{server} moves matchIndex of S{follower} back from i{before} to i{matched}")
    } else if !holds {
        if let (Some(own), Some(other)) = (new.term_at(matched), peer.memory.term_at(matched)) {
            format!(
                "S{server} assumes that S{follower} has T{own}:i{matched}, but S{follower} has T{other}:i{matched}"
            )
        } else {
            let (last, term) = peer.memory.last();
            format!(
                "S{server} assumes that S{follower} has its log up to i{matched}, but S{follower}'s log ends with T{term}:i{last}"
            )
        }
    } else if next <= matched {
        format!(
            "S{server} moves nextIndex of S{follower} back to i{next}, although S{follower} has acknowledged everything up to i{matched}"
        )
    } else {
        return;
    };
    context.report(Rule::Followers, Act::Progress, Some(matched.max(before)), text);
}
