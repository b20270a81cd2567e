//! A worker's end of the connection to its supervisor.
//!
//! The servers under test run in the same process, and must not answer in the tester's place. So the order is read, and
//! the connection removed from the standard streams, before the first server starts; it is not passed on to other
//! programs; and each answer contains the order's token.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use std::{env, thread};

use labrecord::Order;
use parking_lot::Mutex;
use serde::Serialize;

use crate::arguments::{self, Arguments};
use crate::event::{Event, Job, Session};
use crate::outcome::{Outcome, Status};
use crate::{system, terminal};

static LINK: OnceLock<Result<Link, String>> = OnceLock::new();

static IS_EXCLUSIVE: AtomicBool = AtomicBool::new(false);

/// Declares that `labmain` runs this process, one test at a time.
pub fn claim_process() {
    IS_EXCLUSIVE.store(true, Relaxed);
}

/// Returns `true` if no other test runs in this process, so that this one may change its streams and its logger.
pub fn is_exclusive() -> bool {
    IS_EXCLUSIVE.load(Relaxed) || session().is_some()
}

static IS_IGNORED: AtomicBool = AtomicBool::new(false);

/// Declares whether the test that `labmain` is about to call is marked `#[ignore]`.
pub fn set_ignored(is_ignored: bool) {
    IS_IGNORED.store(is_ignored, Relaxed);
}

/// Returns `true` if the running test may be marked `#[ignore]`. Under libtest, only the options give that away.
pub fn may_be_ignored() -> bool {
    if IS_EXCLUSIVE.load(Relaxed) {
        return IS_IGNORED.load(Relaxed);
    }
    Arguments::parse(&arguments::words())
        .is_ok_and(|options| options.has("ignored") || options.has("include-ignored"))
}

type Scorer = Box<dyn Fn(&Outcome) -> (f64, f64) + Send + Sync>;

static SCORER: OnceLock<Scorer> = OnceLock::new();

/// Makes [`points`] follow a course's rubric.
pub fn score_with(scorer: Scorer) {
    SCORER.get_or_init(|| scorer);
}

/// Returns the points that a test without a supervisor has earned, and those that it is worth.
pub fn points(outcome: &Outcome) -> (f64, f64) {
    if let Some(scorer) = SCORER.get() {
        return scorer(outcome);
    }
    let worth = outcome.about.as_ref().map_or(0.0, |about| about.points.into());
    (if outcome.status == Status::Passed { worth } else { 0.0 }, worth)
}

pub struct Link {
    pub job: Job,
    answers: Mutex<File>,
}

/// Returns the connection of this process. The first call reads the job from standard input.
pub fn connect() -> Result<&'static Link, String> {
    let named = |error| format!("LAB_SUPERVISOR=stdin: cannot read the job: {error}");
    LINK.get_or_init(|| Link::open().map_err(named)).as_ref().map_err(Clone::clone)
}

/// Returns the connection and the session, if this process works for `cargo test`.
pub fn session() -> Option<(&'static Link, &'static Session)> {
    let link = LINK.get()?.as_ref().ok()?;
    Some((link, link.job.session.as_ref()?))
}

impl Link {
    fn open() -> io::Result<Link> {
        let (orders, answers) = system::accept()?;
        let mut orders = BufReader::new(orders);
        let mut line = String::new();
        orders.read_line(&mut line)?;
        let job: Job = serde_json::from_str(&line)?;
        if let Some(session) = &job.session {
            terminal::adopt(session.columns, Some(session.has_colours));
        }

        // The system closes the other end however the supervisor ends, even by SIGKILL.
        thread::Builder::new().name("supervisor".to_owned()).spawn(move || {
            let _ = io::copy(&mut orders, &mut io::sink());
            system::die()
        })?;
        Ok(Link { job, answers: Mutex::new(answers) })
    }

    /// Sends an answer, or ends the process if nobody listens any more.
    pub fn send(&self, answer: &impl Serialize) {
        let send = || {
            let line = format!("{} {}\n", self.job.order.token, serde_json::to_string(answer)?);
            self.answers.lock().write_all(line.as_bytes())
        };
        if send().is_err() {
            system::die()
        }
    }
}

/// Shows text to the user immediately. Of the texts with one key, only the first is shown, from whichever test.
pub fn say(text: &str, key: Option<&str>) {
    match session() {
        Some((link, session)) if session.is_captured || key.is_some() => {
            link.send(&Event::Said { text: text.to_owned(), key: key.map(str::to_owned) });
        }
        // This keeps log lines in order with the solution's own output.
        _ => terminal::remark(text, key),
    }
}

/// Keeps a worker running while its supervisor is suspended. A test on the wall clock would miss its deadlines otherwise.
pub fn ignore_suspensions() {
    if LINK.get().is_some() {
        system::ignore_suspensions();
    }
}

/// Shows a line on the terminal until anything else is printed.
pub fn progress(line: &str) {
    match session() {
        Some((link, _)) => link.send(&Event::Progress(line.to_owned())),
        None => terminal::progress(line),
    }
}

/// Reports a test as ignored. libtest cannot do that once a test has begun, so there it only gets a line.
pub fn skip(test: &str, reason: &str) {
    match session() {
        Some((link, _)) => link.send(&Event::Skipped(reason.to_owned())),
        None => terminal::err(&format!("{test}: skipped: {reason}\n")),
    }
}

/// Returns the filters that the user has typed.
pub fn filters() -> Vec<String> {
    match session() {
        Some((_, session)) => session.filters.clone(),
        None => Arguments::parse(&arguments::words()).map(|own| own.filters).unwrap_or_default(),
    }
}

/// Returns how long a task may compute, if the supervisor has set a limit of its own.
pub fn patience() -> Option<Duration> {
    env::var(Order::PATIENCE_MS).ok()?.parse().ok().map(Duration::from_millis)
}

/// Prints the token between two runs, so that a report can quote only the last one.
pub fn separate_output() {
    if let Some((link, Session { is_captured: true, .. })) = session() {
        let _ = io::stdout().flush();
        let _ = io::stderr().write_all(link.job.order.token.as_bytes());
    }
}

/// Discards what a worker prints until the result is dropped. An explanation repeats its run hundreds of times.
pub fn mute() -> Option<impl Drop> {
    struct Originals {
        stdout: File,
        stderr: File,
    }

    impl Drop for Originals {
        fn drop(&mut self) {
            let _ = system::set_output(&self.stdout, &self.stderr);
        }
    }

    if !is_exclusive() {
        return None;
    }
    let stdout = system::copy(&io::stdout()).ok()?;
    let originals = Originals { stdout, stderr: system::copy(&io::stderr()).ok()? };
    let nowhere = File::options().write(true).open(system::NOWHERE).ok()?;
    system::set_output(&nowhere, &nowhere).ok()?;
    Some(originals)
}
