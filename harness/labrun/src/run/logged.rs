//! Runs a seed with `LAB_LOG`, and makes sure that logging does not change the verdict.

use std::path::Path;

use labrecord::{Cause, Seed, wrap};
use labrt::sim::Engine;
use labsupervisor::worker;

use crate::output::log;
use crate::run::{Run, RunOptions, TestCase};
use crate::settings::LogSettings;

const CHANGED: &str = "this seed runs differently without LAB_LOG, and the verdict is for the run without \
    it. Either a log call's arguments have side effects, such as taking a lock, or the code is nondeterministic.";

impl TestCase {
    /// Runs the seed with logging on and then, if possible, again with logging off. Returns the run that decides the
    /// verdict, or an error if the log file cannot be opened.
    pub(super) fn play_logged_and_plain(
        &self,
        seed: Seed,
        options: &RunOptions,
        settings: &LogSettings,
    ) -> Result<Run, String> {
        let run_with_log = |heading: &str| {
            let heading = format!("{}, {heading}", self.name);
            let _turn = log::begin(settings, &heading, 1).map_err(|error| {
                let file = settings.file.as_deref().unwrap_or(Path::new("")).display();
                format!("LAB_LOG_FILE={file}: {error}")
            })?;
            // Discard the CPU time, since most of it is spent on logging.
            Ok::<_, String>(Run { cpu: None, ..self.play_with_spec(seed, options) })
        };
        let logged = run_with_log(&format!("seed {seed}"))?;

        // Repeat the run with logging off, but only in a worker process, because a worker can mute its output. In any
        // other process, the second run would print everything again, or hit the user's breakpoints.
        let can_repeat = worker::session().is_some()
            && options.settings.engine == Engine::Simulated
            && logged.cause != Some(Cause::StuckTask);
        if !can_repeat {
            return Ok(logged);
        }
        let muted = worker::mute();
        let plain = self.play_with_spec(seed, options);
        drop(muted);
        if plain.report.trace_hash == logged.report.trace_hash
            && plain.signature == logged.signature
        {
            return Ok(logged);
        }
        // Blame logging only if the failure recurs with logging on. Otherwise the code is nondeterministic.
        if logged.failure.is_some() && plain.failure.is_none() {
            let again =
                run_with_log(&format!("seed {seed} again, since it passes without the log"))?;
            if !again.repeats_failure_of(&logged) {
                return Ok(Run { does_not_repeat: true, ..logged });
            }
        }
        let mut warning = wrap(&format!("warning: {}: {CHANGED}", self.name), 4) + "\n";
        if let Some(failure) = logged.failure {
            let report = failure.report(String::new()).to_string();
            warning.extend(["The logged run failed: ", &report, "\n"]);
        }
        worker::say(&warning, Some(CHANGED));
        Ok(plain)
    }
}
