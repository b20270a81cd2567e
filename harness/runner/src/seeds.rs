//! Runs a graded test on the seeds that the environment requests, and reports and records the results.

use std::fmt::Display;
use std::panic;
use std::path::Path;
use std::sync::atomic::Ordering;

use labrecord::{About, Message, Passes, Record, Seed, effort_line, fail_line};
use labrt::sim::{Engine, Schedule};
use labrt::time::Duration;
use labtester::cluster::ServiceKind;
use labtester::effort;
use labtester::report::{Attachment, Failure, Verdict};
use parking_lot::Mutex;

use crate::failures;
use crate::lab::Method;
use crate::progress::Progress;
use crate::replay::Replay;
use crate::run::{How, Run, Test};
use crate::search::{self, Found};
use crate::settings::{Seeds, Settings, Timelines};
use crate::shrink::shrink;
use crate::supervisor::Supervisor;
use crate::{artefacts, hunt, log, notes, spec};

impl Test {
    /// Runs the test as the environment requests, and panics if it fails.
    pub(crate) fn run_on_all_seeds(&self) {
        let mut settings = Settings::from_env().unwrap_or_else(|error| give_up(&error));
        if let (Some(runs), Seeds::Derived(_)) = (self.lab.default_runs, settings.seeds)
            && std::env::var_os("LAB_RUNS").is_none()
        {
            settings.seeds = Seeds::Derived(runs);
        }
        labtester::views::USED.get_or_init(|| settings.view);
        let mut progress = Progress::of(&self.lab, &settings);
        if self.lab.virtual_time_only && settings.engine == Engine::Real {
            progress.skipped();
            return log::print(&format!("{}: skipped, since it needs virtual time\n", self.name));
        }
        if let Some(file) = &settings.replay {
            return self.replay(file, &settings);
        }
        let supervisor = settings.supervised.then(Supervisor::of_this_process);
        let supervisor = supervisor.transpose().unwrap_or_else(|error| give_up(&error));
        if let Some(supervisor) = supervisor {
            settings.check_determinism |= supervisor.order.check_determinism;
            let lab = match self.lab.setup.service {
                ServiceKind::Tester { .. } => "raft",
                ServiceKind::Kv { .. } => "kvraft",
            };
            let about = About {
                test: self.name.clone(),
                lab: lab.to_owned(),
                part: self.lab.part.to_owned(),
                title: self.lab.title.to_owned(),
                points: self.lab.points,
            };
            supervisor.send(&Message::About(about)).unwrap_or_else(|error| give_up(&error));
        }
        let seeds: Vec<Seed> = match supervisor {
            Some(supervisor) => supervisor.order.seeds.clone(),
            None if self.lab.method != Method::Seeds => {
                settings.seeds_of(&self.name).take(1).collect()
            }
            None => settings.seeds_of(&self.name).collect(),
        };
        let keep_going = supervisor.is_some_and(|supervisor| supervisor.order.keep_going);

        let (mut passes, mut failed) = (Passes::default(), false);
        for seed in seeds {
            let mut record = self.run_on(seed, &settings);
            if self.lab.runs_per_seed > 1 {
                record.seed = seed; // the report has the seed of the run that failed
            }
            keep(&record, &settings);
            if let Some(supervisor) = supervisor {
                let message = Message::Record(Box::new(record.clone()));
                supervisor.send(&message).unwrap_or_else(|error| give_up(&error));
            }
            self.print(&record, &settings);
            // A stuck task still occupies a core, which would distort the following runs.
            let ends_it = !keep_going || record.verdict == Verdict::Stuck;
            failed |= record.verdict != Verdict::Pass;
            if failed && ends_it {
                fail()
            }
            notes::print(&record, |variables| self.rerun(variables, &settings));
            passes.add(record);
            progress.ran();
        }
        if failed {
            fail()
        }
        progress.passed();
        log::print(&passes.line());
        spec::print_unchecked(&passes);
        if let Some(line) = passes.effort() {
            log::print(&format!("  {line}\n"));
        }
    }

    /// Returns this test with the setup for this seed.
    pub(crate) fn set_up_for(&self, seed: Seed) -> Test {
        let mut test = self.clone();
        if let Some(setup_of) = self.lab.setup_of {
            test.lab.setup = setup_of(self.lab.setup, seed.0);
        }
        test
    }

    fn run_on(&self, seed: Seed, settings: &Settings) -> Record {
        let test = self.set_up_for(seed);
        match self.lab.method {
            Method::Search(limits) => {
                return self.conclude(search::search(&test, seed, settings, limits), settings);
            }
            Method::Hunt => {
                let found =
                    hunt::hunt(self, seed, settings).unwrap_or_else(|error| give_up(&error));
                return self.conclude(found, settings);
            }
            Method::Seeds => {}
        }
        let how = How::usual(settings);
        let (seed, run) = self.run_batch(seed, &how);
        let test = self.set_up_for(seed);
        if let Some(signature) = &run.signature
            && let Some(limit) = settings.analysis().filter(|_| run.is_worth_analysing())
        {
            log::print(&fail_line(self.lab.part, self.lab.title, signature, seed, limit));
        }
        let record = test.record(seed, &how, &run, &format!("LAB_SEED={seed}"));
        Record { shrunk: shrink(&test, seed, &how, &run), ..record }
    }

    /// Returns the record of an exploration or a hunt: that of the run that failed, or of one without forced choices.
    fn conclude(
        &self,
        Found { seed, forced, signature, spec, summary }: Found,
        settings: &Settings,
    ) -> Record {
        let test = self.set_up_for(seed);
        let how = How::forcing(forced, &Settings { spec, ..settings.clone() });
        let mut run = test.run_alone(seed, &how);
        if let Some(signature) = signature.filter(|_| run.failure.is_none()) {
            let observed = format!("a run failed ({signature}), but passed when it was repeated");
            let failure = failures::nondeterministic(&observed);
            (run.signature, run.failure) = (Some(failure.title.clone()), Some(failure));
        }
        let which = if let Some(failure) = &run.failure {
            let replay = Replay {
                test: self.name.clone(),
                seed,
                fails: failure.title.clone(),
                kept: how.kept.clone(),
            };
            format!(
                "LAB_REPLAY={}",
                artefacts::replay(self, seed, &replay.with_points(&run.happened.points))
            )
        } else {
            log::print(&format!("{}: {summary}\n", self.name));
            format!("LAB_SEED={seed}")
        };
        run.measures.notes.lock().push(summary);
        test.record(seed, &how, &run, &which)
    }

    fn replay(&self, file: &Path, settings: &Settings) {
        let which = format!("LAB_REPLAY={}", file.display());
        let text = labrecord::read_text(&artefacts::place(file))
            .unwrap_or_else(|error| give_up(&format!("{which}: {error}")));
        let replay: Replay =
            text.parse().unwrap_or_else(|error| give_up(&format!("{which}: {error}")));
        if replay.test != self.name {
            let test = &replay.test;
            give_up(&format!("{which} is a run of {test}: cargo test {test} -- --exact"));
        }
        let how = How { kept: replay.kept.clone(), ..How::usual(settings) };
        let test = self.set_up_for(replay.seed);
        let mut run = test.run_alone(replay.seed, &How { record: true, ..how.clone() });
        let remarks = replay.review(&text, &mut run);
        run.measures.notes.lock().extend(remarks.clone());
        let record = test.record(replay.seed, &how, &run, &which);
        keep(&record, settings);
        self.print(&record, settings);
        if run.failure.is_some() {
            fail()
        }
        let mut passes = Passes::default();
        passes.add(record);
        log::print(&passes.line());
        for remark in remarks {
            log::print(&format!("  warning    {remark}\n"));
        }
        spec::print_unchecked(&passes);
    }

    /// Runs the test once. On the wall clock, and while runs are logged, no other test runs at the same time.
    pub(crate) fn run_alone(&self, seed: Seed, how: &How) -> Run {
        static REAL_TIME: Mutex<()> = Mutex::new(());
        // Side by side, tests on the wall clock would slow each other down.
        let _alone = (how.settings.engine == Engine::Real).then(|| REAL_TIME.lock());
        let heading = format!("{}, seed {seed}", self.name);
        let _turn = how.settings.log.as_ref().map(|log| {
            log::begin(log, &heading, self.lab.setup.servers).unwrap_or_else(|error| {
                let file = log.file.as_deref().unwrap_or(Path::new("")).display();
                give_up(&format!("LAB_LOG_FILE={file}: {error}"))
            })
        });
        self.run(seed, how)
    }

    /// Describes a run, and draws its timeline if that was requested. `which` is the variable that repeats it.
    fn record(&self, seed: Seed, how: &How, run: &Run, which: &str) -> Record {
        let Run { failure, signature, report, measures, .. } = run;
        let settings = &how.settings;
        let verdict = failure.as_ref().map_or(Verdict::Pass, |failure| failure.verdict);
        let which = format!("{}{which}", spec::variable(signature.as_deref()));
        let rerun = self.rerun(&which, settings);
        let mut five_lines = failure.as_ref().map(|failure| failure.report(rerun));
        // Repeating such a run would take seconds again, or end differently.
        let repeats = failure.as_ref().is_none_or(Failure::repeats);
        let is_drawn = match settings.timelines {
            _ if !repeats => false,
            Timelines::Failures => failure.is_some(),
            Timelines::Always => true,
            Timelines::Never => false,
        };
        let timeline = (is_drawn && settings.engine == Engine::Simulated)
            .then(|| self.draw(seed, how, run, five_lines.clone()));
        let (mut page, mut earlier, mut spec, mut lost) = (None, None, None, None);
        if let Some(timeline) = timeline {
            if let (Some(report), Some(diagnosis)) = (&mut five_lines, timeline.diagnosis) {
                diagnosis.add_to(&mut report.observed, &mut report.hint);
            }
            earlier = timeline.earlier;
            spec = timeline.spec;
            lost = timeline.risk.map(|risk| risk.to_string());
            // The page of a replay is stored beside that of the whole run, so it needs another name.
            let ending =
                if settings.replay.is_some() { "replay.html" } else { timeline.page.ending };
            page = Some(Attachment { ending, ..timeline.page });
        }
        let mut locked_calls = report.locked_calls.as_slice();
        if let Some(report) = five_lines.as_mut().filter(|_| verdict == Verdict::Liveness)
            && let Some(cause) = locked_calls.split_off_first()
        {
            report.hint = format!("{cause}: drop the guard before the call");
        }
        let attachment = failure.as_ref().and_then(|failure| failure.attachment.as_deref());
        let coverage =
            measures.coverage.lock().as_ref().map(|coverage| coverage.by_name().collect());
        Record {
            test: self.name.clone(),
            part: self.lab.part.to_owned(),
            title: self.lab.title.to_owned(),
            points: self.lab.points,
            seed,
            verdict,
            signature: signature.clone(),
            report: five_lines,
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
                locked_calls,
                &measures.remarks.lock(),
                &measures.notes.lock(),
                search::list(&run.happened.points).as_slice(),
            ]
            .concat(),
            artefacts: artefacts::write(&self.name, seed, attachment.into_iter().chain(&page)),
            earlier,
            spec,
            lost,
            environment: measures.environment.lock().clone(),
            coverage: coverage.unwrap_or_default(),
            shrunk: None,
            budgets: measures.budgets.lock().clone(),
            // Offering choices costs more than the servers do.
            cpu: self.cpu(run).filter(|_| self.lab.method == Method::Seeds),
        }
    }

    /// Returns the CPU time of a run, and an estimate of what the reference would need for it.
    fn cpu(&self, run: &Run) -> Option<(u64, u64)> {
        let length = run.report.virtual_time;
        let estimate = effort::of_the_reference(self.lab.setup.servers, length, &run.measures)?;
        let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        Some((micros(run.cpu?), micros(estimate)))
    }

    /// Prints everything that is known about a failed run.
    fn print(&self, record: &Record, settings: &Settings) {
        let line = |what: &str, text: &str| eprintln!("  {what:<10} {text}");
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
        for warning in record.warnings.iter().chain(&record.environment).chain(&effort) {
            line("warning", warning);
        }
        if let Some(shrunk) = &record.shrunk {
            line("shrunk", &shrunk.to_string());
            let spec = spec::variable(record.signature.as_deref());
            let which = format!("{spec}LAB_REPLAY={}", shrunk.replay);
            line("replay", &self.rerun(&which, settings));
        }
        // On one line, so that editors can turn it into a link.
        let (file, number) = (self.lab.place.file(), self.lab.place.line());
        line("test", &format!("{file}:{number}: {}", report.title));
    }

    /// Returns the command that repeats a run. It has `--exact`, because one test's name may be a prefix of
    /// another's.
    ///
    /// On the wall clock the seed determines only part of a run, so the repeated run may pass.
    fn rerun(&self, which: &str, settings: &Settings) -> String {
        let ignored = if self.lab.ignored { " --ignored" } else { "" };
        let clock = if settings.engine == Engine::Real { "LAB_CLOCK=real " } else { "" };
        let schedule = match settings.schedule {
            Schedule::Random => "",
            Schedule::Pct { .. } => "LAB_SCHEDULE=pct ",
            Schedule::Pos => "LAB_SCHEDULE=pos ",
        };
        format!("{clock}{schedule}{which} cargo test {} -- --exact{ignored}", self.name)
    }
}

/// Appends the record to the file of records, if there is one.
fn keep(record: &Record, settings: &Settings) {
    if let Some(file) = &settings.records
        && let Err(error) = record.append_to(file)
    {
        give_up(&format!("LAB_RECORDS={}: {error}", file.display()))
    }
}

/// Fails the test because it cannot be run as the environment requests.
fn give_up(error: &dyn Display) -> ! {
    eprintln!("{error}");
    fail()
}

/// Fails the test without a second message: the report has been printed.
fn fail() -> ! {
    panic::resume_unwind(Box::new("the report is above"))
}
