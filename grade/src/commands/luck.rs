//! `grade luck`: simulates grading runs to show how a policy scores a solution that fails intermittently.

use std::fmt::Write as _;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;

use crate::files::{hash, workspace};
use crate::policy::{Curve, Policy};
use crate::print::print;
use crate::testing::binomial;

/// Estimate how much luck affects the score of a solution that fails intermittently.
///
/// Simulates many grading runs and prints the score distribution. Uses the policy's top-level seed
/// counts and curve, ignoring overrides for individual parts and tests.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Path to the grading policy [default: grade.toml in the workspace].
    #[arg(long)]
    policy: Option<PathBuf>,
    /// Number of tests in which the bug can occur.
    #[arg(long, default_value = "5")]
    tests: NonZeroU32,
}

/// The number of grading runs to simulate for each failure rate.
const GRADINGS: u64 = 10_000;

/// The failure rates to simulate, in percent.
const RATES: [f64; 4] = [0.1, 1.0, 5.0, 20.0];

/// The assumed number of attempts by a student who resubmits the same code, hoping that one attempt gets full marks.
const TRIES: u64 = 20;

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let policy = Policy::find(options.policy.as_deref(), &workspace::find(root)?)?;
    for seeds in [policy.seeds].into_iter().chain(policy.final_seeds) {
        let mut text = format!(
            "percentage of points earned on {} tests with {seeds} seeds each, over {GRADINGS} \
             simulated grading runs\n\
             runs that fail    mean  5th pct.  median  95th pct.  full marks  in {TRIES} tries\n",
            options.tests
        );
        for rate in RATES {
            let shares = simulate(policy.curve, seeds, options.tests.get(), rate / 100.0, GRADINGS);
            let count = shares.len() as f64;
            let mean = 100.0 * shares.iter().sum::<f64>() / count;
            let [low, median, high] = [5, 50, 95].map(|at| 100.0 * shares[shares.len() * at / 100]);
            let full = shares.iter().filter(|share| **share >= 1.0).count() as f64 / count;
            let (full, once) = (100.0 * full, 100.0 * binomial::any_failure(TRIES, full));
            write!(text, "{rate:>12} % {mean:>5.1} % {low:>7.0} % {median:>5.0} % {high:>8.0} %")?;
            writeln!(text, " {full:>9.1} % {once:>10.1} %")?;
        }
        print(&text);
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the fraction of points earned in each simulated grading run, in ascending order.
fn simulate(curve: Curve, seeds: u64, tests: u32, rate: f64, gradings: u64) -> Vec<f64> {
    let at_most: Vec<f64> =
        (0..seeds).map(|failures| binomial::at_most(failures, seeds, rate)).collect();
    let test = |grading: u64, test: u32| {
        let draw = hash::seed("luck", &test.to_string(), grading).0 as f64 / u64::MAX as f64;
        let failures = at_most.partition_point(|chance| *chance < draw) as u64;
        curve.share(seeds - failures, seeds)
    };
    let grading = |grading| (0..tests).map(|n| test(grading, n)).sum::<f64>() / f64::from(tests);
    let mut shares: Vec<f64> = (0..gradings).map(grading).collect();
    shares.sort_by(f64::total_cmp);
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_simulation_agrees_with_the_exact_means() {
        let straight = Curve::Slope { from: 0.0, power: 1.0 };
        for (curve, exact) in [(Curve::All, 0.95_f64.powi(20)), (straight, 0.95)] {
            let mean = simulate(curve, 20, 5, 0.05, 1000).iter().sum::<f64>() / 1000.0;
            assert!((mean - exact).abs() < 0.02, "{curve:?}: {mean} is not {exact}");
        }
    }
}
