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
    if let Some(leader) = stage.elect(&all)
        && stage.setting.is_hurried
    {
        stage.beat(leader, 2);
    }

    // The server must go on without these tasks. With snapshots or a service, it needs more of them for that.
    let wakeups =
        if matches!(stage.setting.part, Part::Log | Part::Persistence) { 0.4 } else { 0.08 };
    let trap = stage.injector.set_trap(server, wakeups, dice);
    if dice.random_bool(if stage.setting.is_hurried { 0.6 } else { 0.4 }) {
        stage.crown(server);
    }
    stage.write(&all, dice.random_range(1..6), dice);
    settle(stage);
    let stopped = trap.close();
    go_on(stage, server, &others, &all, dice);

    // A deposed leader then learns a new term from a candidate or from replies, and keeps its log.
    let is_deaf = stage.cluster.leads(server) && dice.random_bool(0.5);
    if is_deaf
        && stage.setting.is_hurried
        && let Some(&follower) = others.iter().find(|it| !stage.cluster.leads(**it))
    {
        stage.urge(follower, &all);
    }
    let deaf = is_deaf.then(|| stage.cluster.lose_requests_to(server));
    settle(stage);
    // A task that only checks the role must not mistake a later term for its own.
    if !is_deaf && dice.random_bool(0.25) {
        stage.crown(server);
    }

    drop(stopped);
    stage.cluster.sleep(Duration::from_millis(15));
    drop(deaf);
    if is_deaf && stage.setting.is_hurried {
        stage.urge(server, &all);
    } else if dice.random_bool(0.5) {
        stage.crown(server);
    }
    stage.write(&all, 1, dice);
}

/// Lets the log grow: without the server, with it as a follower, or with it as the leader.
fn go_on(
    stage: &mut Stage,
    server: ServerId,
    others: &[ServerId],
    all: &[ServerId],
    dice: &mut Rng,
) {
    let mut writers = others;
    if stage.setting.part == Part::Snapshots && stage.cluster.leads(server) && dice.random_bool(0.6)
    {
        writers = all; // it stays the leader, and compacts its log
    } else if dice.random_bool(0.7) {
        stage.split_off(&[server]);
        stage.load.give(server, dice.random_range(1..3), dice);
    } else {
        stage.crown(others[0]);
    }
    stage.write(writers, pick(dice, &[(1, 1), (2, 5), (2, 12)]), dice);
    stage.cluster.sleep(Duration::from_millis(15));
    stage.heal();
}

/// Gives the leader time to bring its followers up to date.
fn settle(stage: &Stage) {
    stage.hasten(|_, _| true);
    stage.cluster.sleep(Duration::from_millis(220) + 4 * stage.round_trip());
}
