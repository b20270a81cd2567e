//! `grade submit`: checks a student's work the way the grader will, and packages it.
//!
//! The grader uses only the `src` folders of the labs' crates. This command builds them in a pristine handout, writes the
//! archive, and then runs every graded test on the default, remembered and fresh seeds.
//!
//! Students thus learn early if their work depends on a change that the grader will discard. The grader discards
//! changes outside the `src` folders. It also replaces some crates with the staff's version, so additions to those
//! crates are lost.

pub(super) mod changes;
mod rehearsal;

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use labrecord::shell;
use labrecord::{RunRecord, Verdict, words, wrap};
use labscan::course::Course;
use labscan::scorecard;
use labscan::work::Work;
use labsupervisor::outcome::NO_SCORE;
use labworkspace::files::workspace::{self, PRISTINE};
use labworkspace::files::{has_extension, tarball};
use labworkspace::labs::test_names::crate_and_part;
use labworkspace::labs::{Labs, Place};

use self::rehearsal::{Outcome, Rehearsal, Suite};
use super::{scan, switch};
use crate::print::print;
use crate::scoring::{self, FRESH_SEEDS, Runner, SEEDS, Test};
use crate::testing::process;

/// The maximum number of scan findings to show.
const MAX_FINDINGS: usize = 10;

/// The exit code after Ctrl-C, as shells report it.
const INTERRUPTED: u8 = 130;

/// Check your work the way the grader will, and package it for submission.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Path of the archive to create.
    #[arg(long, default_value = "submission.tar.gz")]
    out: PathBuf,
}

/// A submission whose archive has been written, and whose tests are ready to run.
struct Packed {
    course: Course,
    outcome: Outcome,
}

/// Packages and tests the work. Failing tests are not an error, because students submit one part at a time.
///
/// If a lab is rejected or cannot be tested, the exit code is 1, but the archive is still written so that the other
/// labs can be submitted.
pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let out = options.out.display();
    let has_older = has_earlier_submission(&options.out)?;
    let Packed { course, outcome } = pack(&options.out, root).map_err(|error| {
        if has_older {
            anyhow!("{error:#}\n\n{out} is from an earlier run, and has not been updated.")
        } else {
            error
        }
    })?;

    let stop = process::stop_at_signals()?;
    let mut all = Vec::new();
    for Suite { binary, mut tests } in outcome.suites {
        Runner { root: &course.root, binary: &binary, stop: &stop }
            .score_on_all_seeds(&mut tests)?;
        all.extend(tests);
    }
    all.sort_by(|a, b| a.mark.about.part.cmp(&b.mark.about.part));

    let is_interrupted = stop.load(Relaxed);
    if is_interrupted {
        print(&format!("\nInterrupted. {out} is complete, but has not been fully tested.\n"));
    } else if all.iter().any(Test::lacks_verdict) {
        print(NO_SCORE);
    } else {
        print(&table(&all)?);
        print(&scoring::notes(&Vec::from_iter(&all), &course));
        print(&scorecard::scores(scoring::marks(&all), &course).points());
    }
    for warning in outcome.warnings {
        print(&format!("\nwarning: {warning}\n\n"));
    }
    if !outcome.to_fix.is_empty() {
        print(&format!(
            "error: {} would be rejected or could not be tested. The archive was created, \
             but review the problems above before submitting it.\n",
            words::list(outcome.to_fix)
        ));
        return Ok(ExitCode::FAILURE);
    }
    Ok(if is_interrupted { INTERRUPTED.into() } else { ExitCode::SUCCESS })
}

/// Reads the work once, builds it, and writes it to the archive `out`.
fn pack(out: &Path, root: &Path) -> Result<Packed> {
    let root = workspace::find(root)?;
    let pristine = fs::read(root.join(PRISTINE))
        .with_context(|| format!("{PRISTINE} is missing; this command needs a complete handout"))?;
    let pristine = tarball::unpack(&pristine).context(PRISTINE)?;
    let mut labs = Labs::of(&pristine)?.as_announced();
    let course = scoring::pristine_course(&root, &labs, &pristine)?;
    if !course.has_grader() {
        // No grader will replace the learner's crates, so their own choice decides.
        let mut own = labs.placed(Place::Beside);
        own.retain(|name| !switch::in_use(&root, &labs).contains(name));
        labs = labs.clone().with_own(&own);
    }
    let mut submission = Work::read(&root, &labs.crates())?;
    let first = labs.first_crates();
    if !first.iter().any(|name| submission.has(name)) {
        let missing = format!("{}/src/lib.rs not found", first.join("/src/lib.rs or "));
        let why = first.iter().find_map(|name| submission.why_left_out(name));
        bail!(
            "no archive created: the grader would be unable to read your work: {}",
            why.unwrap_or(&missing)
        );
    }
    submission.files = workspace::sources(&submission.files, &labs.written());
    ensure!(
        !submission.files.is_empty(),
        "no archive created: no readable source files in {}/src",
        labs.written().join("/src or ")
    );

    let present = workspace::read(root.path())?;
    let untouched = changes::untouched_crates(&root, &pristine, &present, &labs);
    submission.files = workspace::sources(&submission.files, &handed_in(&labs, &untouched));

    let mut ignored = changes::elsewhere(&root, &pristine, &present, &labs);
    ignored.extend(submission.ignored.clone());
    print(&changes::listed(&ignored));
    scan::report(&course, &submission, &labs, MAX_FINDINGS);
    print(&replacements(&labs, &submission));

    let pristine = changes::as_checked_out(&root, &pristine, &present);
    let rehearsal =
        Rehearsal { course: &course, labs: &labs, pristine: &pristine, submission: &submission };
    let outcome = rehearsal.build_all()?;
    if !outcome.compiles
        && let Some((_, why)) = outcome.failed.first()
    {
        bail!("no archive created: your work {why}");
    }
    for labs in outcome.failed.chunk_by(|(_, a), (_, b)| a == b) {
        let titles: Vec<&str> = labs.iter().map(|(title, _)| &**title).collect();
        print(&format!("{} cannot be tested: your work {}\n\n", titles.join(", "), labs[0].1));
    }

    let packed = tarball::pack(&submission.files)?;
    fs::write(out, &packed).with_context(|| out.display().to_string())?;
    print(&format!("{}: {} bytes, containing\n", out.display(), packed.len()));
    for (path, contents) in &submission.files {
        print(&format!("  {:>8} {path}\n", contents.len()));
    }
    print("Testing the archive. Ctrl-C ends the tests and keeps it.\n");
    Ok(Packed { course, outcome })
}

/// Returns the crates to put in the archive: the student's crates for each started lab and for its prerequisites.
///
/// If no lab has been started, returns all of the student's crates, so that students can try submitting on day one.
fn handed_in<'a>(labs: &'a Labs, untouched: &[&str]) -> Vec<&'a str> {
    let mut crates = Vec::new();
    for recipe in labs.recipes() {
        let is_begun = |name: &str| recipe.students.contains(&name) && !untouched.contains(&name);
        if recipe.lab.crates.iter().any(|name| is_begun(name)) {
            crates.extend(recipe.students);
        }
    }
    if crates.is_empty() { labs.written() } else { crates }
}

/// Returns `true` if `out` is an earlier submission. Fails if it is any other non-empty file.
fn has_earlier_submission(out: &Path) -> Result<bool> {
    if !fs::metadata(out).is_ok_and(|file| file.is_file() && file.len() > 0) {
        return Ok(false);
    }
    let files = tarball::unpack(&fs::read(out).with_context(|| out.display().to_string())?);
    let is_source =
        |path: &String| path.split('/').nth(1) == Some("src") && has_extension(path, "rs");
    ensure!(
        files.is_ok_and(|files| !files.is_empty() && files.keys().all(is_source)),
        "{} already exists and is not an earlier submission; move it or choose another --out",
        out.display()
    );
    Ok(true)
}

/// Returns a line for each submitted lab that is graded with the staff's version of a crate instead of the student's.
fn replacements(labs: &Labs, submission: &Work) -> String {
    let supplied = labs.supplied();
    let version = |name: &&str| {
        if supplied.contains(name) {
            format!("the supplied {name}")
        } else {
            format!("the staff's {name} (tested here on yours)")
        }
    };
    let recipes = labs
        .recipes()
        .into_iter()
        .rev()
        .filter(|recipe| !recipe.staffs.is_empty() && scan::is_handed_in(recipe, submission));
    let lines = recipes.map(|recipe| {
        let versions: Vec<String> = recipe.staffs.iter().map(version).collect();
        format!("{} is graded on {}\n", recipe.title(), versions.join(", "))
    });
    lines.collect::<Vec<_>>().concat()
}

fn table(tests: &[Test]) -> Result<String, fmt::Error> {
    let records: Vec<&RunRecord> = tests.iter().filter_map(Test::record).collect();
    let seeds = format!(
        "results on the {SEEDS} seeds of `cargo test`, remembered seeds and {FRESH_SEEDS} fresh seeds:"
    );
    let mut text = wrap(&seeds, 2) + "\n";
    let part = |record: &RunRecord| {
        crate_and_part(&record.test).map(|(lab, part)| format!("{lab} {part}"))
    };
    for group in records.chunk_by(|a, b| part(a) == part(b)) {
        let passed = group.iter().filter(|record| record.verdict == Verdict::Pass).count();
        let name = part(group[0]).unwrap_or_else(|| group[0].part.clone());
        writeln!(text, "  {name:<10} {passed:>2} of {:>2} pass", group.len())?;
        // Group the failures by title, because all tests of an unimplemented part fail in the same way.
        let mut by_title: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for record in group {
            if let Some(report) = &record.report {
                by_title.entry(&report.title).or_default().push(&record.test);
            }
        }
        for (title, tests) in by_title {
            match tests.len() - 1 {
                0 => writeln!(text, "    {}: {title}", tests[0])?,
                more => writeln!(text, "    {} and {more} more: {title}", tests[0])?,
            }
        }
        let mut bugs = group.iter().filter(|record| !record.is_unwritten());
        if let Some(report) = bugs.find_map(|record| record.report.as_ref()) {
            writeln!(text, "    rerun: {}", shell::local(&report.rerun))?;
        }
    }
    Ok(text)
}
