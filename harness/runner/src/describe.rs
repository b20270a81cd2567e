//! Turns a run into its record. A failure is explained; and if its cause is new, it is also drawn, sampled and shrunk.

use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::Ordering;

use labrecord::{About, EarlierViolation, Record, Seed, Verdict, fail_line};
use labrt::sim::Engine;
use labrt::time::Duration;
use labtester::effort;
use labtester::report::{Attachment, Failure};
use timeline::Explanation;
use timeline::risk::Risk;
use timeline::why::Story;

use crate::causes::{self, Cause};
use crate::lab::Method;
use crate::recorder::Failed;
use crate::run::{How, Run, Test};
use crate::settings::{Settings, Timelines};
use crate::shrink::shrink;
use crate::{artefacts, log, search, spec, when};

/// Everything that is known about a run.
pub(crate) struct Description {
    pub(crate) record: Record,
    /// The test that has failed in the same way before, if any.
    pub(crate) like: Option<String>,
}

/// The recording of a run, and what it shows.
struct Analysis {
    recording: timeline::Run,
    story: Story,
    explanation: Explanation,
}

impl Test {
    /// Describes a run. `which` is the variable that repeats it.
    pub(crate) fn describe(&self, seed: Seed, how: &How, run: &Run, which: &str) -> Description {
        let settings = &how.settings;
        let mut record = self.record(seed, run);
        let rerun = self.rerun(which, &record, settings);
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
        if let Some(analysis) = &mut analysis {
            analysis.explain(&mut record);
        }
        let explanation = analysis.as_ref().map(|analysis| &analysis.explanation);
        let is_blamed = explanation.is_some_and(|explanation| explanation.lock.is_some());
        if let Some((_, lock)) = run.report.blocking_lock.as_ref().filter(|_| !is_blamed) {
            record.warnings.insert(0, lock.clone());
        }

        // A supervisor groups failures itself.
        let cause = Cause::of(&record, explanation.and_then(Explanation::cause))
            .filter(|_| !settings.supervised);
        let like = cause.and_then(causes::add);
        if like.is_some() && settings.timelines != Timelines::Always {
            return Description { record, like };
        }

        if how.quiet && record.verdict == Verdict::Panic {
            self.run(seed, &How { quiet: false, ..how.clone() }); // prints the backtrace
        }
        // Explorations and hunts shrink their runs themselves, and a replay has been shrunk.
        let is_whole = self.lab.method == Method::Seeds && settings.replay.is_none();
        if let Some(signature) = &run.signature
            && let Some(limit) =
                settings.analysis().filter(|_| is_whole && run.is_worth_analysing())
        {
            log::print(&fail_line(self.lab.part, self.lab.title, signature, seed, limit));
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
        let about = About {
            test: self.name.clone(),
            lab: String::new(),
            part: self.lab.part.to_owned(),
            title: self.lab.title.to_owned(),
            points: self.lab.points,
        };
        let coverage =
            measures.coverage.lock().as_ref().map(|coverage| coverage.by_name().collect());
        Record {
            verdict: failure.as_ref().map(|failure| failure.verdict).unwrap_or_default(),
            signature: signature.clone(),
            virtual_seconds: report.virtual_time.as_secs_f64(),
            wall_seconds: run.wall.as_secs_f64(),
            servers: self.lab.setup.servers,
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
            coverage: coverage.unwrap_or_default(),
            budgets: measures.budgets.lock().clone(),
            // Offering choices costs more than the servers do.
            cpu: self.cpu(run).filter(|_| self.lab.method == Method::Seeds),
            ..Record::new(&about, seed)
        }
    }

    /// Returns the CPU time of a run, and an estimate of what the reference would need for it.
    fn cpu(&self, run: &Run) -> Option<(u64, u64)> {
        // A run that was stuck has no CPU time, and may have used up the threads that the estimate needs.
        let (spent, length) = (run.cpu?, run.report.virtual_time);
        let estimate = effort::of_the_reference(self.lab.setup.servers, length, &run.measures)?;
        let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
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
        let rule = Explanation::early_cause(&self.recording(seed, &how, 0, failed(run, record)))?;
        causes::add_if_known(Cause::of(record, Some(rule))?)
    }

    /// Repeats the run with a recorder, if the settings ask for that.
    fn analyse(&self, seed: Seed, how: &How, run: &Run, record: &Record) -> Option<Analysis> {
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

        let recording = self.recording(seed, how, run.report.trace_hash, failed(run, record));
        let story = Story::of(&recording);
        // What another run shows says nothing about this one.
        let is_same = recording.trace == record.trace;
        let explanation = if is_same {
            Explanation::of(&recording, &story.findings)
        } else {
            Explanation::default()
        };
        Some(Analysis { recording, story, explanation })
    }

    /// Returns the page of a run. Adds when the run was lost, and what the specification says, to the record.
    fn draw(
        &self,
        seed: Seed,
        how: &How,
        run: &Run,
        Analysis { mut recording, story, .. }: Analysis,
        record: &mut Record,
    ) -> Attachment {
        let samples = when::samples(self, seed, how, run);
        recording.risk = Risk::of(&recording, &story.findings, samples);
        record.lost = recording.risk.as_ref().map(ToString::to_string);
        record.spec = spec::line(&recording);
        // The page of a replay is stored beside that of the whole run, so it needs another name.
        let ending = if how.settings.replay.is_some() { "replay.html" } else { "html" };
        Attachment { what: "timeline", ending, text: timeline::page(&recording, &story) }
    }
}

fn failed(run: &Run, record: &Record) -> Option<Failed> {
    let failure = run.failure.as_ref()?;
    Some(Failed {
        verdict: failure.verdict,
        report: record.report.clone()?,
        at: run.ended.unwrap_or(run.report.virtual_time),
        subject: (*failure.subject).clone(),
    })
}

/// Returns `None` if a step of the analysis panics. Servers can send any number at all, and their failure must be reported
/// even if a rule has not foreseen it.
fn guarded<T>(step: impl FnOnce() -> T) -> Option<T> {
    panic::catch_unwind(AssertUnwindSafe(step)).ok()
}

impl Analysis {
    /// Adds the explanation to the report in the record, and to the one on the page.
    fn explain(&mut self, record: &mut Record) {
        let (Some(verdict), Some(report)) = (&mut self.recording.verdict, &mut record.report)
        else {
            return;
        };
        self.explanation.add_to(verdict);
        report.observed.clone_from(&verdict.observed);
        report.hint.clone_from(&verdict.hint);

        let violation = |finding: &timeline::rules::Finding| EarlierViolation {
            virtual_seconds: Duration::from_micros(finding.at).as_secs_f64(),
            text: finding.text.clone(),
        };
        record.earlier = self.explanation.earlier.as_ref().map(violation);
        if let Some(other) = self.explanation.unrelated.as_ref().map(violation) {
            record.warnings.insert(0, format!("a violation that is probably unrelated, {other}"));
        }
    }
}
