//! Explains a failure of each buggy server: runs a failing test as a student would, with shrinking and a timeline, and
//! judges whether the timeline points at the bug.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use labrecord::{RunRecord, Verdict};
use labstudent::print::print;
use serde::{Deserialize, Serialize};
use timeline::model::Micros;
use timeline::why::Postmortem;
use timeline::{Diagnosis, Explanation as Cause, Run};

use crate::explained::{self, Explanation, Judgement, Lost, Row};
use crate::mutant::Mutant;
use crate::outcome::PatchResult;
use crate::runs::Tests;
use crate::sources::Sources;
use crate::working_copy::WorkingCopy;
use crate::{Options, matrix, read_run, write};

/// A jump of the curve belongs to a step if at most this much time lies between them, as for a message on a slow link.
const NEAR: Micros = 100_000;

/// Wall time limit for one test, including shrinking and drawing.
const LIMIT: Duration = Duration::from_mins(3);

/// The harness shrinks one failure on up to this many threads.
const SHRINK_THREADS: usize = 4;

/// Explains a failure of each buggy server, with `Raft::view` and without it. Returns true if each has a report,
/// and `goal` percent of those with a view are correct.
pub(crate) fn run(
    options: &Options,
    buggy: &[&Mutant],
    sources: &Sources,
    goal: usize,
) -> Result<bool> {
    let archives = [("explained", "yes"), ("explained-without-view", "no")]
        .map(|(folder, view)| Archive { folder: options.place().join(folder), view });
    let is_open = |mutant: &&Mutant| {
        let key = sources.key(mutant);
        let is_kept = |archive: &Archive| archive.read(mutant).is_some_and(|kept| kept.key == key);
        !options.recorded && (options.again || !archives.iter().all(is_kept))
    };
    let open: Vec<&Mutant> = buggy.iter().copied().filter(is_open).collect();
    let copy = options.copy(sources)?;
    let jobs = options.jobs().div_ceil(SHRINK_THREADS);
    copy.test_in_parallel(jobs, &open, |mutant, tests| {
        let tests = tests.map_err(|error| format!("{error:#}"));
        for archive in &archives {
            let found = tests.clone().and_then(|tests| {
                // Shrinking and the curve are measured only once.
                let names = ["LAB_VIEW", "LAB_SHRINK", "LAB_WHEN"].into_iter();
                let tests = names.fold(tests, |tests, name| tests.with(name, archive.view));
                failing_run(&copy, &tests, mutant, options).map_err(|error| format!("{error:#}"))
            });
            archive.write(mutant, sources.key(mutant), found)?;
        }
        print(&format!("{} is recorded\n", mutant.id()));
        Ok(())
    })?;

    let row = |&mutant| {
        let [with, without] = archives.each_ref().map(|archive| archive.explanation(mutant));
        Row { mutant, with, without }
    };
    let rows: Vec<Row> = buggy.iter().map(row).collect();
    for row in &rows {
        print(&explained::line(row));
    }
    print(&format!("\n{}", explained::sums(&rows)));
    let table = options.place().join("EXPLAINED.md");
    fs::create_dir_all(options.place())?;
    write(&table, &explained::markdown(&rows))?;
    print(&format!("The table is in {}\n", table.display()));
    let correct = rows.iter().filter(|row| explained::is_correct(&row.with)).count();
    Ok(rows.iter().all(|row| row.with.is_ok()) && 100 * correct >= goal * rows.len())
}

/// Prints the report of each buggy server without a view. Returns true if each has one, and `goal` percent are correct.
pub(crate) fn print_reports(
    options: &Options,
    buggy: &[&Mutant],
    sources: &Sources,
    goal: usize,
) -> Result<bool> {
    let archive = Archive { folder: options.place().join("explained-without-view"), view: "no" };
    let copy = options.copy(sources)?;
    let mut correct = 0;
    let mut is_complete = true;
    copy.build_each(buggy, |mutant, tests| {
        let tests = tests.map(|tests| tests.with("LAB_VIEW", archive.view));
        let found = tests.and_then(|tests| failing_run(&copy, &tests, mutant, options));
        archive.write(mutant, sources.key(mutant), found.map_err(|error| format!("{error:#}")))?;
        let explanation = archive.explanation(mutant);
        is_complete &= explanation.is_ok();
        correct += usize::from(explained::is_correct(&explanation));
        print(&explained::report(mutant, &explanation));
        Ok(())
    })?;
    print(&format!("{correct} of {} reports infer the incorrect step\n", buggy.len()));
    Ok(is_complete && 100 * correct >= goal * buggy.len())
}

/// A folder for the records and timelines of failed runs.
struct Archive {
    folder: PathBuf,
    /// `yes` if the tests use `Raft::view`, or `no`.
    view: &'static str,
}

/// The file that is kept beside the timeline.
#[derive(Serialize, Deserialize)]
struct Kept {
    key: String,
    /// The record of the run, or why there is none.
    found: Result<RunRecord, String>,
}

impl Archive {
    fn file(&self, mutant: &Mutant, extension: &str) -> PathBuf {
        self.folder.join(format!("{}.{extension}", mutant.id()))
    }

    fn read(&self, mutant: &Mutant) -> Option<Kept> {
        serde_json::from_str(&fs::read_to_string(self.file(mutant, "json")).ok()?).ok()
    }

    fn write(
        &self,
        mutant: &Mutant,
        key: String,
        found: Result<(RunRecord, PathBuf), String>,
    ) -> Result<()> {
        fs::create_dir_all(&self.folder)?;
        if let Ok((_, page)) = &found {
            fs::copy(page, self.file(mutant, "html"))
                .with_context(|| page.display().to_string())?;
        }
        let kept = Kept { key, found: found.map(|(record, _)| record) };
        write(&self.file(mutant, "json"), &serde_json::to_string_pretty(&kept)?)
    }

    fn explanation(&self, mutant: &Mutant) -> Explanation {
        let record = self.read(mutant).context("not recorded yet")?.found;
        let record = record.map_err(anyhow::Error::msg)?;
        Ok((record, judge(mutant, &read_run(&self.file(mutant, "html"))?)))
    }
}

/// Runs a test that fails with this patch, and returns its record and the path of its timeline.
fn failing_run(
    copy: &WorkingCopy,
    tests: &Tests,
    mutant: &Mutant,
    options: &Options,
) -> Result<(RunRecord, PathBuf)> {
    let fail_again = |test: &str, seed: &str| -> Result<Option<(RunRecord, PathBuf)>> {
        let tests = tests.clone().with("LAB_SEED", seed);
        let first = copy.record(&tests, test, LIMIT)?.into_iter().next();
        let failed = first.filter(|(record, _)| record.verdict != Verdict::Pass);
        Ok(failed.and_then(|(record, page)| Some((record, page?))))
    };
    // These seeds may pass without a view, or if the sources have changed since.
    let known = fs::read_to_string(options.root.join(&mutant.lab.mutants).join("MATRIX.csv"))
        .unwrap_or_default();
    for (test, seed) in matrix::failures(&known, mutant)? {
        if let Some(found) = fail_again(&test, &seed)? {
            return Ok(found);
        }
    }
    let tests = Tests { jobs: options.jobs().min(SHRINK_THREADS), ..tests.clone() };
    let PatchResult::Failed { failed, .. } = tests.try_out(mutant, options)? else {
        bail!("no test fails");
    };
    fail_again(&failed[0].test, &failed[0].seed)?.context("the failure does not repeat")
}

/// Compares the violation that the report names, or else its diagnosis, with the step and role in the header
/// of the patch.
fn judge(mutant: &Mutant, run: &Run) -> Judgement {
    let postmortem = Postmortem::of(run);
    let lost = lost(mutant, run, &postmortem);
    let cause = Cause::of(run, &postmortem.findings);
    let (step, role, text) = match (cause.violation, cause.diagnosis) {
        (Some(first), _) if first.server < run.servers => {
            (word(first.act), word(first.role), first.text)
        }
        (Some(first), _) => (word(first.act), "client".to_owned(), first.text),
        (None, Some(Diagnosis { seen, hint })) => (word(hint.act), word(hint.role), seen),
        (None, None) => {
            let points_at = "nothing".to_owned();
            return Judgement { points_at, text: String::new(), is_correct: false, lost };
        }
    };
    let by = is_one_of(&mutant.by, &role) || (is_one_of(&mutant.by, "any") && role != "client");
    let is_correct = is_one_of(&mutant.step, &step) && by;
    Judgement { points_at: format!("{step}, {role}"), text, is_correct, lost }
}

/// Compares the largest jump of the curve with the violations that are the bug's step, and with the failure.
fn lost(mutant: &Mutant, run: &Run, postmortem: &Postmortem) -> Lost {
    let Some(risk) = &run.risk else { return Lost::Unmeasured };
    let Some(jump) = risk.jumps.first() else { return Lost::NoJump };
    if jump.to - jump.from > NEAR {
        return Lost::Unmeasured;
    }
    let steps =
        postmortem.findings.iter().filter(|found| is_one_of(&mutant.step, &word(found.act)));
    let mut times = steps.map(|step| step.at).chain(run.verdict.iter().map(|verdict| verdict.at));
    let is_near = times.any(|at| jump.from <= at + NEAR && at <= jump.to + NEAR);
    if is_near { Lost::AtTheBug } else { Lost::Elsewhere }
}

fn is_one_of(list: &str, word: &str) -> bool {
    list.split('|').any(|one| one == word)
}

/// Returns the name that a variant has in JSON.
fn word(variant: impl Serialize) -> String {
    let value = serde_json::to_value(variant).unwrap_or_default();
    value.as_str().unwrap_or_default().to_owned()
}
