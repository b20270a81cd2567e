//! A leader, and a follower that does not get the entries that it lacks (Raft 5.3, 7).

use std::collections::BTreeSet;
use std::fmt::Write as _;

use crate::fields::Entry;
use crate::hints;
use crate::messages::{Exchange, Method};
use crate::model::{Awaited, EventKind, Micros, Resource, Role, Waiting};
use crate::rules::Act;

use super::evidence::Seen;
use super::{Diagnosis, Hint, at, lagging, list, span};

/// A pattern that occurs this often is not a coincidence.
const OFTEN: usize = 3;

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
    "what a server does when its commitIndex advances (Figure 2, All Servers): it applies the entries up to it",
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
    "what a leader does with a late reply (5.3): matchIndex never decreases, and nextIndex stays above it",
);
const IN_FLIGHT: Hint = Hint::new(
    Role::Leader,
    Act::Request,
    "what a leader sends (5.3, 7): only what the follower lacks, and not again while it is in flight",
);

/// Finds the requests that explain why the budget for this resource was exceeded.
pub(super) fn waste(seen: &Seen, resource: Resource) -> Option<Diagnosis> {
    let led = seen.calls.iter().filter(|call| call.method.leads());
    let pairs: BTreeSet<_> =
        led.filter_map(|call| Some((call.request.term?, call.from, call.to))).collect();
    let mut pairs = pairs.into_iter().rev().map(|(term, leader, follower)| Pair {
        seen,
        leader,
        term,
        follower,
        calls: seen.led(leader, term, follower),
    });
    if matches!(resource, Resource::Bytes | Resource::Snapshots) {
        pairs
            .filter_map(|pair| pair.sent_again())
            .max_by_key(|(bytes, _)| *bytes)
            .map(|(_, found)| found)
    } else {
        pairs.find_map(|pair| pair.next_jumped()).filter(|_| resource == Resource::Time)
    }
}

pub(super) fn diagnose(seen: &Seen) -> Option<Diagnosis> {
    let (leader, term) = seen.leader()?;
    let followers = (0..seen.run.servers).filter(|server| *server != leader && seen.up[*server]);
    let pairs: Vec<Pair> = followers
        .map(|follower| {
            let calls = seen.led(leader, term, follower);
            Pair { seen, leader, term, follower, calls }
        })
        .collect();
    let patterns: [fn(&Pair) -> Option<Diagnosis>; _] = [
        |pair| lagging::rejects_before_snapshot(pair.seen, &pair.calls),
        |pair| lagging::goes_in_circles(pair.seen, &pair.calls),
        |pair| pair.next_jumped(),
        |pair| pair.snapshot_again(),
        |pair| pair.same_again(),
        |pair| pair.back_step_by_step(),
        |pair| pair.answers_nothing(),
        |pair| lagging::is_sent_nothing(pair.seen, &pair.calls),
    ];
    patterns
        .iter()
        .find_map(|pattern| pairs.iter().find_map(|pair| Some(pair.lacking(pattern(pair)?))))
        .or_else(|| not_committed(seen, &pairs))
        .or_else(|| pairs.iter().find_map(Pair::not_applied))
        .or_else(|| not_applied_by_leader(seen, &pairs))
        .or_else(|| lagging::waits_for_a_call(seen, seen.from))
}

/// A leader of a term, and one of its followers.
struct Pair<'a> {
    seen: &'a Seen<'a>,
    leader: usize,
    term: u64,
    follower: usize,
    /// What the follower was sent in that term.
    calls: Vec<&'a Exchange>,
}

impl<'a> Pair<'a> {
    /// Returns the calls made since the test began to wait for the expectation that failed.
    fn recent(&self) -> impl Iterator<Item = &'a Exchange> {
        self.calls.iter().copied().filter(|call| call.sent >= self.seen.from)
    }

    fn recent_of(&self, method: Method) -> Vec<&'a Exchange> {
        self.recent().filter(|call| call.method == method).collect()
    }

    /// Adds which entries the follower lacks.
    fn lacking(&self, mut diagnosis: Diagnosis) -> Diagnosis {
        let (follower, leader) = (self.seen.applied(self.follower), self.seen.applied(self.leader));
        if follower < leader {
            let _ = write!(
                diagnosis.seen,
                "; S{} has applied its log up to i{follower}, S{} up to i{leader}",
                self.follower, self.leader
            );
        }
        diagnosis
    }

    /// Finds a request whose previous entry is beyond everything that this follower was sent.
    fn next_jumped(&self) -> Option<Diagnosis> {
        let Pair { seen, leader, term, follower, .. } = *self;
        let mut sent = self.calls.iter().find(|call| call.method == Method::Append)?.end();
        // Before a leader sends its snapshot, it may check whether the follower has the snapshot's last entry.
        let installs = self.calls.iter().any(|call| call.method == Method::Install);
        // Requests that leave at the same time may do so in any order.
        let follows = |call: &Exchange, prev: u64| {
            self.calls.iter().any(|other| {
                other.sent.abs_diff(call.sent) < HANDLING
                    && other.request.prev.is_some_and(|(before, _)| before < prev)
                    && other.end() >= prev
            })
        };
        let mut last = None;
        for call in &self.calls {
            let prev = call.request.prev.filter(|_| call.method == Method::Append);
            if let Some((prev, _)) = prev.filter(|(prev, _)| *prev > sent && !follows(call, *prev))
            {
                let jumped = format!(
                    "S{leader} in T{term} sent S{follower} AppendEntries with prevLogIndex {prev} at {}, \
                     but no earlier request went beyond i{sent}",
                    at(call.sent)
                );
                let Some(base) = seen.snapshot_of(leader).filter(|base| *base >= prev) else {
                    let answer = last.and_then(|last| seen.reply_text(last));
                    let answer = answer
                        .map_or(String::new(), |text| format!("; S{follower} had replied {text}"));
                    let seen = format!("{jumped}{answer}");
                    return Some(Diagnosis { seen, hint: NEXT_FROM });
                };
                // The follower needs a snapshot, and is sent what follows it.
                if call.answered.is_some() && !installs {
                    let seen =
                        format!("{jumped}, and S{leader} did not send its snapshot up to i{base}");
                    return Some(Diagnosis { seen, hint: NEEDS_SNAPSHOT });
                }
            } else if call.answered.is_some() {
                last = Some(call);
            }
            sent = sent.max(call.end());
        }
        None
    }

    /// Finds entries or snapshots that reach the follower more than once, and returns their size in bytes as well.
    fn sent_again(&self) -> Option<(usize, Diagnosis)> {
        let Pair { seen, leader, term, follower, .. } = *self;
        let start = |call: &Exchange| call.request.prev.map_or(0, |(prev, _)| prev);
        let (mut sent, mut next, mut installed, mut again) = (0, 0, false, Vec::new());
        for call in self
            .calls
            .iter()
            .filter(|call| call.arrived.is_some() && call.reply.accepts() != Some(false))
        {
            let is_repeated = match call.method {
                Method::Install => std::mem::replace(&mut installed, true),
                _ => call.request.has_entries() && start(call) < sent,
            };
            if is_repeated {
                again.push((seen.run.calls[call.call].request.bytes, call, next));
            }
            sent = sent.max(call.request.end().unwrap_or(start(call) + 1));
            next = if call.request.has_entries() { next } else { next.max(start(call)) };
        }
        let bytes = again.iter().map(|(bytes, ..)| bytes).sum();
        let &(_, largest, next) = again.iter().max_by_key(|(bytes, ..)| bytes)?;
        let text = format!(
            "S{leader} in T{term} sent S{follower} {bytes} bytes in requests that repeat earlier ones, over the whole term; the largest, at {}, was `{}`",
            at(largest.sent),
            largest.request
        );
        let (seen, hint) =
            if largest.request.snapshot.map_or(start(largest), |(index, _)| index) < next {
                (format!("{text}, although prevLogIndex had already reached {next}"), LATE_REPLY)
            } else {
                (text, IN_FLIGHT)
            };
        Some((bytes, Diagnosis { seen, hint }))
    }

    /// Finds a snapshot that is sent repeatedly, even after the follower has answered.
    fn snapshot_again(&self) -> Option<Diagnosis> {
        let mut same = self.recent_of(Method::Install);
        let last = *same.last()?;
        same.retain(|call| call.request.snapshot == last.request.snapshot);
        let answered = same.iter().filter_map(|call| call.answered).min()?;
        let again = same.iter().filter(|call| call.sent > answered + HANDLING).count();
        if again < OFTEN {
            return None;
        }
        let (leader, follower, index) = (self.leader, self.follower, last.end());
        let refused = self.recent().any(|call| {
            call.refused()
                && call.sent > answered
                && call.request.prev.is_some_and(|(prev, _)| prev == index)
        });
        let often = format!(
            "S{leader} sent S{follower} the same snapshot, up to i{index}, {} times since {}",
            same.len(),
            at(same[0].sent)
        );
        let (seen, hint) = if refused {
            let then = format!("but then rejected AppendEntries with prevLogIndex {index}");
            (format!("{often}; S{follower} replied, {then}"), AFTER_SNAPSHOT)
        } else {
            (format!("{often}, {again} of them after S{follower} had replied"), INSTALLED)
        };
        Some(Diagnosis { seen, hint })
    }

    /// Finds requests with the same previous entry that are repeated, although one was refused or accepted.
    fn same_again(&self) -> Option<Diagnosis> {
        let mut same = self.recent_of(Method::Append);
        let prev = same.last()?.request.prev?;
        same.retain(|call| call.request.prev == Some(prev));
        let follower = self.follower;
        // Refusals before the last success do not count.
        let settled = same.iter().rposition(|call| call.accepted()).map_or(0, |place| place + 1);
        let open = &same[settled..];
        if let Some(often) = self.again(open, Exchange::refused, Exchange::refused) {
            return Some(self.refused_again(&often, prev, open[0].sent));
        }
        // Entries that were accepted should not be sent again.
        let is_loaded = |call: &Exchange| call.request.has_entries();
        if let Some(often) = self.again(&same, |call| call.accepted() && is_loaded(call), is_loaded)
        {
            let after = prev.0;
            let seen =
                format!("{often}, although S{follower} had accepted the entries after i{after}");
            return Some(Diagnosis { seen, hint: SUCCESS });
        }
        let unknown =
            |call: &Exchange| call.reply.accepts().is_none() && call.reply.term == Some(self.term);
        let often = self.again(&same, unknown, is_loaded)?;
        let seen = format!("{often}, although S{follower} had replied");
        Some(Diagnosis { seen, hint: ANSWER })
    }

    /// Describes how often such requests were `repeated` after one had the `answer`, if that happened often.
    fn again(
        &self,
        same: &[&Exchange],
        answer: impl Fn(&Exchange) -> bool,
        repeated: impl Fn(&Exchange) -> bool,
    ) -> Option<String> {
        let answers = same.iter().filter(|call| answer(call));
        let answered = answers.filter_map(|call| call.answered).min()?;
        let again = same.iter().filter(|call| call.sent > answered + HANDLING && repeated(call));
        let again: Vec<Micros> = again.map(|call| call.sent).collect();
        let (first, last) = (again.first()?, again.last()?);
        let (index, term) = same[0].request.prev?;
        (again.len() >= OFTEN).then(|| {
            format!(
                "S{} sent {} AppendEntries with prevLogIndex {index} and prevLogTerm {term} to S{} \
                 in {}",
                self.leader,
                again.len(),
                self.follower,
                span(last - first)
            )
        })
    }

    /// Explains why requests with this previous entry have been refused repeatedly from `since` on, as far as the
    /// messages show it.
    fn refused_again(&self, often: &str, (index, term): Entry, since: Micros) -> Diagnosis {
        let (leader, reply_text) = (self.leader, |call| self.seen.reply_text(call));
        let (before, _) = self.calls.split_at(self.calls.partition_point(|call| call.sent < since));
        let installed = before.iter().any(|call| {
            call.method == Method::Install && call.answered.is_some() && call.end() == index
        });
        let snapshot = self.seen.snapshot_of(leader).filter(|base| *base >= index);
        let accepted = before.iter().filter(|call| call.accepted()).map(|call| call.end());
        let accepted = accepted.filter(|end| (index..u64::MAX).contains(end)).max();
        let (more, hint) = if index == 0 {
            (String::new(), FIRST_ENTRY)
        } else if term == 0 {
            ("; no entry has term 0".to_owned(), PREV_TERM)
        } else if installed {
            (format!(", although it had received the snapshot up to i{index}"), AFTER_SNAPSHOT)
        } else if let Some(base) = snapshot {
            (format!("; S{leader} did not send its snapshot up to i{base}"), NEEDS_SNAPSHOT)
        } else if let Some(end) = accepted {
            (format!(", although its log had matched S{leader}'s up to i{end}"), HOLDS)
        } else {
            let same = self.calls.iter().filter(|call| call.request.prev == Some((index, term)));
            let last = same.copied().rfind(|call| call.refused()).and_then(reply_text);
            (last.map_or(String::new(), |text| format!(", the last one with {text}")), NEXT_INDEX)
        };
        let seen = format!("{often}, and S{} rejected them{more}", self.follower);
        Diagnosis { seen, hint }
    }

    /// Finds a leader that steps back one entry for each request, and waits before each.
    fn back_step_by_step(&self) -> Option<Diagnosis> {
        let (mut steps, mut waited, mut began) = (0, 0, None);
        let mut longest = None;
        for two in self.recent_of(Method::Append).windows(2) {
            let (Some(before), Some(after)) = (two[0].request.prev, two[1].request.prev) else {
                continue;
            };
            let answered = two[0].answered.filter(|at| two[0].refused() && *at <= two[1].sent);
            match answered {
                Some(answered) if before.0 == after.0 + 1 => {
                    let (since, from) = *began.get_or_insert((two[0].sent, before.0));
                    steps += 1;
                    waited += two[1].sent - answered;
                    longest = Some((steps, waited / steps, two[1].sent - since, from, after.0));
                }
                _ if before == after && !two[0].accepted() => {}
                _ => (steps, waited, began) = (0, 0, None),
            }
        }
        let (steps, wait, took, from, to) = longest?;
        if steps < STEPS || wait < 20_000 {
            return None;
        }
        let seen = format!(
            "S{} decreased prevLogIndex for S{} from {from} to {to} one by one, which took {}: it \
             waited about {} after each rejection",
            self.leader,
            self.follower,
            span(took),
            span(wait)
        );
        Some(Diagnosis { seen, hint: SLOW })
    }

    fn answers_nothing(&self) -> Option<Diagnosis> {
        let arrived: Vec<&Exchange> = self.recent().filter(|call| call.arrived.is_some()).collect();
        if arrived.len() <= 2 * OFTEN || arrived.iter().any(|call| call.replied.is_some()) {
            return None;
        }
        let seen = format!(
            "S{} received {} requests from S{}, the leader of T{}, since {}, but replied to none",
            self.follower,
            arrived.len(),
            self.leader,
            self.term,
            at(arrived[0].sent)
        );
        Some(Diagnosis { seen, hint: HANDLERS })
    }

    fn not_applied(&self) -> Option<Diagnosis> {
        let (seen, follower) = (self.seen, self.follower);
        if !seen.knows_applied() {
            return None;
        }
        let (applied, started) = (seen.applied(follower), seen.started(follower));
        let accepted = || self.calls.iter().filter(|call| call.accepted());
        let holds = accepted().map(|call| call.end()).max()?;
        let commit = |call: &Exchange| call.request.commit.unwrap_or_default().min(holds);
        let told = accepted().find(|call| {
            commit(call) > applied && call.sent > started && call.sent + APPLIES < seen.until
        })?;
        let empty = if told.request.has_entries() { "" } else { ", in a request without entries" };
        let text = format!(
            "S{follower} has i{} in its log and was told at {} that it is committed{empty}, but has \
             applied its log only up to i{applied}",
            commit(told),
            at(told.sent)
        );
        // An idle applier waits as well. If the leader's works, a notification is lost only while it is busy.
        let was_busy = seen.events_of(follower).any(|event| {
            matches!(event.what, EventKind::Applied { .. }) && event.at + HANDLING > told.sent
        });
        let diagnosis = behind(seen, follower, text, TOLD);
        let is_idle = !seen.run.shows(follower) && !was_busy && seen.applied(self.leader) > applied;
        Some(if is_idle { Diagnosis { hint: TOLD, ..diagnosis } } else { diagnosis })
    }
}

/// Returns the diagnosis that a server does not apply what is committed. `text` says how that is known.
fn behind(seen: &Seen, server: usize, mut text: String, hint: Hint) -> Diagnosis {
    let waits = |task: &&Waiting| task.server == server && task.awaited != Some(Awaited::Reply);
    let waiting: Vec<&Waiting> = seen.run.waiting.iter().filter(waits).collect();
    let [task] = waiting[..] else { return Diagnosis { seen: text, hint } };
    let _ = write!(text, "; its task `{}` waits for {}, at {}", task.task, task.what, task.at);
    let hint = if task.awaited == Some(Awaited::Condvar) { WOKEN } else { hint };
    Diagnosis { seen: text, hint }
}

/// Finds a commit index that the leader sends, but does not apply itself.
fn not_applied_by_leader(seen: &Seen, pairs: &[Pair]) -> Option<Diagnosis> {
    let Pair { leader, .. } = *pairs.first().filter(|_| seen.knows_applied())?;
    let (applied, started) = (seen.applied(leader), seen.started(leader));
    let calls = pairs.iter().flat_map(|pair| &pair.calls);
    let sent = calls.filter(|call| call.sent > started && call.sent + APPLIES < seen.until);
    let sent = sent.filter_map(|call| Some((call.sent, call.request.commit?)));
    let (since, commit) = sent.filter(|(_, commit)| *commit > applied).min()?;
    let text = format!(
        "S{leader}, the leader, has sent leaderCommit {commit} since {}, but has applied its log only up to \
         i{applied}",
        at(since)
    );
    Some(behind(seen, leader, text, COMMITTED))
}

fn not_committed(seen: &Seen, pairs: &[Pair]) -> Option<Diagnosis> {
    let Pair { leader, term, .. } = *pairs.first()?;
    let (index, _) = seen.command(leader, term)?;
    let calls = || pairs.iter().flat_map(|pair| &pair.calls);
    let holders = calls().filter(|call| call.accepted() && (index..u64::MAX).contains(&call.end()));
    let (since, holders) =
        seen.majority(holders.filter_map(|call| Some((call.answered?, call.to))))?;
    let later = calls().filter(|call| call.sent > since + APPLIES);
    let later: Vec<u64> = later.filter_map(|call| call.request.commit).collect();
    let commit = *later.iter().max()?;
    (later.len() >= OFTEN && commit < index).then(|| {
        let seen = format!(
            "{} had accepted T{term}:i{index} by {}, so {} of {} servers have it, including S{leader}; \
             but S{leader} still sends leaderCommit {commit}",
            list(holders.iter().copied()),
            at(since),
            holders.len() + 1,
            seen.run.servers
        );
        Diagnosis { seen, hint: COMMIT }
    })
}
