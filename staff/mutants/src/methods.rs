//! Compares the ways of finding bugs, by the CPU time until the first failure.

use std::fs;
use std::num::NonZeroUsize;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::ValueEnum;
use labrecord::{RunRecord, Seed, Verdict};
use labstudent::print::print;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;

use crate::Options;
use crate::mutant::Mutant;
use crate::runs::Tests;
use crate::sources::Sources;

#[derive(Debug, clap::Args)]
pub(crate) struct Comparison {
    /// Comma-separated testing methods to compare.
    #[arg(value_delimiter = ',', default_value = "random,torture,scripts,search,hunt,spec")]
    methods: Vec<Method>,
    /// CPU time budget per method and mutant, in seconds.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Number of samples per measurement, each on different seeds. The median is printed.
    #[arg(long, default_value = "1")]
    samples: NonZeroUsize,
    /// Word to derive the seeds from.
    #[arg(long, default_value = "methods")]
    seeds: String,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Method {
    /// The graded tests for the mutant's lab, on successive seeds.
    Random,
    /// The graded tests, scheduled by PCT.
    Pct,
    /// The graded tests, scheduled by POS.
    Pos,
    /// The graded tests, with every run checked against the specification.
    Spec,
    Torture,
    Scripts,
    Search,
    Hunt,
    /// The same as `hunt`.
    Coverage,
    /// A hunt without any guidance.
    Unguided,
}

impl Method {
    /// Returns the filters and the variables of this method, or `None` if it does not apply to the lab.
    fn applied_to(self, mutant: &Mutant, tests: Tests) -> Option<(Vec<String>, Tests)> {
        let lab = &mutant.lab;
        let graded = lab.parts.iter().map(|part| format!("_{part}")).collect();
        let hunt = lab.hunts.iter().map(|hunt| format!("hunt::{hunt}")).collect();
        let (filters, tests) = match self {
            Method::Spec | Method::Scripts | Method::Search if !mutant.is_raft() => return None,
            Method::Random => (graded, tests),
            Method::Pct => (graded, tests.with("LAB_SCHEDULE", "pct")),
            Method::Pos => (graded, tests.with("LAB_SCHEDULE", "pos")),
            Method::Spec => (graded, tests.with("LAB_SPEC", "yes")),
            Method::Torture => (vec![lab.stress.first()?.clone()], tests),
            Method::Scripts => (vec!["torture_directed::".to_owned()], tests),
            Method::Search => (vec!["search::".to_owned()], tests),
            Method::Hunt => (hunt, tests),
            Method::Coverage => (hunt, tests.with("LAB_GUIDE", "coverage")),
            Method::Unguided => (hunt, tests.with("LAB_GUIDE", "none")),
        };
        (!filters.is_empty()).then_some((filters, tests))
    }
}

impl Comparison {
    /// Prints a line of CSV for each server. Returns true if nothing was found in a correct one.
    pub(crate) fn run(
        &self,
        options: &Options,
        mutants: &[&Mutant],
        sources: &Sources,
    ) -> Result<bool> {
        let names: Vec<String> =
            self.methods.iter().map(|method| format!("{method:?}").to_lowercase()).collect();
        print(&format!("patch,{}\n", names.join(",")));
        let mut good = true;
        options.copy(sources)?.build_each(mutants, |mutant, tests| {
            let tests = tests
                .with_context(|| mutant.id())?
                // Worker processes would each get the whole CPU limit, and their time would be lost when killed.
                .with("NO_SUPERVISOR", 1)
                .with("LAB_SEARCH", u64::MAX)
                .with("LAB_TRACE", "never");
            let mut cells = vec![mutant.id()];
            for method in &self.methods {
                let Some((filters, tests)) = method.applied_to(mutant, tests.clone()) else {
                    cells.push(String::new());
                    continue;
                };
                let mut times = Vec::new();
                for sample in 0..self.samples.get() {
                    let Some((time, record)) = self.first_failure(&tests, &filters, sample)? else {
                        continue;
                    };
                    if let Some(report) = record.report.as_ref().filter(|_| !mutant.is_buggy()) {
                        eprintln!("{} is correct, but: {report}", mutant.id());
                        good = false;
                    }
                    times.push(time);
                }
                times.sort_unstable();
                cells.push(match times.get(self.samples.get() / 2) {
                    Some(median) => format!("{:.2}", median.as_secs_f64()),
                    None => format!(">{}", self.seconds),
                });
            }
            print(&(cells.join(",") + "\n"));
            Ok(())
        })?;
        Ok(good)
    }

    /// Runs the tests on one seed after the other. Returns the first failure, and the CPU time up to it.
    fn first_failure(
        &self,
        tests: &Tests,
        filters: &[String],
        sample: usize,
    ) -> Result<Option<(Duration, RunRecord)>> {
        let file = tests.binary.path.with_extension("jsonl");
        let began = cpu_of_children()?;
        let spent = || anyhow::Ok(cpu_of_children()?.saturating_sub(began));
        for round in (sample as u64..).step_by(self.samples.get()) {
            let left = self.seconds.saturating_sub(spent()?.as_secs());
            if left == 0 {
                break;
            }
            fs::write(&file, "")?;
            let mut command = tests.command_within(&left.to_string());
            command
                .args(filters)
                .arg("--test-threads=2")
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            command
                .env("LAB_RECORDS", &file)
                .env("LAB_SEED", Seed::derived(&self.seeds, round).to_string());
            let mut child = command.spawn()?;
            let mut read = 0;
            loop {
                let status = child.try_wait()?;
                let text = fs::read_to_string(&file)?;
                let records = text
                    .lines()
                    .skip(read)
                    .map_while(|line| serde_json::from_str::<RunRecord>(line).ok());
                if let Some(failed) =
                    records.inspect(|_| read += 1).find(|record| record.verdict != Verdict::Pass)
                {
                    let _ = child.kill();
                    child.wait()?;
                    return Ok(Some((spent()?, failed)));
                }
                match status.map(|status| status.code()) {
                    Some(None) => return Ok(None), // killed at the limit
                    Some(Some(code)) => {
                        ensure!(code == 0 && read > 0, "{filters:?} did not run");
                        break;
                    }
                    #[expect(
                        clippy::disallowed_methods,
                        reason = "no simulation runs in this process"
                    )]
                    None => std::thread::sleep(Duration::from_millis(10)),
                }
            }
        }
        Ok(None)
    }
}

fn cpu_of_children() -> Result<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    Ok(Duration::from_micros(
        (usage.user_time() + usage.system_time()).num_microseconds().unsigned_abs(),
    ))
}
