//! The comeback scene: a server falls behind, catches up, and is then made leader.
//!
//! A server can get its state from the log, from its disk or from a snapshot, and its service may receive that state
//! late. The tester can tell whether the state is correct only once the server becomes leader and answers requests.

use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::coverage::Situation;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::generated::setting::{Cuts, Part, Payload, pick};
use crate::generated::stage::{Stage, TIMEOUT};

#[derive(Clone, Copy, PartialEq)]
enum Absence {
    Isolated,
    Down,
    /// The server keeps up with the log, but its service is stalled.
    Slow,
    /// The server is isolated and its service is stalled, so the service is still at an old entry when a snapshot for a
    /// later one arrives.
    SlowAndIsolated,
}

/// Makes `server` fall behind while the others make progress, then lets it catch up and tries to make it the leader.
///
/// `extra` lengthens the time for which the server stays behind. If all other faults have ended, the server must catch
/// up even though no new command is submitted.
pub(in crate::generated) fn comeback(
    stage: &mut Stage,
    server: ServerId,
    extra: Duration,
    rng: &mut Rng,
) {
    let (all, others) = (stage.all(), stage.cluster.all_but(&[server]));
    stage.heal();
    stage.load.release();
    stage.write(&all, rng.random_range(0..4), rng);
    // Sometimes let the server lead before it leaves, so that it has stale leader state when it is elected again.
    if rng.random_bool(0.5) && stage.make_leader(server) {
        stage.load.ask(server, rng);
    }
    if let Some(leader) = stage.wait_for_leader(&all, TIMEOUT) {
        stage.load.lose_reply(leader, rng);
    }

    if !stage.setting.part.is_service() && rng.random_bool(0.3) {
        fall_silent(stage, server, rng);
    }

    let down = if stage.setting.part.has_crashes() { 4 } else { 0 };
    let absences = [
        (4, Absence::Isolated),
        (down, Absence::Down),
        (1, Absence::Slow),
        (2, Absence::SlowAndIsolated),
    ];
    let absence = pick(rng, &absences);
    let is_slow = matches!(absence, Absence::Slow | Absence::SlowAndIsolated);
    let held = is_slow.then(|| stage.injector.hold_service(server));
    if is_slow {
        stage.write(&all, pick(rng, &[(1, 0), (3, 1), (2, 3)]), rng);
    }
    if absence != Absence::Slow {
        stage.split_off(&[server]);
        stage.load.give(server, pick(rng, &[(3, 0), (2, 1), (1, 3), (1, 15)]), rng);
    }
    if absence == Absence::Down {
        stage.cluster.sleep(stage.round_trip());
        stage.cluster.crash(server);
    }
    go_on_without_it(stage, &others, extra, rng);
    // Sometimes cut the server off again before it has finished catching up.
    if rng.random_bool(if is_slow { 0.5 } else { 0.15 }) {
        stage.heal();
        stage.cluster.sleep(pick(rng, &[(1, 2 * stage.round_trip()), (2, TIMEOUT / 2)]));
        stage.split_off(&[server]);
        stage.write(&others, rng.random_range(1..12), rng);
    }

    stage.heal();
    if held.is_some() {
        stage.cluster.sleep(Duration::from_millis(rng.random_range(0..1500)));
    }
    // Sometimes keep the service stalled, so that the server becomes leader before its service has caught up.
    let held = held.filter(|_| rng.random_bool(0.3));
    if stage.injector.shared.is_over() && held.is_none() {
        stage.cluster.expect_quiet_recovery();
    } else {
        stage.cluster.sleep(Duration::from_millis(rng.random_range(0..600)));
    }
    if stage.maybe_restart(server, 0.3, rng) {
        stage.injector.shared.coverage.met(Situation::CrashesComingBack);
    }
    if stage.make_leader(server) {
        stage.load.release();
        stage.load.give(server, u64::from(held.is_some()), rng);
        stage.cluster.sleep(2 * stage.round_trip());
        drop(held);
        stage.load.ask(server, rng);
    }
}

/// Drops a follower's replies, so that the leader underestimates the follower's progress. The leader's service is
/// stalled meanwhile, so the follower may even take a snapshot before the leader does. Finally, the follower misses one
/// entry before its replies get through again.
fn fall_silent(stage: &mut Stage, server: ServerId, rng: &mut Rng) {
    let others = stage.cluster.all_but(&[server]);
    let Some(leader) = stage.wait_for_leader(&others, Duration::ZERO) else { return };
    let heartbeats = Duration::from_millis(250);
    let held = stage.injector.hold_service(leader);
    stage.cut_links_with(Cuts::Lossy, |from, _| from == server);
    stage.load.give(leader, pick(rng, &[(1, 2), (1, 10)]), rng);
    stage.cluster.sleep(heartbeats);
    stage.split_off(&[server]);
    stage.load.give(leader, 1, rng);
    stage.cluster.sleep(Duration::from_millis(15));
    stage.heal();
    stage.cluster.sleep(heartbeats);
    drop(held);
    if stage.injector.shared.is_over() {
        stage.cluster.expect_quiet_recovery();
    }
}

fn go_on_without_it(stage: &mut Stage, others: &[ServerId], extra: Duration, rng: &mut Rng) {
    let missed = match stage.setting.payload {
        Payload::Many(count) if !stage.injector.shared.is_over() => count,
        _ => pick(rng, &[(1, 0), (2, 1), (2, 2), (3, 5), (3, 12), (1, 25)]),
    };
    // The absent server may learn of this operation only from a snapshot, and must still recognize its retry.
    if stage.setting.part == Part::CompactService
        && missed >= 5
        && let Some(leader) = stage.wait_for_leader(others, TIMEOUT)
    {
        stage.load.lose_reply(leader, rng);
    }
    stage.write(others, missed, rng);
    // Restart the others, so that the next leader does not know which entries the absent server lacks.
    if rng.random_bool(0.25) {
        for &other in others {
            stage.maybe_restart(other, 1.0, rng);
        }
        stage.write(others, rng.random_range(0..3), rng);
    }
    if !extra.is_zero() {
        stage.wait_without_load(extra);
        stage.write(others, rng.random_range(0..3), rng);
    }
    stage.cluster.sleep(pick(rng, &[(2, Duration::from_millis(20)), (1, TIMEOUT)]));
}
