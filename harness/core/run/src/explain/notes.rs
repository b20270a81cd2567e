//! What is printed although a test has passed: violations that only `view` shows, flaws that cost points in other
//! tests, and checks that could not be made.

use labrecord::{ViewViolation, command_line, labelled_line, wrap};
use labsupervisor::event::Event;
use labsupervisor::worker::{self, say};
use labworld::Measures;
use labworld::note::{Flaw, Note};

/// Prints the notes of a run that has passed, unless a test has printed one of the same kind. `rerun` returns
/// the command that repeats the run, and fails on a violation that only `view` shows.
pub(super) fn print(test: &str, measures: &Measures, rerun: impl Fn() -> String) {
    let line = |text: &str| wrap(&format!("  {test}: {text}"), 4) + "\n";
    for remark in measures.remarks.lock().iter() {
        say(&line(remark), Some(remark));
    }
    for note in measures.noted() {
        let text = note.to_string();
        match note {
            Note::ShownByView(flaw) => {
                // The supervisor prints it next to the score.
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
            // Once for each test, so that no pass seems to prove more than it does.
            Note::NotCheckedBySpec(_) => say(&line(&text), Some(&line(&text))),
        }
    }
}

/// Prints a warning, unless one with its title has been printed.
fn warn(Flaw { title, details }: &Flaw, remark: &str, last_line: &str) {
    let (heading, remark) =
        (wrap(&format!("WARNING: {title}"), 2), wrap(&format!("  {remark}"), 2));
    let observed = labelled_line("observed", details);
    say(&format!("\n{heading}\n{remark}\n{observed}\n{last_line}\n"), Some(title));
}
