//! Supervises a worker: sends it the order, checks and collects its answers, and enforces limits.

mod output;

use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::Duration;

use serde::de::DeserializeOwned;

use self::output::Output;
use crate::clock::Stopwatch;
use crate::event::Job;
use crate::system;
pub use crate::system::is_debugged;

/// How often to check a process that sends nothing.
const POLL: Duration = Duration::from_millis(20);

/// How often to check a process that has closed its streams, which usually means that it is about to end.
const CLOSED_POLL: Duration = Duration::from_micros(500);

/// How long to wait for the streams of a process that has ended. One that it has started may keep them open.
const LINGER: Duration = Duration::from_secs(5);

/// The maximum length of an answer, in bytes. Reports are long if there are many tasks.
const LONGEST_LINE: u64 = 1 << 20;

/// When the supervisor kills a process. The grader's sandbox adds limits that the operating system enforces.
#[derive(Debug, Clone, Copy)]
pub struct Limits<'a> {
    pub wall: Duration,
    /// How many bytes are kept of the end of the output. With 0, it goes to the user in a session, and otherwise where
    /// the command says.
    pub print: u64,
    pub stop: &'a AtomicBool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum End {
    /// It ended by itself. The status is only shown, and does not affect the grade.
    Ended(ExitStatus),
    OutOfTime,
    /// Never happens, since output has no limit.
    TooMuchPrinted,
    /// It sent something that the tester does not send.
    Forged(String),
    Stopped,
}

impl End {
    /// Returns `true` if the process was killed by a signal that neither its own code nor a limit causes.
    pub fn is_from_outside(&self) -> bool {
        matches!(self.signal(), Some("SIGKILL" | "SIGTERM" | "SIGINT" | "SIGHUP"))
    }

    /// Returns `true` if the process was stopped at the limit on wall time or CPU time.
    pub fn is_timeout(&self) -> bool {
        *self == End::OutOfTime || self.signal() == Some("SIGXCPU")
    }

    fn signal(&self) -> Option<&'static str> {
        if let End::Ended(status) = self { system::signal(*status) } else { None }
    }

    /// Describes the end in a few words, without numbers that differ between runs.
    pub fn words(&self, limits: &Limits) -> String {
        match self {
            End::Ended(status) => match (status.code(), self.signal()) {
                (Some(code), _) => format!("the process exited with status {code}"),
                (None, Some(signal)) => format!("the process was killed by {signal}"),
                (None, None) => "the process ended".to_owned(),
            },
            End::OutOfTime => format!("more than {} s of wall time", limits.wall.as_secs()),
            End::TooMuchPrinted => format!("more than {} bytes of output", limits.print),
            End::Forged(what) => format!("forged: {what}"),
            End::Stopped => "stopped".to_owned(),
        }
    }
}

/// A process that runs tests. It is killed when this is dropped, and ends by itself if its supervisor dies.
pub struct Worker<'a> {
    process: Process,
    /// The worker watches the other end of this.
    _orders: Box<dyn io::Write>,
    token: String,
    /// Is disconnected once the answers and the output are both read to their ends.
    lines: mpsc::Receiver<Vec<u8>>,
    output: Output,
    time_left: Duration,
    stop: &'a AtomicBool,
}

impl<'a> Worker<'a> {
    /// Starts these tests. `command` runs their program, directly or in a sandbox.
    pub fn start(
        mut command: Command,
        tests: &[String],
        job: &Job,
        limits: &Limits<'a>,
    ) -> io::Result<Worker<'a>> {
        command.args(["--exact", "--test-threads=1", "--nocapture"]).args(tests);
        let (sender, lines) = mpsc::sync_channel(16);
        let output = Output::default();
        if limits.print > 0 {
            let kept = usize::try_from(limits.print).unwrap_or(usize::MAX);
            output.capture(&mut command, kept, &sender)?;
        } else if job.session.is_some() {
            output.relay(&mut command, &sender)?;
        }
        let (mut orders, answers) = system::connect(&mut command)?;
        let process = Process(system::spawn(&mut command)?);
        // Closes our copies of its streams, so that we notice when it closes them.
        drop(command);
        thread::Builder::new().spawn(move || forward_lines(answers, &sender))?;

        // If the process has ended already, `receive` says how.
        let _ = orders.write_all(format!("{}\n", serde_json::to_string(job)?).as_bytes());
        Ok(Worker {
            process,
            _orders: Box::new(orders),
            token: job.order.token.clone(),
            lines,
            output,
            time_left: limits.wall,
            stop: limits.stop,
        })
    }

    /// Replaces the limit on wall time with one that counts from now.
    pub fn allow(&mut self, time: Duration) {
        self.time_left = time;
    }

    /// Waits for the next answer. The error says why there is none.
    pub fn receive<T: DeserializeOwned>(&mut self) -> Result<T, End> {
        loop {
            if self.stop.load(Ordering::Relaxed) {
                return Err(End::Stopped);
            }
            let status = self.process.0.try_wait().ok().flatten();
            if status.is_some() {
                self.time_left = self.time_left.min(LINGER);
            }

            let waiting = Stopwatch::start();
            let received = self.lines.recv_timeout(POLL);
            if received == Err(RecvTimeoutError::Disconnected) {
                match status {
                    Some(status) => return Err(End::Ended(status)),
                    None => thread::sleep(CLOSED_POLL),
                }
            }
            if !self.output.is_waiting_for_reader() {
                self.time_left = self.time_left.saturating_sub(waiting.elapsed());
            }

            match received {
                // On Windows, libtest's first lines arrive among the answers.
                Ok(line) if cfg!(windows) && !line.starts_with(self.token.as_bytes()) => {}
                Ok(line) => return self.parse(&line),
                Err(_) if self.time_left.is_zero() => {
                    return Err(status.map_or(End::OutOfTime, End::Ended));
                }
                Err(_) => {}
            }
        }
    }

    fn parse<T: DeserializeOwned>(&self, line: &[u8]) -> Result<T, End> {
        if !line.ends_with(b"\n") {
            return Err(End::Forged("a line that does not end".to_owned()));
        }
        let json = line.strip_prefix(self.token.as_bytes());
        let answer = json.and_then(|json| serde_json::from_slice(json).ok());
        answer.ok_or_else(|| End::Forged("a line that is not from the tester".to_owned()))
    }

    /// Ends the process, and returns the end of its output.
    pub fn finish(self) -> String {
        drop(self.process);
        self.output.captured()
    }
}

/// Sends each line, or the beginning of one that is too long. A line that the death of its process has cut off is lost.
fn forward_lines(answers: impl Read, sender: &SyncSender<Vec<u8>>) {
    let mut answers = BufReader::new(answers);
    loop {
        let mut line = Vec::new();
        let _ = answers.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line);
        let is_cut_off = !line.ends_with(b"\n") && (line.len() as u64) < LONGEST_LINE;
        if is_cut_off || sender.send(line).is_err() {
            return;
        }
    }
}

/// Runs a process that takes no order, until it ends or has to be killed.
pub fn run(mut command: Command, limits: &Limits) -> io::Result<End> {
    let mut process = Process(system::spawn(command.stdin(Stdio::null()))?);
    let began = Stopwatch::start();
    loop {
        match process.0.try_wait()? {
            Some(status) => return Ok(End::Ended(status)),
            None if began.elapsed() >= limits.wall => return Ok(End::OutOfTime),
            None if limits.stop.load(Ordering::Relaxed) => return Ok(End::Stopped),
            None => thread::sleep(POLL),
        }
    }
}

/// Like [`run`], but also returns the end of the output.
pub fn run_captured(mut command: Command, limits: &Limits) -> io::Result<(End, String)> {
    let (reading, finished) = mpsc::sync_channel(0);
    let output = Output::default();
    output.capture(&mut command, usize::try_from(limits.print).unwrap_or(usize::MAX), &reading)?;
    drop(reading);
    let end = run(command, limits)?;
    let _ = finished.recv_timeout(LINGER);
    Ok((end, output.captured()))
}

/// Returns a flag that Ctrl-C or SIGTERM sets. A second signal ends this process immediately.
pub fn stop_at_signals() -> io::Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
        signal_hook::flag::register_conditional_shutdown(signal, 130, Arc::clone(&stop))?;
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    Ok(stop)
}

/// Sets such a flag after this time, if there is one.
pub fn stop_after(time: Option<Duration>, stop: &Arc<AtomicBool>) {
    let (Some(time), stop) = (time, Arc::clone(stop)) else { return };
    thread::spawn(move || {
        thread::sleep(time);
        stop.store(true, Ordering::Relaxed);
    });
}

/// A running process. It is killed with its children when this is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        system::kill(&mut self.0);
        let _ = self.0.wait();
    }
}
