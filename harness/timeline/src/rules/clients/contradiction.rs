//! The steps that made a history impossible: an operation executed twice, not at all, or answered too early.

use std::collections::BTreeSet;

use raftapi::{EntryId, LogIndex};

use crate::fields::entry_id;
use crate::hints;
use crate::messages::majority;
use crate::model::{Event, EventKind, Mark, Micros, Operation, seconds};

use super::super::{Act, SOON};
use super::{Answer, Clients};

/// A snapshot that replaces the state of a server's service.
#[derive(Clone, Copy)]
struct Restored {
    at: Micros,
    /// `Restart` or `Install`.
    act: Act,
    last: LogIndex,
}

impl Restored {
    fn describe(self, server: usize) -> String {
        let does = if self.act == Act::Restart { "starts from" } else { "installs" };
        format!("S{server} {does} a snapshot up to {}", self.last)
    }
}

impl<'a> Clients<'a> {
    /// Looks for the violation that explains why the history is not linearizable.
    pub(super) fn explain_contradiction(&mut self) {
        let marked = |mark| self.run.operations.iter().filter(move |op| op.mark == Some(mark));
        let Some(culprit) = marked(Mark::Culprit).next() else {
            let mut returned = self.run.operations.iter().filter(|op| op.to.is_some());
            if let Some(early) = returned.find(|op| self.is_answered_early(op)) {
                self.check_return(early);
                if self.found.is_empty() {
                    self.report_early_answer(early);
                }
            }
            return;
        };
        let mut missing: Vec<_> = marked(Mark::Missing).collect();
        let mut twice: Vec<_> = marked(Mark::Twice).collect();
        for operation in missing.iter().chain([&culprit]) {
            self.check_return(operation);
        }
        // A clerk that returns without a success explains everything.
        if self.found.iter().any(|found| found.act == Act::Return) {
            return;
        }
        let Some(answer) = self.answer(culprit) else { return };
        self.check_majority_was_heard(culprit, answer);
        if missing.is_empty() && twice.is_empty() && self.found.is_empty() {
            // A write that had returned, and is missing from the answer.
            let over = |op: &&Operation| op.to.is_some_and(|to| to <= culprit.from) && !op.reads;
            let against: Vec<&Operation> = marked(Mark::Against).collect();
            missing = against.into_iter().filter(over).collect();
            missing.truncate(usize::from(missing.len() == 1 && !shows(culprit, missing[0])));
            if missing.is_empty() {
                (missing, twice) = self.compare(culprit, answer);
            }
            if let Some(operation) = missing.first() {
                self.check_return(operation);
            }
            if !self.found.is_empty() {
                return;
            }
        }
        for operation in twice.iter().take(1) {
            if self.check_retry(operation).is_none() {
                self.explain_duplicate(operation, answer);
            }
        }
        if let Some(operation) = missing.first() {
            // If the answer lacks several writes, the oldest says the most.
            let lacking = self.compare(culprit, answer).0;
            let oldest = lacking.into_iter().find(|op| {
                let entry = self.committed(op)[0];
                !self.may_be_replaced(op, entry, culprit)
            });
            self.explain_missing_write(oldest.unwrap_or(operation), culprit, answer);
        }
        if self.found.is_empty() {
            let what = culprit.answer.clone().unwrap_or_else(|| "done".to_owned());
            let text = format!(
                "S{} answers “{}” of {} with {what}, which nothing explains",
                answer.server, culprit.call, culprit.client
            );
            self.report(answer.left, answer.server, Act::Answer, text).hint("");
        }
    }

    /// Compares the answer to a get with the log. Returns the writes since the last put that it lacks, and the earlier
    /// ones that it contains.
    fn compare(
        &self,
        get: &Operation,
        answer: Answer<'_>,
    ) -> (Vec<&'a Operation>, Vec<&'a Operation>) {
        let value = get.answer.as_deref().unwrap_or_default();
        let writes =
            self.run.operations.iter().filter(|op| op.key == get.key && op.from < answer.left);
        let is_over = |op: &Operation| op.to.is_some_and(|to| to <= get.from);
        // The entry of an empty put is not known.
        let is_reset = |op: &&Operation| {
            op.replaces && op.value.as_deref() == Some("\"\"") && op.from <= get.from
        };
        let reset = writes.clone().filter(is_reset).max_by_key(|op| op.from);
        let is_erased = |op: &Operation| {
            let first = self.committed(op).first().and_then(|entry| self.applied(*entry).next());
            first.zip(reset).is_some_and(|(it, reset)| it.at < reset.from && is_over(reset))
        };
        let erased = writes.clone().filter(|op| self.is_unique(op) && is_erased(op));
        let writes = writes.filter(|op| reset.is_none_or(|reset| op.from >= reset.from));
        let mut writes: Vec<_> =
            writes.filter(|op| !op.reads && !self.committed(op).is_empty()).collect();
        writes.sort_by_cached_key(|op| self.committed(op)[0]);
        let has = |op: &Operation| shows(get, op);
        let put = writes.iter().rposition(|op| op.replaces && (is_over(op) || has(op)));
        let mut missing = writes.split_off(put.unwrap_or(0));
        writes.extend(erased);
        writes.retain(|op| has(op) && self.committed(op).len() > 1);
        // Only the beginning of a long answer is recorded, which is where the first write belongs.
        if !value.ends_with('"') {
            missing.truncate(1);
            missing.retain(|op| op.value.as_ref().is_some_and(|value| value.ends_with('"')));
        }
        missing.retain(|op| writes.is_empty() && is_over(op) && !has(op));
        (missing, writes)
    }

    /// Reports an operation that returned although no server had answered it, or one had refused it.
    fn check_return(&mut self, operation: &Operation) {
        let (Some(to), Some(peer)) = (operation.to, self.peer(operation)) else { return };
        let Operation { client, call, .. } = operation;
        let text = match self.answer(operation).map(|answer| (answer, self.reply(answer.call))) {
            None => format!("{client} returns from “{call}”, which no server has answered"),
            Some((answer, Some(text))) if self.refusals.contains(text) || is_error(text) => {
                format!(
                    "{client} returns from “{call}”, which S{} has refused: {text}",
                    answer.server
                )
            }
            _ => return,
        };
        self.report(to, peer, Act::Return, text);
    }

    /// Reports an operation that a server answered without having heard from a majority.
    fn check_majority_was_heard(&mut self, operation: &Operation, answer: Answer<'_>) {
        if self.calls_of(operation).len() != 1 && !operation.reads {
            return; // the retry of a write that was done before
        }
        if !self.run.extensions.is_empty() {
            return; // it may hold a lease, or need a majority of fewer servers
        }
        let Answer { server, came, left, .. } = answer;
        // A retry may be answered from the entry of an earlier attempt.
        let attempts = self.calls_of(operation).into_iter().filter(|call| call.to == server);
        let came = attempts.filter_map(|call| call.request.arrived).min().unwrap_or(came);
        let others = self.run.calls.iter().filter(|call| {
            let back = call.reply.as_ref().and_then(|reply| reply.arrived);
            call.from == server
                && call.to < self.run.servers
                && call.request.sent >= came
                && back.is_some_and(|at| at <= left)
        });
        let heard: BTreeSet<usize> = others.map(|call| call.to).collect();
        if heard.len() + 1 >= majority(self.run) {
            return;
        }
        let text = format!(
            "S{server} answers “{}” of {} without having heard from a majority since the request \
             arrived: other servers may have committed more by then",
            operation.call, operation.client
        );
        let hint = if operation.reads { hints::READS } else { hints::ANSWERS };
        self.report(left, server, Act::Answer, text).hint(hint);
    }

    /// Returns the events at which servers applied this entry.
    fn applied(&self, entry: EntryId) -> impl DoubleEndedIterator<Item = &Event> {
        self.run.events.iter().filter(move |event| {
            matches!(event.what, EventKind::Applied { index, term, .. } if entry_id((index, term)) == entry)
        })
    }

    fn applied_by(&self, server: usize, entry: EntryId, until: Micros) -> Option<Micros> {
        let own = |event: &&Event| event.server == Some(server) && event.at <= until;
        self.applied(entry).rfind(own).map(|event| event.at)
    }

    fn committed(&self, operation: &Operation) -> Vec<EntryId> {
        // An earlier command may contain a short value by chance.
        let is_after_call = |event: &Event| event.at >= operation.from;
        entries(operation)
            .filter(|it| self.applied(*it).next().is_some_and(is_after_call))
            .collect()
    }

    /// Returns the last snapshot that includes this index and from which a server restored its state, before `until`.
    fn restored(&self, server: usize, index: LogIndex, until: Micros) -> Option<Restored> {
        let including =
            |at, act, last| (last >= index.0).then_some(Restored { at, act, last: LogIndex(last) });
        let mut applied = 0;
        // What it had applied when it saved its snapshot; the snapshot may end earlier.
        let mut saved = 0;
        let mut restart = None;
        let mut restored = None;
        let own = self.run.events.iter().filter(|event| event.server == Some(server));
        for event in own.take_while(|event| event.at <= until) {
            match event.what {
                EventKind::Saved { snapshot: 1.., same: false, ref disk, .. } => {
                    saved = disk.as_ref().and_then(|disk| disk.base).map_or(applied, |base| base.0);
                }
                EventKind::Started => {
                    restart = Some(event.at);
                    restored = including(event.at, Act::Restart, saved);
                }
                EventKind::Applied { index: next, .. } => {
                    applied = next;
                    // The first entry after a restart shows where the snapshot ends.
                    if let Some(at) = restart.take() {
                        restored = including(at, Act::Restart, next.saturating_sub(1));
                    }
                }
                EventKind::Installed { index: last, .. } => {
                    applied = last;
                    let is_own = restart.take().is_some_and(|at| event.at < at + SOON);
                    let act = if is_own { Act::Restart } else { Act::Install };
                    restored = including(event.at, act, last).or(restored);
                }
                _ => {}
            }
        }
        restored
    }

    /// Returns the first server that took a snapshot that ends with this entry, and when.
    fn taken_at(&self, index: LogIndex) -> Option<(Micros, usize)> {
        self.run.events.iter().find_map(|event| match &event.what {
            EventKind::State(change) if change.base.is_some_and(|base| base.0 == index.0) => {
                Some((event.at, event.server?))
            }
            _ => None,
        })
    }

    fn explain_duplicate(&mut self, operation: &Operation, answer: Answer<'_>) {
        let mut entries = self.committed(operation);
        entries.retain(|entry| self.applied(*entry).any(|event| event.at <= answer.left));
        let [first, .., second] = entries[..] else { return };
        let Answer { server, left, .. } = answer;
        let Operation { client, call, .. } = operation;
        // A snapshot is not to blame if the server has executed a later operation of that client since.
        let own = self.run.operations.iter().filter(|op| op.client == *client);
        let later = own.filter(|op| op.from > operation.from).flat_map(|op| self.committed(op));
        let before_second = later.map(|it| it.index).filter(|index| *index < second.index).max();
        if let Some(snapshot) = self.restored(server, first.index, left)
            && snapshot.last < second.index
            && before_second <= Some(snapshot.last)
        {
            let text = format!(
                "{}, which includes “{call}” of {client} as {first}, but executes it again as \
                 {second}",
                snapshot.describe(server)
            );
            self.report(snapshot.at, server, snapshot.act, text).index(second.index);
        } else if let Some(at) = self.applied_by(server, second, left) {
            let text = format!(
                "S{server} executes {second}, “{call}” of {client}, which it had executed as \
                 {first}"
            );
            self.report(at, server, Act::Execute, text).index(second.index).hint(hints::DUPLICATES);
        }
    }

    /// Returns `true` if the entries of a write can be recognized by its value.
    fn is_unique(&self, write: &Operation) -> bool {
        let same = self.run.operations.iter().filter(|op| op.value == write.value);
        write.value.as_ref().is_some_and(|value| value.len() > 2) && same.count() == 1
    }

    /// Returns `true` if a write was answered before any server had applied it.
    fn is_answered_early(&self, operation: &Operation) -> bool {
        let is_applied = |to: Micros| {
            let mut events = entries(operation).flat_map(|entry| self.applied(entry));
            events.any(|event| event.at <= to)
        };
        operation.to.is_some_and(|to| !is_applied(to))
            && self.is_unique(operation)
            // A service may encode values, so that no entry is recognized.
            && self.run.operations.iter().any(|op| !op.entries.is_empty())
    }

    fn report_early_answer(&mut self, operation: &Operation) {
        let Some(Answer { server, left, .. }) = self.answer(operation) else { return };
        let Operation { client, call, .. } = operation;
        let text = format!(
            "S{server} answers {client} that “{call}” is done, but no server has applied it"
        );
        self.report(left, server, Act::Answer, text);
    }

    /// Returns `true` if a put may have come between a write, which has this entry, and a get.
    fn may_be_replaced(&self, write: &Operation, entry: EntryId, get: &Operation) -> bool {
        let puts = self
            .run
            .operations
            .iter()
            .filter(|op| op.replaces && op.key == get.key && *op != write);
        let mut between = puts.filter(|put| {
            put.to.is_none_or(|to| to >= write.from) && get.to.is_none_or(|to| put.from <= to)
        });
        // The entry of an empty put is not known.
        between.any(|put| self.committed(put).first().is_none_or(|own| *own > entry))
    }

    /// Returns `true` if the answer to a get may be the value from just before this entry.
    fn may_be_stale(&self, entry: EntryId, get: &Operation, answer: Answer<'_>) -> bool {
        let is_whole = get.answer.as_ref().is_some_and(|value| value.ends_with('"'));
        let writes = self.run.operations.iter().filter(|op| !op.reads && op.key == get.key);
        let mut later = writes.filter(|op| {
            entries(op).next().is_some_and(|own| {
                own > entry && self.applied_by(answer.server, own, answer.left).is_some()
            })
        });
        !later.any(|op| !is_whole || shows(get, op))
    }

    /// Looks for the reason why the answer to a get lacks a write.
    fn explain_missing_write(
        &mut self,
        operation: &Operation,
        get: &Operation,
        answer: Answer<'_>,
    ) {
        if self.is_answered_early(operation) {
            return self.report_early_answer(operation);
        }
        let Operation { client, call, .. } = operation;
        let Some(&entry) = self.committed(operation).first() else { return };
        if self.may_be_replaced(operation, entry, get) {
            return;
        }
        let Answer { server, left, .. } = answer;
        let write = format!("“{call}” of {client}");
        let read = format!("“{}” of {}", get.call, get.client);
        if let Some(snapshot) = self.restored(server, entry.index, left) {
            let text =
                format!("{}, but lacks the effect of {entry}: {write}", snapshot.describe(server));
            self.report(snapshot.at, server, snapshot.act, text).index(entry.index);
            return;
        }
        let Some(at) = self.applied_by(server, entry, left) else {
            let text = format!(
                "S{server} answers {read} before it has applied {entry}, {write}, which had \
                 returned"
            );
            self.report(left, server, Act::Answer, text).index(entry.index).hint(hints::READS);
            return;
        };
        // A snapshot that is saved after later entries were applied may contain a part of their effects.
        if let Some(Restored { last, .. }) = self.restored(server, LogIndex(1), at)
            && let Some((saved, taker)) = self.taken_at(last)
            && self.applied_by(taker, entry, saved).is_some()
        {
            let text = format!(
                "S{taker} completes a snapshot up to {last} after it has applied {entry}, {write}; \
                 restored from such a snapshot, S{server} skips that entry"
            );
            self.report(saved, taker, Act::Snapshot, text).index(entry.index);
            return;
        }

        let lacks = format!(
            "S{server} receives {entry}, {write}, from Raft, but its answer to {read} at {} lacks \
             it",
            seconds(left)
        );
        let reads = self.run.operations.iter().filter(|op| op.reads && op.key == get.key);
        let showing = reads.filter(|op| op.answer.is_some() && shows(op, operation));
        let mut answers = showing.filter_map(|op| self.answer(op));
        let text = if answers.any(|later| later.server == server && later.left > left) {
            format!("{lacks}; a later answer of S{server} has it")
        } else if at + SOON > answer.came && self.may_be_stale(entry, get, answer) {
            format!("{lacks}; it received that entry and the get at about the same time")
        } else {
            // Unless the answer is known to be premature, which explains it as well.
            if !self.found.iter().any(|found| found.act == Act::Answer) {
                self.report(at, server, Act::Execute, lacks).index(entry.index);
            }
            return;
        };
        self.report(at, server, Act::Answer, text).index(entry.index).hint(hints::READS);
    }
}

/// Returns `true` if the recorded answer of a get contains the value of a write.
fn shows(get: &Operation, write: &Operation) -> bool {
    let value = get.answer.as_deref().unwrap_or_default();
    write.value.as_ref().is_none_or(|part| value.contains(part.trim_matches('"')))
}

fn entries(operation: &Operation) -> impl Iterator<Item = EntryId> {
    operation.entries.iter().copied().map(entry_id)
}

/// Returns `true` if a reply is an `Err`, other than one for an absent key.
fn is_error(reply: &str) -> bool {
    reply.starts_with(r#"{"Err""#) && !reply.contains("Key") && !reply.contains("Found")
}
