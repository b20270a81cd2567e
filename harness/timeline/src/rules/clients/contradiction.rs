//! The steps that made a history impossible: an operation executed twice, not at all, or answered too early.

use std::collections::BTreeSet;

use crate::hints;
use crate::model::{Event, EventKind, Mark, Micros, Operation};

use super::super::{Act, SOON};
use super::{Answer, Clients};

impl<'a> Clients<'a> {
    /// Looks for the violation that explains why the history is not linearizable.
    pub(super) fn contradiction(&mut self) {
        let marked = |mark| self.run.operations.iter().filter(move |op| op.mark == Some(mark));
        let Some(culprit) = marked(Mark::Culprit).next() else {
            let mut returned = self.run.operations.iter().filter(|op| op.to.is_some());
            if let Some(early) = returned.find(|op| self.is_answered_early(op)) {
                self.returns(early);
                if self.found.is_empty() {
                    self.early(early);
                }
            }
            return;
        };
        let (mut missing, mut twice): (Vec<_>, Vec<_>) =
            (marked(Mark::Missing).collect(), marked(Mark::Twice).collect());
        for operation in missing.iter().chain([&culprit]) {
            self.returns(operation);
        }
        let Some(answer) = self
            .answer(culprit)
            .filter(|_| self.found.iter().all(|found| found.act != Act::Return))
        else {
            return;
        };
        self.local(culprit, answer);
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
                self.returns(operation);
            }
            if !self.found.is_empty() {
                return;
            }
        }
        for operation in twice.iter().take(1) {
            if self.retries(operation).is_none() {
                self.twice(operation, answer);
            }
        }
        if let Some(operation) = missing.first() {
            self.missing(operation, culprit, answer);
        }
        if self.found.is_empty() {
            let what = culprit.answer.clone().unwrap_or_else(|| "done".to_owned());
            let text = format!(
                "S{} answers \u{201c}{}\u{201d} of {} with {what}, which nothing explains",
                answer.server, culprit.call, culprit.client
            );
            self.add(answer.left, answer.server, Act::Answer, None, text).hint("");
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
        // The entry of an empty put is not known.
        let is_reset = |op: &&Operation| {
            op.replaces && op.value.as_deref() == Some("\"\"") && op.from <= get.from
        };
        let reset = writes.clone().filter(is_reset).map(|op| op.from).max();
        let writes = writes.filter(|op| Some(op.from) >= reset);
        let mut writes: Vec<_> =
            writes.filter(|op| !op.reads && !self.committed(op).is_empty()).collect();
        writes.sort_by_cached_key(|op| self.committed(op)[0]);
        let has = |op: &Operation| shows(get, op);
        let is_over = |op: &Operation| op.to.is_some_and(|to| to <= get.from);
        let put = writes.iter().rposition(|op| op.replaces && (is_over(op) || has(op)));
        let mut missing = writes.split_off(put.unwrap_or(0));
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
    fn returns(&mut self, operation: &Operation) {
        let (Some(to), Some(peer)) = (operation.to, self.peer(operation)) else { return };
        let Operation { client, call, .. } = operation;
        let text = match self.answer(operation).map(|answer| (answer, self.reply(answer.call))) {
            None => format!(
                "{client} returns from \u{201c}{call}\u{201d}, which no server has answered"
            ),
            Some((answer, Some(text))) if self.refusals.contains(text) || is_error(text) => {
                format!(
                    "{client} returns from \u{201c}{call}\u{201d}, which S{} has refused: {text}",
                    answer.server
                )
            }
            _ => return,
        };
        self.add(to, peer, Act::Return, None, text);
    }

    /// Reports an operation that a server answered without having heard from a majority.
    fn local(&mut self, operation: &Operation, answer: Answer<'_>) {
        if self.of(operation).len() != 1 && !operation.reads {
            return; // the retry of a write that was done before
        }
        if !self.run.extensions.is_empty() {
            return; // it may hold a lease, or need a majority of fewer servers
        }
        let Answer { server, came, left, .. } = answer;
        // A retry may be answered from the entry of an earlier attempt.
        let attempts = self.of(operation).into_iter().filter(|call| call.to == server);
        let came = attempts.filter_map(|call| call.request.arrived).min().unwrap_or(came);
        let others = self.run.calls.iter().filter(|call| {
            let back = call.reply.as_ref().and_then(|reply| reply.arrived);
            call.from == server
                && call.to < self.run.servers
                && call.request.sent >= came
                && back.is_some_and(|at| at <= left)
        });
        let heard: BTreeSet<usize> = others.map(|call| call.to).collect();
        if heard.len() + 1 > self.run.servers / 2 {
            return;
        }
        let text = format!(
            "S{server} answers \u{201c}{}\u{201d} of {} without having heard from a majority since the request arrived: other servers may have committed more by then",
            operation.call, operation.client
        );
        self.add(left, server, Act::Answer, None, text).hint(if operation.reads {
            hints::READS
        } else {
            hints::ANSWERS
        });
    }

    /// Returns the events at which servers applied this entry.
    fn applied(&self, entry: (u64, u64)) -> impl DoubleEndedIterator<Item = &Event> {
        self.run.events.iter().filter(move |event| {
            matches!(event.what, EventKind::Applied { index, term, .. } if (index, term) == entry)
        })
    }

    fn applied_by(&self, server: usize, entry: (u64, u64), until: Micros) -> Option<Micros> {
        let own = |event: &&Event| event.server == Some(server) && event.at <= until;
        self.applied(entry).rfind(own).map(|event| event.at)
    }

    fn committed(&self, operation: &Operation) -> Vec<(u64, u64)> {
        let entries = operation.entries.iter().copied();
        // An earlier command may contain a short value by chance.
        entries
            .filter(|entry| {
                self.applied(*entry).next().is_some_and(|event| event.at >= operation.from)
            })
            .collect()
    }

    /// Returns when and how a server got a snapshot that includes this entry, before `until`, and where it ends.
    fn covered(&self, server: usize, index: u64, until: Micros) -> Option<(Micros, Act, u64)> {
        // What it had applied when it saved its snapshot; the snapshot may end earlier.
        let (mut applied, mut saved) = (0, 0);
        let (mut restart, mut covered) = (None, None);
        let own = self.run.events.iter().filter(|event| event.server == Some(server));
        for event in own.take_while(|event| event.at <= until) {
            match event.what {
                EventKind::Saved { snapshot: 1.., same: false, ref disk, .. } => {
                    saved = disk.as_ref().and_then(|disk| disk.base).map_or(applied, |base| base.0);
                }
                EventKind::Started => {
                    restart = Some(event.at);
                    covered = (saved >= index).then_some((event.at, Act::Restart, saved));
                }
                EventKind::Applied { index: next, .. } => {
                    applied = next;
                    // The first entry after a restart shows where the snapshot ends.
                    if let Some(at) = restart.take() {
                        covered = (next > index).then_some((at, Act::Restart, next - 1));
                    }
                }
                EventKind::Installed { index: base, .. } => {
                    applied = base;
                    let is_own = restart.take().is_some_and(|at| event.at < at + SOON);
                    let act = if is_own { Act::Restart } else { Act::Install };
                    covered = (base >= index).then_some((event.at, act, base)).or(covered);
                }
                _ => {}
            }
        }
        covered
    }

    /// Returns the first server that took a snapshot that ends with this entry, and when.
    fn taken_at(&self, index: u64) -> Option<(Micros, usize)> {
        self.run.events.iter().find_map(|event| match &event.what {
            EventKind::State(change) if change.base.is_some_and(|base| base.0 == index) => {
                Some((event.at, event.server?))
            }
            _ => None,
        })
    }

    fn twice(&mut self, operation: &Operation, answer: Answer<'_>) {
        let mut entries = self.committed(operation);
        entries.retain(|entry| self.applied(*entry).any(|event| event.at <= answer.left));
        let [first, .., second] = entries[..] else { return };
        let Answer { server, left, .. } = answer;
        let Operation { client, call, .. } = operation;
        let [done, again] = [first, second].map(name);
        // A snapshot is not to blame if the server has executed a later operation of that client since.
        let later = self
            .run
            .operations
            .iter()
            .filter(|op| op.client == *client && op.from > operation.from);
        let later: Vec<_> = later.flat_map(|op| self.committed(op)).collect();
        let covered = self.covered(server, first.0, left).filter(|&(.., base)| {
            base < second.0 && !later.iter().any(|(index, _)| (base + 1..second.0).contains(index))
        });
        match (covered, self.applied_by(server, second, left)) {
            (Some((at, act, base)), _) => {
                let does = if act == Act::Restart { "starts from" } else { "installs" };
                let text = format!(
                    "S{server} {does} a snapshot up to i{base}, which includes \u{201c}{call}\u{201d} of {client} as {done}, but executes it again as {again}"
                );
                self.add(at, server, act, Some(second.0), text);
            }
            (None, Some(at)) => {
                let text = format!(
                    "S{server} executes {again}, \u{201c}{call}\u{201d} of {client}, which it had executed as {done}"
                );
                self.add(at, server, Act::Execute, Some(second.0), text).hint(hints::DUPLICATES);
            }
            _ => {}
        }
    }

    /// Returns `true` if a write was answered before any server had applied it.
    fn is_answered_early(&self, operation: &Operation) -> bool {
        // Its entries are recognized by its value, so that must be unique, and the service must store it as it is.
        let operations = &self.run.operations;
        let is_unique = |value: &String| {
            value.len() > 2
                && operations.iter().filter(|op| op.value.as_ref() == Some(value)).count() == 1
        };
        let is_applied = |to: Micros| {
            let mut events = operation.entries.iter().flat_map(|entry| self.applied(*entry));
            events.any(|event| event.at <= to)
        };
        operation.to.is_some_and(|to| !is_applied(to))
            && operation.value.as_ref().is_some_and(is_unique)
            && operations.iter().any(|op| !op.entries.is_empty())
    }

    fn early(&mut self, operation: &Operation) {
        let Some(Answer { server, left, .. }) = self.answer(operation) else { return };
        let Operation { client, call, .. } = operation;
        let text = format!(
            "S{server} answers {client} that \u{201c}{call}\u{201d} is done, but no server has applied it"
        );
        self.add(left, server, Act::Answer, None, text);
    }

    /// Returns `true` if a put may have come between a write, which has this entry, and a get.
    fn may_be_replaced(&self, write: &Operation, entry: (u64, u64), get: &Operation) -> bool {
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
    fn may_be_stale(&self, entry: (u64, u64), get: &Operation, answer: Answer<'_>) -> bool {
        let is_whole = get.answer.as_ref().is_some_and(|value| value.ends_with('"'));
        let writes = self.run.operations.iter().filter(|op| !op.reads && op.key == get.key);
        let mut later = writes.filter(|op| {
            op.entries.first().is_some_and(|own| {
                *own > entry && self.applied_by(answer.server, *own, answer.left).is_some()
            })
        });
        !later.any(|op| !is_whole || shows(get, op))
    }

    /// Looks for the reason why the answer to a get lacks a write.
    fn missing(&mut self, operation: &Operation, get: &Operation, answer: Answer<'_>) {
        if self.is_answered_early(operation) {
            return self.early(operation);
        }
        let Operation { client, call, .. } = operation;
        let Some(&entry) = self.committed(operation).first() else { return };
        if self.may_be_replaced(operation, entry, get) {
            return;
        }
        let Answer { server, left, .. } = answer;
        let name = name(entry);
        if let Some((at, act, base)) = self.covered(server, entry.0, left) {
            let does = if act == Act::Restart { "starts from" } else { "installs" };
            let text = format!(
                "S{server} {does} a snapshot up to i{base}, but lacks the effect of {name}: \u{201c}{call}\u{201d} of {client}"
            );
            self.add(at, server, act, Some(entry.0), text);
            return;
        }
        let Some(at) = self.applied_by(server, entry, left) else {
            let text = format!(
                "S{server} answers \u{201c}{}\u{201d} of {} before it has applied {name}, \u{201c}{call}\u{201d} of {client}, which had returned",
                get.call, get.client
            );
            self.add(left, server, Act::Answer, Some(entry.0), text).hint(hints::READS);
            return;
        };
        // A snapshot that is saved after later entries were applied may contain a part of their effects.
        if let Some((.., base)) = self.covered(server, 1, at)
            && let Some((saved, taker)) = self.taken_at(base)
            && self.applied_by(taker, entry, saved).is_some()
        {
            let text = format!(
                "S{taker} completes a snapshot up to i{base} after it has applied {name}, \u{201c}{call}\u{201d} of {client}; restored from such a snapshot, S{server} skips that entry"
            );
            self.add(saved, taker, Act::Snapshot, Some(entry.0), text);
        } else {
            let lacks = format!(
                "S{server} receives {name}, \u{201c}{call}\u{201d} of {client}, from Raft, but its answer to \u{201c}{}\u{201d} of {} at {} lacks it",
                get.call,
                get.client,
                crate::diagnosis::at(left)
            );
            let is_seen = |op: &Operation| {
                op.reads && op.key == get.key && op.answer.is_some() && shows(op, operation)
            };
            let is_seen_here = |op: &&Operation| {
                is_seen(op)
                    && self
                        .answer(op)
                        .is_some_and(|answer| answer.server == server && answer.left > left)
            };
            if self.run.operations.iter().any(|op| is_seen_here(&op)) {
                let text = format!("{lacks}; a later answer of S{server} has it");
                self.add(at, server, Act::Answer, Some(entry.0), text).hint(hints::READS);
            } else if at + SOON > answer.came && self.may_be_stale(entry, get, answer) {
                let text =
                    format!("{lacks}; it received that entry and the get at about the same time");
                self.add(at, server, Act::Answer, Some(entry.0), text).hint(hints::READS);
            } else {
                self.add(at, server, Act::Execute, Some(entry.0), lacks);
            }
        }
    }
}

/// Returns `true` if the recorded answer of a get contains the value of a write.
fn shows(get: &Operation, write: &Operation) -> bool {
    let value = get.answer.as_deref().unwrap_or_default();
    write.value.as_ref().is_none_or(|part| value.contains(part.trim_matches('"')))
}

fn name((index, term): (u64, u64)) -> String {
    format!("T{term}:i{index}")
}

/// Returns `true` if a reply is an `Err`, other than one for an absent key.
fn is_error(reply: &str) -> bool {
    reply.starts_with(r#"{"Err""#) && !reply.contains("Key") && !reply.contains("Found")
}
