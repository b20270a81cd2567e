//! Runs with `LAB_LOG`, which must not change a verdict.

use std::path::Path;

use labrecord::{Cause, Seed, wrap};
use labrt::sim::Engine;
use labsupervisor::worker;

use crate::output::log;
use crate::run::{Run, RunOptions, TestCase};
use crate::settings::LogSettings;

const CHANGED: &str = "warning: this seed runs differently without LAB_LOG, and the verdict is for the run without \
    it. Either a log call's arguments have side effects, such as taking a lock, or the code is nondeterministic.";

impl TestCase {
    /// Logs a run, and returns the run that decides the verdict. Fails if the log file cannot be opened.
    pub(super) fn run_logged(
        &self,
        seed: Seed,
        options: &RunOptions,
        settings: &LogSettings,
    ) -> Result<Run, String> {
        let turn =
            log::begin(settings, &format!("{}, seed {seed}", self.name), 1).map_err(|error| {
                let file = settings.file.as_deref().unwrap_or(Path::new("")).display();
                format!("LAB_LOG_FILE={file}: {error}")
            })?;
        // Most of its CPU time goes into the log.
        let logged = Run { cpu: None, ..self.run(seed, options) };
        drop(turn);

        // Outside a worker, a second run would print again, or hit the user's breakpoints.
        let can_repeat = worker::session().is_some()
            && options.settings.engine == Engine::Simulated
            && logged.cause != Some(Cause::StuckTask);
        if !can_repeat {
            return Ok(logged);
        }
        let muted = worker::mute();
        let plain = self.run(seed, options);
        drop(muted);
        if plain.report.trace_hash == logged.report.trace_hash
            && plain.signature == logged.signature
        {
            return Ok(logged);
        }
        let failure = logged.failure.map(|it| format!(" The logged run failed: {}.", it.title));
        let warning = CHANGED.to_owned() + &failure.unwrap_or_default();
        worker::say(&(wrap(&warning, 4) + "\n"), Some(CHANGED));
        Ok(plain)
    }
}
