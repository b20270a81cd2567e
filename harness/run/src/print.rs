//! What a test prints about a run, and the command that repeats it.

use std::env;

use labrecord::{Record, Verdict, command_line, effort_line, labelled_line, wrap};

use crate::describe::Description;
use crate::kit::Refusal;
use crate::run::Case;
use crate::variables::Values;
use crate::{artefacts, failures, log};

impl Case {
    /// Prints everything that is known about a failed run; or one line, if another test has failed in the same way.
    pub(crate) fn print(&self, Description { record, like }: &Description) {
        if let Some(like) = like {
            // Not captured: libtest would add three lines of its own.
            let line = format!("Test ({}): {} ... Failed like {like}", record.part, record.title);
            return log::print(&format!("{}\n", wrap(&line, 2)));
        }

        let line = |label: &str, text: &str| eprintln!("{}", labelled_line(label, text));
        if let Some(report) = &record.report {
            eprintln!("{report}");
        }
        if let Some(violation) = &record.earlier {
            line("earlier", &violation.to_string());
        }
        if let Some(refusal) = &record.spec {
            line("spec", refusal);
        }
        if let Some(lost) = &record.lost {
            line("lost", lost);
        }
        for (what, path) in &record.artefacts {
            line(what, path);
        }
        let Some(report) = &record.report else { return };
        // The CPU time of a run that ended like this says nothing about the servers.
        let ended_early =
            matches!(record.verdict, Verdict::Panic | Verdict::Deadlock | Verdict::Stuck);
        let effort = effort_line(record.cpu).filter(|_| !ended_early);
        for warning in record.warnings.iter().chain(&effort) {
            line("warning", warning);
        }
        if let Some(environment) = &record.environment {
            line("setup", environment);
        }
        if let Some(shrunk) = &record.shrunk {
            line("shrunk", &shrunk.to_string());
            let replay =
                self.rerun(&format!("LAB_REPLAY={}", shrunk.replay), record, &Values::from_env());
            eprintln!("{}", command_line("replay", &replay));
        }
        // In this form, editors turn it into a link.
        let (file, number) = (self.test.place.file(), self.test.place.line());
        line("test", &format!("{file}:{number}: {}", report.title));
    }

    /// Returns the command that repeats a run, with `which` and every other variable that affects the run or its verdict.
    /// It has `--exact`, because one test's name may be a prefix of another's.
    ///
    /// On the wall clock the seed determines only part of a run, so the repeated run may pass.
    pub(crate) fn rerun(&self, which: &str, record: &Record, values: &Values) -> String {
        let mut variables = values.to_repeat();
        // These two take time, and only their own failures need them. A supervisor or a hunt may have set them.
        let is_compared = record.signature.as_deref() == Some(failures::NONDETERMINISTIC);
        if is_compared {
            variables.push_str("LAB_CHECK=determinism ");
        }
        if record.signature.as_deref() == Some(Refusal::TITLE) {
            variables.push_str("LAB_SPEC=yes ");
        }
        let release = if is_release() { " --release" } else { "" };
        let ignored = if self.test.ignored { " --ignored" } else { "" };
        let name = &self.name;
        format!("{variables}{which} cargo test{release} {name} -- --exact{ignored}")
    }
}

/// Returns `true` if this is a release build, which checks neither overflows nor debug assertions.
fn is_release() -> bool {
    let program = env::current_exe().unwrap_or_default();
    artefacts::profile_of(&program).is_some_and(|folder| folder.ends_with("release"))
}
