//! Turns a run into its record. A failure is explained; and if its cause is new, it is also drawn, sampled and shrunk.

use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::Ordering;

use labrecord::model::{FailureReport, micros};
use labrecord::{About, Record, Report, Seed, Verdict, fail_line};
use labrt::sim::Engine;
use labrt::time::Duration;
use labworld::report::{Attachment, Failure};

use crate::causes::{self, Cause};
use crate::kit::Analysis;
use crate::method::Method;
use crate::run::{Case, How, Run};
use crate::settings::{Settings, Timelines};
use crate::shrink::shrink;
use crate::variables::Values;
use crate::{artefacts, log, search, when};

/// Everything that is known about a run.
pub(crate) struct Description {
    pub(crate) record: Record,
    /// The test that has failed in the same way before, if any.
    pub(crate) like: Option<String>,
}

impl Case {
    /// Describes a run. `which` is the variable that repeats it.
    pub(crate) fn describe(&self, seed: Seed, how: &How, run: &Run, which: &str) -> Description {
        let settings = &how.settings;
        let mut record = self.record(seed, run);
        let rerun = self.rerun(which, &record, &Values::from_env());
        record.report = run.failure.as_ref().map(|failure| failure.report(rerun));

        if let Some(like) = guarded(|| self.known_cause(seed, how, run, &record)).flatten() {
            return Description { record, like: Some(like) };
        }
        let analysis = guarded(|| self.analyse(seed, how, run, &record));
        if analysis.is_none() {
            record
                .warnings
                .push("the run could not be analysed; its verdict is not affected".to_owned());
        }
        let mut analysis = analysis.flatten();
        let blame = analysis
            .as_mut()
            .filter(|_| !run.is_vacuous)
            .and_then(|analysis| guarded(|| analysis.explain(&mut record)));
        let blame = blame.unwrap_or_default();
        if let Some((_, lock)) = run.report.blocking_lock.as_ref().filter(|_| !blame.names_lock) {
            record.warnings.insert(0, lock.clone());
        }

        // A supervisor groups failures itself.
        let cause = Cause::of(&record, blame.rule).filter(|_| !settings.supervised);
        let like = cause.and_then(causes::add);
        if like.is_some() && settings.timelines != Timelines::Always {
            return Description { record, like };
        }

        if how.quiet && record.verdict == Verdict::Panic {
            self.run(seed, &How { quiet: false, ..how.clone() }); // prints the backtrace
        }
        // Explorations and hunts shrink their runs themselves, and a replay has been shrunk.
        let is_whole = self.test.method == Method::Seeds && settings.replay.is_none();
        if let Some(signature) = &run.signature
            && let Some(limit) =
                settings.analysis().filter(|_| is_whole && run.is_worth_analysing())
        {
            log::print(&fail_line(self.test.part, self.test.title, signature, seed, limit));
        }
        let page = analysis
            .and_then(|analysis| guarded(|| self.draw(seed, how, run, analysis, &mut record)));
        let attachment = run.failure.as_ref().and_then(|failure| failure.attachment.as_deref());
        record.artefacts = artefacts::write(&self.name, seed, attachment.into_iter().chain(&page));
        if is_whole {
            record.shrunk = shrink(self, seed, how, run);
        }
        Description { record, like: None }
    }

    /// Returns the verdict and the measurements of a run.
    fn record(&self, seed: Seed, run: &Run) -> Record {
        let Run { failure, signature, report, measures, .. } = run;
        Record {
            verdict: failure.as_ref().map(|failure| failure.verdict).unwrap_or_default(),
            signature: signature.clone(),
            virtual_seconds: report.virtual_time.as_secs_f64(),
            wall_seconds: run.wall.as_secs_f64(),
            servers: measures.servers.load(Ordering::Relaxed),
            rpcs: measures.rpcs.load(Ordering::Relaxed),
            bytes: measures.bytes.load(Ordering::Relaxed),
            commands: measures.commands.load(Ordering::Relaxed),
            switches: report.switches,
            trace: format!("{:016x}", report.trace_hash),
            warnings: [
                &report.warnings,
                measures.remarks.lock().as_slice(),
                &measures.notes.lock(),
                search::list(&run.happened.points).as_slice(),
            ]
            .concat(),
            environment: measures.environment.lock().clone(),
            coverage: run.situations.clone(),
            budgets: measures.budgets.lock().clone(),
            // Offering choices costs more than the servers do.
            cpu: self.cpu(run).filter(|_| self.test.method == Method::Seeds),
            ..Record::new(&self.about(), seed)
        }
    }

    /// Returns the CPU time of a run, and an estimate of what the reference would need for it.
    fn cpu(&self, run: &Run) -> Option<(u64, u64)> {
        // A run that was stuck has no CPU time, and may have used up the threads that the estimate needs.
        let spent = run.cpu?;
        let estimate = self.test.estimate?(run.report.virtual_time, &run.measures)?;
        Some((micros(spent), micros(estimate)))
    }

    /// Returns the test that has failed for the same reason, if the beginning of an expensive run shows that. Recording a
    /// run costs several times as much as the run, and only a file of records needs a report for each.
    fn known_cause(&self, seed: Seed, how: &How, run: &Run, record: &Record) -> Option<String> {
        const EXPENSIVE: Duration = Duration::from_millis(200);
        let Settings { timelines, records, engine, .. } = &how.settings;
        let is_wanted =
            *timelines == Timelines::Failures && records.is_none() && *engine == Engine::Simulated;
        if !is_wanted || !causes::exist() || !run.is_worth_analysing() || run.cpu? < EXPENSIVE {
            return None;
        }
        let how = How { time_limit: Some(run.report.virtual_time / 3), ..how.clone() };
        let rule = self.test.kit.early_cause(&self.recording(
            seed,
            &how,
            0,
            verdict(run, record).as_ref(),
        ))?;
        causes::add_if_known(Cause::of(record, Some(rule))?)
    }

    /// Repeats the run with a recorder, if the settings ask for that.
    fn analyse(
        &self,
        seed: Seed,
        how: &How,
        run: &Run,
        record: &Record,
    ) -> Option<Box<dyn Analysis>> {
        // Repeating such a run would take seconds again, or end differently.
        let repeats = run.failure.as_ref().is_none_or(Failure::repeats);
        let is_wanted = match how.settings.timelines {
            Timelines::Failures => run.failure.is_some(),
            Timelines::Always => true,
            Timelines::Never => false,
        };
        if !repeats || !is_wanted || how.settings.engine != Engine::Simulated {
            return None;
        }

        let recording =
            self.recording(seed, how, run.report.trace_hash, verdict(run, record).as_ref());
        let is_same = recording.trace == record.trace;
        Some(self.test.kit.analyse(recording, is_same))
    }

    /// Returns the page of a run, and adds when it was lost to the record.
    fn draw(
        &self,
        seed: Seed,
        how: &How,
        run: &Run,
        analysis: Box<dyn Analysis>,
        record: &mut Record,
    ) -> Attachment {
        let text = analysis.draw(when::samples(self, seed, how, run), record);
        // The page of a replay is stored beside that of the whole run, so it needs another name.
        let ending = if how.settings.replay.is_some() { "replay.html" } else { "html" };
        Attachment { what: "timeline", ending, text }
    }

    /// Returns what a supervisor and a record say about this test.
    pub(crate) fn about(&self) -> About {
        About {
            test: self.name.clone(),
            lab: self.test.solution.last().copied().unwrap_or_default().to_owned(),
            part: self.test.part.to_owned(),
            title: self.test.title.to_owned(),
            points: self.test.points,
        }
    }
}

/// Returns the failure of a run, as its recording has it.
fn verdict(run: &Run, record: &Record) -> Option<FailureReport> {
    let failure = run.failure.as_ref()?;
    let Report { title, expected, observed, hint, rerun } = record.report.clone()?;
    let at = micros(run.ended.unwrap_or(run.report.virtual_time));
    let subject = (*failure.subject).clone();
    Some(FailureReport {
        kind: failure.verdict,
        title,
        expected,
        observed,
        hint,
        rerun,
        at,
        subject,
    })
}

/// Returns `None` if a step of the analysis panics. Servers can send any number at all, and their failure must be reported
/// even if a rule has not foreseen it.
fn guarded<T>(step: impl FnOnce() -> T) -> Option<T> {
    panic::catch_unwind(AssertUnwindSafe(step)).ok()
}
