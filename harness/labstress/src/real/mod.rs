//! Lets `cargo test` run clusters of real processes, and replay their failures in the simulation.
//!
//! ```text
//!  cargo test real ──▶ raftd test ──fails──▶ target/lab/real.NAME/schedule ──▶ cargo test from_real
//! ```
//!
//! `raftd` is built only when it is needed, so that the graded tests do not depend on it.

mod graded;
mod scenario;
mod schedule;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, io, panic};

use labrun::log::print;
use labrun::{Seed, Settings};
use labrunner::Lab;
use labsupervisor::pinned::Pinned;
use labsupervisor::worker::{filters, ignore_suspensions, skip};
use serde_json::Value;

pub use graded::verdict_line;
pub use scenario::follow;
pub use schedule::{CLIENTS, KEYS, Link, Op, Rank, Schedule, Step};

/// A pair of tests with the same name: `real::NAME` runs a cluster of real processes, and `from_real::NAME` replays its
/// last failure in the simulation.
#[derive(Debug, Clone, Copy)]
pub struct RealTest {
    /// The test's name, without the module prefix.
    pub name: &'static str,
    /// The number of servers.
    pub servers: usize,
    /// The size limit for the saved Raft state, in bytes. `None` disables snapshots.
    pub max_raft_state: Option<usize>,
}

impl RealTest {
    /// Builds `raftd` and uses it to run the test. It runs three seeds, unless `LAB_RUNS` sets another number.
    ///
    /// # Panics
    ///
    /// Panics if a run fails or cannot be started.
    pub fn run(self) {
        if !self.is_requested("real") {
            return;
        }
        let test = format!("real::{}", self.name);
        if cfg!(windows) {
            return skip(&test, "real clusters need Linux, macOS or WSL");
        }
        let settings = Settings::from_env().unwrap_or_else(|error| panic!("{error}"));
        ignore_suspensions();
        if settings.supervised {
            return graded::run(self).unwrap_or_else(|error| panic!("{error}"));
        }
        let runs = if labsupervisor::variables::is_set("LAB_RUNS") { usize::MAX } else { 3 };
        print(&format!(
            "{test}: building raftd (a first build takes minutes), then 15 s per seed\n"
        ));
        for seed in settings.seeds_of(&test).take(runs) {
            let passes = if let Some(file) = &settings.records {
                let record = graded::record(self, seed, &self.folder());
                record.append_to(file).unwrap_or_else(|error| panic!("LAB_RECORDS: {error}"));
                record.report.inspect(|report| print(&format!("{report}\n"))).is_none()
            } else {
                let output = self.command(seed, &self.folder()).output().expect("raftd can be run");
                print(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
                output.status.success()
            };
            if !passes {
                panic::resume_unwind(Box::new("the report is above"));
            }
        }
    }

    /// Returns the `raftd test` command that runs one seed and keeps its files in `folder`.
    fn command(self, seed: Seed, folder: &Path) -> Command {
        let mut raftd = raftd();
        raftd.args([
            "test",
            "--name",
            &format!("real::{}", self.name),
            "--seed",
            &seed.to_string(),
        ]);
        raftd.args(["-n", &self.servers.to_string(), "--data"]).arg(folder);
        raftd.args(["--max-raft-state", &self.max_raft_state.unwrap_or(0).to_string()]);
        raftd
    }

    /// Returns the schedule of the last failed real run, and the simulated test in which to replay it. Returns `None`
    /// if `from_real` was not requested, or if the real test has not failed.
    ///
    /// # Panics
    ///
    /// Panics if the saved schedule is invalid.
    pub fn last_failure(self, lab: Lab) -> Option<(Lab, Schedule)> {
        if !self.is_requested("from_real") {
            return None;
        }
        let (name, file) = (self.name, self.folder().join("schedule"));
        if !file.exists() {
            skip(&format!("from_real::{name}"), &format!("real::{name} has not failed"));
            return None;
        }
        let schedule =
            read_schedule(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        Some((self.simulated(lab, &schedule).default_runs(100), schedule))
    }

    /// Configures `lab` as a simulated test in which [`follow`] can replay `schedule`, which was recorded in a real
    /// run.
    pub fn simulated(self, lab: Lab, schedule: &Schedule) -> Lab {
        // A busy machine can stretch a real run to any length, so add the schedule's length to the time limit.
        let length = Duration::from_millis(schedule.0.last().map_or(0, |(at, _)| *at));
        let lab = lab.servers(self.servers).kv(self.max_raft_state);
        lab.time_limit(length + Lab::TIME_LIMIT).virtual_time_only()
    }

    /// Returns `true` if a test filter names the module. These tests are opt-in, so that a plain `cargo test` stays
    /// fast and deterministic.
    fn is_requested(self, module: &str) -> bool {
        // Nextest runs each test by passing its name as a filter. Under nextest, a matching filter therefore does not
        // show that the user asked for this test.
        let is_requested = env::var_os("NEXTEST").is_none()
            && filters().iter().any(|filter| filter.starts_with(module));
        if !is_requested {
            skip(&format!("{module}::{}", self.name), &format!("`cargo test {module}` runs it"));
        }
        is_requested
    }

    fn folder(self) -> PathBuf {
        labrun::artefact_folder().join(format!("real.{}", self.name))
    }
}

/// Returns the command that runs `raftd`: the binary named by `RAFTD`, or else a fresh build shared by all seeds.
fn raftd() -> Command {
    static BUILT: LazyLock<Pinned> = LazyLock::new(|| {
        build_raftd().unwrap_or_else(|error| panic!("cannot build raftd: {error}"))
    });
    if let Some(program) = env::var_os("RAFTD") {
        return Command::new(program);
    }
    let mut raftd = Command::new(BUILT.path());
    raftd.current_dir("..");
    raftd
}

fn build_raftd() -> io::Result<Pinned> {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or("cargo".into()));
    // Remove the variables that cargo set for this test. Otherwise, the nested cargo would rerun every build script
    // that watches those variables.
    for (name, _) in env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"]
            .iter()
            .any(|own| name.to_string_lossy().starts_with(own))
        {
            cargo.env_remove(name);
        }
    }
    cargo.args(["build", "--quiet", "--package=raftd", "--message-format=json-render-diagnostics"]);
    let output = cargo.current_dir("..").output()?;
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let program =
        messages.flatten().find_map(|message| message["executable"].as_str().map(PathBuf::from));
    Pinned::new(&program.ok_or_else(|| io::Error::other(String::from_utf8_lossy(&output.stderr)))?)
}

/// Reads a schedule file, and rejects it if it is too large or lasts too long. The limits are generous: a schedule is
/// normally a few KiB and lasts 15 s, unless the machine was very busy.
fn read_schedule(file: &Path) -> Result<Schedule, String> {
    const MAX_MIB: usize = 16;
    const HOUR_MILLIS: u64 = 3_600_000;

    let text = labrecord::read_text_within(file, MAX_MIB).map_err(|error| error.to_string())?;
    let schedule: Schedule = text.parse().map_err(|error: String| labrecord::excerpt(&error))?;
    if schedule.0.iter().any(|(at, _)| *at > HOUR_MILLIS) {
        return Err("the schedule exceeds the one-hour limit".to_owned());
    }
    Ok(schedule)
}
