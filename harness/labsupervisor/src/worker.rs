//! The worker's end of the connection to its supervisor.
//!
//! The servers under test run in the worker's process, and must not be able to forge messages to the supervisor. Before
//! the first server starts, the worker therefore reads its job and detaches the connection from the standard streams.
//! Child processes do not inherit the connection, and every message includes a secret token from the job.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::mem::DropGuard;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use std::{env, thread};

use labrecord::Order;
use parking_lot::Mutex;
use serde::Serialize;

use crate::arguments::{self, Arguments};
use crate::event::{Event, Job, Request, Session};
use crate::handover::{self, Handover};
use crate::outcome::{Outcome, Status};
use crate::{system, terminal, text};

static LINK: OnceLock<Result<Link, String>> = OnceLock::new();

static IS_EXCLUSIVE: AtomicBool = AtomicBool::new(false);

/// Declares that `labmain` controls this process, and runs one test at a time in it.
pub fn claim_process() {
    IS_EXCLUSIVE.store(true, Relaxed);
}

/// Returns `true` if this process runs only one test at a time. The test may then redirect standard output and standard
/// error, and change the logger.
pub fn is_exclusive() -> bool {
    IS_EXCLUSIVE.load(Relaxed) || session().is_some()
}

static IS_IGNORED: AtomicBool = AtomicBool::new(false);

/// Declares whether the test that `labmain` is about to call is marked `#[ignore]`.
pub fn set_ignored(is_ignored: bool) {
    IS_IGNORED.store(is_ignored, Relaxed);
}

/// Returns `true` if the running test might be marked `#[ignore]`. Under `labmain` the answer is exact. Under libtest,
/// it is `true` whenever the command line has `--ignored` or `--include-ignored`.
pub fn may_be_ignored() -> bool {
    if IS_EXCLUSIVE.load(Relaxed) {
        return IS_IGNORED.load(Relaxed);
    }
    Arguments::parse(&arguments::words())
        .is_ok_and(|options| options.has("ignored") || options.has("include-ignored"))
}

type Scorer = Box<dyn Fn(&Outcome) -> (f64, f64) + Send + Sync>;

static SCORER: OnceLock<Scorer> = OnceLock::new();

/// Sets the function that [`points`] uses to score a test, so that scores follow a course's rubric.
pub fn score_with(scorer: Scorer) {
    SCORER.get_or_init(|| scorer);
}

/// Returns the points earned and the maximum points, for a test that runs without a supervisor.
pub fn points(outcome: &Outcome) -> (f64, f64) {
    if let Some(scorer) = SCORER.get() {
        return scorer(outcome);
    }
    let worth = outcome.about.as_ref().map_or(0.0, |about| about.points.into());
    (if outcome.status == Status::Passed { worth } else { 0.0 }, worth)
}

pub struct Link {
    pub job: Job,
    pub(crate) handover: Option<Handover>,
    answers: Mutex<File>,
    /// The lines that follow the job. Each is the name of a test, or is empty if there are no more.
    next_tests: Mutex<Receiver<String>>,
}

/// Returns this process's connection to its supervisor. The first call reads the job from standard input.
pub fn connect() -> Result<&'static Link, String> {
    let named = |error| format!("LAB_SUPERVISOR=stdin: cannot read the job: {error}");
    LINK.get_or_init(|| Link::open().map_err(named)).as_ref().map_err(Clone::clone)
}

/// Returns the connection, if it has been opened.
pub(crate) fn link() -> Option<&'static Link> {
    LINK.get()?.as_ref().ok()
}

/// Returns the connection and the session, if this process is a worker for `cargo test`.
pub fn session() -> Option<(&'static Link, &'static Session)> {
    let link = link()?;
    Some((link, link.job.session.as_ref()?))
}

impl Link {
    fn open() -> io::Result<Link> {
        let (orders, answers) = system::accept()?;
        let mut orders = BufReader::new(orders);
        let mut line = String::new();
        orders.read_line(&mut line)?;
        let Request { job, handover } = serde_json::from_str(&line)?;
        if let Some(session) = &job.session {
            terminal::adopt(session.columns, Some(session.has_colours));
        }

        let (sender, next_tests) = mpsc::channel();
        thread::Builder::new().name("supervisor".to_owned()).spawn(move || {
            for line in orders.lines().map_while(Result::ok) {
                let _ = sender.send(line);
            }
            // The connection has closed, so the supervisor is gone. The operating system closes the connection even if
            // the supervisor is killed with SIGKILL.
            system::die()
        })?;
        Ok(Link { job, handover, answers: Mutex::new(answers), next_tests: Mutex::new(next_tests) })
    }

    /// Sends a message to the supervisor. Exits the process if the supervisor is gone.
    pub fn send(&self, answer: &impl Serialize) {
        let Ok(json) = serde_json::to_string(answer) else { system::die() };
        self.write(&format!("{} {json}\n", self.job.order.token));
    }

    fn write(&self, message: &str) {
        if self.answers.lock().write_all(message.as_bytes()).is_err() {
            system::die()
        }
    }
}

/// Follows the job's token in the captured output where the previous test's output ends.
pub const NEXT_TEST: &str = "\x0c";

/// Reports that the current test has passed, and waits for the name of another. Returns `None` if the worker should
/// exit instead.
pub fn next_test() -> Option<String> {
    let link = link().filter(|_| handover::begin_test())?;
    link.send(&Event::Idle);
    separate_output();
    eprint!("{NEXT_TEST}");
    link.next_tests.lock().recv().ok().filter(|name| !name.is_empty())
}

/// Shows text to the user immediately. Only the first text with a given key is shown, across all tests.
pub fn say(text: &str, key: Option<&str>) {
    match session() {
        Some((link, session))
            if session.is_captured && key.is_none() && text.len() <= text::BATCH =>
        {
            link.write(&text::frame(&link.job.order.token, text));
        }
        Some((link, session)) if session.is_captured || key.is_some() => {
            link.send(&Event::Said { text: text.to_owned(), key: key.map(str::to_owned) });
        }
        // Printing directly keeps log lines in order with the solution's own output.
        _ => terminal::remark(text, key),
    }
}

/// Makes a worker ignore Ctrl-Z, so that it keeps running while its supervisor is suspended. A test that runs on the
/// wall clock would miss its deadlines if it were suspended.
pub fn ignore_suspensions() {
    if LINK.get().is_some() {
        system::ignore_suspensions();
    }
}

/// Keeps the stacks of this many tasks from counting against a worker's memory limit. The grader's limit is on the address
/// space, and a stack reserves far more of that than it uses.
pub fn make_room_for(tasks: usize) {
    const STACK: u64 = 260 << 10;
    static ROOM: AtomicU64 = AtomicU64::new(0);
    let wanted = tasks as u64 * STACK;
    let more = wanted.saturating_sub(ROOM.fetch_max(wanted, Relaxed));
    if more > 0 && link().is_some() {
        system::widen_address_space(more);
    }
}

/// Shows a progress line on the terminal, until anything else is printed.
pub fn progress(line: &str) {
    match session() {
        Some((link, _)) => link.send(&Event::Progress(line.to_owned())),
        None => terminal::progress(line),
    }
}

/// Reports a test as ignored. Under libtest, which cannot ignore a test that has already started, this only prints a
/// message.
pub fn skip(test: &str, reason: &str) {
    match session() {
        Some((link, _)) => link.send(&Event::Skipped(reason.to_owned())),
        None => terminal::err(&format!("{test}: skipped: {reason}\n")),
    }
}

/// Returns the filters on the user's command line.
pub fn filters() -> Vec<String> {
    match session() {
        Some((_, session)) => session.filters.clone(),
        None => Arguments::parse(&arguments::words()).map_or_default(|own| own.filters),
    }
}

/// Returns how long a task may run before it counts as stuck, if the supervisor has overridden the default.
pub fn patience() -> Option<Duration> {
    env::var(Order::PATIENCE_MS).ok()?.parse().ok().map(Duration::from_millis)
}

/// Prints the job's token to mark the boundary between two runs in the captured output, so that a report can quote only
/// the last run's output.
pub fn separate_output() {
    if let Some((link, _)) = session() {
        mark_output(&link.job.order.token);
    }
}

fn mark_output(mark: &str) {
    if session().is_some_and(|(_, session)| session.is_captured) {
        let _ = io::stdout().flush();
        let _ = io::stderr().write_all(mark.as_bytes());
    }
}

const UNQUOTED_BEGINS: &str = "\0unquoted(";
const UNQUOTED_ENDS: &str = "\0)unquoted";

/// Calls a function whose output a report must not quote, because it is no part of the run. Unlike [`mute`], this keeps
/// the output if the process dies in the function, since the output then says why.
pub fn unquoted<T>(function: impl FnOnce() -> T) -> T {
    mark_output(UNQUOTED_BEGINS);
    let result = function();
    mark_output(UNQUOTED_ENDS);
    result
}

/// Removes the output of each [`unquoted`] function from a worker's output.
pub fn quotable(printed: &str) -> String {
    let pieces = printed.split(UNQUOTED_BEGINS);
    pieces.filter_map(|piece| piece.rsplit(UNQUOTED_ENDS).next()).collect()
}

/// Discards this worker's output until the returned guard is dropped. The runner uses this while it explains a failure,
/// because that takes hundreds of reruns.
pub fn mute() -> Option<impl Drop> {
    if !is_exclusive() {
        return None;
    }
    let copies = (system::copy(&io::stdout()).ok()?, system::copy(&io::stderr()).ok()?);
    let originals = DropGuard::new(copies, |(out, err)| _ = system::set_output(&out, &err));
    let nowhere = File::options().write(true).open(system::NOWHERE).ok()?;
    system::set_output(&nowhere, &nowhere).ok()?;
    Some(originals)
}
