//! Scenarios for the rules that govern a follower's log (Raft 5.3, 7; the receiver rules of AppendEntries and
//! InstallSnapshot).

use std::ops::Range;

use raftapi::ServerId;

use super::Condition::{Compacted, EarlierTerm, Restart};
use super::Path::{Snapshot, SnapshotReply};
use super::{Cast, Context, Side};
use crate::generated::links::MOMENT;
use crate::generated::stepped::director::{Content, Director, Others};

/// The pivot has uncommitted entries that conflict with a new leader's. That leader replaces them, and the far side
/// then takes over.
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
    let more = director.draw(0..3);
    let last = director.start(leader, more).unwrap_or(first);
    if context.has(EarlierTerm) {
        director.elect(leader, &others)?;
    }
    // Restart the pivot before the repair, right after it, or after the leader has relied on its acknowledgement.
    let restarts_at = director.draw(0..4);
    let restart_at = |moments: Range<usize>| {
        if context.has(Restart) && moments.contains(&restarts_at) {
            director.restart(&[pivot]);
        }
    };
    restart_at(0..1);
    if context.has(EarlierTerm) && context.path != Snapshot && (is_follower || director.chance(0.3))
    {
        // Cut the repair short after the pivot's first rejection.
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
    // If possible, commit without adding a new entry. Saving a new entry would also save the repaired log, and so hide
    // that the pivot failed to save it earlier.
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

/// The pivot has entries that no other server has. It learns a new leader's commit index before it receives the entries
/// that replace them, and must not commit its stale ones.
pub(super) fn follower_commit(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = diverge(director, context, leader)?;
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));
    if context.has(Restart) {
        director.restart(&[pivot]);
    }

    let shared = director.applied(pivot);
    let entry = director.commit(leader, &others)?;
    if context.has(EarlierTerm) {
        // The new leader must search backwards for the end of the pivot's log. If it goes back too far, it has to send
        // a snapshot of entries that the pivot already has.
        director.elect(leader, &others)?;
        if context.has(Compacted) {
            director.compact_to(leader, shared);
        }
    }
    director.network.lose(|_| true);
    if context.path == Snapshot {
        // The snapshot is delayed below, so that heartbeats overtake it.
        director.await_snapshot(link, Others::Arrive)?;
    } else {
        director.await_request(link, Content::EntryOrSnapshot(entry), Others::Arrive)?;
    }
    let repair = director.network.delay(&[leader], &[pivot])?;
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

/// Gives the pivot entries that it cannot commit, and lets the near side win an election without it.
fn diverge(director: &Director<'_>, context: Context, leader: ServerId) -> Option<Cast> {
    let cast = Cast::new(director, leader, Side::Pivot);
    let [pivot, leader, _] = cast.heads();
    // Sometimes commit an entry that the far side lacks. The pivot must keep that entry when it discards its
    // uncommitted ones.
    if director.chance(0.5) {
        director.commit(pivot, &cast.near_majority())?;
    }
    director.start(pivot, director.draw(1..5))?;
    if context.has(Compacted) {
        director.compact_before(pivot, director.draw(0..2));
    }
    director.elect(leader, &director.all_but(&[pivot]))?;
    Some(cast)
}

/// Like [`diverge`], but the pivot receives its entries as a follower, and does not know that the first of them is
/// committed. This needs five servers.
fn diverge_as_follower(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<Cast> {
    let cast = Cast::new(director, leader, Side::Far);
    let [pivot, leader, old] = cast.heads();
    let committed = director.start(old, 1)?;
    director.await_request((old, leader), Content::Entry(committed), Others::Arrive)?;
    let request = director.network.delay(&[old], &[leader])?;
    let last = director.start(old, director.draw(2..5))?;
    director.await_request((old, pivot), Content::Entry(last), Others::Arrive)?;
    director.deliver(&[old], &[pivot])?;
    director.network.release(request)?;
    director.deliver(&[pivot, leader], &[old])?;
    if context.has(Compacted) {
        director.compact(&[pivot]);
    }
    director.elect(leader, &director.all_but(&[pivot, old]))?;
    Some(cast)
}

/// An old request reaches the pivot after it has acknowledged later entries. Only the near majority has those entries,
/// so they are lost if the pivot discards them.
pub(super) fn late_request(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let (network, near_majority) = (&director.network, cast.near_majority());
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    // The late request ends with this entry, which the pivot will have by then.
    let entry = director.start(leader, director.draw(1..3))?;
    if context.path == Snapshot {
        director.exchange_until(leader, &others, || director.applied(leader) >= entry.id.index)?;
    }
    if context.has(EarlierTerm) {
        director.elect(leader, &others)?;
    }
    director.await_request(link, Content::Entry(entry), Others::Arrive)?;
    if context.path == Snapshot {
        director.deliver(&[leader], &[pivot])?;
        director.lose_answers(&[pivot], leader);
        director.await_snapshot(link, Others::Arrive)?;
    }
    let request = network.delay(&[leader], &cast.pivots)?;
    network.abandon(&request);

    director.commit(leader, &near_majority)?;
    if context.has(Compacted) {
        // The pivot's own snapshot ends before, at or after the last entry in the late request.
        director.catch_up(leader, &cast.pivots)?;
        let lag = director.draw(0..4).saturating_sub(1);
        cast.pivots.iter().for_each(|pivot| director.compact_before(*pivot, lag));
    }
    if director.chance(0.3) {
        director.commit(leader, &near_majority)?;
    }
    // A restart resets the commit index, which would otherwise protect most entries from being wrongly truncated.
    if context.has(Restart) {
        director.restart(&cast.pivots);
    }
    network.release(request)?;
    if context.has(Restart) && director.chance(0.3) {
        director.restart(&cast.pivots);
    }
    director.elect_among(&cast.far_majority());
    Some(())
}

/// The pivot's service is stalled while entries and snapshots arrive in any order. Raft must then deliver them to the
/// service in order.
pub(super) fn slow_service(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    let stall = director.cluster.stall_service(pivot);
    // The service takes the first message, Raft blocks on sending the second, and the rest queue up.
    for step in 0..5 {
        let entry = director.commit(leader, &others)?;
        if step == 3 || director.chance(0.5) {
            director.await_snapshot(link, Others::Arrive)?;
        } else {
            director.await_request(link, Content::Entry(entry), Others::Arrive)?;
        }
        director.network.exchange(leader, &[pivot]);
    }
    // Let the stalled service take a snapshot, which is older than the snapshots that its Raft has installed.
    if context.has(Compacted) {
        director.compact(&[pivot]);
    }
    drop(stall);
    director.cluster.sleep(MOMENT);
    if context.has(Restart) {
        director.restart(&[pivot]);
    }
    Some(())
}

/// The pivot receives the entries or the snapshot that it has missed, but its replies are lost. Afterwards, all servers
/// must catch up although only one more command is submitted.
pub(super) fn lost_replies(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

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
    // Usually let the leader resend the same request, and deliver it and its reply. Otherwise, the first exchange to
    // succeed may be a heartbeat.
    if director.chance(0.7) && director.await_request(link, content, Others::AreLost).is_some() {
        director.deliver(&[leader], &[pivot]);
        director.deliver(&[pivot], &[leader]);
    }
    Some(())
}
