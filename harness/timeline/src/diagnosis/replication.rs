//! A leader, and a follower that does not get the entries that it lacks (Raft 5.3, 7).

use std::collections::BTreeSet;
use std::fmt::Write as _;

use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::evidence::{Claim, Evidence};
use super::{Diagnosis, Hint, OFTEN, lagging, list, span};
use crate::fields::{Method, UNBOUNDED, entry_id};
use crate::finding::Act;
use crate::hints;
use crate::messages::Exchange;
use crate::model::{Awaited, EventKind, Micros, Resource, Role, Waiting, seconds};

/// A request sent within this time after a reply arrived may have been prepared before it.
const HANDLING: Micros = 2_000;

/// A leader that steps back one entry at a time is slow when it takes this many steps.
const STEPS: u64 = 8;

/// A follower applies an entry within this time once it has the entry and is told that it is committed.
const APPLIES: Micros = 500_000;

const NEXT_INDEX: Hint = Hint::new(Role::Leader, Act::Progress, hints::CONFLICTS);
const HOLDS: Hint = Hint::new(Role::Follower, Act::Append, hints::REJECTS);
const PREV_TERM: Hint = Hint::new(Role::Leader, Act::Request, hints::PREV_TERM);
const NEEDS_SNAPSHOT: Hint = Hint::new(
    Role::Leader,
    Act::Request,
    "when a leader sends its snapshot (7): when it has already discarded the \
     next entry that the follower needs",
);
const FIRST_ENTRY: Hint = Hint::new(
    Role::Follower,
    Act::Append,
    "what a follower replies if prevLogIndex is 0 (5.3): success, because there is no \
     previous entry to compare",
);
const SUCCESS: Hint = Hint::new(
    Role::Leader,
    Act::Progress,
    "what a leader does when a follower accepts entries (5.3): it increases nextIndex \
     and matchIndex for that follower",
);
const ANSWER: Hint = Hint::new(
    Role::Leader,
    Act::Progress,
    "what a leader does with a reply to AppendEntries (5.3): a rejection decreases \
     nextIndex, a success increases nextIndex and matchIndex",
);
const INSTALLED: Hint = Hint::new(
    Role::Leader,
    Act::Progress,
    "what a leader does with the reply to InstallSnapshot (7): it raises matchIndex \
     for that follower to lastIncludedIndex, and nextIndex to the index after it",
);
const AFTER_SNAPSHOT: Hint = Hint::new(
    Role::Follower,
    Act::Append,
    "what a follower keeps of a snapshot (7): lastIncludedIndex and \
     lastIncludedTerm, to compare them with prevLogIndex and prevLogTerm",
);
const SLOW: Hint = Hint::new(
    Role::Leader,
    Act::Request,
    "what a leader does after a rejection (5.3): it retries immediately, without waiting \
     for the next heartbeat; and the reply can tell it how far to go back",
);
const NEXT_FROM: Hint = Hint::new(
    Role::Leader,
    Act::Progress,
    "how a leader computes nextIndex and matchIndex (5.3): from prevLogIndex and the \
     number of entries in the accepted request, not from the length of a log",
);
const COMMIT: Hint = Hint::new(Role::Leader, Act::Commit, hints::LEADER_COMMITS);
const TOLD: Hint = Hint::new(Role::Follower, Act::Commit, hints::LEARNS_COMMIT);
const COMMITTED: Hint = Hint::new(
    Role::Leader,
    Act::Apply,
    "what a server does when its commitIndex advances (Figure 2, All Servers): it applies the \
     entries up to it",
);
const WOKEN: Hint = Hint::new(
    Role::Follower,
    Act::Apply,
    "the loop around that wait: a notification sent before the wait begins is lost, so check for \
     committed entries first, with the lock held, and wait only if there are none",
);
pub(super) const HANDLERS: Hint = Hint::new(
    Role::Follower,
    Act::Append,
    "what the handler waits for: often a lock that another task holds during an RPC, \
     or while it sends on the apply channel",
);
const LATE_REPLY: Hint = Hint::new(
    Role::Leader,
    Act::Progress,
    "what a leader does with a late reply (5.3): matchIndex never decreases, and nextIndex stays \
     above it",
);
const IN_FLIGHT: Hint = Hint::new(
    Role::Leader,
    Act::Request,
    "what a leader sends (5.3, 7): only what the follower lacks, and not again while it is in \
     flight",
);

/// Finds the requests that explain why the budget for this resource was exceeded.
pub(super) fn waste(evidence: &Evidence, resource: Resource) -> Option<Diagnosis> {
    let led = evidence.calls.iter().filter(|call| call.method.is_of_leader());
    let pairs: BTreeSet<_> = led.filter_map(|call| Some((Claim::of(call)?, call.to))).collect();
    let mut pairs = pairs.into_iter().rev().map(|(leader, to)| Pair::new(evidence, leader, to));
    match resource {
        Resource::Bytes | Resource::Snapshots => {
            Some(pairs.filter_map(|pair| pair.repeated_bytes()).max_by_key(|(bytes, _)| *bytes)?.1)
        }
        Resource::Time => pairs.find_map(|pair| pair.next_index_jump()),
        Resource::Requests | Resource::Terms => None,
    }
}

pub(super) fn diagnose(evidence: &Evidence) -> Option<Diagnosis> {
    let leader = evidence.leader()?;
    let followers = evidence.servers().filter(|it| *it != leader.server && evidence.is_up(*it));
    let pairs: Vec<Pair> =
        followers.map(|follower| Pair::new(evidence, leader, follower)).collect();
    let patterns: [fn(&Pair) -> Option<Diagnosis>; _] = [
        |pair| lagging::rejects_before_snapshot(pair.evidence, &pair.calls),
        |pair| lagging::goes_in_circles(pair.evidence, &pair.calls),
        |pair| pair.next_index_jump(),
        |pair| pair.repeated_snapshot(),
        |pair| pair.repeated_request(),
        |pair| pair.slow_backtracking(),
        |pair| pair.silent_follower(),
        |pair| lagging::is_sent_nothing(pair.evidence, &pair.calls),
    ];
    patterns
        .iter()
        .find_map(|pattern| pairs.iter().find_map(|pair| Some(pair.with_lag(pattern(pair)?))))
        .or_else(|| not_committed(evidence, &pairs))
        .or_else(|| pairs.iter().find_map(Pair::not_applied))
        .or_else(|| not_applied_by_leader(evidence, &pairs))
        .or_else(|| lagging::waits_for_a_call(evidence, evidence.from))
}

/// A leader of a term, and one of its followers.
struct Pair<'a> {
    evidence: &'a Evidence<'a>,
    leader: ServerId,
    term: Term,
    follower: ServerId,
    /// What the follower was sent in that term.
    calls: Vec<&'a Exchange>,
}

/// Requests that go back one entry at a time.
#[derive(Clone, Copy)]
struct Backtracking {
    began: Micros,
    ended: Micros,
    from: LogIndex,
    to: LogIndex,
    steps: u64,
    /// The sum of the times between a rejection and the next request.
    waited: Micros,
}

impl<'a> Pair<'a> {
    fn new(evidence: &'a Evidence, leader: Claim, follower: ServerId) -> Pair<'a> {
        let led = evidence.calls_to(follower).filter(|call| call.method.is_of_leader());
        let calls = led.filter(|call| Claim::of(call) == Some(leader)).collect();
        Pair { evidence, leader: leader.server, term: leader.term, follower, calls }
    }

    /// Returns the calls made since the test began to wait for the expectation that failed.
    fn recent(&self) -> impl Iterator<Item = &'a Exchange> {
        self.calls.iter().copied().filter(|call| call.sent >= self.evidence.from)
    }

    fn recent_of(&self, method: Method) -> Vec<&'a Exchange> {
        self.recent().filter(|call| call.method == method).collect()
    }

    /// Adds which entries the follower lacks.
    fn with_lag(&self, mut diagnosis: Diagnosis) -> Diagnosis {
        let Pair { evidence, leader, follower, .. } = *self;
        let own = evidence.applied(follower);
        let theirs = evidence.applied(leader);
        if own < theirs {
            let _ = write!(
                diagnosis.seen,
                "; {follower} has applied its log up to {own}, {leader} up to {theirs}"
            );
        }
        diagnosis
    }

    /// Finds a request whose previous entry is beyond everything that this follower was sent.
    fn next_index_jump(&self) -> Option<Diagnosis> {
        let Pair { evidence, leader, term, follower, .. } = *self;
        let mut sent =
            self.calls.iter().find(|call| call.method == Method::Append)?.request.reach();
        // Before a leader sends its snapshot, it may check whether the follower has the snapshot's last entry.
        let installs = self.calls.iter().any(|call| call.method == Method::Install);
        // Requests that leave at the same time may do so in any order.
        let has_predecessor = |call: &Exchange, prev: LogIndex| {
            let mut near = self.calls.iter().filter(|it| it.sent.abs_diff(call.sent) < HANDLING);
            near.any(|it| {
                it.prev_index().is_some_and(|own| own < prev) && it.request.reach() >= prev
            })
        };
        let mut last_answered = None;
        for call in &self.calls {
            let prev = call.prev_index().filter(|_| call.method == Method::Append);
            if let Some(prev) = prev.filter(|prev| *prev > sent && !has_predecessor(call, *prev)) {
                let mut text = format!(
                    "{leader} in {term} sent {follower} AppendEntries with prevLogIndex {} at {}, \
                     but no earlier request went beyond {sent}",
                    prev.0,
                    seconds(call.sent)
                );
                let Some(base) = evidence.snapshot_of(leader).filter(|base| *base >= prev) else {
                    if let Some(reply) = last_answered.and_then(|last| evidence.reply_text(last)) {
                        let _ = write!(text, "; {follower} had replied {reply}");
                    }
                    return Some(NEXT_FROM.because(text));
                };
                // The follower needs a snapshot, and is sent what follows it.
                if call.answered.is_some() && !installs {
                    let _ = write!(text, ", and {leader} did not send its snapshot up to {base}");
                    return Some(NEEDS_SNAPSHOT.because(text));
                }
            } else if call.answered.is_some() {
                last_answered = Some(call);
            }
            sent = sent.max(call.request.reach());
        }
        None
    }

    /// Finds entries or snapshots that reach the follower more than once, and returns their size in bytes as well.
    fn repeated_bytes(&self) -> Option<(usize, Diagnosis)> {
        let Pair { evidence, leader, term, follower, .. } = *self;
        let size = |call: &Exchange| evidence.run.calls[call.call].request.bytes;
        let mut sent = LogIndex(0);
        // The highest previous index of a heartbeat.
        let mut reached = LogIndex(0);
        let mut has_snapshot = false;
        let mut repeated = Vec::new();
        for call in
            self.calls.iter().filter(|it| it.arrived.is_some() && it.reply.accepts() != Some(false))
        {
            let prev = call.prev_index().unwrap_or_default();
            let is_repeated = match call.method {
                Method::Install => std::mem::replace(&mut has_snapshot, true),
                _ => call.request.has_entries() && prev < sent,
            };
            if is_repeated {
                repeated.push((call, reached));
            }
            sent = sent.max(call.request.end_index().unwrap_or(prev.next()));
            if !call.request.has_entries() {
                reached = reached.max(prev);
            }
        }
        let bytes = repeated.iter().map(|(call, _)| size(call)).sum();
        let (largest, reached) = repeated.into_iter().max_by_key(|(call, _)| size(call))?;
        let text = format!(
            "{leader} in {term} sent {follower} {bytes} bytes in requests that repeat earlier \
             ones, over the whole term; the largest, at {}, was `{}`",
            seconds(largest.sent),
            largest.request
        );
        let start = largest.request.snapshot().or(largest.request.prev()).unwrap_or_default();
        if start.index >= reached {
            return Some((bytes, IN_FLIGHT.because(text)));
        }
        let text = format!("{text}, although prevLogIndex had already reached {}", reached.0);
        Some((bytes, LATE_REPLY.because(text)))
    }

    /// Finds a snapshot that is sent repeatedly, even after the follower has answered.
    fn repeated_snapshot(&self) -> Option<Diagnosis> {
        let Pair { leader, follower, .. } = *self;
        let mut same = self.recent_of(Method::Install);
        let last = *same.last()?;
        same.retain(|call| call.request.snapshot == last.request.snapshot);
        let answered = same.iter().filter_map(|call| call.answered).min()?;
        let again = same.iter().filter(|call| call.sent > answered + HANDLING).count();
        if again < OFTEN {
            return None;
        }
        let index = last.request.reach();
        let often = format!(
            "{leader} sent {follower} the same snapshot, up to {index}, {} times since {}",
            same.len(),
            seconds(same[0].sent)
        );
        let mut later = self.recent().filter(|call| call.sent > answered);
        Some(if later.any(|call| call.was_rejected() && call.prev_index() == Some(index)) {
            AFTER_SNAPSHOT.because(format!(
                "{often}; {follower} replied, but then rejected AppendEntries with prevLogIndex {}",
                index.0
            ))
        } else {
            INSTALLED.because(format!("{often}, {again} of them after {follower} had replied"))
        })
    }

    /// Finds requests with the same previous entry that are repeated, although one was rejected or accepted.
    fn repeated_request(&self) -> Option<Diagnosis> {
        let follower = self.follower;
        let mut same = self.recent_of(Method::Append);
        let prev = same.last()?.request.prev()?;
        same.retain(|call| call.request.prev() == Some(prev));
        // Rejections before the last success do not count.
        let open = same.rsplit(|call| call.was_accepted()).next()?;
        if let Some(often) = self.repetitions(open, Exchange::was_rejected, Exchange::was_rejected)
        {
            return Some(self.explain_rejections(&often, prev, open[0].sent));
        }
        // Entries that were accepted should not be sent again.
        let has_entries = |call: &Exchange| call.request.has_entries();
        let is_accepted = |call: &Exchange| call.was_accepted() && has_entries(call);
        if let Some(often) = self.repetitions(&same, is_accepted, has_entries) {
            let text = format!(
                "{often}, although {follower} had accepted the entries after {}",
                prev.index
            );
            return Some(SUCCESS.because(text));
        }
        let is_unclear = |call: &Exchange| {
            call.reply.accepts().is_none() && call.reply.term() == Some(self.term)
        };
        let often = self.repetitions(&same, is_unclear, has_entries)?;
        Some(ANSWER.because(format!("{often}, although {follower} had replied")))
    }

    /// Describes how often such requests were `repeated` after one had the `answer`, if that happened often.
    fn repetitions(
        &self,
        same: &[&Exchange],
        answer: impl Fn(&Exchange) -> bool,
        repeated: impl Fn(&Exchange) -> bool,
    ) -> Option<String> {
        let Pair { leader, follower, .. } = self;
        let answered = same.iter().filter(|it| answer(it)).filter_map(|it| it.answered).min()?;
        let again: Vec<_> =
            same.iter().filter(|it| it.sent > answered + HANDLING && repeated(it)).collect();
        let last = again.last().filter(|_| again.len() >= OFTEN)?;
        let (index, term) = last.request.prev?;
        Some(format!(
            "{leader} sent {} AppendEntries with prevLogIndex {index} and prevLogTerm {term} to \
             {follower} in {}",
            again.len(),
            span(last.sent - again[0].sent)
        ))
    }

    /// Explains why requests with this previous entry have been rejected repeatedly from `since` on, as far as the
    /// messages show it.
    fn explain_rejections(&self, often: &str, prev: EntryId, since: Micros) -> Diagnosis {
        let Pair { evidence, leader, follower, .. } = *self;
        let index = prev.index;
        let before = &self.calls[..self.calls.partition_point(|call| call.sent < since)];
        let has_installed = before.iter().any(|call| {
            call.method == Method::Install
                && call.answered.is_some()
                && call.request.reach() == index
        });
        let accepted = before.iter().filter(|it| it.was_accepted()).map(|it| it.request.reach());
        let (hint, more) = if index.0 == 0 {
            (FIRST_ENTRY, String::new())
        } else if prev.term.0 == 0 {
            (PREV_TERM, "; no entry has term 0".to_owned())
        } else if has_installed {
            (AFTER_SNAPSHOT, format!(", although it had received the snapshot up to {index}"))
        } else if let Some(base) = evidence.snapshot_of(leader).filter(|base| *base >= index) {
            (NEEDS_SNAPSHOT, format!("; {leader} did not send its snapshot up to {base}"))
        } else if let Some(end) = accepted.filter(|end| (index..UNBOUNDED).contains(end)).max() {
            (HOLDS, format!(", although its log had matched {leader}'s up to {end}"))
        } else {
            let last =
                self.calls.iter().rfind(|it| it.request.prev() == Some(prev) && it.was_rejected());
            let reply = last.and_then(|last| evidence.reply_text(last));
            (NEXT_INDEX, reply.map_or(String::new(), |text| format!(", the last one with {text}")))
        };
        hint.because(format!("{often}, and {follower} rejected them{more}"))
    }

    /// Finds a leader that steps back one entry for each request, and waits before each.
    fn slow_backtracking(&self) -> Option<Diagnosis> {
        let mut current: Option<Backtracking> = None;
        let mut last = None;
        for [call, next] in self.recent_of(Method::Append).array_windows() {
            let (Some(from), Some(to)) = (call.prev_index(), next.prev_index()) else { continue };
            let rejected = call.answered.filter(|at| call.was_rejected() && *at <= next.sent);
            if let Some(rejected) = rejected.filter(|_| from == to.next()) {
                let first =
                    Backtracking { began: call.sent, ended: 0, from, to, steps: 0, waited: 0 };
                let so_far = current.unwrap_or(first);
                let waited = so_far.waited + next.sent - rejected;
                current = Some(Backtracking {
                    ended: next.sent,
                    to,
                    steps: so_far.steps + 1,
                    waited,
                    ..so_far
                });
                last = current;
            } else if call.request.prev != next.request.prev || call.was_accepted() {
                current = None;
            }
        }
        let Backtracking { began, ended, from, to, steps, waited } = last?;
        if steps < STEPS || waited / steps < 20_000 {
            return None;
        }
        Some(SLOW.because(format!(
            "{} decreased prevLogIndex for {} from {} to {} one by one, which took {}: it waited \
             about {} after each rejection",
            self.leader,
            self.follower,
            from.0,
            to.0,
            span(ended - began),
            span(waited / steps)
        )))
    }

    fn silent_follower(&self) -> Option<Diagnosis> {
        let Pair { leader, term, follower, .. } = self;
        let arrived: Vec<&Exchange> = self.recent().filter(|call| call.arrived.is_some()).collect();
        if arrived.len() <= 2 * OFTEN || arrived.iter().any(|call| call.replied.is_some()) {
            return None;
        }
        Some(HANDLERS.because(format!(
            "{follower} received {} requests from {leader}, the leader of {term}, since {}, but \
             replied to none",
            arrived.len(),
            seconds(arrived[0].sent)
        )))
    }

    fn not_applied(&self) -> Option<Diagnosis> {
        let Pair { evidence, leader, follower, .. } = *self;
        let applied = evidence.applied(follower);
        let in_time = evidence.started(follower) + 1..evidence.until.saturating_sub(APPLIES);
        let mut accepted = self.calls.iter().filter(|call| call.was_accepted());
        let holds = accepted.clone().map(|call| call.request.reach()).max()?;
        let commit = |call: &Exchange| call.request.commit().unwrap_or_default().min(holds);
        let told = accepted.find(|call| commit(call) > applied && in_time.contains(&call.sent))?;
        let empty = if told.request.has_entries() { "" } else { ", in a request without entries" };
        let mut diagnosis = TOLD.because(format!(
            "{follower} has {} in its log and was told at {} that it is committed{empty}, but has \
             applied its log only up to {applied}",
            commit(told),
            seconds(told.sent)
        ));
        add_waiting_task(evidence, follower, &mut diagnosis);

        // An idle applier waits as well. If the leader's works, a notification is lost only while it is busy.
        let was_busy = evidence.events_of(follower).any(|event| {
            matches!(event.what, EventKind::Applied { .. }) && event.at + HANDLING > told.sent
        });
        if !evidence.run.shows(follower.0) && !was_busy && evidence.applied(leader) > applied {
            diagnosis.hint = TOLD;
        }
        evidence.knows_applied().then_some(diagnosis)
    }
}

/// Adds the task that probably should apply the committed entries of a server, if only one waits.
fn add_waiting_task(evidence: &Evidence, server: ServerId, diagnosis: &mut Diagnosis) {
    let waits = |task: &&Waiting| task.server == server.0 && task.awaited != Some(Awaited::Reply);
    let waiting: Vec<&Waiting> = evidence.run.waiting.iter().filter(waits).collect();
    let [Waiting { task, what, at, awaited, .. }] = waiting[..] else { return };
    let _ = write!(diagnosis.seen, "; its task `{task}` waits for {what}, at {at}");
    if *awaited == Some(Awaited::Condvar) {
        diagnosis.hint = WOKEN;
    }
}

/// Finds a commit index that the leader sends, but does not apply itself.
fn not_applied_by_leader(evidence: &Evidence, pairs: &[Pair]) -> Option<Diagnosis> {
    let leader = pairs.first().filter(|_| evidence.knows_applied())?.leader;
    let applied = evidence.applied(leader);
    let in_time = evidence.started(leader) + 1..evidence.until.saturating_sub(APPLIES);
    let calls = pairs.iter().flat_map(|pair| &pair.calls).filter(|it| in_time.contains(&it.sent));
    let ahead = calls.filter(|call| call.request.commit() > Some(applied));
    let first = ahead.min_by_key(|call| (call.sent, call.request.commit))?;
    let mut diagnosis = COMMITTED.because(format!(
        "{leader}, the leader, has sent leaderCommit {} since {}, but has applied its log only up \
         to {applied}",
        first.request.commit?,
        seconds(first.sent)
    ));
    add_waiting_task(evidence, leader, &mut diagnosis);
    Some(diagnosis)
}

/// Finds the leader's last command, if a majority has long had it and it is not committed.
fn not_committed(evidence: &Evidence, pairs: &[Pair]) -> Option<Diagnosis> {
    let Pair { leader, term, .. } = *pairs.first()?;
    let mut early = evidence.events_of(leader).rev().filter(|it| it.at + APPLIES <= evidence.until);
    let entry = early.find_map(|event| match event.what {
        EventKind::Command { index, term: of, .. } if of == term.0 => Some(entry_id((index, of))),
        _ => None,
    })?;
    let calls = pairs.iter().flat_map(|pair| &pair.calls).copied();
    let has_it = |it: &&Exchange| {
        it.was_accepted() && (entry.index..UNBOUNDED).contains(&it.request.reach())
    };
    let quorum = evidence.quorum(calls.clone().filter(has_it))?;
    let later = calls.filter(|call| call.sent > quorum.at + APPLIES);
    let commits: Vec<LogIndex> = later.filter_map(|call| call.request.commit()).collect();
    let commit = commits.iter().max().filter(|it| **it < entry.index && commits.len() >= OFTEN)?;
    Some(COMMIT.because(format!(
        "{} had accepted {entry} by {}, so {} of {} servers have it, including {leader}; but \
         {leader} still sends leaderCommit {}",
        list(quorum.others.iter().copied()),
        seconds(quorum.at),
        quorum.others.len() + 1,
        evidence.run.servers,
        commit.0
    )))
}
