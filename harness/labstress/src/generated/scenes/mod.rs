//! Scenes are the building blocks of a generated run. Each steers the cluster towards one kind of situation.

mod comeback;
mod reign;

use std::fmt;

use labrt::rand::Rng;
use labrt::sim;
use labrt::time::Duration;
use rand::RngExt as _;

pub(super) use self::comeback::comeback;
use super::chain::{Chain, Means};
use super::interruption::Interruption;
use super::stage::Stage;
use super::stepped::election::Scenario;
use super::stepped::{self, Case, short_reigns};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scene {
    /// The workload runs while a stress test's random faults are injected.
    RandomFaults,
    /// A majority elects a leader. That leader's entries reach only some servers.
    Reign,
    /// A server is absent while the others make progress. It then returns and is made leader.
    Comeback,
    /// A server's term or role changes while it is in the middle of a message exchange.
    Interruption,
    /// Like `Comeback`, but the server and some clients are away for minutes.
    Outage,
    /// The cluster gets no new work for minutes.
    Idle,
    /// Several short scenes, each starting from the state that the previous one left behind.
    Chain,
    /// One of the scripted election scenarios. Part 3A runs all of them on every seed.
    Election(Scenario),
    /// Dozens of leaders are elected in a row, and each lasts for only a few message deliveries.
    ShortReigns,
    /// A batch of directed scenarios, each of which tests one safety rule in one specific situation.
    Rules(Case),
}

impl Scene {
    pub(super) fn play(self, stage: &mut Stage, rng: &mut Rng) {
        let minutes = Duration::from_secs(rng.random_range(65..190));
        let anybody = stage.cluster.shuffled(rng)[0];
        let means = Means {
            clock_jumps: stage.setting.kind.is_hurried(),
            restarts: stage.setting.part.has_crashes(),
        };
        match self {
            Scene::RandomFaults => random_faults(stage, rng),
            Scene::Reign => reign::reign(stage, rng),
            Scene::Comeback => comeback(stage, anybody, Duration::ZERO, rng),
            Scene::Interruption => {
                stage.heal();
                stage.load.release();
                Interruption::play(&stage.cluster.clone(), means, stage, rng);
            }
            Scene::Outage => comeback(stage, anybody, minutes, rng),
            Scene::Election(scenario) => {
                stepped::play(stage, rng, |director| scenario.run(director));
            }
            Scene::ShortReigns => stepped::play(stage, rng, short_reigns),
            Scene::Rules(case) => stepped::play(stage, rng, |director| case.play(director)),
            Scene::Idle => idle(stage, minutes, rng),
            Scene::Chain => Chain::play(&stage.cluster.clone(), means, stage, rng),
        }
    }
}

fn random_faults(stage: &mut Stage, rng: &mut Rng) {
    let environment = &stage.setting.environment;
    let (end, burst) = (sim::elapsed() + environment.length, environment.burst.min(5));
    let longest_pause = environment
        .between_bursts
        .max(Duration::from_millis(40) * u32::try_from(burst).unwrap_or(1));
    while sim::elapsed() < end {
        stage.cluster.sleep(longest_pause.mul_f64(rng.random()));
        stage.load.release();
        for leader in stage.leaders() {
            stage.load.give(leader, burst, rng);
        }
    }
}

fn idle(stage: &mut Stage, length: Duration, rng: &mut Rng) {
    let all = stage.all();
    stage.heal();
    stage.load.release();
    stage.write(&all, 2, rng);
    for leader in stage.leaders() {
        stage.load.lose_reply(leader, rng);
    }
    stage.wait_without_load(length);
    stage.write(&all, 2, rng);
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Scene::RandomFaults => "random faults",
            Scene::Reign => "short-lived leaders",
            Scene::Comeback => "a server returns and leads",
            Scene::Interruption => "interrupted exchanges",
            Scene::Outage => "a server returns after minutes",
            Scene::Election(scenario) => return scenario.fmt(f),
            Scene::ShortReigns => "leaders that last only a few messages",
            Scene::Rules(_) => "directed scenarios for the safety rules",
            Scene::Idle => "idle minutes",
            Scene::Chain => "one situation leads into the next",
        })
    }
}
