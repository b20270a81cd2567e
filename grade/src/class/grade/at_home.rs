//! What students need to see a failure on their own machines, which may be unlike the grader's.
//!
//! It is stored in the record, because the feedback of an earlier grading must come out as it did then. Otherwise its files
//! would count as edited.

use labrecord::{Record, Report, Verdict, labelled_line, shell};

/// The beginning of the warning that has the lines.
const STORED: &str = "for the student's machine:";

/// Adds the lines to the record of a failure.
pub(crate) fn add(record: &mut Record) {
    let lines = record.report.as_ref().map(|report| lines(record.verdict, report));
    record.warnings.extend(lines.filter(|it| !it.is_empty()).map(|it| format!("{STORED}{it}")));
}

/// Returns the lines that follow a report, each after a line break.
pub(super) fn of(record: &Record) -> &str {
    record.warnings.iter().find_map(|warning| warning.strip_prefix(STORED)).unwrap_or_default()
}

fn lines(verdict: Verdict, report: &Report) -> String {
    let mut lines = Vec::new();
    let portable = shell::portable(&report.rerun);
    // Real clusters do not run there.
    if portable != report.rerun && !portable.contains(" real::") {
        lines.push(format!("  on Windows {portable}"));
    }
    lines.extend(why_it_may_pass(verdict, report).map(|why| labelled_line("at home", why)));
    lines.iter().flat_map(|line| ["\n", line]).collect()
}

/// Returns why the same seed may pass elsewhere, for the failures that a seed does not decide.
fn why_it_may_pass(verdict: Verdict, report: &Report) -> Option<&'static str> {
    match verdict {
        Verdict::Nondeterministic => Some(
            "this seed may pass: std's threads, clock and hash order differ between machines, and a thread is noticed \
             only if it calls labrt before the run ends. `cargo lint` finds them on any system",
        ),
        Verdict::Stuck if report.title == labrecord::STUCK_TASK => {
            Some("this seed may pass: the limit is real time, and your machine may be faster")
        }
        Verdict::Missing => Some(
            "this seed may pass: only the grader limits the time, memory and output of the process, and a recursion \
             needs more stack on some systems than on others",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use labrecord::Seed;

    use super::*;
    use crate::fixtures::about;
    use crate::testing::trial::no_record;

    #[test]
    fn a_record_of_an_earlier_release_gets_no_lines() {
        let mut record = no_record(&about("raft_3A::a", 5), Seed(1), "");
        assert_eq!(of(&record), "");
        add(&mut record);
        assert!(of(&record).starts_with("\n  on Windows cargo test"));
    }

    #[test]
    fn only_a_failure_that_depends_on_the_machine_says_so() {
        let report = no_record(&about("raft_3A::a", 5), Seed(1), "").report.unwrap();
        let command =
            format!("\n  on Windows cargo test raft_3A::a -- --exact LAB_SEED={}", Seed(1));
        assert_eq!(lines(Verdict::Safety, &report), command);
        // A loop that polls is found by counting.
        assert_eq!(lines(Verdict::Stuck, &report), command);
        assert!(lines(Verdict::Missing, &report).contains("at home    this seed may pass: only"));
    }
}
