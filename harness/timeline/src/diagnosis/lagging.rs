//! A follower that stays behind although its leader can reach it, for reasons that span several kinds of requests.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use raftapi::LogIndex;

use super::evidence::Evidence;
use super::{Diagnosis, Hint, span};
use crate::fields::Method;
use crate::finding::Act;
use crate::hints;
use crate::messages::{Exchange, reachable_since};
use crate::model::{Micros, Role, seconds};

/// This many rejections in a row are not a part of a normal search for the last common entry.
const OFTEN: usize = 6;

/// A leader that knows that a follower lacks entries sends them within this time.
const LONG: Micros = 1_000_000;

const BEFORE_SNAPSHOT: Hint = Hint::new(Role::Follower, Act::Append, hints::BEFORE_SNAPSHOT);
const HANGING_CALL: Hint = Hint::new(Role::Leader, Act::Request, hints::HANGING_CALL);
const ONLY_MISSING: Hint = Hint::new(Role::Leader, Act::Request, hints::ONLY_MISSING);
const CONFLICTS: Hint = Hint::new(Role::Leader, Act::Progress, hints::CONFLICTS);

/// Returns the AppendEntries that were rejected for their previous entry since the last one that was accepted.
fn rejected<'a>(evidence: &Evidence, calls: &[&'a Exchange]) -> Vec<&'a Exchange> {
    let appends = calls.iter().copied().rev().filter(|call| call.method == Method::Append);
    let last = appends.take_while(|call| !call.was_accepted() && call.sent + LONG >= evidence.from);
    let mut rejected: Vec<_> =
        last.filter(|it| it.was_rejected() && it.request.prev.is_some()).collect();
    rejected.retain(|call| call.reply.term <= call.request.term);
    rejected.reverse();
    rejected
}

/// Finds a follower that keeps rejecting requests that begin before the end of its snapshot. `calls` are those of its
/// leader.
pub(super) fn rejects_before_snapshot(
    evidence: &Evidence,
    calls: &[&Exchange],
) -> Option<Diagnosis> {
    let Exchange { from: leader, to: follower, .. } = **calls.first()?;
    // Where the snapshots of a student's service end is not known exactly.
    let applied = evidence.applied_at_last_snapshot(follower);
    let saved = applied.and(evidence.last_snapshot_save(follower)).unwrap_or(0);
    let exact =
        evidence.snapshot_of(follower).filter(|end| Some(*end) >= applied || !evidence.has_service);
    let end = exact.or(applied)?;

    let all = rejected(evidence, calls);
    let before: Vec<_> =
        all.iter().filter(|it| it.prev_index() < Some(end) && it.sent >= saved).collect();
    let last =
        before.last().filter(|_| before.len() >= OFTEN / 2 && 3 * before.len() >= all.len())?;
    let snapshot = match exact {
        Some(_) => format!("{follower}'s snapshot ends at {end}"),
        None => format!("{follower} saved a snapshot when it had applied {end}"),
    };
    let mut text = format!(
        "{follower} rejected {} AppendEntries from {leader} in {}, the last with prevLogIndex {}; \
         {snapshot}, after that index",
        before.len(),
        span(last.sent - before[0].sent),
        last.prev_index()?.0
    );
    if let Some(reply) = evidence.reply_text(last) {
        let _ = write!(text, ". It replied {reply}");
    }
    Some(BEFORE_SNAPSHOT.because(text))
}

/// Finds a leader that comes back to a previous entry that the follower has rejected before.
pub(super) fn goes_in_circles(evidence: &Evidence, calls: &[&Exchange]) -> Option<Diagnosis> {
    let rejected = rejected(evidence, calls);
    let last = rejected.last()?;
    let took = last.sent - rejected[0].sent;
    let mut indexes: Vec<LogIndex> = rejected.iter().filter_map(|call| call.prev_index()).collect();
    let distinct = indexes.iter().collect::<BTreeSet<_>>().len();
    let rises = indexes.array_windows().filter(|[index, next]| next > index).count();
    if rejected.len() < OFTEN.max(2 * distinct) || rises < 2 || took < LONG / 2 {
        return None;
    }
    indexes.dedup();
    let shown = &indexes[indexes.len().saturating_sub(OFTEN)..];
    let mut text = format!(
        "{} rejected {} AppendEntries from {} in a row, in {}; prevLogIndex went {}",
        last.to,
        rejected.len(),
        last.from,
        span(took),
        shown.iter().map(|index| index.0.to_string()).collect::<Vec<_>>().join(", ")
    );
    if let Some(reply) = evidence.reply_text(last) {
        let _ = write!(text, ". The last reply was {reply}");
    }
    Some(CONFLICTS.because(text))
}

fn carries_something(call: &Exchange) -> bool {
    call.method == Method::Install || call.request.has_entries()
}

/// Finds a leader that sends a follower neither entries nor a snapshot, although it has applied more than the follower has
/// accepted.
pub(super) fn is_sent_nothing(evidence: &Evidence, calls: &[&Exchange]) -> Option<Diagnosis> {
    let Exchange { from: leader, to: follower, sent: first_sent, .. } = **calls.first()?;
    let accepted = calls.iter().filter(|call| call.was_accepted()).map(|call| call.request.reach());
    let has = accepted.fold(evidence.applied(follower), Ord::max);
    let last = calls.iter().rfind(|call| carries_something(call));
    let reachable = reachable_since(evidence.run, [leader, follower], evidence.until)?;
    let since = last.map_or(first_sent, |call| call.sent).max(reachable);
    if has >= evidence.applied(leader) || since + LONG > evidence.until {
        return None;
    }
    let text = format!(
        "{leader} has sent {follower} neither entries nor a snapshot for {}, although it can \
         reach it",
        span(evidence.until - since)
    );
    let Some(lost) = last.filter(|call| call.answered.is_none()) else {
        return Some(ONLY_MISSING.because(text));
    };
    let when = seconds(lost.sent);
    Some(HANGING_CALL.because(format!("{text}; its last such call, at {when}, got no reply")))
}

/// Finds leaders that, after `from`, repeat a call that got no reply only long after the follower is back.
pub(super) fn waits_for_a_call(evidence: &Evidence, from: Micros) -> Option<Diagnosis> {
    let mut by_pair: BTreeMap<_, Vec<&Exchange>> = BTreeMap::new();
    for call in evidence.calls.iter().filter(|it| it.method.is_of_leader() && carries_something(it))
    {
        by_pair.entry((call.from, call.to, call.request.term)).or_default().push(call);
    }
    let mut waits = Vec::new();
    for [lost, next] in by_pair.values().flat_map(|calls| calls.array_windows()) {
        let is_repeated = next.method == Method::Install || next.request.prev <= lost.request.prev;
        if lost.answered.is_some() || !is_repeated || next.sent < from.max(lost.sent + LONG) {
            continue;
        }
        let back = reachable_since(evidence.run, [lost.from, lost.to], next.sent);
        let waited = back.map_or(0, |back| next.sent - back.max(lost.sent));
        if waited >= LONG {
            waits.push((waited, lost));
        }
    }
    let total: Micros = waits.iter().map(|(waited, _)| waited).sum();
    let (longest, lost) = waits.into_iter().max_by_key(|(waited, _)| *waited)?;
    // Only then do they explain the failure.
    if 4 * total <= evidence.until - from {
        return None;
    }
    let Exchange { from: leader, to: follower, .. } = lost;
    let what = if lost.method == Method::Install { "its snapshot" } else { "entries" };
    Some(HANGING_CALL.because(format!(
        "{leader} sent {follower} {what} at {} and got no reply; when it could reach {follower} \
         again, it still waited {} before it repeated that. Such waits took {} in all",
        seconds(lost.sent),
        span(longest),
        span(total)
    )))
}
