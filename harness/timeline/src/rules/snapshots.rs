//! Rules for the snapshots of a server's own service, and for those of leaders (Figure 13).

use std::collections::BTreeMap;

use labrecord::Verdict;
use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::elections::check_term_is_kept;
use super::{Act, Context, Moment, Rule, SOON};
use crate::hints;
use crate::messages::{Message, Way};
use crate::model::{Event, EventKind, Micros};
use crate::replay::State;

/// A snapshot is saved within this time.
const SAVE_LIMIT: Micros = 100_000;

/// A snapshot that a service has handed over.
#[derive(Clone, Copy)]
struct Taken {
    when: Moment,
    index: LogIndex,
    /// Where the server's snapshot ended at that time; without a view, the highest that it can have been.
    previous: LogIndex,
}

#[derive(Default)]
pub(super) struct Snapshots {
    /// The snapshot that each server was given last, until it has saved it.
    unsaved: BTreeMap<ServerId, Taken>,
    /// Size of the snapshot on each server's disk.
    sizes: BTreeMap<ServerId, usize>,
    /// The last index of each snapshot that any service has handed over, and the entry that was applied there.
    ends: BTreeMap<LogIndex, Option<EntryId>>,
}

impl Snapshots {
    pub(super) fn forget(&mut self, server: ServerId) {
        self.unsaved.remove(&server);
    }

    pub(super) fn on_snapshot(
        &mut self,
        context: &Context,
        index: LogIndex,
        last: Option<EntryId>,
    ) {
        let previous = if context.has_view() {
            context.memory().snapshot().index
        } else {
            context.history().offered
        };
        self.unsaved.insert(context.server, Taken { when: context.now(), index, previous });
        self.ends.insert(index, last);
    }

    pub(super) fn one_ends_at(&self, index: LogIndex) -> bool {
        self.ends.contains_key(&index)
    }

    pub(super) fn on_message(&self, context: &mut Context, message: &Message) {
        let Some(last) = message.request.snapshot() else { return };
        match message.way {
            Way::ReplyLeaves if !context.has_view() => {
                check_install_is_saved(context, message, last.index);
            }
            Way::RequestLeaves if context.run_violated_safety() => self.check_label(context, last),
            _ => {}
        }
    }

    /// Checks the index and term with which a leader sends its snapshot.
    fn check_label(&self, context: &mut Context, label: EntryId) {
        // The snapshots of a student's service are not recorded.
        if self.ends.is_empty() || label.index.0 == 0 {
            return;
        }
        let (act, but) = match self.ends.get(&label.index) {
            None => (Act::Request, "no service has taken one that ends there".to_owned()),
            Some(Some(last)) if *last != label => {
                (Act::Snapshot, format!("that entry has {}", last.term))
            }
            Some(_) => return,
        };
        let text = format!("{} sends a snapshot labelled {label}, but {but}", context.server);
        context.report(Rule::Compaction, act, text).index(label.index);
    }

    pub(super) fn on_state(&mut self, context: &mut Context, old: &State) {
        self.check_saved_within(context, SAVE_LIMIT);
        let server = context.server;
        let new = context.memory();
        if new.base == old.base {
            return;
        }
        let label @ EntryId { term, index } = new.snapshot();
        let last = new.last_entry().index;
        let old_last = old.last_entry().index;
        let just_got_one = context.history().got_snapshot.is_some_and(|at| at + SOON > context.at);
        let is_own = !just_got_one || self.unsaved.get(&server).is_some_and(|it| it.index == index);
        let (act, does) =
            if is_own { (Act::Snapshot, "takes") } else { (Act::Install, "installs") };
        let matches = old.entry(index) == Some(label);
        let conflict = old.entry(index).filter(|_| !matches);
        let keeps_rest = last > index && new.entry(index.next()) == old.entry(index.next());

        let mut wrong = index;
        let what = if index < old.snapshot().index {
            format!(
                "goes back to a snapshot up to {index}, but had one up to {}",
                old.snapshot().index
            )
        } else if let Some(EntryId { term: was, .. }) = conflict.filter(|_| is_own) {
            format!("takes a snapshot up to {index} and labels it {term}, but that entry has {was}")
        } else if let Some(own) = conflict.filter(|_| keeps_rest) {
            format!("installs a snapshot up to {label}, but keeps the entries after its own {own}")
        } else if matches && last < old_last {
            wrong = last.next();
            format!(
                "{does} a snapshot up to {index}, and also drops the entries after it, up to \
                 {old_last}"
            )
        } else if matches && last > old_last && is_own && !log_may_grow(context) {
            wrong = last;
            format!(
                "takes a snapshot up to {index}, and its log, which ended at {old_last}, now ends \
                 at {last}"
            )
        } else if new.commit() < index {
            format!("has a snapshot up to {index}, but commits only up to {}", new.commit())
        } else {
            return;
        };
        context.report(Rule::Compaction, act, format!("{server} {what}")).index(wrong);
    }

    /// Checks a save whose snapshot has this size, and `is_new` or the same as in the `old` one.
    pub(super) fn on_save(
        &mut self,
        context: &mut Context,
        old: Option<&State>,
        size: usize,
        is_new: bool,
    ) {
        let server = context.server;
        let old_size = self.sizes.insert(server, size).unwrap_or(0);
        if let Some(disk) = context.disk().filter(|_| context.has_view()) {
            check_disk(context, old.unwrap_or(&State::default()), disk, size, is_new);
            self.check_replacement(context, disk.snapshot().index, is_new);
        } else if is_new && !context.has_view() {
            // The tester's snapshots grow with their index.
            if (1..old_size).contains(&size) {
                self.check_replacement(context, LogIndex(0), is_new);
            }
            self.forget(server);
        }
        if old_size > 0 && size == 0 {
            let text = format!("{server} saves its state without the snapshot that it had saved");
            // This violation is not about a term.
            context
                .report(Rule::Persistence, Act::Save, text)
                .hint(hints::SNAPSHOT_SAVED)
                .term(Term(0));
        }
    }

    /// Checks a save after a service has handed over a snapshot. The saved log begins after `base`.
    fn check_replacement(&mut self, context: &mut Context, base: LogIndex, is_new: bool) {
        let server = context.server;
        let Some(&Taken { when, index, previous }) = self.unsaved.get(&server) else { return };
        if is_new && when.at + SOON > context.at && index <= previous {
            let text = format!(
                "{server} replaces its snapshot up to {previous} with an older one from its \
                 service, up to {index}"
            );
            context.report(Rule::Compaction, Act::Snapshot, text).index(index);
        }
        if is_new || index <= base.max(previous) {
            self.forget(server);
        }
    }

    /// Reports snapshots that were handed over and not saved within `limit`.
    pub(super) fn check_saved_within(&mut self, context: &mut Context, limit: Micros) {
        self.unsaved.retain(|&server, &mut Taken { when, index, previous }| {
            let mut context = context.of(server);
            // It may ignore a snapshot that is not newer than its own.
            if index <= previous || !context.is_up() {
                return false;
            }
            // Without a view, a save may be missed; so only a server that the failure names is accused.
            let is_named = context
                .run
                .verdict
                .as_ref()
                .is_some_and(|it| it.subject.servers.contains(&server.0));
            let is_certain = if context.has_view() { context.disk().is_some() } else { is_named };
            if context.at <= when.at + limit || !is_certain {
                return true;
            }
            let text = format!(
                "{server} is given a snapshot up to {index} by its service, but does not save it"
            );
            context.report_at(when, Rule::Compaction, Act::Snapshot, text).index(index);
            false
        });
    }
}

/// Checks what a save has changed on the disk.
fn check_disk(
    context: &mut Context,
    old: &State,
    disk: &State,
    size: usize,
    has_new_snapshot: bool,
) {
    let server = context.server;
    let term = disk.term();
    if old.last() == disk.last() {
        check_term_is_kept(context, old.term(), term);
    }
    if let Some(vote) = old.vote().filter(|_| old.term == disk.term && disk.vote.is_none())
        && has_new_snapshot
    {
        let text = format!(
            "{server} saves a snapshot, and would now restart without its vote for {vote} in \
             {term}: the vote is not saved with a snapshot, or not read with one"
        );
        context.report(Rule::Persistence, Act::Save, text).hint(hints::VOTE_SAVED);
    }
    let base = disk.snapshot().index;
    if base > old.snapshot().index && !context.may_be_new_snapshot(size, has_new_snapshot) {
        let text = format!(
            "{server} saves its log without the entries up to {base}, but not the snapshot that \
             includes them"
        );
        context.report(Rule::Compaction, Act::Save, text).index(base);
    }
}

fn saves_a_snapshot(event: &Event) -> bool {
    matches!(event.what, EventKind::Saved { snapshot: 1.., .. })
}

/// Reports a server that acknowledges a snapshot and delivers it to its service, but does not save it.
fn check_install_is_saved(context: &mut Context, message: &Message, index: LogIndex) {
    let Context { run, server, .. } = *context;
    // An earlier copy of the request may have been the one that it saved.
    if context.history().first_offers.get(&index) != Some(&message.came()) {
        return;
    }
    let later = &run.events[run.events.partition_point(|event| event.at < message.came())..];
    let own = || later.iter().filter(|event| event.server == Some(server.0));
    let delivers = |event: &&Event| matches!(event.what, EventKind::Installed { index: it, .. } if it == index.0);
    let mut life = own().take_while(|event| event.what != EventKind::Crashed);
    let Some(delivered) = life.find(delivers) else { return };

    let deadline = delivered.at.max(context.at) + SAVE_LIMIT;
    let mut in_time = own().take_while(|event| event.at <= deadline);
    let saves_it = |event: &Event| matches!(event.what, EventKind::Saved { snapshot, same, .. } if context.may_be_new_snapshot(snapshot, !same));
    if deadline > run.end || in_time.any(saves_it) {
        return;
    }
    // Empty snapshots cannot be told apart.
    if run.events.iter().any(saves_a_snapshot) {
        let text = format!(
            "{server} acknowledges a snapshot up to {index} and delivers it to its service, but \
             does not save it"
        );
        context.report(Rule::Compaction, Act::Save, text).index(index);
    }
}

fn log_may_grow(context: &Context) -> bool {
    context.just_received_entries()
        || context.is_accepting_command()
        || (context.memory().leads() && context.may_append_unrecorded())
}

/// Checks the first observed state of a server that has restarted.
pub(super) fn check_restart(context: &mut Context) {
    let new = context.memory();
    let base = new.snapshot().index;
    let first = LogIndex(new.applied.min(new.commit));
    if first < base {
        let what = if new.applied < base.0 { "applied" } else { "committed" };
        let text = format!(
            "{} starts with a snapshot up to {base} but considers {first} the last entry that it \
             has {what}",
            context.server
        );
        context.report(Rule::Compaction, Act::Restart, text).index(base);
    }
}

/// Reports the snapshot that a server has just got when it panics. The panic is often in another task.
pub(super) fn check_panic(context: &mut Context) -> Option<()> {
    let run = context.run;
    let verdict = run.verdict.as_ref().filter(|verdict| verdict.kind == Verdict::Panic)?;
    let server = ServerId(*verdict.subject.servers.first().filter(|it| **it < run.servers)?);
    let context = &mut context.of(server);
    let is_step = |what: &EventKind| {
        !matches!(what, EventKind::State(_) | EventKind::Log { .. } | EventKind::Link { .. })
    };
    let mut own = run.events.iter().enumerate().filter(|(_, event)| event.server == Some(server.0));
    let (event, last) = own.rfind(|(_, event)| event.at <= verdict.at && is_step(&event.what))?;
    let is_recent = |at: Micros| at + SOON > verdict.at;
    let (act, does) = match last.what {
        _ if !is_recent(last.at) => return None,
        EventKind::Started if own.any(|(_, event)| saves_a_snapshot(event)) => {
            (Act::Restart, "restarts with a snapshot")
        }
        EventKind::Saved { same: false, .. }
            if context.history().got_snapshot.is_some_and(is_recent) =>
        {
            (Act::Install, "saves its leader's snapshot")
        }
        EventKind::Snapshot { index } if context.has_view() && context.memory().applied < index => {
            (
                Act::Apply,
                "is given a snapshot of an entry that it has delivered but not counted as applied",
            )
        }
        EventKind::Snapshot { .. } => (Act::Snapshot, "is given a snapshot by its service"),
        _ => return None,
    };
    let text = format!("{server} {does}, and panics before it has applied anything more");
    context.report_at(Moment { at: last.at, event, server }, Rule::Compaction, act, text);
    Some(())
}
