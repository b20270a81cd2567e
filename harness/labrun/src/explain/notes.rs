//! Prints warnings for a passing test: violations that only `view` reveals, flaws that cost points in other tests, and
//! checks that could not be performed.

use labrecord::{ViewViolation, command_line, labelled_line, wrap};
use labsupervisor::event::Event;
use labsupervisor::worker::{self, say};
use labworld::Measures;
use labworld::note::{Flaw, Note};

use crate::run::TestCase;

/// Prints the notes for a passing run, skipping notes that have already been printed.
///
/// `rerun` returns a command that reproduces the run with strict view checks. The test then fails on a violation even
/// if only a server's `view` reveals the violation.
pub(super) fn print(case: &TestCase, measures: &Measures, rerun: impl Fn() -> String) {
    let test = &case.name;
    let line = |text: &str| wrap(&format!("  {test}: {text}"), 4) + "\n";
    for remark in measures.remarks.lock().iter() {
        if case.test.kit.shows_on_a_pass(remark) {
            say(&line(remark), Some(remark));
        }
    }
    for note in measures.noted() {
        let text = note.to_string();
        match note {
            Note::ShownByView(flaw) => {
                // Send the violation to the supervisor, if there is one. The supervisor prints it next to the score.
                if let Some((link, _)) = worker::session() {
                    link.send(&Event::Violation(ViewViolation {
                        title: flaw.title,
                        rerun: rerun(),
                    }));
                    continue;
                }
                let remark = "This is a bug in your server or in view(). It costs no points, since only view() shows it.";
                warn(&flaw, remark, &(command_line("rerun", &rerun()) + "\n"));
            }
            Note::GradedElsewhere(flaw) => {
                warn(
                    &flaw,
                    &format!("This costs no points in {test}, which tests something else."),
                    "",
                );
            }
            Note::NotChecked(_) => say(&line(&text), Some(&text)),
            // Include the test's name in the deduplication key, so that every affected test prints this note.
            // Otherwise, a test could appear to have been checked against the specification when it was not.
            Note::NotCheckedBySpec(_) => say(&line(&text), Some(&line(&text))),
        }
    }
}

/// Prints a warning, at most once per title.
fn warn(Flaw { title, details }: &Flaw, remark: &str, last_line: &str) {
    let (heading, remark) =
        (wrap(&format!("WARNING: {title}"), 2), wrap(&format!("  {remark}"), 2));
    let observed = labelled_line("observed", details);
    say(&format!("\n{heading}\n{remark}\n{observed}\n{last_line}\n"), Some(title));
}
