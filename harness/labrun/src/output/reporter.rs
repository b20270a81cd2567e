//! Sends a scenario's results to a supervisor, or prints them if there is none.

use std::cell::RefCell;
use std::sync::LazyLock;
use std::time::Duration;
use std::{mem, process};

use labrecord::standing::Scores;
use labrecord::{Answer, Cause, Rendered, RunRecord};
use labsupervisor::arguments::{self, Arguments};
use labsupervisor::event::{Event, Failed};
use labsupervisor::outcome::{Outcome, Status};
use labsupervisor::worker::{self, Link};
use labsupervisor::{clock, report, terminal, variables};
use parking_lot::Mutex;

use crate::explain::fields::Sampling;
use crate::run::name;
use crate::settings::Settings;

const STUCK_UNDER_LIBTEST: &str = "The remaining tests are not run, because the stuck task may \
    block them. Use `labmain::main` to run each test in a separate process.\n";

/// The destination of a scenario's results. Dropping it marks the end of the scenario.
pub(crate) enum Reporter {
    /// Results are sent to the `cargo test` supervisor that started this process. The second field is set
    /// once a failure waits for its servers' fields.
    Session(&'static Link, RefCell<Option<Box<(Sampling, Failed)>>>),
    /// Results are sent to the `grade` command that started this process. `grade` receives each seed's record, but no
    /// events.
    Order(&'static Link),
    /// Results are printed directly, because there is no supervisor. This is the case under libtest and in examples.
    Plain(Box<RefCell<Outcome>>),
}

impl Reporter {
    pub(crate) fn new(settings: &Settings) -> Result<Reporter, String> {
        if settings.supervised {
            return worker::connect().map(Reporter::Order);
        }
        if variables::is_set("LAB_SUPERVISOR") {
            return worker::connect().map(|link| Reporter::Session(link, RefCell::default()));
        }
        terminal::detect(None);
        Ok(Reporter::Plain(Box::default()))
    }

    pub(crate) fn tell(&self, event: Event) {
        match self {
            Reporter::Session(link, _) => link.send(&event),
            Reporter::Order(_) => {}
            Reporter::Plain(outcome) => outcome.borrow_mut().add(event),
        }
    }

    /// Adds the servers' fields to a failure when the scenario has ended, and its record has been kept. A solution's
    /// `Debug` can abort the process, so this does nothing unless `cargo test` supervises it.
    pub(crate) fn sample_at_the_end(&self, sampling: Sampling, failed: Failed) {
        if let Reporter::Session(_, last) = self {
            last.replace(Some(Box::new((sampling, failed))));
        }
    }

    /// Returns `true` if each seed's output needs a heading, because the user may see several seeds' output in a row.
    pub(crate) fn shows_output_of(&self, seeds: u64) -> bool {
        let is_shown = match self {
            Reporter::Session(link, _) => {
                link.job.session.as_ref().is_some_and(|session| !session.is_captured)
            }
            Reporter::Order(_) => false,
            // When a test fails, libtest shows all its captured output, even from the seeds that passed. With many
            // seeds, the headings would bury the failure report, so omit them.
            Reporter::Plain(_) => {
                let is_captured = Arguments::parse(&arguments::words())
                    .is_ok_and(|arguments| arguments.captures());
                !name::is_in_main() && (!is_captured || seeds <= 10 && !worker::is_exclusive())
            }
        };
        is_shown && seeds > 1
    }

    /// Sends a seed's record to the supervisor, if the supervisor is `grade`. If `LAB_RECORDS` names a file, appends
    /// the record to that file.
    pub(crate) fn keep(&self, record: &RunRecord, settings: &Settings) -> Result<(), String> {
        if let Reporter::Order(link) = self {
            let mut answer = Box::new(record.clone());
            answer.cpu_seconds = Some(cpu_since_last_answer().as_secs_f64());
            link.send(&Answer::Record(answer));
        }
        let Some(file) = &settings.records else { return Ok(()) };
        record.append_to(file).map_err(|error| format!("LAB_RECORDS={}: {error}", file.display()))
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        if let Reporter::Session(link, last) = self
            && let Some((sampling, failed)) = last.take().map(|last| *last)
        {
            sampling.complete(failed, link);
        }
        match self {
            Reporter::Plain(outcome) => print(outcome.get_mut()),
            _ => self.tell(Event::Ended),
        }
    }
}

fn cpu_since_last_answer() -> Duration {
    static LAST: Mutex<Duration> = Mutex::new(Duration::ZERO);
    let now = clock::cpu_time();
    now.saturating_sub(mem::replace(&mut LAST.lock(), now))
}

fn print(outcome: &mut Outcome) {
    // libtest has no hook that runs after the last test, so each test prints a running total.
    static SCORES: LazyLock<Mutex<Scores>> = LazyLock::new(Mutex::default);
    let mut scores = SCORES.lock();
    terminal::err(&outcome.lines());
    if let Some(remark) = &outcome.habit {
        terminal::remark(&remark.line, Some("habit"));
    }
    outcome.status = if outcome.passes.is_empty() { Status::Failed } else { Status::Passed };
    let (earned, worth) = worker::points(outcome);
    if let Some(about) = outcome.about.as_ref().filter(|_| worth > 0.0) {
        scores.award(&about.part, earned, worth);
        terminal::err(&scores.so_far(outcome.other_runs.as_deref()));
    }

    let Some(failed) = &outcome.failed else { return };
    let Rendered { evidence, conclusion } = report::of(failed);
    let report = report::paint(&(evidence + &conclusion));
    // If there is a heap limit, labheap may have stopped the stuck task inside a `println!`. That task would still hold
    // the output lock, and libtest would wait for the lock forever. So print the report here and exit the process.
    let is_heap_limited = labrt::budget::heap::held() != 0;
    if failed.record.cause == Some(Cause::StuckTask) && is_heap_limited {
        terminal::err(&(report + &terminal::fit(STUCK_UNDER_LIBTEST)));
        process::exit(101);
    }
    // libtest captures the report, and shows it in the list of failures.
    eprint!("{report}");
}
