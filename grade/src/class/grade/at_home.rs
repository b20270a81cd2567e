//! Advice that helps students reproduce a failure on their own machines, which may differ from the grader's.

use labrecord::{Cause, Record, RunRecord, Verdict, labelled_line, shell};

/// Stores the advice in a failed run's record.
pub(crate) fn add(record: &mut RunRecord) {
    record.at_home = Some(lines(record)).filter(|lines| !lines.is_empty());
}

/// Returns the advice stored in `record`, ready to append to a report: each line is preceded by a line break. Returns
/// an empty string if there is none.
pub(super) fn of(record: &Record) -> String {
    RunRecord::from(record.clone()).at_home.unwrap_or_default()
}

fn lines(record: &RunRecord) -> String {
    let Some(report) = &record.report else { return String::new() };
    let mut lines = Vec::new();
    let portable = shell::portable(&report.rerun);
    // The `real::` tests use real clusters, which do not run on Windows, so they get no Windows command.
    if portable != report.rerun && !portable.contains(" real::") {
        lines.push(format!("  on Windows {portable}"));
    }
    lines.extend(why_it_may_pass(record).map(|why| labelled_line("at home", why)));
    // The grader captures a call stack only for the few failures that it analyses, so tell the student how to get one.
    if record.verdict == Verdict::Panic && !record.is_unwritten() {
        lines.push(labelled_line("at home", "`rerun` also prints the call stack of the panic"));
    }
    lines.iter().flat_map(|line| ["\n", line]).collect()
}

/// Explains why the same seed may pass on another machine, for failures that the seed does not fully determine.
fn why_it_may_pass(record: &RunRecord) -> Option<&'static str> {
    match record.verdict {
        Verdict::Nondeterministic => Some(
            "this seed may pass: the run depends on more than its seed, such as a static or the order of a hash \
             table. `cargo lint` lists the code that may cause this",
        ),
        Verdict::Stuck if record.is_out_of_memory() => None,
        Verdict::Stuck if record.cause == Some(Cause::StuckTask) => {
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
    use crate::testing::trial::{Culprit, lost_run};

    #[test]
    fn old_records_get_no_reproduction_advice() {
        let old = lost_run(&about("raft_3A::a", 5), Seed(1), "", Culprit::Solution).base;
        assert_eq!(of(&old), "");
        let mut record = RunRecord::new(old);
        add(&mut record);
        assert!(of(&record.into()).starts_with("\n  on Windows cargo test"));
    }

    #[test]
    fn only_a_failure_that_depends_on_the_machine_says_so() {
        let lines = |verdict, cause| {
            let mut record = lost_run(&about("raft_3A::a", 5), Seed(1), "", Culprit::Solution);
            (record.verdict, record.cause) = (verdict, cause);
            lines(&record)
        };
        let command =
            format!("\n  on Windows cargo test raft_3A::a -- --exact LAB_SEED={}", Seed(1));
        assert_eq!(lines(Verdict::Safety, None), command);
        // `Stuck` without a cause stands for a polling loop. Such a loop is detected by a counter, not by a real-time
        // limit, so the failure does not depend on the machine's speed.
        assert_eq!(lines(Verdict::Stuck, None), command);
        assert!(lines(Verdict::Stuck, Some(Cause::StuckTask)).contains("the limit is real time"));
        assert!(lines(Verdict::Panic, None).contains("also prints the call stack"));
        assert!(lines(Verdict::Missing, None).contains("at home    this seed may pass: only"));
    }
}
