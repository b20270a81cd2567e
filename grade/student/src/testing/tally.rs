//! A sweep's results, as totals that can be merged across shards and printed as a table.
//!
//! Times are whole microseconds, so that totals do not depend on the order in which runs end.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};

use anyhow::{Result, ensure};
use labrecord::{About, Record, Report, RunRecord, SHOWN_BY_VIEW, Seed, Verdict};
use labrecord::{command_line, effort_line, shell, split_note, wrap};
use serde::{Deserialize, Serialize};

use super::binomial::{self, upper_bound};
use super::coverage::{self, Occurrences, Situations};
use super::shard::Shard;
use crate::hash;

/// The default number of seeds per test in a grading run. `grade.toml` can override it.
pub const GRADED_SEEDS: u64 = 20;

/// The version of a result file. Version 1 has no number, and neither variables nor warnings.
pub const VERSION: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    #[serde(default = "first_version")]
    pub version: u32,
    pub plan: Plan,
    pub shards: BTreeSet<Shard>,
    /// `true` if a signal, the time limit or a failure ended the sweep before all of its runs were done.
    pub cut_short: bool,
    pub tests: BTreeMap<String, Tally>,
}

fn first_version() -> u32 {
    1
}

/// The settings that all shards of a sweep must share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub sources: String,
    /// The number of runs per test across all shards, or `None` if the sweep has only a time limit.
    pub runs: Option<u64>,
    /// The value of `--fresh`, a word from which the seeds are derived. If `None`, the sweep starts with the seeds that
    /// `cargo test` uses, and continues that sequence.
    #[serde(default)]
    pub fresh: Option<String>,
    /// The `LAB_` variables that apply to every run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub variables: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    pub about: About,
    pub runs: u64,
    pub failures: u64,
    pub virtual_time: Times,
    pub wall_time: Times,
    /// The total CPU time that the runs took, and the estimated CPU time that the reference solution would have needed.
    /// Both are in microseconds.
    #[serde(default)]
    pub cpu: (u64, u64),
    #[serde(default)]
    pub situations: Situations,
    pub groups: BTreeMap<String, Group>,
    /// The warnings of the runs that passed, keyed by their first sentence: a prefix for the kind, and a title.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub warnings: BTreeMap<String, Warned>,
}

/// The runs of one test that passed with the same warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warned {
    pub runs: u64,
    /// The smallest of their seeds.
    pub seed: Seed,
}

/// A warning that `cargo test` would print for a run that passes, summed over the tests of a sweep.
pub(crate) struct Warning<'a> {
    /// What the warning means for the student: a prefix such as [`SHOWN_BY_VIEW`].
    pub(crate) kind: &'a str,
    pub(crate) title: &'a str,
    pub(crate) runs: u64,
    /// The command that shows the details.
    pub(crate) rerun: String,
}

impl fmt::Display for Warning<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", wrap(&format!("WARNING: {}{}", self.kind, self.title), 2))?;
        writeln!(f, "{}", command_line("rerun", &self.rerun))
    }
}

/// The total and the longest duration of a set of runs, in microseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    pub sum: u64,
    pub max: u64,
}

/// A group of failures that have the same signature, and are therefore reported as one kind of failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    pub failures: u64,
    /// The smallest seed that produces this failure.
    pub seed: Seed,
    pub verdict: Verdict,
    pub report: Report,
}

impl Group {
    /// Returns the command that prints this failure's full report. The failure may be rare, so the command asks for both
    /// long searches.
    pub(crate) fn command(&self) -> String {
        format!("LAB_SHRINK=yes LAB_WHEN=yes {}", self.report.rerun)
    }
}

impl Plan {
    pub fn seed(&self, test: &str, n: u64) -> Seed {
        match &self.fresh {
            None => Seed::derived(test, n),
            Some(word) => hash::seed(word, test, n),
        }
    }

    /// Returns the command that reproduces the run in which `test` gave a warning. A violation that only `view` shows
    /// gets a full report only if it fails the run.
    fn rerun(&self, test: &str, seed: Seed, kind: &str) -> String {
        let mut variables = self.variables.clone();
        if kind == SHOWN_BY_VIEW {
            variables.insert("LAB_VIEW".to_owned(), "strict".to_owned());
        }
        let variables: Vec<String> =
            variables.iter().map(|(name, value)| format!("{name}={value} ")).collect();
        format!("{}LAB_SEED={seed} cargo test {test} -- --exact", variables.concat())
    }
}

impl Sweep {
    pub fn new(plan: Plan, shard: Shard, tests: &[About]) -> Sweep {
        let tests = tests.iter().map(|about| (about.test.clone(), Tally::new(about.clone())));
        Sweep {
            version: VERSION,
            plan,
            shards: [shard].into(),
            cut_short: false,
            tests: tests.collect(),
        }
    }

    /// Adds a run, unless its test is not part of the sweep.
    pub fn add(&mut self, record: &Record) {
        if let Some(tally) = self.tests.get_mut(&record.test) {
            tally.add(record);
        }
    }

    pub fn merge(&mut self, other: Sweep) -> Result<()> {
        let (mine, others) = (&self.plan, &other.plan);
        ensure!(
            mine.sources == others.sources,
            "the sweeps have different sources, {} and {}",
            mine.sources,
            others.sources
        );
        ensure!(mine.runs == others.runs, "the sweeps have different lengths");
        ensure!(mine.fresh == others.fresh, "the sweeps have different seeds");
        ensure!(mine.variables == others.variables, "the sweeps have different LAB_ variables");
        ensure!(self.tests.keys().eq(other.tests.keys()), "the sweeps have different tests");
        for shard in &other.shards {
            ensure!(!self.shards.contains(shard), "shard {shard} occurs twice");
            let count = self.shards.first().map_or(shard.count, |first| first.count);
            ensure!(count == shard.count, "{shard} is not one of {count} shards");
        }
        self.version = self.version.max(other.version);
        self.shards.extend(other.shards);
        self.cut_short |= other.cut_short;
        // Both maps have the same keys, so their values line up.
        for (mine, tally) in self.tests.values_mut().zip(other.tests.into_values()) {
            mine.merge(tally);
        }
        if self.missing().is_empty() {
            self.shards = [Shard::WHOLE].into();
        }
        Ok(())
    }

    pub fn missing(&self) -> Vec<Shard> {
        let count = self.shards.first().map_or(1, |shard| shard.count);
        let all = (1..=count).map(|number| Shard { number, count });
        all.filter(|shard| !self.shards.contains(shard)).collect()
    }

    pub fn runs(&self) -> u64 {
        self.tests.values().map(|tally| tally.runs).sum()
    }

    pub fn failures(&self) -> u64 {
        self.tests.values().map(|tally| tally.failures).sum()
    }

    /// Returns the distinct warnings by kind, with the most frequent of each kind first.
    pub(crate) fn warnings(&self) -> Vec<Warning<'_>> {
        let mut distinct = BTreeMap::new();
        for (test, tally) in self.by_part() {
            for (text, Warned { runs, seed }) in &tally.warnings {
                let (kind, title) = split_note(text).unwrap_or(("", text));
                let rerun = || self.plan.rerun(test, *seed, kind);
                let new = || Warning { kind, title, runs: 0, rerun: rerun() };
                distinct.entry(text).or_insert_with(new).runs += runs;
            }
        }
        let mut warnings: Vec<Warning> = distinct.into_values().collect();
        warnings.sort_by_key(|warning| (warning.kind, Reverse(warning.runs)));
        warnings
    }

    /// Returns the tests in the order of their parts.
    fn by_part(&self) -> Vec<(&String, &Tally)> {
        let mut tests: Vec<(&String, &Tally)> = self.tests.iter().collect();
        tests.sort_by_key(|(_, tally)| &tally.about.part);
        tests
    }

    pub fn table(&self) -> String {
        let graded = GRADED_SEEDS;
        let width = self.tests.keys().map(String::len).max().unwrap_or(0).max(4);
        let mut text = format!(
            "{:<width$}  {:>7} {:>6} {:>9} {:>11} {:>11}   {:>16}   {:>16}\n",
            "test", "runs", "failed", "pass rate", "P(fail) <", "P(lose) <", "virtual s", "wall ms",
        );
        let tests = self.by_part();
        for (name, tally) in &tests {
            let Tally { runs, failures, virtual_time, wall_time, .. } = tally;
            let _ = writeln!(
                text,
                "{name:<width$}  {runs:>7} {failures:>6} {:>9} {:>11} {:>11}   {:>16}   {:>16}",
                pass_rate(*failures, *runs),
                percent(upper_bound(*failures, *runs)),
                percent(binomial::any_failure(graded, upper_bound(*failures, *runs))),
                virtual_time.text(*runs, 1e6),
                wall_time.text(*runs, 1e3),
            );
        }
        let _ = writeln!(
            text,
            "P(fail) <: upper bound on the probability that a run fails, at 95 % confidence (Clopper-Pearson)\n\
             P(lose) <: the same for at least one failure in the {graded} runs used for grading; times: mean, maximum"
        );
        let counted = tests.iter().map(|(name, tally)| (name.as_str(), tally.situations.clone()));
        text + &self.problems() + &coverage::table(counted)
    }

    /// Lists the graded tests with high CPU usage, and each warning and kind of failure with a command that reproduces it.
    fn problems(&self) -> String {
        let tests = self.by_part();
        let mut text = String::new();
        for (name, tally) in &tests {
            if tally.about.points > 0
                && let Some(line) = effort_line([tally.cpu])
            {
                let _ = writeln!(text, "\n{name}: {line}");
            }
        }
        for warning in self.warnings() {
            let _ = write!(text, "\n{warning}");
        }
        for (name, tally) in &tests {
            if tally.failures > 0 {
                let _ = writeln!(text, "\n{name}: {} of {} failed", tally.failures, tally.runs);
            }
            for (signature, group) in &tally.groups {
                let _ = writeln!(
                    text,
                    "{:>6} x  {signature}\n           {}",
                    group.failures,
                    shell::local(&group.command())
                );
            }
        }
        text
    }
}

impl Tally {
    pub fn new(about: About) -> Tally {
        Tally { about, ..Tally::default() }
    }

    pub fn add(&mut self, record: &Record) {
        let met = |(name, times): (&String, &u64)| {
            let once = Occurrences { times: *times, in_runs: u64::from(*times > 0), of_runs: 1 };
            (name.clone(), once)
        };
        let group = record.report.clone().map(|report| {
            let signature = record.signature.clone().unwrap_or_else(|| report.title.clone());
            (signature, Group { failures: 1, seed: record.seed, verdict: record.verdict, report })
        });
        let notes = record.notes().filter(|_| record.verdict == Verdict::Pass);
        let warnings = notes
            .filter_map(split_note)
            .map(|(kind, title)| ([kind, title].concat(), Warned { runs: 1, seed: record.seed }));
        self.merge(Tally {
            about: self.about.clone(),
            runs: 1,
            failures: u64::from(group.is_some()),
            virtual_time: Times::one(record.virtual_seconds),
            wall_time: Times::one(record.wall_seconds),
            cpu: record.cpu.unwrap_or_default(),
            situations: record.coverage.iter().map(met).collect(),
            groups: group.into_iter().collect(),
            warnings: warnings.collect(),
        });
    }

    /// Returns one failed run of each kind.
    pub(crate) fn examples(&self) -> impl Iterator<Item = RunRecord> {
        self.groups.values().map(|Group { seed, verdict, report, .. }| {
            let passed = Record::new(&self.about, *seed);
            Record { verdict: *verdict, report: Some(report.clone()), ..passed }.into()
        })
    }

    fn merge(&mut self, other: Tally) {
        self.runs += other.runs;
        self.failures += other.failures;
        self.virtual_time.merge(other.virtual_time);
        self.wall_time.merge(other.wall_time);
        self.cpu.0 += other.cpu.0;
        self.cpu.1 += other.cpu.1;
        coverage::merge(&mut self.situations, other.situations);
        for (signature, group) in other.groups {
            let mine =
                self.groups.entry(signature).or_insert(Group { failures: 0, ..group.clone() });
            let failures = mine.failures + group.failures;
            if group.seed < mine.seed {
                *mine = group;
            }
            mine.failures = failures;
        }
        for (text, warned) in other.warnings {
            let mine = self.warnings.entry(text).or_insert(Warned { runs: 0, ..warned });
            mine.runs += warned.runs;
            mine.seed = mine.seed.min(warned.seed);
        }
    }
}

impl Times {
    fn one(seconds: f64) -> Times {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a run takes some seconds"
        )]
        let micros = (seconds * 1e6).round() as u64;
        Times { sum: micros, max: micros }
    }

    fn merge(&mut self, other: Times) {
        self.sum += other.sum;
        self.max = self.max.max(other.max);
    }

    /// Formats the mean and the maximum. `unit` is the number of microseconds in the display unit.
    fn text(self, count: u64, unit: f64) -> String {
        if count == 0 {
            return String::new();
        }
        let (mean, max) = (ratio(self.sum, count) / unit, ratio(self.max, 1) / unit);
        format!("{mean:.1} {max:>8.1}")
    }
}

fn ratio(a: u64, b: u64) -> f64 {
    if b == 0 { 0.0 } else { a as f64 / b as f64 }
}

/// Formats the pass rate. It is rounded down, so that 100 % always means that no run failed.
fn pass_rate(failures: u64, runs: u64) -> String {
    let passed = (1.0 - ratio(failures, runs)) * 100.0;
    let (digits, scale) = if failures > 0 && passed > 99.9 { (3, 1000.0) } else { (1, 10.0) };
    format!("{:.digits$} %", (passed * scale).floor() / scale)
}

fn percent(ratio: f64) -> String {
    let value = ratio * 100.0;
    match value {
        0.0..0.1 => format!("{value:.3} %"),
        0.1..10.0 => format!("{value:.2} %"),
        _ => format!("{value:.1} %"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::trial::{Culprit, lost_run};
    use labworkspace::fixtures::about;

    #[test]
    fn a_failure_is_never_rounded_away() {
        for (failures, runs, rate) in [
            (0, 10, "100.0 %"),
            (1, 10_000, "99.990 %"),
            (5, 100_000_000, "99.999 %"),
            (1, 20, "95.0 %"),
            (10, 10, "0.0 %"),
        ] {
            assert_eq!(pass_rate(failures, runs), rate);
        }
    }

    /// Returns a sweep in which every seventh run fails, in one of two ways.
    fn sweep(shard: Shard, runs: u64) -> Sweep {
        let tests = [about("raft_3A::one", 5), about("raft_3A::two", 5)];
        let plan = Plan { runs: Some(runs), ..Plan::default() };
        let mut sweep = Sweep::new(plan, shard, &tests);
        for (about, n) in tests.iter().flat_map(|about| (0..runs).map(move |n| (about, n))) {
            let mut record =
                lost_run(about, Seed::derived(&about.test, n), "it fell over", Culprit::Solution)
                    .base;
            match n % 14 {
                0 => record.signature = Some("two leaders in one term".to_owned()),
                7 => record.signature = Some("no agreement".to_owned()),
                _ => (record.verdict, record.report) = (Verdict::Pass, None),
            }
            sweep.add(&record);
        }
        sweep
    }

    #[test]
    fn other_sweeps_are_not_merged() {
        type Change = fn(&mut Sweep);
        fn shard(number: u64, count: u64) -> Sweep {
            sweep(Shard { number, count }, 20)
        }
        let changes: [(Change, &str); 7] = [
            (|other| other.shards = shard(1, 3).shards, "shard 1/3 occurs twice"),
            (|other| other.shards = shard(2, 4).shards, "2/4 is not one of 3 shards"),
            (|other| other.plan.runs = Some(99), "the sweeps have different lengths"),
            (|other| drop(other.tests.pop_last()), "the sweeps have different tests"),
            (|other| other.plan.fresh = Some("word".to_owned()), "the sweeps have different seeds"),
            (
                |other| drop(other.plan.variables.insert("LAB_VIEW".into(), "no".into())),
                "the sweeps have different LAB_ variables",
            ),
            (
                |other| "abc".clone_into(&mut other.plan.sources),
                "the sweeps have different sources,  and abc",
            ),
        ];
        for (change, refusal) in changes {
            let mut other = shard(2, 3);
            change(&mut other);
            assert_eq!(shard(1, 3).merge(other).unwrap_err().to_string(), refusal);
        }
    }

    #[test]
    fn failures_are_grouped_with_the_smallest_seed() {
        let sweep = sweep(Shard::WHOLE, 100);
        let group = &sweep.tests["raft_3A::one"].groups["two leaders in one term"];
        let smallest = (0..100).step_by(14).map(|n| Seed::derived("raft_3A::one", n)).min();
        assert_eq!((group.failures, Some(group.seed)), (8, smallest));
        let table = sweep.table();
        let again = format!("LAB_SEED={} cargo test raft_3A::one -- --exact", group.seed);
        assert!(table.contains("     8 x  two leaders in one term\n"), "{table}");
        assert!(table.contains(&format!(" LAB_SHRINK=yes LAB_WHEN=yes {again}")), "{table}");
        // For 15 failures in 100 runs, the Clopper-Pearson bound is 0.2217.
        assert!(table.contains(" 100     15    85.0 %      22.2 % "), "{table}");
    }
}
