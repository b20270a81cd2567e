//! Checks that a handout builds without warnings, and that every graded test fails on the unmodified skeleton. Each
//! failure report must name the lab part that students have yet to write.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use labbase::Root;
use labrecord::{Cause, Record, RunRecord};

use crate::files::workspace;
use crate::labs::Labs;
use crate::labs::packages::Packages;
use crate::print::{phase, print};
use crate::testing::cargo::{self, Build};
use crate::testing::trial::run_each;

/// Every test must fail on the unmodified skeleton within this many seconds of wall time.
const MAX_FAIL_SECONDS: f64 = 5.0;

/// Checks the handout in `folder`, building in the target folder of the workspace at `root`.
pub(super) fn check(root: &Root, folder: &Path) -> Result<()> {
    // Build in the staff workspace's target folder, to reuse the dependencies that are already compiled. The handout's
    // crates have different version numbers from the workspace's, so their artifacts do not collide.
    let target = std::path::absolute(cargo::target(root))?;
    let target = target.to_str().context("the target folder's name is not UTF-8")?;
    let mut env = vec![("RUSTDOCFLAGS", "-D warnings")];
    env.extend(cargo::FOLDERS.map(|name| (name, target)));
    let build = Build { root: Root::new(folder) };
    let labs = Labs::read(&build.root)?;
    // Lint only the lab crates and their tests. The rest is the same as in the staff workspace, where `make lint`
    // checks it.
    let mut skeleton = vec!["--locked", "--quiet", "--no-deps"];
    skeleton.extend(labs.crates().into_iter().flat_map(|name| ["-p", name]));
    let packages = Packages::of(&workspace::read(folder)?)?;
    let tests = labs.binaries().into_iter().flat_map(|lab| ["-p", &packages.0[&lab.tests].name]);
    let warnings: Vec<&str> = tests.chain(["--all-targets", "--", "-D", "warnings"]).collect();
    let linting = phase("linting the skeleton (a minute or two the first time)", None);
    cargo::run(folder, &["fmt", "--all", "--check"], &[])?;
    cargo::run(folder, &[&["clippy"], &skeleton[..], &warnings].concat(), &env)?;
    cargo::run(folder, &[&["doc"], &skeleton[..]].concat(), &env)?;
    drop(linting);
    print("no warnings from rustfmt, clippy and rustdoc\n");

    let mut records = Vec::new();
    for lab in labs.binaries() {
        let binary = build.tests_in(lab, Path::new(target))?;
        // The binary may also contain tests for a supplied crate. Those tests would pass, so they must be skipped.
        // `describe` omits them, because it returns only the tests of the chosen labs.
        let tests = binary.describe(&binary.graded()?, lab, &labs)?;
        let of_lab = run_each(&tests, 1, false, || binary.command())?;
        of_lab.iter().try_for_each(names_the_missing_part)?;
        records.extend(of_lab);
    }
    let slowest = records.iter().map(|record| record.wall_seconds).fold(0.0, f64::max);
    print(&format!(
        "{} graded tests fail within {slowest:.2} s and name the missing part\n",
        records.len()
    ));
    Ok(())
}

fn names_the_missing_part(record: &RunRecord) -> Result<()> {
    let Record { test, report, wall_seconds, .. } = &record.base;
    let report = report.as_ref().with_context(|| format!("{test} passes without a solution"))?;
    let names_it = matches!(record.cause, Some(Cause::Unwritten { part: Some(_) }));
    ensure!(names_it, "{test} should name the missing part, but reports:\n{report}");
    ensure!(*wall_seconds <= MAX_FAIL_SECONDS, "{test} takes {wall_seconds:.1} s to fail");
    Ok(())
}
