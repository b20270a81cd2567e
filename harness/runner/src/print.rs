//! What a test prints about a run, and the command that repeats it.

use std::env;

use labrecord::{Record, Verdict, command_line, effort_line, labelled_line, wrap};
use labrt::sim::{Backend, Engine, Schedule};
use labtester::views::ViewUse;

use crate::describe::Description;
use crate::run::Test;
use crate::settings::Settings;
use crate::{log, spec};

impl Test {
    /// Prints everything that is known about a failed run; or one line, if another test has failed in the same way.
    pub(crate) fn print(&self, Description { record, like }: &Description, settings: &Settings) {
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
            let replay = self.rerun(&format!("LAB_REPLAY={}", shrunk.replay), record, settings);
            eprintln!("{}", command_line("replay", &replay));
        }
        // In this form, editors turn it into a link.
        let (file, number) = (self.lab.place.file(), self.lab.place.line());
        line("test", &format!("{file}:{number}: {}", report.title));
    }

    /// Returns the command that repeats a run, with `which` and every other variable that affects the run or its verdict.
    /// It has `--exact`, because one test's name may be a prefix of another's.
    ///
    /// On the wall clock the seed determines only part of a run, so the repeated run may pass.
    pub(crate) fn rerun(&self, which: &str, record: &Record, settings: &Settings) -> String {
        let only_if = |holds: bool, text| if holds { text } else { "" };
        let is_compared = settings.check_determinism && record.verdict == Verdict::Nondeterministic;
        let variables = [
            only_if(settings.engine == Engine::Real, "LAB_CLOCK=real "),
            // The steps are the same, but the sizes of stacks and the sharing of thread-local variables are not.
            only_if(settings.backend == Backend::Threads, "LAB_BACKEND=threads "),
            only_if(is_compared, "LAB_CHECK=determinism "),
            match settings.schedule {
                Schedule::Random => "",
                Schedule::Pct { .. } => "LAB_SCHEDULE=pct ",
                Schedule::Pos => "LAB_SCHEDULE=pos ",
            },
            match settings.view {
                ViewUse::All => "",
                ViewUse::WithoutLog => "LAB_VIEW=no-log ",
                ViewUse::Strict => "LAB_VIEW=strict ",
                ViewUse::Nothing => "LAB_VIEW=no ",
            },
            spec::variable(record.signature.as_deref()),
        ];
        let release = only_if(is_release(), " --release");
        let ignored = only_if(self.lab.ignored, " --ignored");
        let (variables, name) = (variables.concat(), &self.name);
        format!("{variables}{which} cargo test{release} {name} -- --exact{ignored}")
    }
}

/// Returns `true` if this is a release build, which checks neither overflows nor debug assertions.
fn is_release() -> bool {
    let program = env::current_exe().unwrap_or_default();
    program.parent().is_some_and(|folder| folder.ends_with("release/deps"))
}
