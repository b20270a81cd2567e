//! A scene in which several leadership transfers fail (dissertation 3.10, 6.4.1).
//!
//! Each transfer's target becomes unreachable before or during the transfer, and the leader must abandon the transfer
//! by itself. During the last one, the leader is cut off. The delayed requests from all the transfers then arrive.

use labrpc::DelayRange;
use labrt::rand::Rng;
use labrt::time::Duration;
use labstress::generated::pick;
use labtester::cluster::LinkConditions;
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Part;
use crate::ending::LATEST;
use crate::faults::IN_TRANSIT;
use crate::{ExtCluster, HEARTBEAT};

/// What happens to the target of a transfer.
#[derive(Clone, Copy)]
enum Fault {
    Crash,
    Isolation,
    LostRequests,
    LateMessages,
}

pub(super) fn play(cluster: &ExtCluster, part: Part, rng: &mut Rng) {
    let mut leader = cluster.expect_calm();
    let mut last = leader;
    for left in (0..rng.random_range(2..4)).rev() {
        let Some(&target) = cluster.all_but(&[leader, last]).choose(rng) else { return };
        let others = cluster.all_but(&[target]);
        if !cluster.is_majority(&others) {
            return;
        }
        // The last transfer's target usually has a lagging log, and the earlier targets usually do not. The leader
        // sends a TimeoutNow only to an up-to-date target, and that message can then be delayed until a later transfer.
        let lags = rng.random_bool(if left > 0 { 0.35 } else { 0.75 });
        let (links, situation) = begin(cluster, leader, target, lags, rng);
        if left > 0 || rng.random_bool(0.5) {
            cluster.expect_progress_while(&situation);
        }
        drop(links);
        cluster.group().bring_up(target);
        if left > 0 {
            // Wait so that the target can catch up, and so that calls over the broken links can fail.
            cluster.sleep(HEARTBEAT);
            leader = cluster.leaders().pop().map_or(leader, |(_, newest)| newest);
        }
        last = target;
    }

    let cut = cluster.cut_off(leader);
    cluster.release(|_| true);
    if part >= Part::Reads {
        cluster.write_behind(leader);
    }
    cluster.sleep(IN_TRANSIT);
    drop(cut);
}

/// Requests a leadership transfer and injects a fault into its target. Returns the broken links, if any, and a
/// description of the fault for the failure report. The description must read correctly after the word "while".
fn begin(
    cluster: &ExtCluster,
    leader: ServerId,
    target: ServerId,
    lags: bool,
    rng: &mut Rng,
) -> (Option<LinkConditions>, String) {
    use Fault::{Crash, Isolation, LateMessages, LostRequests};
    let of_late = if lags { 1 } else { 9 };
    let fault =
        pick(rng, &[(1, Crash), (1, Isolation), (1, LostRequests), (of_late, LateMessages)]);
    let strike = || match fault {
        Crash => {
            cluster.crash(target);
            (None, "is down")
        }
        Isolation => (Some(cluster.cut_off(target)), "is isolated"),
        LostRequests => (Some(cluster.lose_requests_to(target)), "gets no requests"),
        LateMessages => {
            let late = DelayRange { min: LATEST, max: LATEST };
            let held = cluster.group().hold_back_messages_on(vec![(leader, target)], late);
            (Some(held), "gets the leader's messages late")
        }
    };

    let early = rng.random_bool(0.8).then(strike);
    if lags {
        cluster.propose(leader);
        if early.is_some() {
            cluster.sleep(IN_TRANSIT);
        }
    }
    cluster
        .world()
        .count_moment("a futile transfer begins", cluster.begin_transfer(leader, target));
    // If the fault has not been injected yet, this short wait may let some of the transfer's messages through first.
    cluster.sleep(Duration::from_millis(2).mul_f64(rng.random()));
    let (links, state) = early.unwrap_or_else(strike);
    (links, format!("{target}, the target of a transfer, {state}"))
}
