//! The declaration of a graded test: its title and points, its cluster, and its story.

use std::any::type_name;
use std::panic::Location;
use std::sync::Arc;

use labrpc::Conditions;
use labrt::time::Duration;
use labtester::checker::Measures;
use labtester::cluster::{Cluster, ServiceKind, Setup, UNRELIABLE};
use labtester::kv::KvCluster;
use labtester::system::System;

use crate::run::Test;
use crate::search::Limits;

/// A graded test, before it runs. [`labtester`] has an example.
#[derive(Debug, Clone, Copy)]
#[must_use = "a test does nothing before `run`"]
pub struct Lab {
    pub(crate) part: &'static str,
    pub(crate) title: &'static str,
    pub(crate) points: u32,
    pub(crate) setup: Setup,
    pub(crate) time_limit: Duration,
    pub(crate) default_runs: Option<u64>,
    pub(crate) runs_per_seed: u64,
    pub(crate) ignored: bool,
    pub(crate) no_locked_calls: bool,
    pub(crate) virtual_time_only: bool,
    /// Returns the setup for a seed, if the seed chooses it.
    pub(crate) setup_of: Option<fn(Setup, u64) -> Setup>,
    pub(crate) method: Method,
    pub(crate) place: &'static Location<'static>,
}

/// How the runs of a test are chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    Seeds,
    Search(Limits),
    Hunt,
}

impl Lab {
    /// The virtual time that a test may take, as in the Go tests.
    pub const TIME_LIMIT: Duration = Duration::from_mins(2);

    /// Creates a test of this part (`3A`) with this title: worth no points, with three servers, a reliable
    /// network, and no snapshots.
    #[track_caller]
    pub const fn new(system: System, part: &'static str, title: &'static str) -> Lab {
        let service = ServiceKind::Tester { snapshots: false };
        let setup = Setup { system, servers: 3, conditions: Conditions::reliable(), service };
        Lab {
            part,
            title,
            points: 0,
            setup,
            time_limit: Lab::TIME_LIMIT,
            default_runs: None,
            runs_per_seed: 1,
            ignored: false,
            no_locked_calls: false,
            virtual_time_only: false,
            setup_of: None,
            method: Method::Seeds,
            place: Location::caller(),
        }
    }

    /// Sets the points for passing.
    pub const fn points(self, points: u32) -> Lab {
        Lab { points, ..self }
    }

    /// Sets the number of servers.
    pub const fn servers(self, servers: usize) -> Lab {
        Lab { setup: Setup { servers, ..self.setup }, ..self }
    }

    /// Makes the network delay, lose and duplicate messages: [`UNRELIABLE`].
    pub const fn unreliable(self) -> Lab {
        Lab { setup: Setup { conditions: UNRELIABLE, ..self.setup }, ..self }
    }

    /// Makes the service take a snapshot every ten commands.
    pub const fn snapshots(self) -> Lab {
        let service = ServiceKind::Tester { snapshots: true };
        Lab { setup: Setup { service, ..self.setup }, ..self }
    }

    /// Runs the key/value service, which keeps its saved Raft state within `max_raft_state` bytes; `None`
    /// for no limit and no snapshots. Such a test is run with [`run_kv`](Self::run_kv).
    pub const fn kv(self, max_raft_state: Option<usize>) -> Lab {
        let service = ServiceKind::Kv { max_raft_state };
        Lab { setup: Setup { service, ..self.setup }, ..self }
    }

    /// Replaces the limit on virtual time.
    pub const fn time_limit(self, time_limit: Duration) -> Lab {
        Lab { time_limit, ..self }
    }

    /// Sets the number of seeds, unless `LAB_RUNS` or `LAB_SEED` is set.
    pub const fn default_runs(self, runs: u64) -> Lab {
        Lab { default_runs: Some(runs), ..self }
    }

    /// Makes each seed stand for this many runs, whose own seeds derive from it. It passes if all of them do.
    pub const fn runs_per_seed(self, runs: u64) -> Lab {
        Lab { runs_per_seed: runs, ..self }
    }

    /// Fails the test if a lock is held across a call, even if that causes no other failure. (Otherwise the lock
    /// is only named below the report of a test that failed.)
    pub const fn no_locked_calls(self) -> Lab {
        Lab { no_locked_calls: true, ..self }
    }

    /// Skips the test on the wall clock, because it needs exact times, or so many elections that they would
    /// take minutes.
    pub const fn virtual_time_only(self) -> Lab {
        Lab { virtual_time_only: true, ..self }
    }

    /// Lets the seed change the setup of the cluster.
    pub const fn setup_by_seed(self, setup_of: fn(Setup, u64) -> Setup) -> Lab {
        Lab { setup_of: Some(setup_of), ..self }
    }

    /// Explores the choices of the first seed systematically, within these limits unless the environment sets others.
    pub const fn searched(self, limits: Limits) -> Lab {
        Lab { method: Method::Search(limits), ..self }
    }

    /// Lets a [hunt](crate::hunt) choose seeds and force choices.
    pub const fn hunted(self) -> Lab {
        Lab { method: Method::Hunt, ..self.virtual_time_only() }
    }

    /// Adds `--ignored` to the command that repeats a run, because the test is marked `#[ignore]`.
    pub const fn ignored(self) -> Lab {
        Lab { ignored: true, ..self }
    }

    /// Runs the story on every seed that the environment asks for, each time with a new cluster.
    /// Prints one line if all pass; the first failure ends the test.
    ///
    /// # Panics
    ///
    /// If a run fails, after printing its report, or if a `LAB_` variable is not understood.
    pub fn run<F: Fn(&Cluster) + Send + Sync + 'static>(self, story: F) {
        let name = test_name(type_name::<F>());
        let story = move |cluster: &Cluster, _: &Arc<Measures>| story(cluster);
        Test { name, lab: self, story: Arc::new(story) }.run_on_all_seeds();
    }

    /// Like [`run`](Self::run), for a test of Lab 4. Panics if [`kv`](Self::kv) was not called.
    pub fn run_kv<F: Fn(&KvCluster) + Send + Sync + 'static>(self, story: F) {
        let name = test_name(type_name::<F>());
        let story = move |cluster: &Cluster, _: &Arc<Measures>| {
            let kv = KvCluster::of(cluster);
            story(&kv);
            kv.finish();
        };
        Test { name, lab: self, story: Arc::new(story) }.run_on_all_seeds();
    }
}

/// Returns `raft_3A::re_election` for the type of the story, `lab::raft_3A::re_election::{{closure}}`. (The
/// thread's name cannot be used, because it is `main` if tests run one after the other.)
fn test_name(story: &str) -> String {
    assert!(
        story.ends_with("{{closure}}"),
        "`run` takes a closure written in the test, not {story}"
    );
    let path = story.split_once("::").map_or(story, |(_crate, path)| path);
    path.split("::{{").next().unwrap_or(path).to_owned()
}
