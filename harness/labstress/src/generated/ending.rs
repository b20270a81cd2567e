//! The final phase of every generated run: stops the faults, and checks that the cluster recovers and makes progress.

use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::expect::SMALL_COMMAND;
use raftapi::ServerId;
use rand::RngExt as _;

use super::kind::Kind;
use super::scenes::comeback;
use super::setting::{Part, Payload};
use super::stage::{Stage, TIMEOUT};

pub(super) fn play(stage: &mut Stage, rng: &mut Rng) {
    stage.heal();
    stage.injector.end();
    stage.load.end_faults();
    // A fault may have started just as the injector stopped. Let it take effect, then reconnect the servers.
    stage.cluster.sleep(Duration::from_millis(1));
    stage.cluster.connect_all();

    let (all, mut servers) = (stage.all(), stage.cluster.shuffled(rng));
    // The rest of this function tests bare majorities and different leaders. `Interrupted` and `Stepped` runs have
    // already tested both in their scenes, so for those runs, only check that the cluster recovers.
    if matches!(stage.setting.kind, Kind::Interrupted(_) | Kind::Stepped) {
        return expect_recovery(stage, &all, rng);
    }
    if all.len() > stage.majority() && rng.random_bool(0.4) {
        if !stage.setting.part.is_service() && rng.random_bool(0.3) {
            leave_behind(stage, &mut servers, rng);
        }
        only_a_majority(stage, &servers, rng);
    }
    expect_recovery(stage, &all, rng);

    if matches!(stage.setting.payload, Payload::Plain | Payload::Odd) && rng.random_bool(0.4) {
        comeback(stage, servers[0], Duration::ZERO, rng);
        expect_recovery(stage, &all, rng);
    }
    if stage.setting.keeps_logs_short() && rng.random_bool(0.1) {
        restart_often(stage, rng);
        // Do not call `expect_recovery` here, because it suppresses snapshots. If a server skipped a snapshot, its log
        // would double in length, and its saved state could be too large for `expect_small_states`.
        stage.cluster.expect_quiet_recovery();
        stage.load.expect_progress(&all, rng);
        stage.cluster.expect_small_states();
    }
    // If the scenes have corrupted a server's state, that may not show until the server becomes leader. So try to elect
    // two random servers in turn.
    servers = stage.cluster.shuffled(rng);
    for &server in servers.iter().take(2) {
        if stage.make_leader(server) {
            expect_recovery(stage, &all, rng);
        }
    }
}

/// Sets up a majority in which only the leader is up to date. Moves the leader to the front of `servers`, because
/// `only_a_majority` takes its majority from the front. Then cuts off the majority's other members until they have
/// missed a command and timed out.
///
/// When the majority is later left on its own, the lagging members depose the leader by starting elections. They lack
/// the command, so only the deposed leader can win.
fn leave_behind(stage: &mut Stage, servers: &mut [ServerId], rng: &mut Rng) {
    let leader = stage.cluster.expect_quiet_recovery();
    servers.sort_by_key(|server| *server != leader);
    stage.split_off(&servers[1..stage.majority()]);
    stage.load.give(leader, 1, rng);
    stage.cluster.sleep(TIMEOUT);
    stage.heal();
}

/// Keeps just enough servers from the front of `servers` to form a majority, and crashes or disconnects the rest.
/// Checks that this majority makes progress, and then brings the rest back.
fn only_a_majority(stage: &mut Stage, servers: &[ServerId], rng: &mut Rng) {
    let (majority, others) = servers.split_at(stage.majority());
    for &server in others {
        if stage.setting.part.has_crashes() && rng.random_bool(0.5) {
            stage.cluster.crash(server);
        } else {
            stage.cluster.disconnect(server);
        }
    }
    expect_recovery(stage, majority, rng);
    if stage.setting.part == Part::Snapshots {
        // The absent servers may need a snapshot by now. The leader's attempts to send it must not block the majority.
        stage.load.expect_progress(majority, rng);
    }
    stage.bring_up(others);
    stage.cluster.connect_each(others);
}

/// Commits so many commands that the servers must take snapshots to stay within the log size limit. Meanwhile, restarts
/// the servers so often that each incarnation sees only a few of the commands.
fn restart_often(stage: &Stage, rng: &mut Rng) {
    let cluster = &stage.cluster;
    for &absent in cluster.shuffled(rng).iter().cycle().take(15) {
        let leader = cluster.expect_quiet_recovery();
        if absent != leader && rng.random_bool(0.5) {
            cluster.crash(absent);
        }
        for _ in 0..12 {
            cluster.start(leader, &cluster.command_of(SMALL_COMMAND));
        }
        cluster.sleep(Duration::from_millis(30));
        cluster.reboot(absent);
    }
}

fn expect_recovery(stage: &mut Stage, servers: &[ServerId], rng: &mut Rng) {
    // Suppress new snapshots during this check. If a bug has left a follower stuck on an earlier snapshot, a new one
    // would unblock the follower and hide the bug.
    let _no_snapshots = stage.injector.shared.no_snapshots.hold();
    stage.cluster.expect_quiet_recovery();
    stage.load.expect_progress(servers, rng);
}
