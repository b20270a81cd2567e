//! Turns a run into its record, and decides when a failure is explained and printed.
//!
//! Among several tests, the first failure with a title prints its check's lines immediately, so that an interruption
//! keeps them. Which one is the simplest is known only at the end: see [`summary`].

use std::sync::atomic::Ordering;

use labrecord::model::micros;
use labrecord::{About, Record, Seed, Verdict};
use labrt::sim::Engine;

use crate::explain::Depth;
use crate::method::Method;
use crate::run::{Case, How, Run};
use crate::settings::Timelines;
use crate::summary::{self, Failed, Standing};
use crate::variables::Values;
use crate::{halt, log, print, progress, search};

impl Case {
    /// Returns the record of a run, and reports its failure. `which` is the variable that repeats it.
    pub(crate) fn describe(&self, seed: Seed, how: &How, run: Run, which: &str) -> Record {
        let mut record = self.record(seed, &run);
        let rerun = self.rerun(which, &record, &Values::from_env());
        record.report = run.failure.as_ref().map(|failure| failure.report(rerun));

        // A supervisor folds failures itself.
        let failed = Failed::of(&record, &run).filter(|_| !how.settings.supervised);
        if let Some(standing) = failed.map(summary::add) {
            halt::note(&self.name, &run);
            if standing.is_simplest {
                self.check_repetition(seed, how, &run, &mut record);
            }
            if progress::has_several_tests() {
                return self.report_among_others(seed, how, run, record, &standing);
            }
            if how.settings.shrink.or(how.settings.when).is_some() && run.is_worth_analysing() {
                log::print(&print::first_lines(&record));
            }
        }
        self.explain(seed, how, &run, Depth::Everything, &mut record);
        eprint!("{}", self.full_report(&record));
        record
    }

    fn report_among_others(
        &self,
        seed: Seed,
        how: &How,
        run: Run,
        mut record: Record,
        standing: &Standing,
    ) -> Record {
        let settings = &how.settings;
        if let Some(like) = &standing.like {
            log::print(&print::failed_like(&record, like));
        } else {
            log::print(&print::first_lines(&record));
            if how.quiet && record.verdict == Verdict::Panic {
                self.run(seed, &How { quiet: false, ..how.clone() }); // prints the backtrace
            }
        }

        let draws_all = settings.timelines == Timelines::Always;
        let cannot_wait =
            draws_all || settings.records.is_some() || settings.engine == Engine::Real;
        if cannot_wait {
            let depth =
                if draws_all || standing.is_simplest { Depth::Everything } else { Depth::Words };
            self.explain(seed, how, &run, depth, &mut record);
        }
        if run.is_worth_analysing() || run.is_vacuous {
            let (case, how, mut record) = (self.clone(), how.clone(), record.clone());
            let explain = move || {
                if !cannot_wait {
                    case.explain(seed, &how, &run, Depth::Everything, &mut record);
                }
                case.full_report(&record)
            };
            summary::explain_later(&self.name, Box::new(explain));
        }
        record
    }

    /// Returns the verdict and the measurements of a run.
    fn record(&self, seed: Seed, run: &Run) -> Record {
        let Run { failure, signature, report, measures, .. } = run;
        let lock = report.blocking_lock.clone().map(|(_, lock)| lock);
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
