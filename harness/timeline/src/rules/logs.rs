//! Rules for followers that append entries, and for leaders, which only append to their logs.

use crate::fields::Entry;
use crate::hints;
use crate::model::{Change, EventKind, Role};
use crate::replay::State;
use crate::table::Table;
use crate::titles;

use super::{Act, Context, Rule};
use crate::messages::{Message, Method, Way, accepts};

#[derive(Default)]
pub(super) struct Logs {
    /// For each entry, the term of the one before it.
    before: Table<Entry, u64>,
    /// The last index that was sent to each server in each term; at first, the end of its own log.
    sent: Table<(usize, u64), u64>,
    /// What was on each server's disk when it started, if that is known.
    booted: Table<usize, State>,
    /// The previous entry of the request that each server rejected last, and how many times in a row it did.
    refused: Table<usize, (Entry, u32)>,
}

impl Logs {
    pub(super) fn started(&mut self, context: &Context) {
        let server = context.server;
        let disk = context.past.replay.servers[server].disk.clone();
        let saved = context.run.events[..context.event].iter().any(|event| {
            event.server == Some(server) && matches!(event.what, EventKind::Saved { .. })
        });
        if disk.is_some() || !saved {
            self.booted.insert(server, disk.unwrap_or_default());
        } else {
            self.booted.remove(&server);
        }
    }

    pub(super) fn state(
        &mut self,
        context: &mut Context,
        old: &State,
        change: &Change,
        starts: bool,
    ) {
        let (server, new) = (context.server, context.memory());
        let Some((kept, terms)) = &change.log else { return };
        let leads = old.role == Role::Leader && new.role == Role::Leader && old.term == new.term;
        if leads && *kept < old.last().0 && new.base == old.base {
            let text = format!("S{server} leads T{} and deletes its log after i{kept}", new.term);
            context.report(Rule::LeaderAppendOnly, Act::Append, Some(kept + 1), text);
        }
        let act = if new.base == old.base { Act::Append } else { Act::Install };
        self.matching(context, *kept, terms, act);
        if starts {
            // Its log comes from its disk.
            if let Some(disk) = self.booted.remove(&server) {
                alone(context, &disk);
            }
        } else if new.base == old.base {
            deletes(context, old);
            alone(context, old);
        }
    }

    fn matching(&mut self, context: &mut Context, kept: u64, terms: &[u64], act: Act) {
        let server = context.server;
        let mut previous = context.memory().term_at(kept);
        for (index, &term) in (kept + 1..).zip(terms) {
            let Some(last) = previous.replace(term) else { continue };
            let before = *self.before.or_insert((index, term), last);
            let text = if last > term {
                format!(
                    "S{server} holds T{term}:i{index} after T{last}:i{}: terms decrease along its log",
                    index - 1
                )
            } else if before != last {
                format!(
                    "S{server} holds T{term}:i{index} after an entry of T{last}, but on another server it follows one of T{before}"
                )
            } else {
                continue;
            };
            context.report(Rule::LogMatching, act, Some(index), text).term = term;
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let (server, memory, other) = (context.server, context.memory(), message.other);
        let Some(term) = message.request.term.filter(|_| message.method == Method::Append) else {
            return;
        };
        if message.way == Way::RequestArrives {
            // A long request is not recorded completely, so it may contain any number of entries.
            let end = message.request.end().unwrap_or(u64::MAX);
            let sent = self.sent.or_insert((server, term), memory.last().0);
            *sent = (*sent).max(end);
        }
        let (Some(prev), Some(success)) =
            (message.request.prev, accepts(&message.request, &message.reply))
        else {
            return;
        };
        if message.way != Way::ReplyLeaves
            || term > memory.term
            || context.past.unobserved.contains_key(&server)
        {
            return;
        }
        if term < memory.term {
            if success && context.was_in_term(message) {
                let text = format!(
                    "S{server}, in T{}, accepts a request from S{other}, which leads T{term}",
                    memory.term
                );
                context.report(Rule::OldLeader, Act::Append, None, text);
            }
            return;
        }
        if memory.role == Role::Candidate
            && !context.turns_out(|change| change.role == Some(Role::Follower))
        {
            let text = format!(
                "S{server} receives a request from S{other}, which leads T{term}, but remains a candidate in that term"
            );
            context.report(Rule::OldLeader, Act::Append, None, text).hint(hints::CANDIDATE_YIELDS);
        }
        if success {
            // Without saves, only later events show that its lock has hidden a change.
            let saves = context.past.replay.servers[server].disk.is_some();
            if saves || !context.turns_out(|change| change.log.is_some()) {
                self.accepted(context, message, prev);
            }
        } else if memory.holds(prev.0, prev.1) {
            let (last, times) = self.refused.or_insert(server, (prev, 0));
            *times = if *last == prev { *times + 1 } else { 1 };
            *last = prev;
            let covered = prev.0 < memory.base.0;
            // It may reject entries that follow one in its snapshot, and say what to send instead.
            if !covered || *times == 3 {
                let has = if covered { "its snapshot includes" } else { "it has" };
                let text = format!(
                    "S{server} rejects AppendEntries from S{other} that follow T{}:i{}, although {has} that entry",
                    prev.1, prev.0
                );
                let hint = if covered { hints::BEFORE_SNAPSHOT } else { hints::REJECTS };
                context.report(Rule::Consistency, Act::Append, Some(prev.0), text).hint(hint);
            }
        }
    }

    fn accepted(&self, context: &mut Context, message: &Message, (prev, prev_term): Entry) {
        let (server, memory, other) = (context.server, context.memory(), message.other);
        let term = memory.term;
        let (last, last_term) = memory.last();
        let has = |index: u64| match memory.term_at(index) {
            Some(term) => format!("T{term}:i{index} there"),
            None => format!("a log up to i{last}"),
        };
        if !memory.holds(prev, prev_term) && prev >= memory.base.0 {
            let text = format!(
                "S{server} accepts AppendEntries from S{other} that follow T{prev_term}:i{prev}, but has {}",
                has(prev)
            );
            context.report(Rule::Consistency, Act::Append, Some(prev), text).hint(hints::PREVIOUS);
            return;
        }
        let Some(entries) = &message.request.entries else { return };
        let mut sent = (prev + 1..).zip(entries);
        if let Some((index, sent)) = sent.find(|(index, sent)| !memory.holds(*index, **sent)) {
            let text =
                format!("S{server} accepts T{sent}:i{index} from S{other}, but has {}", has(index));
            let found = context.report(Rule::Consistency, Act::Append, Some(index), text);
            if prev < memory.base.0 {
                found.hint = hints::BEFORE_SNAPSHOT;
            }
            return;
        }
        let most = self.sent.get(&(server, term)).copied().unwrap_or(u64::MAX);
        // Later entries that do not conflict with what was sent may stay. But this term's entries all come from
        // its leader, and terms never decrease along a log.
        let wrong = last_term == term || memory.term_at(most).is_some_and(|sent| last_term < sent);
        // (A snapshot may end later than what was sent.)
        if memory.role == Role::Follower && last > most.max(memory.base.0) && wrong {
            let text = format!(
                "S{server} has been sent entries up to i{most} in T{term}, but its log ends with T{last_term}:i{last}"
            );
            context.report(Rule::Consistency, Act::Append, Some(last), text);
        }
    }
}

/// Reports a follower that deletes an entry that its leader has.
fn deletes(context: &mut Context, old: &State) {
    let (server, new) = (context.server, context.memory());
    let index = new.last().0 + 1;
    if let Some((leader, leads)) = context.leader()
        && let Some(term) = old.term_at(index)
        && leads.term_at(index) == Some(term)
    {
        let text = format!(
            "S{server} deletes T{term}:i{index}, which S{leader}, the leader of T{}, has as well",
            new.term
        );
        context.report(Rule::Consistency, Act::Append, Some(index), text).hint(hints::DELETES);
    }
}

/// Reports a server that adds entries that it got neither from a leader nor from its service.
fn alone(context: &mut Context, old: &State) {
    let (server, new) = (context.server, context.memory());
    let (index, term) = new.last();
    if index <= old.last().0 {
        return;
    }
    if new.role == Role::Leader {
        // Only in Lab 3 is it certain that the test makes all calls of `start`.
        let is_lab_3 = context.run.test.starts_with("raft_");
        if new.is_elected_since(old)
            && is_lab_3
            && !context.may_append_unrecorded()
            && !context.is_commanded()
        {
            let text = format!(
                "S{server} begins to lead T{} and adds T{term}:i{index}, a command that no client has sent",
                new.term
            );
            context.report(Rule::Consistency, Act::Elected, Some(index), text);
        }
    } else if !context.is_fed() && old.role != Role::Leader {
        let text = format!(
            "S{server} does not lead, but appends T{term}:i{index}, which no leader has sent it"
        );
        context.report(Rule::Consistency, Act::Start, Some(index), text);
    }
}

/// Checks the entry that `start` returns.
pub(super) fn accepts_command(context: &mut Context, (index, term): Entry) {
    let server = context.server;
    if let Some(leader) = context.past.leaders.get(&term).filter(|leader| **leader != server) {
        let text =
            format!("S{server} accepts a command as T{term}:i{index}, but S{leader} leads T{term}");
        // Only leaders accept commands.
        context.report(Rule::ElectionSafety, Act::Start, Some(index), text).role = Role::Leader;
    }
}

/// Reports a leader that refuses a command and never accepts one again, if that is why the run failed.
pub(super) fn refuses_command(context: &mut Context) {
    let (server, run) = (context.server, context.run);
    let mut later = run.events[context.event..].iter().filter(|event| event.server == Some(server));
    if run.verdict.as_ref().is_some_and(|verdict| verdict.title == titles::COMMAND_REFUSED)
        && !later.any(|event| matches!(event.what, EventKind::Command { .. }))
    {
        let text = format!(
            "S{server} leads T{}, but its start() refuses a command",
            context.memory().term
        );
        context.report(Rule::Progress, Act::Start, None, text);
    }
}
