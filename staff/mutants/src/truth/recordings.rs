//! Records a few runs of each server, with `view` and without it, and keeps them.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use labrecord::Seed;
use labstudent::print::print;
use timeline::Run;

use crate::mutant::Mutant;
use crate::runs::Tests;
use crate::sources::Sources;
use crate::working_copy::WorkingCopy;
use crate::{Options, matrix, read_run, write};

/// Number of failing tests that are recorded for a buggy server.
const FAILING: usize = 3;

/// Number of tests that are recorded for a correct server.
const PASSING: usize = 10;

/// Runs that take longer, or whose pages have more bytes, are left out.
const LIMIT: Duration = Duration::from_secs(3);
const LARGEST: u64 = 1_500_000;

/// Two recordings of one run.
pub(super) struct Pair {
    pub(super) with_view: Run,
    pub(super) without_view: Run,
}

impl Pair {
    /// Returns `true` if the design has a view, and that has its log.
    pub(super) fn shows_states(&self) -> bool {
        self.with_view.derived.is_empty()
    }
}

fn folder(options: &Options, mutant: &Mutant) -> PathBuf {
    options.place().join("truth").join(mutant.id())
}

/// Records the servers whose recordings are missing or outdated.
pub(super) fn update(options: &Options, mutants: &[&Mutant], sources: &Sources) -> Result<()> {
    let mut open = mutants.to_vec();
    open.retain(|mutant| {
        let key = fs::read_to_string(folder(options, mutant).join("key")).ok();
        options.again || key != Some(sources.key(mutant))
    });
    let copy = options.copy(sources)?;
    copy.test_in_parallel(options.jobs(), &open, |mutant, tests| {
        let tests = tests?.with("LAB_SHRINK", "no").with("LAB_WHEN", "no");
        let folder = folder(options, mutant);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder)?;
        for (number, (test, seed)) in chosen(options, mutant, &tests)?.iter().enumerate() {
            for view in ["yes", "no"] {
                let tests = tests.clone().with("LAB_SEED", seed).with("LAB_VIEW", view);
                let Some(page) = record(&copy, &tests.with("LAB_TRACE", "always"), test)? else {
                    break;
                };
                fs::rename(page, folder.join(format!("{number}-{view}.html")))?;
            }
        }
        print(&format!("{} is recorded\n", mutant.id()));
        write(&folder.join("key"), &sources.key(mutant))
    })
}

/// Returns the tests to record, each with a seed. These differ from one correct server to the next.
pub(super) fn chosen(
    options: &Options,
    mutant: &Mutant,
    tests: &Tests,
) -> Result<Vec<(String, String)>> {
    if mutant.is_buggy() {
        let known = fs::read_to_string(options.root.join(&mutant.lab.mutants).join("MATRIX.csv"))?;
        return Ok(matrix::failures(&known, mutant)?.into_iter().take(FAILING).collect());
    }
    let mut all = Vec::new();
    for test in tests.binary.graded()?.into_iter().filter(|test| mutant.is_of_its_lab(test)) {
        let seed = Seed::derived(&(mutant.id() + &test), 0).to_string();
        all.push((test, seed));
    }
    all.sort_by(|(_, one), (_, other)| one.cmp(other));
    all.truncate(PASSING);
    Ok(all)
}

/// Runs a test, and returns the path of its page unless a limit is exceeded.
fn record(copy: &WorkingCopy, tests: &Tests, test: &str) -> Result<Option<PathBuf>> {
    let page = copy.record(tests, test, LIMIT)?.into_iter().next().and_then(|(_, page)| page);
    Ok(page.filter(|page| page.metadata().is_ok_and(|file| file.len() <= LARGEST)))
}

/// Returns the runs that are kept for a server.
pub(super) fn read(options: &Options, mutant: &Mutant) -> Result<Vec<Pair>> {
    let mut pairs = Vec::new();
    for number in 0..FAILING.max(PASSING) {
        let page = |view| folder(options, mutant).join(format!("{number}-{view}.html"));
        let read = |view| read_run(&page(view));
        if page("no").exists() {
            pairs.push(Pair { with_view: read("yes")?, without_view: read("no")? });
        }
    }
    Ok(pairs)
}
