//! Folds the failures of a process by title. When the process ends, it explains the simplest of each, and lists them.
//!
//! One mistake often fails many tests. Only what the checks say decides which belong together, never an analysis.

use std::ffi::c_int;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::{mem, thread};

use labrecord::{Record, Report, Verdict, command_line, labelled_line, wrap};
use parking_lot::Mutex;

use crate::run::Run;
use crate::{halt, log};

/// How many kinds of failures are explained at the end. Further ones mostly follow from these.
const EXPLAINED: usize = 5;

/// On Windows, libtest ends the process without them.
const RUNS_EXIT_HANDLERS: bool = !cfg!(windows);

static KINDS: Mutex<Vec<Kind>> = Mutex::new(Vec::new());

/// Returns the full report of a failure. That may take a while.
pub(crate) type Explain = Box<dyn FnOnce() -> String + Send>;

/// The failures with one title; for panics, also with one place.
struct Kind {
    signature: String,
    tests: usize,
    /// The test that has failed first, and whose check's lines were printed then.
    first: String,
    simplest: Failed,
    explain: Option<Explain>,
}

/// A test that has failed.
pub(crate) struct Failed {
    rank: Rank,
    signature: String,
    report: Report,
}

/// The order in which failures are best looked at. Being correct comes before being cheap, and later parts build on
/// earlier ones.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_vacuous: bool,
    is_cost: bool,
    part: String,
    /// The steps of its run. A script is easier to follow, so those of a generated run count several times.
    steps: u64,
    test: String,
}

/// How a failure compares with earlier ones of its kind.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Standing {
    /// The first test that has failed in this way, unless it is this one.
    pub(crate) like: Option<String>,
    pub(crate) is_simplest: bool,
}

impl Failed {
    /// Returns `None` if the run has passed.
    pub(crate) fn of(record: &Record, run: &Run) -> Option<Failed> {
        let rank = Rank {
            is_vacuous: run.is_vacuous,
            is_cost: record.verdict == Verdict::Budget,
            part: record.part.clone(),
            steps: record.switches * if record.environment.is_some() { 4 } else { 1 },
            test: record.test.clone(),
        };
        Some(Failed { rank, signature: record.signature.clone()?, report: record.report.clone()? })
    }
}

/// Counts a failure.
pub(crate) fn add(failed: Failed) -> Standing {
    let mut kinds = KINDS.lock();
    if kinds.is_empty() && RUNS_EXIT_HANDLERS {
        atexit(at_exit);
    }
    add_to(&mut kinds, failed)
}

/// Has the failure of this test explained at the end, if it is then still the simplest of its kind.
pub(crate) fn explain_later(test: &str, explain: Explain) {
    if let Some(kind) = KINDS.lock().iter_mut().find(|kind| kind.simplest.rank.test == test) {
        kind.explain = Some(explain);
    }
}

/// Returns `true` if a test of this process has failed.
pub(crate) fn has_failures() -> bool {
    !KINDS.lock().is_empty()
}

fn add_to(kinds: &mut Vec<Kind>, failed: Failed) -> Standing {
    let Some(kind) = kinds.iter_mut().find(|kind| kind.signature == failed.signature) else {
        let (signature, first) = (failed.signature.clone(), failed.rank.test.clone());
        kinds.push(Kind { signature, tests: 1, first, simplest: failed, explain: None });
        return Standing { like: None, is_simplest: true };
    };
    kind.tests += 1;
    let is_simplest = failed.rank < kind.simplest.rank;
    if is_simplest {
        kind.simplest = failed;
        kind.explain = None;
    }
    Standing { like: Some(kind.first.clone()), is_simplest }
}

// libtest exits after the last test, so only an exit handler can follow all of them.
#[expect(unsafe_code, reason = "the standard library has no exit handlers")]
unsafe extern "C" {
    safe fn atexit(handler: extern "C" fn()) -> c_int;
}

/// Prints the summary now, unless it can follow what libtest prints.
pub(crate) fn after_the_last_test() {
    if !RUNS_EXIT_HANDLERS {
        at_exit();
    }
}

extern "C" fn at_exit() {
    // This thread is unwinding, or its thread-local variables are gone. A panic must not leave this function.
    #[expect(clippy::disallowed_methods, reason = "a thread outside the runs")]
    let _ = thread::Builder::new().spawn(conclude).map(thread::JoinHandle::join);
}

fn conclude() {
    if RUNS_EXIT_HANDLERS {
        labrt::blame::set_panic_hook();
    }
    let mut kinds = mem::take(&mut *KINDS.lock());
    kinds.sort_by(|a, b| a.simplest.rank.cmp(&b.simplest.rank));
    for kind in kinds.iter_mut().take(EXPLAINED) {
        let Some(explain) = kind.explain.take() else { continue };
        let which = match kind.tests {
            1 => "in full".to_owned(),
            tests => format!("the simplest of {tests}"),
        };
        // This is where libtest prints reports. Nothing sensible can be done if it is gone.
        let _ = writeln!(io::stdout(), "---- {}, {which} ----", kind.simplest.rank.test);
        let report = explain();
        let _ = writeln!(io::stdout(), "{report}");
    }
    log::print(&(list(&kinds) + &halt::summary().unwrap_or_default()));
}

/// Lists the kinds, beginning with the one to start with. A single failure needs no list.
fn list(kinds: &[Kind]) -> String {
    let tests: usize = kinds.iter().map(|kind| kind.tests).sum();
    let Some((first, others)) = kinds.split_first().filter(|_| tests > 1) else {
        return String::new();
    };
    let ways = match others.len() {
        0 => "the same way. The report is above".to_owned(),
        more => format!("{} ways. Each way has a report above", more + 1),
    };
    let entry = |Kind { tests, simplest, signature, .. }: &Kind| {
        let more = if *tests > 1 { format!(" and {} more", tests - 1) } else { String::new() };
        format!("{}{more}: {signature}", simplest.rank.test)
    };

    let mut text = wrap(&format!("{tests} tests failed, in {ways}."), 0);
    let _ = write!(text, "\n{}", labelled_line("start with", &entry(first)));
    let _ = write!(text, "\n{}", command_line("rerun", &first.simplest.report.rerun));
    for kind in others {
        let _ = write!(text, "\n{}", labelled_line("then", &entry(kind)));
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(test: &str, title: &str, rank: Rank) -> Failed {
        let report = Report {
            title: title.to_owned(),
            expected: String::new(),
            observed: String::new(),
            hint: String::new(),
            rerun: format!("cargo test {test}"),
        };
        Failed { rank: Rank { test: test.to_owned(), ..rank }, signature: title.to_owned(), report }
    }

    fn steps(steps: u64) -> Rank {
        Rank { steps, ..Rank::default() }
    }

    #[test]
    fn the_simplest_failure_stands_for_all_with_its_title() {
        let mut kinds = Vec::new();
        let mut add = |test, title, rank| add_to(&mut kinds, failed(test, title, rank));
        let like_a = |is_simplest| Standing { like: Some("a".to_owned()), is_simplest };
        assert_eq!(add("a", "no agreement", steps(900)).like, None);
        assert_eq!(add("b", "a lost entry", steps(500)).like, None);
        assert_eq!(add("c", "no agreement", steps(100)), like_a(true));
        assert_eq!(
            add("d", "no agreement", Rank { part: "4A".to_owned(), ..steps(50) }),
            like_a(false)
        );
        let expected = "\
4 tests failed, in 2 ways. Each way has a report above.
  start with c and 2 more: no agreement
  rerun      cargo test c
  then       b: a lost entry
";
        assert_eq!(list(&kinds), expected);
    }

    #[test]
    fn one_failure_has_no_list() {
        let mut kinds = Vec::new();
        add_to(&mut kinds, failed("a", "no leader", steps(1)));
        assert_eq!(list(&kinds), "");
    }
}
