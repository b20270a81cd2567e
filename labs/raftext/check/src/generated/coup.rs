//! A scene in which a leader is replaced without knowing it.
//!
//! The seed picks a combination of complications: slow clocks, late messages, a rival server that the leader cannot
//! reach, a leadership transfer, restarts, a paused server, a lagging follower, and replies from an earlier term.

use labrpc::{DelayRange, MessageKind};
use labrt::rand::Rng;
use labrt::time::Duration;
use labstress::generated::pick;
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use super::{Part, Setting};
use crate::ending::LATEST;
use crate::{Drift, ExtCluster, HEARTBEAT, TIMEOUT};

pub(super) fn play(cluster: &ExtCluster, setting: &Setting, rng: &mut Rng) {
    let has_reads = setting.part >= Part::Reads;
    cluster.heal();
    let Some(old) = cluster.wait_for_leader(&cluster.all_but(&[]), 3 * TIMEOUT) else { return };
    cluster.propose(old);
    cluster.sleep(Duration::from_millis(rng.random_range(1..200)));
    let mut others = cluster.all_but(&[old]);
    others.shuffle(rng);
    let rival = others[0];
    if has_reads && rng.random_bool(0.25) {
        lead_again(cluster, old, rival);
    }

    // Sometimes cut `rival` off from the leader early, so that it may already be asking for votes when the other
    // followers lose the leader.
    let head_start = rng.random_bool(0.4).then(|| cluster.cut_between(&[(old, rival)]));
    if head_start.is_some() {
        cluster.sleep(TIMEOUT.mul_f64(rng.random()));
    }
    let _drift = (has_reads && rng.random_bool(0.8)).then(|| slow_down(cluster, old, setting));
    let interval = Duration::from_millis(pick(rng, &[(1, 20), (1, 150)]));
    let reads = (has_reads && rng.random_bool(0.5)).then(|| cluster.keep_reading(old, interval));

    if head_start.is_none() && rng.random_bool(0.3) {
        cluster.leave_behind(old, rival);
    }
    let late = DelayRange::millis(0, pick(rng, &[(2, 400), (1, 2500)]));
    let undelayed = &others[usize::from(head_start.is_some())..];
    let delayed = match rng.random_range(0..4) {
        0 => undelayed.iter().map(|server| cluster.delay_replies(*server, old, late)).collect(),
        1 => undelayed.iter().map(|server| cluster.delay_requests(old, *server, late)).collect(),
        _ => Vec::new(),
    };
    if !has_reads || rng.random_bool(0.3) {
        cluster.transfer(old, *others.last().unwrap_or(&rival));
    }
    let moment = pick(rng, &[(2, Duration::from_micros(700)), (2, Duration::from_millis(200))]);
    cluster.sleep(moment.mul_f64(rng.random()));
    drop((reads, delayed));

    // Cut the old leader off in one of two ways. Cutting its links (`soft_cut`) still delivers the messages in flight,
    // whereas a partition drops them.
    let side =
        if others.len() > 3 && rng.random_bool(0.3) { vec![old, others[1]] } else { vec![old] };
    let soft_cut = rng.random_bool(0.5).then(|| {
        let outside = cluster.all_but(&side);
        let pairs = side.iter().flat_map(|one| outside.iter().map(|other| (*one, *other)));
        cluster.cut_between(&pairs.collect::<Vec<_>>())
    });
    if soft_cut.is_none() {
        cluster.split_off(&side);
    }
    if rng.random_bool(0.3) {
        for &voter in &others[1..] {
            cluster.reboot(voter);
        }
    }
    let pause = rng.random_bool(0.2).then(|| cluster.pause(old));

    if has_reads {
        cluster.write_behind(old);
    } else if let Some(new) = cluster.wait_for_leader(&others, 2 * TIMEOUT) {
        cluster.propose(new);
    }
    drop(pause);
    if has_reads && rng.random_bool(0.7) {
        // Deliver the late replies while one read is waiting, and then start another read.
        cluster.release(|message| {
            message.kind == MessageKind::Reply && message.to == cluster.name_of(old)
        });
        cluster.sleep(Duration::from_millis(5));
        cluster.begin_read(old);
    }
    cluster.sleep(late.max.mul_f64(rng.random_range(0.0..0.5)));
    drop((soft_cut, head_start));
}

/// Makes a leader transfer its leadership and take it back, while replies from its first term are
/// still in flight.
fn lead_again(cluster: &ExtCluster, leader: ServerId, other: ServerId) {
    let late = DelayRange { min: LATEST, max: LATEST };
    let delay = |follower| cluster.delay_replies(follower, leader, late);
    let delayed: Vec<_> = cluster.all_but(&[leader]).into_iter().map(delay).collect();
    cluster.begin_read(leader);
    cluster.propose(leader);
    cluster.sleep(Duration::from_millis(5));
    drop(delayed);
    if cluster.try_transfer(leader, other, HEARTBEAT)
        && cluster.try_transfer(other, leader, HEARTBEAT)
    {
        cluster.propose(leader);
        cluster.sleep(Duration::from_millis(5));
    }
}

fn slow_down(cluster: &ExtCluster, old: ServerId, setting: &Setting) -> Drift {
    // Without a limit on clock drift, `cluster.slow_down` makes the clock very slow. Avoid that if background faults
    // are on. These faults pause tasks, and the slow clock would time the pauses. Tasks would then stay paused long
    // after the faults end.
    if setting.is_rough && cluster.clock_ratio().is_none() {
        return cluster.set_clocks(&[(old, 0.6)]);
    }
    cluster.slow_down(old)
}
