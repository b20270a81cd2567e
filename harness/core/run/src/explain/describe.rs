//! Turns a run into its record, and decides when a failure is explained and printed.
//!
//! A test that runs alone prints its report. Among several, only one is printed, at the end: see [`summary`].

use std::sync::atomic::Ordering;

use labrecord::model::micros;
use labrecord::{About, Record, RunRecord, Seed, Verdict};
use labrt::sim::Engine;

use crate::explain::Depth;
use crate::explore::search;
use crate::method::Method;
use crate::output::{libtest, log, print, progress, summary};
use crate::run::{Run, RunOptions, TestCase, halt};
use crate::settings::Timelines;
use crate::settings::variables::Values;

impl TestCase {
    /// Returns the record of a run, and reports its failure. `which` is the variable that repeats it.
    pub(crate) fn describe(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: Run,
        which: &str,
    ) -> RunRecord {
        let mut record = self.record(seed, &run);
        let rerun = self.rerun(which, &record, &Values::from_env());
        record.report = run.failure.as_ref().map(|failure| failure.report(rerun));

        // A supervisor reports failures itself.
        if run.failure.is_some() && !options.settings.supervised {
            if progress::has_several_tests() {
                summary::announce(&record, which);
                halt::note(&self.name, &run);
                return self.report_among_others(seed, options, run, record);
            }
            self.check_repetition(seed, options, &run, &mut record);
            if options.settings.shrink.or(options.settings.when).is_some()
                && run.is_worth_analysing()
            {
                log::print(&print::first_lines(&record));
            }
        }
        self.explain(seed, options, &run, Depth::Everything, &mut record);
        eprint!("{}", self.full_report(&record));
        record
    }

    /// Hands a failure to the summary. Returns its record, which is explained only if it is stored or drawn.
    fn report_among_others(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: Run,
        plain: RunRecord,
    ) -> RunRecord {
        let is_story_assertion =
            run.failure.as_ref().is_some_and(|it| it.verdict == Verdict::Safety && !it.always);
        let draws_all = options.settings.timelines == Timelines::Always;
        let mut record = plain.clone();
        let mut explained = None;
        if draws_all
            || options.settings.records.is_some()
            || options.settings.engine == Engine::Real
        {
            if draws_all || !summary::has_one_like(&record, is_story_assertion) {
                self.explain_fully(seed, options, &run, &mut record);
                explained = Some(record.clone());
            } else {
                self.explain(seed, options, &run, Depth::Words, &mut record);
            }
        }

        let (case, options, mut unexplained) = (self.clone(), options.clone(), plain.clone());
        let explain = move |room| {
            let record = explained.unwrap_or_else(|| {
                libtest::silently(|| case.explain_fully(seed, &options, &run, &mut unexplained));
                unexplained
            });
            summary::fit::to(room, record, |record| case.full_report(record))
        };
        summary::failed(plain, is_story_assertion, Box::new(explain));
        record
    }

    fn explain_fully(&self, seed: Seed, options: &RunOptions, run: &Run, record: &mut RunRecord) {
        self.check_repetition(seed, options, run, record);
        self.explain(seed, options, run, Depth::Everything, record);
    }

    /// Returns the record of a run that has passed, without any measurements.
    pub(crate) fn blank_record(&self, seed: Seed) -> RunRecord {
        let mut record = RunRecord::new(Record::new(&self.about(), seed));
        record.line = Some(self.test.place.line());
        record
    }

    /// Returns the verdict and the measurements of a run.
    fn record(&self, seed: Seed, run: &Run) -> RunRecord {
        let Run { failure, signature, report, measures, .. } = run;
        let is_new = |lock: &String| failure.as_ref().is_none_or(|it| !it.observed.contains(lock));
        let lock = report.blocking_lock.clone().map(|(_, lock)| lock).filter(is_new);
        let mut record = self.blank_record(seed);
        record.base = Record {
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
                lock.as_slice(),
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
            ..record.base
        };
        record.is_generated = self.test.runs_per_seed > 1 || record.environment.is_some();
        record.cause = failure.as_ref().and(run.cause.clone());
        record
    }

    /// Returns the CPU time of a run, and an estimate of what the reference would need for it.
    fn cpu(&self, run: &Run) -> Option<(u64, u64)> {
        // A run that was stuck has no CPU time, and may have used up the threads that the estimate needs.
        let spent = run.cpu?;
        let estimate = self.test.estimate?(run.report.virtual_time, &run.measures)?;
        Some((micros(spent), micros(estimate)))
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
