//! The generated graded tests. Each test consists of many short runs. For each run, the seed chooses the cluster's
//! settings and a few *scenes*. A scene is a short sequence of faults and requests.
//!
//! A run has three phases:
//!
//! 1. The seed chooses a `Setting`: the number of servers and voters, and whether to use leases and snapshots.
//! 2. The scenes are played. In some runs, Lab 3's random faults are injected at the same time.
//! 3. The faults end, and the cluster must make progress. The cluster must then handle transfers, reads and membership
//!    changes, if the part under test includes them.
//!
//! | scene | situation |
//! | --- | --- |
//! | `links` | some of the links around a leader are cut |
//! | `slow_election` | messages are delayed until timeouts have expired and roles have changed |
//! | `coup` | a leader is replaced without noticing |
//! | `rivals` | short-lived leaders each begin a membership change |
//! | `changes` | one leader makes many membership changes |
//! | `half_change` | during a change, only the old or only the new voters are reachable |
//! | `demotion` | a learner receives messages that were meant for a voter |
//! | `lost_change` | a membership change is overwritten |
//! | `interruption` | something changes in the middle of a message exchange |
//! | `failed_transfers` | the targets of leadership transfers stay unreachable |
//! | `chain` | requests arrive during scenes that are cut short |
//! | `random` | faults and requests occur at any time |
//!
//! A scene does not target one particular bug. It steers the cluster towards a kind of situation,
//! and does nothing if the servers behave differently.
//!
//! `coup`, `rivals`, `chain` and `random` rely only on the invariants that are checked in every run. The other scenes
//! have additional expectations, so they run without the Lab 3 faults. The exception is `interruption`, which runs with
//! or without those faults, but expects progress only when they are off.

mod chain;
mod changes;
mod coup;
mod demotion;
mod ending;
mod failed_transfers;
mod half_change;
mod interruption;
mod links;
mod lost_change;
mod requests;
mod rivals;
mod setting;
mod slow_election;

use labrt::rand::{Rng, seed};
use labrt::sim;
use labrt::time::Duration;
use labstress::generated::{Background, play_scenes};
use labstress::search::hunt;
use labtester::topic;
use rand::RngExt as _;

use self::chain::Visitor;
pub use self::setting::Part;
use self::setting::Scene;
pub(crate) use self::setting::Setting;
use crate::ExtCluster;

/// Runs one generated scenario for a part.
pub fn play(cluster: &ExtCluster, part: Part) {
    let setting = Setting::draw(seed(), part);
    tracing::info!(target: topic::TEST, "{setting}");
    *cluster.measures().environment.lock() = Some(setting.to_string());
    let background = setting.is_rough.then(|| {
        if setting.is_chain() {
            return Background::of_a_chain(cluster);
        }
        Background::begin(cluster, setting.scenes.contains(&Scene::RandomFaults))
    });
    if !setting.is_rough {
        labrpc::harness::await_late_requests(cluster.network(), 1.0);
    }
    let clients = setting.has_clients.then(|| cluster.start_clients(3, Duration::from_millis(400)));

    let mut visitor = Visitor::new(cluster, part, background.as_ref());
    play_scenes(cluster, &setting.scenes, |scene, rng| match scene {
        Scene::Chain => visitor.play(rng),
        Scene::Links => links::play(cluster, rng),
        Scene::SlowElection => slow_election::play(cluster, part, rng),
        Scene::Changes => changes::play(cluster, rng),
        Scene::HalfChange => half_change::play(cluster, rng),
        Scene::Demotion => demotion::play(cluster, rng),
        Scene::LostChange => lost_change::play(cluster, rng),
        Scene::Interruption => visitor.interrupt(rng),
        Scene::FailedTransfers => failed_transfers::play(cluster, part, rng),
        Scene::Coup => coup::play(cluster, &setting, rng),
        Scene::Rivals => rivals::play(cluster, &setting, rng),
        Scene::RandomFaults => random_faults(cluster, part, rng),
    });

    match background {
        Some(background) => background.end(),
        None => cluster.heal(),
    }
    if setting.is_chain() {
        visitor.expect_quiet_end();
    }
    if let Some(clients) = clients {
        clients.expect_linearizable();
    }
    ending::play(cluster, &setting, &mut cluster.rng("generated/ending"));
}

/// Makes random requests at the leaders. Meanwhile, the background faults include partitions, pauses and crashes at
/// random times.
fn random_faults(cluster: &ExtCluster, part: Part, rng: &mut Rng) {
    let end = sim::elapsed() + Duration::from_millis(rng.random_range(2500..5000));
    let longest_pause = Duration::from_millis(rng.random_range(40..400));
    while sim::elapsed() < end {
        cluster.sleep(longest_pause.mul_f64(rng.random()));
        for (_, leader) in cluster.leaders() {
            requests::make_any(cluster, leader, part, rng);
        }
    }
}

/// The scenario for a hunt (a fuzzing search for rare bugs). Every leader gets random requests of all kinds. The
/// scenario injects no faults, because the fuzzer decides which faults to inject, and when.
pub fn hunt(cluster: &ExtCluster) {
    hunt::with_requests(cluster, |leader, rng| {
        requests::make_any(cluster, leader, Part::Membership, rng);
    });
    cluster.expect_recovery();
    cluster.expect_changes_to_end();
}
