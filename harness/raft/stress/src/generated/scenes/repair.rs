//! The repair of a former leader's log takes several messages. Whatever it holds or applies in between must be safe.

use labrt::rand::Rng;
use labrt::time::Duration;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::generated::clocks::hurry;
use crate::generated::setting::{Cuts, pick};
use crate::generated::stage::Stage;

/// Some servers send and handle messages only every few milliseconds.
const MOMENT: Duration = Duration::from_millis(12);

pub(super) fn repair(stage: &mut Stage, dice: &mut Rng) {
    let mut servers = stage.cluster.shuffled(dice);
    stage.heal();
    stage.hasten(|_, _| true);
    let Some(old) = stage.elect(&servers) else { return };
    servers.sort_by_key(|server| *server != old);
    let others = &servers[1..];
    if others.len() < stage.majority() {
        return;
    }
    stage.beat(old, 1);

    // Its log gets entries that it shares with a bare majority or with all, and then some of its own.
    let is_bare = dice.random_bool(0.5);
    let sharing = &servers[..if is_bare { stage.majority() } else { servers.len() }];
    // A service that is held takes no snapshot, so the logs begin at different entries.
    let held = (!is_bare).then(|| stage.injector.hold_service(old));
    stage.link_only(sharing);
    give(stage, old, pick(dice, &[(1, 1), (1, 3), (1, 10)]), dice);
    stage.beat(old, 1);
    let others_held: Vec<_> = others.iter().map(|it| stage.injector.hold_service(*it)).collect();
    stage.link_only(others);
    stage.load.give(old, dice.random_range(1..5), dice);
    stage.cluster.sleep(MOMENT);

    let Some(leader) = replace_entries(stage, others, is_bare, dice) else { return };
    // It forgets which entries are committed.
    stage.maybe_restart(old, 0.6, dice);
    if is_bare {
        exchange(stage, leader, old, dice.random_range(1..4));
    } else {
        stage.heal();
        stage.beat(leader, dice.random_range(2..6));
    }
    drop((held, others_held));

    servers[1..].reverse();
    let least_informed = &servers[..stage.majority()];
    stage.link_only(least_informed);
    if let Some(next) = stage.elect(least_informed) {
        give(stage, next, 1, dice);
    }
}

fn give(stage: &mut Stage, leader: ServerId, commands: u64, dice: &mut Rng) {
    stage.load.give(leader, commands, dice);
    stage.beat(leader, 2);
    stage.cluster.sleep(MOMENT);
}

/// Lets these servers have one leader or two, with new entries, and returns the last. The second one's first request
/// conflicts with the old log.
fn replace_entries(
    stage: &mut Stage,
    servers: &[ServerId],
    reaches_nobody: bool,
    dice: &mut Rng,
) -> Option<ServerId> {
    let mut leader = None;
    for _ in 0..pick(dice, &[(1, 1), (4, 2)]) {
        if let Some(previous) = leader {
            // Another server's campaign ends its term.
            let rival = *servers.iter().rfind(|server| **server != previous)?;
            hurry(&stage.cluster, rival);
            stage.link_only(servers);
            stage.urge(rival, servers);
        }
        let elected = stage.elect(servers)?;
        if reaches_nobody {
            stage.link_only(&[]);
        }
        give(stage, elected, pick(dice, &[(3, 1), (1, 2)]), dice);
        leader = Some(elected);
    }
    leader
}

/// Lets requests and replies go back and forth between a leader and a follower, this many times in all.
fn exchange(stage: &mut Stage, leader: ServerId, follower: ServerId, hops: usize) {
    stage.cut_links_with(Cuts::Slow, |_, _| true);
    stage.beat(leader, 1);
    for link in [(leader, follower), (follower, leader)].into_iter().cycle().take(hops) {
        stage.hasten(|from, to| (from, to) == link);
        stage.cluster.sleep(MOMENT);
    }
}
