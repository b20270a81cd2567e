//! Tasks of a server stop between two locks, and go on only when what they knew is out of date.

use labrt::rand::Rng;
use labrt::time::Duration;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::generated::setting::{Part, pick};
use crate::generated::stage::Stage;

pub(super) fn overtaken(stage: &mut Stage, server: ServerId, dice: &mut Rng) {
    let all = stage.cluster.shuffled(dice);
    let others: Vec<ServerId> = all.iter().copied().filter(|other| *other != server).collect();
    stage.heal();
    stage.load.release();
    stage.elect(&all);

    let trap = stage.injector.set_trap(server, dice);
    if dice.random_bool(0.4) {
        stage.crown(server);
    }
    stage.write(&all, dice.random_range(1..6), dice);
    settle(stage);
    let stopped = trap.close();

    let mut writers = &others;
    if stage.setting.part == Part::Snapshots && stage.cluster.leads(server) && dice.random_bool(0.6)
    {
        writers = &all; // it stays the leader, and compacts its log
    } else if dice.random_bool(0.7) {
        stage.split_off(&[server]);
        stage.load.give(server, dice.random_range(0..3), dice);
    } else {
        stage.crown(others[0]);
    }
    stage.write(writers, pick(dice, &[(1, 1), (2, 5), (2, 12)]), dice);
    stage.cluster.sleep(Duration::from_millis(15));
    stage.heal();
    // A deposed leader then learns the new term from replies, and keeps its log.
    let is_deaf = stage.cluster.leads(server) && dice.random_bool(0.5);
    let deaf = is_deaf.then(|| stage.cluster.lose_requests_to(server));
    settle(stage);
    // A task that only checks the role must not mistake a later term for its own.
    if !is_deaf && dice.random_bool(0.25) {
        stage.crown(server);
    }

    drop(stopped);
    stage.cluster.sleep(Duration::from_millis(15));
    drop(deaf);
    if dice.random_bool(0.5) {
        stage.crown(server);
    }
    stage.write(&all, 1, dice);
}

/// Gives the leader time to bring its followers up to date.
fn settle(stage: &Stage) {
    stage.hasten(|_, _| true);
    stage.cluster.sleep(Duration::from_millis(220) + 4 * stage.round_trip());
}
