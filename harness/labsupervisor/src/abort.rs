//! Reports why a worker aborted.

use labrecord::finding::{Finding, Source};
use labrecord::{Report, RunRecord, Stall, TOO_MUCH_MEMORY, excerpt};

use crate::abort_message::{Abort, abort_in};

/// Replaces the record's report with one about the abort. Returns `false` if the output does not reveal a cause.
pub fn explain(record: &mut RunRecord, printed: &str) -> bool {
    let Some((report, (abort, line))) = record.base.report.as_mut().zip(abort_in(printed)) else {
        return false;
    };
    let mut observed = format!("{}\n{}", excerpt(line), report.observed);
    let mut places = Vec::new();
    let texts = match abort {
        Abort::DoublePanic { task, is_client, message, stack } => {
            observed = format!("{task}: {}", excerpt(message));
            places = stack;
            [if is_client { "a client panicked" } else { "a server panicked" }, "no panic", ""]
        }
        Abort::StackOverflow => [
            "stack overflow",
            "every task fits on its stack",
            "check that task for unbounded recursion, such as a retry that calls itself, or a large local array",
        ],
        Abort::DestructorPanic => [
            "a destructor panicked",
            "no panic",
            "check that `Drop` implementation: a simulated crash runs it, in any state. Skip its assertions if \
             `thread::panicking()`",
        ],
        Abort::OutOfMemory => {
            record.details.stall = Some(Stall::OutOfMemory);
            [
                TOO_MUCH_MEMORY,
                "the test fits in the memory available to its process",
                "check for a collection that keeps growing, or a wrongly computed capacity",
            ]
        }
    };
    let [title, expected, hint] = texts.map(str::to_owned);
    *report = Report { title, expected, observed, hint, rerun: report.rerun.clone() };
    record.conclude(places.into_iter().map(|place| Finding::new(Source::Place, excerpt(place))));
    true
}

/// Truncates the output just before the message that [`explain`] quotes.
pub fn remove_message(printed: &mut String) {
    if let Some(start) = abort_in(printed).and_then(|(_, line)| printed.rfind(line)) {
        printed.truncate(start);
    }
}
