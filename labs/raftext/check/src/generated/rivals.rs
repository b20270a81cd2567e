//! A scene with a series of short-lived leaders. Each is cut off with a few servers soon after its
//! election, and then gets requests. The servers that it cannot reach elect the next leader.

use labrt::rand::Rng;
use labrt::time::Duration;
use labstress::generated::pick;
use labtester::Quorum;
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use super::requests::{self, other_voters};
use super::{Part, Setting};
use crate::configurations::can_decide;
use crate::{ExtCluster, TIMEOUT, configuration};

/// Enough time for a few round trips on a reliable network.
const MOMENT: Duration = Duration::from_millis(3);

/// The partition and the membership change that the scene applies to one leader.
#[derive(Default)]
struct Reign {
    /// The servers on the leader's side of the partition, starting with the leader.
    side: Vec<ServerId>,
    /// The voter set that the leader was asked to change to.
    voters: Vec<ServerId>,
}

pub(super) fn play(cluster: &ExtCluster, setting: &Setting, rng: &mut Rng) {
    let all = cluster.all_but(&[]);
    if setting.part >= Part::Membership {
        requests::try_to_add_learners(cluster);
        cluster.sleep(10 * MOMENT);
    }
    let is_slow = |_: &ServerId| rng.random_bool(0.1);
    let _stalls: Vec<_> =
        cluster.servers().filter(is_slow).map(|server| cluster.stall_service(server)).collect();

    let mut last = Reign::default();
    for _ in 0..rng.random_range(3..7) {
        let others = cluster.all_but(&last.side);
        let leader = cluster.wait_for_leader(&others, 3 * TIMEOUT / 2).or_else(|| {
            cluster.heal();
            cluster.wait_for_leader(&all, 2 * TIMEOUT)
        });
        cluster.world().count_moment("a short-lived leader is elected", leader.is_some());
        let Some(leader) = leader else { continue };
        last = reign(cluster, leader, &last, setting.part, rng);
    }
}

/// Partitions `leader` and a few companions from the other servers, and then sends requests to `leader`. When picking
/// companions, prefers servers that were not on the previous leader's side (`last.side`).
fn reign(cluster: &ExtCluster, leader: ServerId, last: &Reign, part: Part, rng: &mut Rng) -> Reign {
    // Vary the delay before the partition, so that some leaders have already committed an entry in their term, while
    // others have sent nothing yet.
    cluster.sleep(pick(rng, &[(3, Duration::ZERO), (2, MOMENT)]));
    let has_changes = part >= Part::Membership;
    let Reign { mut side, voters } = if has_changes {
        choose_change(cluster, leader, last, rng)
    } else {
        let voters = cluster.voters();
        Reign { side: choose_side(cluster, leader, &voters, &last.side, rng), voters }
    };
    cluster.split_off(&side);

    for step in 0..pick(rng, &[(3, 1), (1, 2)]) {
        if step > 0 {
            side = choose_side(cluster, leader, &voters, &[], rng);
            cluster.split_off(&side);
        }
        if has_changes {
            cluster.change_voters(leader, &voters);
        }
        cluster.propose(leader);
        if part != Part::Rivals {
            requests::make_any(cluster, leader, part, rng);
        }
        // Vary the wait. Sometimes the leader's side has time for only part of the membership change. At other times,
        // the change proceeds as far as the partition allows.
        cluster
            .sleep(pick(rng, &[(1, MOMENT), (2, 10 * MOMENT)]).mul_f64(rng.random_range(0.1..1.0)));
    }
    for server in cluster.servers().filter(|_| rng.random_bool(0.08)) {
        cluster.reboot(server);
    }
    Reign { side, voters }
}

/// Picks a membership change for `leader`, and picks the servers on the leader's side of the partition.
///
/// This function often searches for the smallest change that could cause a split brain. In a split brain, the leader's
/// side has a majority of the new voters, while the other side has a majority of `last.voters`. `last.voters` is the
/// target of the previous leader's membership change.
fn choose_change(cluster: &ExtCluster, leader: ServerId, last: &Reign, rng: &mut Rng) -> Reign {
    let current = cluster.configuration();
    let attempts = pick(rng, &[(1, 0), (2, 20)]);
    let mut draw = || {
        let voters = other_voters(&current, rng);
        Reign { side: choose_side(cluster, leader, &voters, &last.side, rng), voters }
    };
    let theirs = configuration(&last.voters, &[]);
    let is_pending = !last.voters.is_empty() && theirs.voters != current.voters;
    let is_promising = |Reign { side, voters }: &Reign| {
        let others = cluster.all_but(side);
        if !is_pending {
            return can_decide(&current, &others); // they can elect a rival
        }
        can_decide(&configuration(voters, &[]), side)
            && can_decide(&theirs, &others)
            && others.contains(&last.side[0])
    };
    let size = |reign: &Reign| (&configuration(&reign.voters, &[]).voters ^ &current.voters).len();
    let found = (0..attempts).map(|_| draw()).filter(is_promising).take(3).min_by_key(size);
    found.unwrap_or_else(draw)
}

/// Picks the leader's side of a partition: often the leader alone, or just enough servers for a majority of `voters`.
fn choose_side(
    cluster: &ExtCluster,
    leader: ServerId,
    voters: &[ServerId],
    avoided: &[ServerId],
    rng: &mut Rng,
) -> Vec<ServerId> {
    let mut others = cluster.all_but(&[leader]);
    others.shuffle(rng);
    others.sort_by_key(|server| avoided.contains(server));
    let mut side = vec![leader];
    match rng.random_range(0..10) {
        0..3 => {}
        3..8 => {
            let quorum = Quorum::of(voters.iter().map(|server| server.0));
            others.retain(|server| voters.contains(server));
            side.extend(
                others.into_iter().take(quorum.needed() - usize::from(voters.contains(&leader))),
            );
        }
        _ => side.extend(others.into_iter().filter(|_| rng.random_bool(0.5))),
    }
    side
}
