//! Scenarios for the rules that govern a follower's log (Raft 5.3, 7; the receiver rules of AppendEntries and
//! InstallSnapshot).

use std::ops::Range;

use labtester::marks;
use raftapi::ServerId;

use super::Condition::{Compacted, EarlierTerm, Restart};
use super::Path::{Snapshot, SnapshotReply};
use super::{Cast, Context, Side};
use crate::generated::links::MOMENT;
use crate::generated::stepped::director::{Content, Director, Others};
use crate::generated::stepped::network::Delayed;

/// Gives the pivot (the server under test) uncommitted entries that conflict with a new leader's log. The new leader
/// repairs the pivot's log. Then a majority that includes the pivot, but not this leader, tries to elect another one.
pub(super) fn conflict(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let is_follower = director.cluster.len() >= 5 && director.chance(0.7);
    let cast = if is_follower {
        diverge_as_follower(director, context, leader)?
    } else {
        diverge(director, context, leader)?
    };
    let [pivot, leader, _] = cast.heads();
    let others = director.all_but(&[pivot]);

    let first = director.start(leader, 1)?;
    // A trial election between two saves needs a candidate that has `first`, but not all of the snapshot.
    let more = director.draw(if context.path == Snapshot { 1..4 } else { 0..3 });
    let last = director.start(leader, more).unwrap_or(first);
    if context.has(EarlierTerm) {
        director.elect(leader, &others)?;
    }
    // Choose when the pivot restarts:
    // - 0: before the leader repairs the pivot's log.
    // - 1: right after the repair.
    // - 2 or 3: after a commit that relied on the pivot's acknowledgement.
    let restarts_at = director.draw(0..4);
    let restart_at = |moments: Range<usize>| {
        if context.has(Restart) && moments.contains(&restarts_at) {
            director.restart(&[pivot]);
        }
    };
    restart_at(0..1);
    if context.has(EarlierTerm) && context.path != Snapshot && (is_follower || director.chance(0.3))
    {
        // Let the pivot reject the leader's first request. Then start an election before the pivot's log is repaired.
        director.deliver(&[leader], &[pivot])?;
        let has_entries = [&[leader], &cast.far[..cast.far.len() - 1]].concat();
        director.elect_among(&director.all_but(&has_entries));
        return Some(());
    }
    if context.path == Snapshot {
        // The snapshot ends before, at or after the end of the pivot's log.
        director.commit(leader, &others)?;
        director.compact_before(leader, 1 + director.draw(0..more + 1));
        director.network.lose(|_| true);
        director.await_request((leader, pivot), Content::Snapshot, Others::Arrive)?;
    } else {
        director.await_request((leader, pivot), Content::Entry(first), Others::Arrive)?;
    }
    director.deliver(&[leader], &[pivot])?;

    restart_at(1..2);
    // If possible, commit without adding a new entry. The pivot may have failed to save its log during the repair. A
    // new entry would make the pivot save again, and so hide that bug.
    if context.path == Snapshot || context.has(EarlierTerm) {
        director.commit(leader, &cast.near_majority())?;
    } else {
        let is_applied = || director.applied(leader) >= last.id.index;
        director.exchange_until(leader, &cast.near_majority(), is_applied)?;
    }
    restart_at(2..4);
    director.elect_among(&cast.far_majority());
    Some(())
}

/// Gives the pivot (the server under test) entries that no other server has. The pivot then learns a new leader's
/// commit index before it receives that leader's entries. It must not commit its own stale entries.
pub(super) fn follower_commit(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = if director.cluster.len() >= 5 && director.chance(0.7) {
        diverge_as_follower(director, context, leader)?
    } else {
        diverge(director, context, leader)?
    };
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));
    context.maybe_restart(director, &[pivot]);

    let entry = director.commit(leader, &others)?;
    let shared = entry.id.index.prev();
    if context.has(EarlierTerm) {
        // Re-elect the leader, so that it must search backwards for the last entry that it shares with the pivot. If
        // the search reaches compacted entries, the leader has to send a snapshot. The pivot already has the entries
        // in that snapshot.
        director.elect(leader, &others)?;
        if context.has(Compacted) {
            director.compact_to(leader, shared);
        }
    }
    director.network.lose(|_| true);
    let content = if context.path == Snapshot {
        // A snapshot that ends at the shared entry is enough, if the leader's search goes back further than that.
        if context.has(EarlierTerm) && director.chance(0.6) {
            director.compact_to(leader, shared);
            director.await_request(link, Content::EntryOrSnapshot(entry), Others::Arrive)?;
        }
        let snapshot = director.cluster.persister(leader).shared_snapshot();
        if !director
            .network
            .is_pending(|message| message.to == pivot && marks::contains(message.bytes, &snapshot))
        {
            director.compact_for(link);
        }
        Content::Snapshot
    } else {
        Content::EntryOrSnapshot(entry)
    };
    // Delay the repair, so that heartbeats overtake it.
    let repair = director.delay_request(link, content, Others::Arrive)?;
    let await_heartbeat =
        || director.await_request(link, Content::NothingFrom(entry), Others::AreLost);
    await_heartbeat().or_else(|| {
        // Some leaders send an empty AppendEntries only to a follower that has been silent for a while.
        director.expire(&[leader]);
        await_heartbeat()
    })?;
    director.deliver(&[leader], &[pivot])?;
    director.deliver(&[pivot], &[leader]);
    director.network.release(repair);
    Some(())
}

/// Makes `leader` the pivot (the server under test), and gives it entries that it cannot commit. The other servers then
/// elect a new leader, the first server in `Cast::near`.
fn diverge(director: &Director<'_>, context: Context, leader: ServerId) -> Option<Cast> {
    let cast = Cast::new(director, leader, Side::Pivot);
    let [pivot, leader, _] = cast.heads();
    // Sometimes, begin by committing an entry on a bare majority that includes the pivot. The pivot must keep that
    // entry when it later discards its uncommitted entries. Or let an entry reach the next leader unacknowledged, so
    // that the two logs agree beyond the pivot's commit index.
    match director.draw(0..5) {
        0 | 1 => _ = director.commit(pivot, &cast.near_majority())?,
        2 | 3 => {
            let entry = director.start(pivot, director.draw(1..3))?;
            director.await_request((pivot, leader), Content::Entry(entry), Others::Arrive)?;
            director.deliver(&[pivot], &[leader])?;
        }
        _ => {}
    }
    // A snapshot should often end within these entries.
    director.start(pivot, director.draw(1..if context.path == Snapshot { 8 } else { 5 }))?;
    if context.has(Compacted) {
        director.compact_before(pivot, director.draw(0..2));
    }
    director.elect(leader, &director.all_but(&[pivot]))?;
    Some(cast)
}

/// Like [`diverge`], but the pivot (the server under test) receives its entries as a follower. The first of these
/// entries is committed without the pivot learning of it. This needs five servers.
fn diverge_as_follower(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<Cast> {
    let cast = Cast::new(director, leader, Side::Far);
    let [pivot, leader, old] = cast.heads();
    let committed = director.start(old, 1)?;
    let request =
        director.delay_request((old, leader), Content::Entry(committed), Others::Arrive)?;
    let last = director.start(old, director.draw(2..5))?;
    director.await_request((old, pivot), Content::Entry(last), Others::Arrive)?;
    director.deliver(&[old], &[pivot])?;
    director.network.release(request)?;
    director.deliver(&[pivot, leader], &[old])?;
    context.maybe_compact(director, &[pivot]);
    director.elect(leader, &director.all_but(&[pivot, old]))?;
    Some(cast)
}

/// Delivers an old request to the pivot (the server under test) after the pivot has acknowledged later entries. Only a
/// bare majority has those entries, so they are lost if the old request makes the pivot discard them.
pub(super) fn late_request(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let (network, near_majority) = (&director.network, cast.near_majority());
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    // `entry` is the last entry in the late request. The pivot will already have it when that request arrives.
    let entry = director.start(leader, director.draw(1..3))?;
    // If the others commit it first, the late request also carries a new commit index.
    let is_committed = context.path == Snapshot || director.chance(0.3);
    if is_committed {
        director.exchange_until(leader, &others, || director.applied(leader) >= entry.id.index)?;
        network.lose(|_| true);
    }
    if context.has(EarlierTerm) {
        director.elect(leader, &others)?;
    }
    let mut content = Content::Entry(entry);
    if context.path == Snapshot {
        director.await_needless_snapshot(link, entry)?;
        content = Content::Snapshot;
    }
    let send = || director.await_failed_request(link, content);
    let request = network.delay_prompted(leader, &cast.pivots, send)?;
    network.abandon(&request);

    // Sometimes a copy of the request overtakes it before any later entry does.
    if !context.has(EarlierTerm) && director.chance(0.8) {
        director.exchange_until(leader, &near_majority, || {
            director.applied(leader) >= entry.id.index
        })?;
    }
    director.commit(leader, &near_majority)?;
    if context.has(Compacted) || is_committed && context.path != Snapshot {
        director.catch_up(leader, &cast.pivots)?;
    }
    if context.has(Compacted) {
        // Let the pivot take a snapshot. The snapshot may end before, at or after the late request's last entry.
        let lag = director.draw(0..4).saturating_sub(1);
        cast.pivots.iter().for_each(|pivot| director.compact_before(*pivot, lag));
    }
    if director.chance(0.3) {
        director.commit(leader, &near_majority)?;
    }
    // Restart the pivot to reset its commit index. A buggy solution may truncate its log when the late request arrives,
    // but stop at the commit index. Without the restart, such a solution would keep most of its entries.
    context.maybe_restart(director, &cast.pivots);
    network.release(request)?;
    if context.has(Restart) && director.chance(0.3) {
        director.restart(&cast.pivots);
    }
    director.elect_among(&cast.far_majority());
    Some(())
}

/// Delays the requests that would bring the pivot (the server under test) up to date. Meanwhile, both the leader and
/// the pivot may move on to newer entries and snapshots.
pub(super) fn overtaken_requests(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let [pivot, ..] = Cast::new(director, leader, Side::Near).heads();
    let network = &director.network;
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    // The first request may have all of the snapshot's entries, and commit more. Nothing else then has to overtake it.
    let is_covered = context.path == Snapshot && director.chance(0.45);
    if is_covered {
        director.start(leader, director.draw(1..3))?;
    }
    let entry = if is_covered && director.chance(0.5) {
        // The pivot has the entries already, so that request will change only its commit index.
        let entry = director.start(leader, 1)?;
        director.await_request(link, Content::Entry(entry), Others::Arrive)?;
        director.deliver(&[leader], &[pivot])?;
        director.lose_answers(&[pivot], leader);
        director.exchange_until(leader, &others, || director.applied(leader) >= entry.id.index)?;
        entry
    } else {
        director.commit(leader, &others)?
    };
    network.lose(|_| true);
    let send = |content| director.await_failed_request(link, content);
    let mut late = vec![network.delay_prompted(leader, &[pivot], || send(Content::Entry(entry)))?];
    if context.path == Snapshot && late[0].is_sent() {
        if !is_covered {
            director.start(leader, director.draw(1..3))?;
            director.commit(leader, &others)?;
        }
        // Leave an entry for the leader's next snapshot. With a task paused, it may be unable to commit another.
        director.compact_before(leader, 1);
        network.lose(|_| true);
        late.push(network.delay_prompted(leader, &[pivot], || send(Content::Snapshot))?);
        if is_covered && late[1].is_sent() {
            network.release(late.remove(0));
            director.cluster.sleep(MOMENT);
            match director.draw(0..6) {
                0 => director.compact(&[pivot]),
                1 => _ = director.elect(pivot, &others),
                _ => {}
            }
            return release_late(director, context, pivot, late);
        }
    }
    // The pivot would ignore a request that is both wrong and outdated, so an unsent one is seldom overtaken.
    let is_overtaken = late.iter().all(Delayed::is_sent) || director.chance(0.2);
    if context.has(Compacted) || director.is_racing() {
        late.push(network.delay_reaction(pivot, || director.compact(&[pivot])));
    }

    director.commit(leader, &others);
    if !is_overtaken || director.chance(0.7) {
        director.compact_for(link);
    }
    if is_overtaken {
        // Another leader has not compacted its log, so it sends entries instead of a newer snapshot.
        let mut leader = leader;
        if director.chance(0.4) {
            leader = others[director.draw(0..others.len())];
            director.elect(leader, &others);
            director.commit(leader, &others);
        }
        director.catch_up(leader, &[pivot]);
        if director.chance(0.4) {
            director.commit(leader, &director.all_but(&[]));
        }
        context.maybe_compact(director, &[pivot]);
    }
    release_late(director, context, pivot, late)
}

#[expect(clippy::unnecessary_wraps, reason = "it ends a scenario")]
fn release_late(
    director: &Director<'_>,
    context: Context,
    pivot: ServerId,
    late: Vec<Delayed>,
) -> Option<()> {
    for delayed in late {
        director.network.release(delayed);
    }
    director.cluster.sleep(MOMENT);
    context.maybe_restart(director, &[pivot]);
    Some(())
}

/// Stalls the service on the pivot (the server under test), while its Raft receives a random mix of entries and
/// snapshots. When the service resumes, Raft must deliver them in order.
pub(super) fn slow_service(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    let stall = director.cluster.stall_service(pivot);
    // Each step gives the pivot one item to apply: an entry or a snapshot. The stalled service accepts the first item.
    // Raft then blocks while it sends the second item to the service, and the remaining items queue up.
    for step in 0..5 {
        let entry = director.commit(leader, &others)?;
        if step == 3 || director.chance(0.5) {
            director.await_snapshot(link, Others::Arrive)?;
        } else {
            director.await_request(link, Content::Entry(entry), Others::Arrive)?;
        }
        director.network.exchange(leader, &[pivot]);
    }
    // Let the stalled service take a snapshot. The pivot's Raft has already installed newer snapshots.
    context.maybe_compact(director, &[pivot]);
    drop(stall);
    director.cluster.sleep(MOMENT);
    // What queued up must be delivered without another command.
    if director.catch_up(leader, &[pivot]).is_none() {
        director.network.unhold(|| director.cluster.expect_quiet_recovery());
    }
    context.maybe_restart(director, &[pivot]);
    Some(())
}

/// Sends the pivot (the server under test) the entries or the snapshot that it has missed, but drops its replies.
/// Afterwards, all servers must catch up, either with no new command or with just one.
pub(super) fn lost_replies(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let [pivot, leader, straggler] = cast.heads();
    // With five servers, a second one can miss the entry. The pivot must then pass on what it has been sent.
    let passes_on = director.cluster.len() >= 5;
    let absent = if passes_on { &[pivot, straggler][..] } else { &[pivot] };
    let (link, others) = ((leader, pivot), director.all_but(absent));

    let entry = director.commit(leader, &others)?;
    if context.has(EarlierTerm) {
        director.elect(leader, &others)?;
    }
    let content = if context.path == SnapshotReply {
        director.await_snapshot(link, Others::Arrive)?;
        Content::Snapshot
    } else {
        director.await_request(link, Content::Entry(entry), Others::Arrive)?;
        Content::Entry(entry)
    };
    director.deliver(&[leader], &[pivot])?;
    director.lose_answers(&[pivot], leader);
    context.compact_and_restart(director, &[pivot]);
    if passes_on {
        director.elect(pivot, &others)?;
        if director.catch_up(pivot, &[straggler]).is_none() {
            director.network.unhold(|| director.cluster.expect_quiet_recovery());
        }
        return Some(());
    }
    // The server under test, `pivot`, has the entries, but its reply was lost. In most runs, the leader learns this
    // from the reply to a resent request. In the other runs, it may learn it from the reply to a heartbeat.
    if director.chance(0.7) && director.await_request(link, content, Others::AreLost).is_some() {
        director.deliver(&[leader], &[pivot]);
        director.deliver(&[pivot], &[leader]);
    }
    if director.chance(0.6) && director.catch_up(leader, &[pivot]).is_none() {
        director.network.unhold(|| director.cluster.expect_quiet_recovery());
    }
    Some(())
}
