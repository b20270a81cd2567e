//! A follower that stays behind although its leader can reach it, for reasons that span several kinds of requests.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use crate::hints;
use crate::messages::{Exchange, Method, reachable_since};
use crate::model::{Micros, Role};
use crate::rules::Act;

use super::evidence::Seen;
use super::{Diagnosis, Hint, at, span};

/// This many rejections in a row are not a part of a normal search for the last common entry.
const OFTEN: usize = 6;

/// A leader that knows that a follower lacks entries sends them within this time.
const LONG: Micros = 1_000_000;

const BEFORE_SNAPSHOT: Hint = Hint::new(Role::Follower, Act::Append, hints::BEFORE_SNAPSHOT);
const HANGING_CALL: Hint = Hint::new(Role::Leader, Act::Request, hints::HANGING_CALL);
const ONLY_MISSING: Hint = Hint::new(Role::Leader, Act::Request, hints::ONLY_MISSING);
const CONFLICTS: Hint = Hint::new(Role::Leader, Act::Progress, hints::CONFLICTS);

/// Returns the AppendEntries that were rejected since the last one that was accepted.
fn rejected<'a>(seen: &Seen, calls: &[&'a Exchange]) -> Vec<(u64, &'a Exchange)> {
    let appends = calls.iter().rev().filter(|call| call.method == Method::Append);
    let last = appends.take_while(|call| !call.accepted() && call.sent + LONG >= seen.from);
    let refused = last.filter(|call| call.refused() && call.reply.term <= call.request.term);
    let mut rejected: Vec<_> =
        refused.filter_map(|call| Some((call.request.prev?.0, *call))).collect();
    rejected.reverse();
    rejected
}

/// Finds a follower that keeps rejecting requests that begin before the end of its snapshot. `calls` are those of its
/// leader.
pub(super) fn rejects_before_snapshot(seen: &Seen, calls: &[&Exchange]) -> Option<Diagnosis> {
    let (leader, follower) = calls.first().map(|call| (call.from, call.to))?;
    // Where the snapshots of a student's service end is not known exactly.
    let (saved, applied) = seen.last_snapshot(follower).unwrap_or_default();
    let exact = seen.snapshot_of(follower).filter(|end| *end >= applied || !seen.has_service);
    let end = exact.unwrap_or(applied);

    let all = rejected(seen, calls);
    let before: Vec<_> =
        all.iter().filter(|(prev, call)| *prev < end && call.sent >= saved).collect();
    let (&&(_, first), &&(prev, last)) = (before.first()?, before.last()?);
    if before.len() < OFTEN / 2 || 3 * before.len() < all.len() {
        return None;
    }
    let snapshot = match exact {
        Some(end) => format!("S{follower}'s snapshot ends at i{end}, after that index"),
        None => {
            format!("S{follower} saved a snapshot when it had applied i{applied}, after that index")
        }
    };
    let mut text = format!(
        "S{follower} rejected {} AppendEntries from S{leader} in {}, the last with prevLogIndex {prev}; {snapshot}",
        before.len(),
        span(last.sent - first.sent)
    );
    if let Some(reply) = seen.reply_text(last) {
        let _ = write!(text, ". It replied {reply}");
    }
    Some(Diagnosis { seen: text, hint: BEFORE_SNAPSHOT })
}

/// Finds a leader that comes back to a previous entry that the follower has rejected before.
pub(super) fn goes_in_circles(seen: &Seen, calls: &[&Exchange]) -> Option<Diagnosis> {
    let rejected = rejected(seen, calls);
    let tried: BTreeSet<u64> = rejected.iter().map(|(prev, _)| *prev).collect();
    let (&(_, first), &(_, last)) = (rejected.first()?, rejected.last()?);
    let goes_up = rejected.windows(2).filter(|two| two[1].0 > two[0].0).count();
    if rejected.len() < OFTEN.max(2 * tried.len())
        || goes_up < 2
        || last.sent < first.sent + LONG / 2
    {
        return None;
    }
    let mut indexes: Vec<String> = rejected.iter().map(|(prev, _)| prev.to_string()).collect();
    indexes.dedup();
    let mut text = format!(
        "S{} rejected {} AppendEntries from S{} in a row, in {}; prevLogIndex went {}",
        last.to,
        rejected.len(),
        last.from,
        span(last.sent - first.sent),
        indexes[indexes.len().saturating_sub(OFTEN)..].join(", ")
    );
    if let Some(reply) = seen.reply_text(last) {
        let _ = write!(text, ". The last reply was {reply}");
    }
    Some(Diagnosis { seen: text, hint: CONFLICTS })
}

fn carries_something(call: &Exchange) -> bool {
    call.method == Method::Install || call.request.has_entries()
}

/// Finds a leader that sends a follower neither entries nor a snapshot, although it has applied more than the follower has
/// accepted.
pub(super) fn is_sent_nothing(seen: &Seen, calls: &[&Exchange]) -> Option<Diagnosis> {
    let (leader, follower) = calls.first().map(|call| (call.from, call.to))?;
    let accepted = calls.iter().filter(|call| call.accepted()).map(|call| call.end()).max();
    let (has, needed) = (accepted.unwrap_or(0).max(seen.applied(follower)), seen.applied(leader));
    let last = calls.iter().rfind(|call| carries_something(call));
    let reachable = reachable_since(seen.run, [leader, follower], seen.until)?;
    let since = last.map_or(calls[0].sent, |call| call.sent).max(reachable);
    if has >= needed || since + LONG > seen.until {
        return None;
    }
    let text = format!(
        "S{leader} has sent S{follower} neither entries nor a snapshot for {}, although it can reach it",
        span(seen.until - since)
    );
    Some(match last.filter(|call| call.answered.is_none()) {
        Some(call) => Diagnosis {
            seen: format!("{text}; its last such call, at {}, got no reply", at(call.sent)),
            hint: HANGING_CALL,
        },
        None => Diagnosis { seen: text, hint: ONLY_MISSING },
    })
}

/// Finds leaders that, after `from`, repeat a call that got no reply only long after the follower is back.
pub(super) fn waits_for_a_call(seen: &Seen, from: Micros) -> Option<Diagnosis> {
    let loaded = || seen.calls.iter().filter(|call| call.method.leads() && carries_something(call));
    let pairs: BTreeSet<_> = loaded().map(|call| (call.from, call.to, call.request.term)).collect();
    let mut waits = Vec::new();
    for pair in pairs {
        let calls: Vec<&Exchange> =
            loaded().filter(|call| (call.from, call.to, call.request.term) == pair).collect();
        for two in calls.windows(2) {
            let (lost, next) = (two[0], two[1]);
            let is_repeated =
                next.method == Method::Install || next.request.prev <= lost.request.prev;
            if lost.answered.is_some() || !is_repeated || next.sent < from.max(lost.sent + LONG) {
                continue;
            }
            let back = reachable_since(seen.run, [lost.from, lost.to], next.sent);
            let waited = back.map_or(0, |back| next.sent - back.max(lost.sent));
            if waited >= LONG {
                waits.push((waited, lost));
            }
        }
    }
    let total: Micros = waits.iter().map(|(waited, _)| waited).sum();
    let &(longest, lost) = waits.iter().max_by_key(|(waited, _)| waited)?;
    let what = if lost.method == Method::Install { "its snapshot" } else { "entries" };
    let text = format!(
        "S{} sent S{} {what} at {} and got no reply; when it could reach S{} again, it still waited {} before it \
         repeated that. Such waits took {} in all",
        lost.from,
        lost.to,
        at(lost.sent),
        lost.to,
        span(longest),
        span(total)
    );
    // Only then do they explain the failure.
    (4 * total > seen.until - from).then_some(Diagnosis { seen: text, hint: HANGING_CALL })
}
