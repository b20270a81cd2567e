//! The builder that declares a Lab 6 test, and runs its scenario on a fresh cluster.

use labrt::rand::Stream;
use labrt::time::Duration;
use labrun::hunt::HuntTarget;
use labrun::{Test, name_of_test};
use labtester::system::System;
use labworld::Premise;
use rand::RngExt as _;

use crate::cluster::{ExtCluster, Plan, Snapshots};
use crate::ending;
use crate::generated::{Part, Setting};
use crate::server::Start;
use crate::tenure::TENURE;

/// The virtual time limit for a run. Scenarios spend most of their time waiting for timeouts.
const TIME_LIMIT: Duration = Duration::from_mins(10);

/// A builder for a Lab 6 test. Configure the cluster and the points, then pass the scenario to
/// [`run`](Self::run).
#[derive(Debug, Clone, Copy)]
#[must_use = "a test does nothing before `run`"]
pub struct Lab {
    pub(crate) test: Test,
    system: System,
    start: Start,
    plan: Plan,
    chosen_by: ChosenBy,
    has_premises: bool,
    is_about_leaders: bool,
    /// The part whose features may be used to make followers lose elections before the scenario.
    lost_elections: Option<Part>,
}

/// What determines the cluster's settings in a run.
#[derive(Debug, Clone, Copy)]
enum ChosenBy {
    Scenario,
    Generator(Part),
    Hunt,
}

/// Creates a test of the Raft that `start` starts. `system` starts the same Raft outside the run.
#[track_caller]
pub const fn lab(system: System, start: Start, part: &'static str, title: &'static str) -> Lab {
    let test = Test::new(part, title).solution(&["raft"]).guarded().kit(&labrunner::RAFT);
    let test = test.time_limit(TIME_LIMIT).virtual_time_only();
    let plan =
        Plan { servers: 3, voters: None, max_clock_ratio: None, snapshots: Snapshots::Never };
    // `TENURE` is the requirement that a leader does not step down without a reason. Every part except 6C enforces it,
    // because each of those parts changes the rules for stepping down.
    let is_about_leaders = !matches!(part.as_bytes(), b"6C");
    Lab {
        test,
        system,
        start,
        plan,
        chosen_by: ChosenBy::Scenario,
        has_premises: false,
        is_about_leaders,
        lost_elections: None,
    }
}

impl Lab {
    /// Sets the points for passing, and the [coverage conditions](crate::premises) that must be met
    /// for a pass to count. Panics if `premises` is empty.
    ///
    /// This also enables final checks, which run after the scenario has ended and all faults have been removed:
    ///
    /// - Each kind of request that the scenario made (leadership transfer, read or membership change) must succeed.
    /// - If the scenario requested a membership change, the cluster must make progress with only a majority of a new
    ///   set of voters. Otherwise, the cluster must make progress without its leader.
    pub const fn worth(self, points: u32, premises: &'static [Premise]) -> Lab {
        Lab { test: self.test.worth(points, premises), has_premises: true, ..self }
    }

    /// Sets the total number of servers, including those that are not members at the start.
    pub const fn servers(self, servers: usize) -> Lab {
        Lab { plan: Plan { servers, ..self.plan }, ..self }
    }

    /// Limits the initial configuration to the first `voters` servers. The others start as non-members.
    pub const fn voters(self, voters: usize) -> Lab {
        Lab { plan: Plan { voters: Some(voters), ..self.plan }, ..self }
    }

    /// Allows leases, by promising the servers that no clock runs more than `ratio` times as fast as another.
    pub const fn leases(self, ratio: f64) -> Lab {
        Lab { plan: Plan { max_clock_ratio: Some(ratio), ..self.plan }, ..self }
    }

    /// Makes each server's service take a snapshot every `entries` log entries.
    pub const fn snapshot_every(self, entries: u64) -> Lab {
        Lab { plan: Plan { snapshots: Snapshots::Every(entries), ..self.plan }, ..self }
    }

    /// On most seeds, makes the followers lose elections before the scenario begins. From part 6B on, these may be the
    /// elections of failed transfers. All servers must be voters.
    #[doc(hidden)]
    pub const fn after_lost_elections(self, part: Part) -> Lab {
        Lab { lost_elections: Some(part), ..self }
    }

    /// Makes this a generated test. Each seed is expanded into `runs` runs, and each run's derived seed determines its
    /// cluster settings. The scenario must call [`play`](crate::generated::play) with the same `part`.
    pub const fn generated(self, part: Part, runs: u64) -> Lab {
        Lab { test: self.test.runs_per_seed(runs), chosen_by: ChosenBy::Generator(part), ..self }
    }

    /// Makes this test a hunt, in which the fuzzer chooses the seeds and forces faults. The scenario must call
    /// [`hunt`](crate::generated::hunt).
    pub const fn hunted(self) -> Lab {
        Lab { test: self.test.hunted(HuntTarget::Servers), chosen_by: ChosenBy::Hunt, ..self }
    }

    /// Runs the scenario on a fresh cluster for each seed that the environment selects.
    ///
    /// # Panics
    ///
    /// Panics if a run fails, after printing its report, or if a `LAB_` variable is invalid.
    pub fn run<F: Fn(&ExtCluster) + Send + Sync + 'static>(self, scenario: F) {
        self.run_as(name_of_test::<F>(), Box::new(scenario));
    }

    fn run_as(self, name: String, scenario: Box<dyn Fn(&ExtCluster) + Send + Sync>) {
        self.test.run_as(name, move |world, seed| {
            let plan = match self.chosen_by {
                ChosenBy::Scenario => self.plan,
                ChosenBy::Generator(part) => Setting::draw(seed.0, part).plan,
                ChosenBy::Hunt => plan_of_hunt(seed.0),
            };
            if self.has_premises {
                world.tolerate_flaws();
            }
            if self.is_about_leaders {
                world.enforce(TENURE);
            }
            let cluster = ExtCluster::start_in(world, self.system, self.start, plan);
            if let Some(part) = self.lost_elections {
                cluster.draw_lost_elections(part >= Part::Transfer);
            }
            scenario(&cluster);
            // Only scripted tests need these final checks. Generated runs make theirs in `generated::ending`.
            if self.has_premises && matches!(self.chosen_by, ChosenBy::Scenario) {
                ending::play(&cluster);
            }
            cluster.check_all_leaders();
        });
    }
}

/// Chooses the cluster settings for a hunt.
///
/// All servers start as voters, to match the hunt's durability check. That check starts extra servers from copies of
/// the disks, and always gives them an initial configuration in which every server is a voter.
fn plan_of_hunt(seed: u64) -> Plan {
    let mut rng = Stream::new(seed, "hunt/lab 6").fixed_rng();
    Plan {
        servers: [3, 4, 4, 5][rng.random_range(0..4)],
        voters: None,
        max_clock_ratio: rng.random_bool(0.5).then_some(1.0),
        snapshots: Snapshots::ByFaults,
    }
}
