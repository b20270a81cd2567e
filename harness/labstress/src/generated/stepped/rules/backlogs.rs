//! Scenarios in which work piles up: commands on a leader, or snapshots on a follower.

use std::iter::successors;

use rand::seq::SliceRandom as _;

use super::{Cast, Side};
use crate::generated::links::MOMENT;
use crate::generated::stepped::director::{Director, Others};

/// Makes a leader send a backlog of commands of very different sizes. If it limits the size of a request, it must end
/// the request at the first command that does not fit, although later ones would (Raft 5.3).
pub(super) fn uneven_commands(director: &Director<'_>) -> Option<()> {
    let (cluster, network) = (director.cluster, &director.network);
    network.script.begin(|| "the scenario for: a backlog arrives in order".to_owned());
    let [pivot, leader, _] = Cast::new(director, director.synchronize()?, Side::Near).heads();

    // Each size is over half of the previous one. So for any limit up to the largest size, there are commands that
    // exceed it alone, and others that exceed it only together.
    let smaller =
        |size: &usize| Some(size * director.draw(52..66) / 100).filter(|size| *size > 2000);
    let mut sizes: Vec<usize> = successors(Some(1_100_000), smaller).collect();
    if director.chance(0.5) {
        sizes.shuffle(&mut director.rng.borrow_mut());
    }

    // Small commands come first and last, and each would fit into any request.
    director.start(leader, director.draw(1..3))?;
    for size in sizes {
        let _step = network.script.step(|| format!("call start on {leader} with {size} bytes"));
        cluster.start(leader, &cluster.command_of(size))?;
    }
    director.start(leader, 1)?;
    network.lose(|_| true);

    // One follower gets the backlog now. The pivot gets it at the end of the run, when all of it is committed.
    director.commit(leader, &director.all_but(&[pivot]))?;
    cluster.measures().count("uneven-backlogs", 1);
    network.clear();
    Some(())
}

/// Delivers snapshots to the pivot (the server under test) in reverse order, while its service is stalled. The older
/// ones are still ahead of what it has applied, but must not replace the newest (Raft 7).
pub(super) fn reversed_snapshots(director: &Director<'_>) -> Option<()> {
    let network = &director.network;
    network.script.begin(|| "the scenario for: snapshots arrive in reverse order".to_owned());
    let cast = Cast::new(director, director.synchronize()?, Side::Near);
    let [pivot, leader, _] = cast.heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    // The stalled service accepts one command. Raft then blocks while it sends the next one, or else the snapshot.
    let stall = director.cluster.stall_service(pivot);
    for _ in 0..if director.chance(0.8) { 3 } else { 2 } {
        director.commit(leader, &director.all_but(&[]))?;
    }
    let mut snapshots = Vec::new();
    for _ in 0..director.draw(2..4) {
        // Some leaders keep a few of the entries that their snapshot covers.
        director.start(leader, director.draw(0..10));
        director.commit(leader, &others)?;
        director.await_snapshot(link, Others::Arrive)?;
        snapshots.push(network.strand(link));
    }

    // A pivot that goes back may lose an entry that only a bare majority has.
    network.release(snapshots.pop()?)?;
    if director.chance(0.7) {
        director.commit(leader, &cast.near_majority())?;
    }
    for older in snapshots.into_iter().rev() {
        network.release(older);
    }
    drop(stall);
    director.cluster.measures().count("reversals", 1);
    director.cluster.sleep(MOMENT);

    if director.chance(0.5) {
        director.restart(&[pivot]);
    }
    director.elect_among(&cast.far_majority());
    Some(())
}
