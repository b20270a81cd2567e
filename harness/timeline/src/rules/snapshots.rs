//! Rules for the snapshots of a server's own service, and for those of leaders (Figure 13).

use labrecord::Verdict;

use crate::hints;
use crate::model::{EventKind, Micros, Role};
use crate::replay::State;
use crate::table::Table;

use super::{Act, Context, Rule, SOON};
use crate::messages::{Message, Way};

/// A snapshot is saved within this time.
const SAVE_LIMIT: Micros = 100_000;

/// A snapshot that a service has handed over.
#[derive(Clone, Copy)]
struct Taken {
    at: Micros,
    event: usize,
    index: u64,
    /// The log's base at that time; without a view, the highest that it can have been.
    base: u64,
}

#[derive(Default)]
pub(super) struct Snapshots {
    /// The snapshot that each server was given last, until it has saved it.
    taken: Table<usize, Taken>,
    /// Size of the snapshot on each server's disk.
    sizes: Table<usize, usize>,
    /// The last index of each snapshot that any service has handed over, and the term of that entry.
    ends: Table<u64, Option<u64>>,
}

impl Snapshots {
    pub(super) fn forget(&mut self, server: usize) {
        self.taken.remove(&server);
    }

    pub(super) fn taken(&mut self, context: &Context, index: u64, term: Option<u64>) {
        let Context { at, event, server, .. } = *context;
        let offered = context.past.offered.get(&server).filter(|_| !context.run.shows(server));
        let base = offered.copied().unwrap_or(context.memory().base.0);
        self.taken.insert(server, Taken { at, event, index, base });
        self.ends.insert(index, term);
    }

    pub(super) fn one_ends_at(&self, index: u64) -> bool {
        self.ends.contains_key(&index)
    }

    /// Checks the index and term with which a leader sends its snapshot.
    pub(super) fn message(&self, context: &mut Context, message: &Message) {
        if message.way == Way::ReplyLeaves && !context.run.shows(context.server) {
            acknowledges(context, message);
        }
        let Some((index, term)) = message.request.snapshot.filter(|_| context.is_unsafe()) else {
            return;
        };
        let (act, but) = match self.ends.get(&index) {
            // In Lab 4, the snapshots of services are not recorded.
            _ if message.way != Way::RequestLeaves || self.ends.is_empty() || index == 0 => return,
            None => (Act::Request, "no service has taken one that ends there".to_owned()),
            Some(Some(was)) if *was != term => (Act::Snapshot, format!("that entry has T{was}")),
            Some(_) => return,
        };
        let text =
            format!("S{} sends a snapshot labelled T{term}:i{index}, but {but}", message.server);
        context.report(Rule::Compaction, act, Some(index), text);
    }

    pub(super) fn state(&mut self, context: &mut Context, old: &State) {
        self.unsaved(context, SAVE_LIMIT);
        let (server, new) = (context.server, context.memory());
        if new.base == old.base {
            return;
        }
        let ((index, term), last, old_last) = (new.base, new.last().0, old.last().0);
        let installs = context.past.installs.get(&server).is_some_and(|at| at + SOON > context.at);
        let own = self.taken.get(&server).is_some_and(|taken| taken.index == index) || !installs;
        let was = old.term_at(index);
        let kept = last > index && new.term_at(index + 1) == old.term_at(index + 1);
        let mut wrong = index;
        let text = if index < old.base.0 {
            format!(
                "S{server} goes back to a snapshot up to i{index}, but had one up to i{}",
                old.base.0
            )
        } else if let Some(was) = was.filter(|was| own && *was != term) {
            format!(
                "S{server} takes a snapshot up to i{index} and labels it T{term}, but that entry has T{was}"
            )
        } else if let Some(was) = was.filter(|was| *was != term && kept) {
            format!(
                "S{server} installs a snapshot up to T{term}:i{index}, but keeps the entries after its own T{was}:i{index}"
            )
        } else if was == Some(term) && last < old_last {
            wrong = last + 1;
            let does = if own { "takes" } else { "installs" };
            format!(
                "S{server} {does} a snapshot up to i{index}, and also drops the entries after it, up to i{old_last}"
            )
        } else if was == Some(term) && last > old_last && own && !may_grow(context) {
            wrong = last;
            format!(
                "S{server} takes a snapshot up to i{index}, and its log, which ended at i{old_last}, now ends at i{last}"
            )
        } else if new.commit < index {
            format!(
                "S{server} has a snapshot up to i{index}, but commits only up to i{}",
                new.commit
            )
        } else {
            return;
        };
        let act = if own { Act::Snapshot } else { Act::Install };
        context.report(Rule::Compaction, act, Some(wrong), text);
    }

    /// Checks a save after which the state on the disk is known; `old` is the previous one.
    pub(super) fn saved(&mut self, context: &mut Context, old: Option<&State>, same: bool) {
        let server = context.server;
        let Some(disk) = &context.past.replay.servers[server].disk else { return };
        if let Some(old) = old.filter(|old| old.term > disk.term && old.last() == disk.last()) {
            let text = format!("S{server} goes back from T{} to T{}", old.term, disk.term);
            context.report(Rule::OnlyForward, Act::Term, None, text).term = disk.term;
        }
        if let Some(vote) = old.filter(|old| old.term == disk.term).and_then(|old| old.vote)
            && disk.vote.is_none()
            && !same
        {
            let text = format!(
                "S{server} saves a snapshot, and would now restart without its vote for S{vote} in T{}: the vote is not saved with a snapshot, or not read with one",
                disk.term
            );
            context.report(Rule::Persistence, Act::Save, None, text).hint(hints::VOTE_SAVED);
        }
        let base = disk.base.0;
        if base > old.map_or(0, |old| old.base.0) && same {
            let text = format!(
                "S{server} saves its log without the entries up to i{base}, but not the snapshot that includes them"
            );
            context.report(Rule::Compaction, Act::Save, Some(base), text);
        }
        self.replaces(context, base, same);
    }

    /// Checks a save after a service has handed over a snapshot. The saved log begins after `base`.
    fn replaces(&mut self, context: &mut Context, base: u64, same: bool) {
        let server = context.server;
        let Some(&Taken { at, index, base: before, .. }) = self.taken.get(&server) else { return };
        let soon = !same && at + SOON > context.at;
        if soon && index <= before {
            let text = format!(
                "S{server} replaces its snapshot up to i{before} with an older one from its service, up to i{index}"
            );
            context.report(Rule::Compaction, Act::Snapshot, Some(index), text);
        }
        if base >= index || index <= before || !same {
            self.forget(server);
        }
    }

    pub(super) fn resized(&mut self, context: &mut Context, size: usize, same: bool) {
        let server = context.server;
        let before = self.sizes.insert(server, size).unwrap_or(0);
        if !context.run.shows(server) && !same {
            // The tester's snapshots grow with their index.
            if (1..before).contains(&size) {
                self.replaces(context, 0, same);
            }
            self.forget(server);
        }
        if before > 0 && size == 0 {
            let text = format!("S{server} saves its state without the snapshot that it had saved");
            // This violation is not about a term.
            context
                .report(Rule::Persistence, Act::Save, None, text)
                .hint(hints::SNAPSHOT_SAVED)
                .term = 0;
        }
    }

    /// Reports snapshots that were handed over and not saved within `limit`.
    pub(super) fn unsaved(&mut self, context: &mut Context, limit: Micros) {
        self.taken.retain(|&server, &mut Taken { at, event, index, base }| {
            let peer = &context.past.replay.servers[server];
            let is_known = if context.run.shows(server) { peer.disk.is_some() } else { context.is_blamed(server) };
            let overdue = at + limit < context.at && is_known;
            if index > base && peer.up && overdue {
                let text = format!(
                    "S{server} is given a snapshot up to i{index} by its service, but does not save it"
                );
                let place = (at, event, server);
                context.report_at(place, Rule::Compaction, Act::Snapshot, Some(index), text);
            }
            index > base && peer.up && !overdue
        });
    }
}

/// Reports a server that acknowledges a snapshot and delivers it to its service, but does not save it.
fn acknowledges(context: &mut Context, message: &Message) -> Option<()> {
    let (run, server, (index, _)) = (context.run, context.server, message.request.snapshot?);
    // An earlier copy of the request may have been the one that it saved.
    let before = run.events.partition_point(|event| event.at < message.came);
    if context.past.first_offers.get(&(server, index)) != Some(&message.came) {
        return None;
    }
    let own = || run.events[before..].iter().filter(|event| event.server == Some(server));
    let mut life = own().take_while(|event| event.what != EventKind::Crashed);
    let delivered = life.find(
        |event| matches!(event.what, EventKind::Installed { index: own, .. } if own == index),
    )?;
    let until = delivered.at.max(context.at) + SAVE_LIMIT;
    let mut soon = own().take_while(|event| event.at <= until);
    let is_saved = soon.any(|event| matches!(event.what, EventKind::Saved { same: false, .. }));
    // Empty snapshots cannot be told apart.
    let is_visible =
        run.events.iter().any(|event| matches!(event.what, EventKind::Saved { snapshot: 1.., .. }));
    if !is_saved && is_visible && until <= run.end {
        let text = format!(
            "S{server} acknowledges a snapshot up to i{index} and delivers it to its service, but does not save it"
        );
        context.report(Rule::Compaction, Act::Save, Some(index), text);
    }
    Some(())
}

/// Returns `true` if a server's log may have grown at this instant. Commands that a service starts for clients are
/// not recorded, so a leader with clients may always have accepted one.
fn may_grow(context: &Context) -> bool {
    let leads = context.memory().role == Role::Leader;
    context.is_fed() || context.is_commanded() || (leads && context.may_append_unrecorded())
}

/// Checks the first observed state of a server that has restarted.
pub(super) fn restarts(context: &mut Context) {
    let (server, new) = (context.server, context.memory());
    let (base, first) = (new.base.0, new.applied.min(new.commit));
    if first < base {
        let what = if new.applied < base { "applied" } else { "committed" };
        let text = format!(
            "S{server} starts with a snapshot up to i{base} but considers i{first} the last entry that it has {what}"
        );
        context.report(Rule::Compaction, Act::Restart, Some(base), text);
    }
}

/// Reports the snapshot that a server has just got when it panics. The panic is often in another task.
pub(super) fn panics(context: &mut Context) -> Option<()> {
    let run = context.run;
    let verdict = run.verdict.as_ref().filter(|verdict| verdict.kind == Verdict::Panic)?;
    let server = *verdict.subject.servers.first()?;
    let mut own = run.events.iter().enumerate().filter(|(_, event)| event.server == Some(server));
    let (number, last) = own.rfind(|(_, event)| {
        event.at <= verdict.at
            && !matches!(
                event.what,
                EventKind::State(_) | EventKind::Log { .. } | EventKind::Link { .. }
            )
    })?;
    let is_recent = |at: &Micros| at + SOON > verdict.at;
    let (act, does) = match last.what {
        _ if !is_recent(&last.at) => return None,
        EventKind::Started
            if own
                .any(|(_, event)| matches!(event.what, EventKind::Saved { snapshot: 1.., .. })) =>
        {
            (Act::Restart, "restarts with a snapshot")
        }
        EventKind::Saved { same: false, .. }
            if context.past.installs.get(&server).is_some_and(is_recent) =>
        {
            (Act::Install, "saves its leader's snapshot")
        }
        EventKind::Snapshot { index }
            if run.shows(server) && context.past.replay.servers[server].memory.applied < index =>
        {
            (
                Act::Apply,
                "is given a snapshot of an entry that it has delivered but not counted as applied",
            )
        }
        EventKind::Snapshot { .. } => (Act::Snapshot, "is given a snapshot by its service"),
        _ => return None,
    };
    let text = format!("S{server} {does}, and panics before it has applied anything more");
    context.report_at((last.at, number, server), Rule::Compaction, act, None, text);
    Some(())
}
