//! Short-lived leaders. Each is cut off with a few servers soon after its election, and gets
//! requests there. The servers that it does not reach elect the next one.

use labrt::rand::Rng;
use labrt::time::Duration;
use labstress::generated::pick;
use labtester::Quorum;
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use super::requests::{self, other_voters};
use super::{Part, Setting};
use crate::{ExtCluster, TIMEOUT, configuration};

/// Time for a few round trips on a reliable network.
const MOMENT: Duration = Duration::from_millis(3);

pub(super) fn play(cluster: &ExtCluster, setting: &Setting, dice: &mut Rng) {
    let all = cluster.all_but(&[]);
    if setting.part >= Part::Membership {
        let voters = cluster.voters();
        // Under faults, there may be fewer learners.
        let _ =
            cluster.reconfigure(&configuration(&voters, &cluster.all_but(&voters)), 3 * TIMEOUT);
        cluster.sleep(10 * MOMENT);
    }
    let is_slow = |_: &ServerId| dice.random_bool(0.1);
    let _stalls: Vec<_> =
        cluster.servers().filter(is_slow).map(|it| cluster.stall_service(it)).collect();

    let mut last_side = Vec::new();
    for _ in 0..dice.random_range(3..7) {
        let others = cluster.all_but(&last_side);
        let leader = cluster.wait_for_leader(&others, 3 * TIMEOUT / 2).or_else(|| {
            cluster.heal();
            cluster.wait_for_leader(&all, 2 * TIMEOUT)
        });
        let Some(leader) = leader else { continue };
        last_side = reign(cluster, leader, &last_side, setting.part, dice);
    }
}

/// Lets a leader work with a few servers, and returns these. It prefers those that were not on the
/// side of the last leader.
fn reign(
    cluster: &ExtCluster,
    leader: ServerId,
    last_side: &[ServerId],
    part: Part,
    dice: &mut Rng,
) -> Vec<ServerId> {
    // Some leaders have committed an entry of their term by then, and others have sent nothing.
    cluster.sleep(pick(dice, &[(3, Duration::ZERO), (2, MOMENT)]));
    let has_changes = part >= Part::Membership;
    let voters =
        if has_changes { other_voters(&cluster.configuration(), dice) } else { cluster.voters() };
    let mut side = choose_side(cluster, leader, &voters, last_side, dice);
    cluster.split_off(&side);

    for step in 0..pick(dice, &[(3, 1), (1, 2)]) {
        if step > 0 {
            side = choose_side(cluster, leader, &voters, &[], dice);
            cluster.split_off(&side);
        }
        if has_changes {
            cluster.change_voters(leader, &voters);
        }
        cluster.propose(leader);
        if part != Part::Rivals {
            requests::make_any(cluster, leader, part, dice);
        }
        // Time for a part of a change, or for all that this side can do.
        cluster.sleep(
            pick(dice, &[(1, MOMENT), (2, 10 * MOMENT)]).mul_f64(dice.random_range(0.1..1.0)),
        );
    }
    for server in cluster.servers().filter(|_| dice.random_bool(0.08)) {
        cluster.reboot(server);
    }
    side
}

/// Returns the leader and some other servers: often none, or just enough for a majority of `voters`.
fn choose_side(
    cluster: &ExtCluster,
    leader: ServerId,
    voters: &[ServerId],
    avoided: &[ServerId],
    dice: &mut Rng,
) -> Vec<ServerId> {
    let mut others = cluster.all_but(&[leader]);
    others.shuffle(dice);
    others.sort_by_key(|server| avoided.contains(server));
    let mut side = vec![leader];
    match dice.random_range(0..10) {
        0..3 => {}
        3..8 => {
            let quorum = Quorum::of(voters.iter().map(|server| server.0));
            others.retain(|server| voters.contains(server));
            side.extend(
                others.into_iter().take(quorum.needed() - usize::from(voters.contains(&leader))),
            );
        }
        _ => side.extend(others.into_iter().filter(|_| dice.random_bool(0.5))),
    }
    side
}
