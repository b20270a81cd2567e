//! Scenarios for the leader's commit rules (Raft 5.3, 5.4.2; Figure 2, "Leaders").

use raftapi::ServerId;

use super::Condition::EarlierTerm;
use super::Path::SnapshotReply;
use super::{Cast, Context, Side};
use crate::generated::links::MOMENT;
use crate::generated::stepped::director::{Content, Director, Others, without};

/// Recreates Figure 8 of the Raft paper. A re-elected leader (`pivot`) replicates an entry from its earlier term to a
/// majority, while another server (`rival`) holds an entry from a newer term at the same index.
pub(super) fn figure_8(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Pivot);
    let network = &director.network;
    let [pivot, _, rival] = cast.heads();
    let (others, followers) = (director.all_but(&[pivot]), without(&cast.near_majority(), pivot));

    // A leader may send a follower no entries while its snapshot is unanswered. So if there are enough servers, the
    // snapshot goes to one that the majority does not need.
    let laggard = cast.far.get(1).copied().unwrap_or(followers[0]);
    if context.path == SnapshotReply {
        director.commit(pivot, &director.all_but(&[laggard]))?;
        director.compact(&[pivot]);
    }
    let is_deposed_again = director.is_racing() || director.chance(0.15);
    let old = director.start(pivot, director.draw(1..3) + usize::from(is_deposed_again))?;
    // Wait until the entry has been sent, because some leaders save an entry only when they send it.
    director.await_request((pivot, rival), Content::Entry(old), Others::AreLost)?;
    director.elect(rival, &others)?;
    let newer = director.start(rival, 1)?;
    director.await_request((rival, pivot), Content::Entry(newer), Others::AreLost)?;
    context.compact_and_restart(director, &[pivot]);

    director.elect(pivot, &followers)?;
    let mut late_reply = None;
    if context.path == SnapshotReply {
        director.await_request((pivot, laggard), Content::Snapshot, Others::Arrive)?;
        director.deliver(&[pivot], &[laggard])?;
        late_reply = network.delay(&[laggard], &[pivot]);
    }
    for &follower in &followers {
        director.await_request((pivot, follower), Content::Entry(old), Others::Arrive)?;
    }
    let requests = network.delay(&[pivot], &followers)?;
    // Give the leader an unreplicated entry in its current term, either before or after the replies arrive.
    let commands_first = director.draw(0..2);
    director.start(pivot, commands_first);
    network.release(requests)?;
    director.deliver(&followers, &[pivot])?;
    if is_deposed_again {
        // The rival returns, and puts an entry of its new term where the pivot has counted a majority. The pivot's
        // `matchIndex` says nothing about that entry.
        let counting = network.delay_reaction(pivot, || ());
        director.elect(rival, &others)?;
        let newest = director.start(rival, 2)?;
        director.await_request((rival, pivot), Content::Entry(newest), Others::Arrive)?;
        director.heartbeat(rival);
        network.exchange(rival, &[pivot]);
        for work in late_reply.into_iter().chain([counting]) {
            network.release(work);
        }
        director.cluster.sleep(MOMENT);
        return Some(());
    }
    if let Some(reply) = late_reply {
        network.release(reply)?;
    }
    if commands_first == 0 {
        director.heartbeat(pivot);
        network.hop(pivot, &followers);
        network.hop(pivot, &followers);
    }
    director.start(pivot, director.draw(1..3));
    // The entries of the current term reach a minority, which in a cluster of three is only the leader.
    if followers.len() > 1 && director.chance(0.7) {
        let informed = [followers[director.draw(0..followers.len())]];
        network.exchange(pivot, &informed);
    }

    // Trigger a heartbeat, because some leaders count replicas only at their next timer tick.
    director.heartbeat(pivot);
    if director.highest_applied() >= newer.id.index {
        director.elect_among(&[&cast.far[..], &followers].concat());
    }
    Some(())
}

/// Leaves a leader's new entry one replica short of a majority, and then delivers a late reply to an earlier request.
/// The leader (`pivot`) must not count that reply as an acknowledgement of the new entry.
pub(super) fn acknowledged_only(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let is_earlier = context.has(EarlierTerm);
    let cast = Cast::new(director, leader, if is_earlier { Side::Near } else { Side::Pivot });
    let network = &director.network;
    let [pivot, follower, _] = cast.heads();
    let (link, others) = ((pivot, follower), director.all_but(&[follower]));

    if is_earlier {
        // `follower` is the leader at this point. Give it entries that `pivot` lacks, and then elect `pivot`. This
        // leaves `follower` with a longer log, whose extra entries are from an earlier term.
        director.start(follower, director.draw(2..5))?;
        director.elect(pivot, &others)?;
    }
    let mut late = if context.path == SnapshotReply {
        director.commit(pivot, &others)?;
        director.compact_for(link);
        director.delay_request(link, Content::Snapshot, Others::Arrive)?
    } else {
        context.maybe_compact(director, &[pivot]);
        let entry = director.start(pivot, director.draw(0..2));
        let content = entry.map_or(Content::Anything, Content::Entry);
        director.delay_request(link, content, Others::AreLost)?
    };
    if director.chance(0.4) {
        // Deliver the request, and delay its reply instead. Meanwhile, try to commit another entry. The attempt may
        // fail if the leader waits for each call to return before it sends the next.
        network.release(late)?;
        late = network.delay(&[follower], &[pivot])?;
        director.commit(pivot, &cast.near_majority());
    }

    let entry = director.start(pivot, 1)?;
    let helpers = without(&without(&cast.near_majority(), pivot), follower);
    // The leader and `helpers` are one server short of a majority. Make each helper acknowledge the entry twice, to
    // catch a leader that counts replies instead of servers.
    network.exchange(pivot, &helpers);
    director.heartbeat(pivot);
    network.exchange(pivot, &helpers);
    context.maybe_compact(director, &[pivot]);
    network.release(late)?;
    // `late` was either the request or its reply. If it was the request, the follower's reply is now in flight. Usually
    // deliver that reply. Otherwise, `network.lose` drops it below.
    if director.chance(0.8) {
        director.deliver(&[follower], &[pivot]);
    }
    network.lose(|_| true);
    director.heartbeat(pivot);
    if director.highest_applied() >= entry.id.index {
        director.elect_among(&director.all_but(&[&helpers[..], &[pivot]].concat()));
    }
    Some(())
}

/// Re-elects a leader (`pivot`) while a call from its previous term is delayed, and then lets the call complete.
pub(super) fn stale_replies(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Pivot);
    let network = &director.network;
    let [pivot, successor, witness] = cast.heads();
    let (link, rest) = ((pivot, witness), director.all_but(&[pivot, witness]));
    let voters = director.all_but(&[witness]);

    let content = if context.path == SnapshotReply {
        director.commit(pivot, &voters)?;
        director.compact_for(link);
        Content::Snapshot
    } else {
        Content::Entry(director.start(pivot, director.draw(2..4))?)
    };
    // `hops` selects what to delay: 0 for the request, 1 for the reply, and 2 for neither. If neither is delayed, the
    // leader gets the acknowledgement in its first term. Once re-elected, it must forget that acknowledgement.
    let mut late = Some(director.delay_request(link, content, Others::Arrive)?);
    let hops = [0, 1, 1, 2][director.draw(0..if context.path == SnapshotReply { 2 } else { 4 })];
    if hops > 0 {
        network.release(late.take()?)?;
        late = Some(network.delay(&[witness], &[pivot])?);
    }
    if hops > 1 {
        network.release(late.take()?)?;
    }

    // In a cluster of five, the three servers in `rest` form a majority without `pivot` and `witness`. Let them
    // overwrite the entries that `pivot` sent to `witness`.
    if director.cluster.is_majority(&rest) {
        director.elect(successor, &rest)?;
        director.commit(successor, &rest)?;
        director.catch_up(successor, &[pivot])?;
    }
    director.elect(pivot, &voters)?;
    context.maybe_compact(director, &[pivot]);
    if hops == 0 || director.chance(0.8) {
        // Tell `witness` about the new term. If `witness` later answers a delayed request from the old term, the reply
        // will carry the new term.
        network.hop(pivot, &[witness]);
        // A rejection moves `nextIndex` back, perhaps to where it was when the delayed request was sent.
        if director.chance(0.75) {
            director.deliver(&[witness], &[pivot]);
        } else {
            director.lose_answers(&[witness], pivot);
        }
    }
    let entry = director.start(pivot, 1)?;
    director.start(pivot, director.draw(0..4));
    let helpers = &rest[..director.majority() - 2];
    network.exchange(pivot, helpers);
    if let Some(late) = late {
        network.release(late)?;
        director.deliver(&[witness], &[pivot]);
    }
    director.heartbeat(pivot);
    network.exchange(pivot, helpers);
    if director.highest_applied() >= entry.id.index {
        director.elect_among(&director.all_but(&[helpers, &[pivot]].concat()));
    }
    Some(())
}
