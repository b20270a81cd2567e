//! Implements `LAB_LOG`, which prints a run's log while it runs, with a column for each server.
//!
//! ```text
//!    0.312044 elect   S0 campaigns in T1
//!    0.312391 vote    |                       S1 votes for S0 in T1
//!    0.313020 test    == S0 leads T1
//! ```
//!
//! Lab code logs with the macros of `tracing` or `log`; the topic is the event's target. Without `LAB_LOG`
//! no subscriber is installed, and no line is formatted.
//!
//! Older guides to these labs recommend the format `<time> <TOPIC> S<n> message`. Lines in that format are recognized
//! too, whether they are printed with `labrt::println!` or with a `tracing` macro. Such a line is shown under the topic
//! and server that it names.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};

use lablog::lines::{self, Forwarding, Line, Lines, Listener};
use lablog::{Columns, Topics};
use labrpc::{NetEvent, NetEventKind};
use labrt::node::Node;
use labrt::sim;
use labsupervisor::{terminal, worker};
use labworld::topic::{FAULT, RPC, TEST};
use labworld::{Measures, World};
use parking_lot::{Mutex, MutexGuard};
use tracing::{Event, Level, Metadata};

use crate::kit::Kit;
use crate::output::artefacts;
use crate::settings::{LogSettings, Settings};

/// A guard held by the run that is being logged. Only one run can log at a time.
pub(crate) struct Turn {
    _forwarding: Option<Forwarding>,
    _guard: MutexGuard<'static, ()>,
}

impl Drop for Turn {
    fn drop(&mut self) {
        STATE.servers.store(0, Ordering::Relaxed);
        *STATE.world.lock() = None;
    }
}

static STATE: LazyLock<State> = LazyLock::new(State::default);

/// The process-wide logging state.
#[derive(Default)]
struct State {
    /// The selected topics and the log's destination. They are set when the first run is logged.
    chosen: OnceLock<Log>,
    turn: Mutex<()>,
    /// The minimum number of server columns for the run being logged, or 0 if no run is being logged.
    servers: AtomicUsize,
    /// The measurements of the run being logged, which include its server count.
    world: Mutex<Option<Arc<Measures>>>,
}

struct Log {
    topics: Topics,
    /// The file to write to; `None` for the terminal.
    file: Option<Mutex<File>>,
    colours: bool,
}

/// Waits until this run may log, installing the subscriber on first use.
///
/// `heading` identifies the run in the log. Returns an error if the log file cannot be opened.
pub(crate) fn begin(log: &LogSettings, heading: &str, servers: usize) -> io::Result<Turn> {
    let guard = STATE.turn.lock();
    if STATE.chosen.get().is_none() {
        let file = log.file.as_ref().map(|path| create(&artefacts::place(path))).transpose()?;
        let colours = file.is_none() && terminal::has_colours();
        let _ = STATE.chosen.set(Log {
            topics: log.topics.clone(),
            file: file.map(Mutex::new),
            colours,
        });
        // Fails only if the lab's code has installed its own subscriber, which then prints instead.
        let _ = tracing::subscriber::set_global_default(Lines(Printer));
    }
    STATE.servers.store(servers, Ordering::Relaxed);
    put(&format!("{HEADING}{heading}\n"));
    // Forwarding `log` records to `tracing` is a process-wide setting, and it can change a run. If other tests share
    // the process, leave forwarding on permanently. Otherwise, another test could run a seed with forwarding on and
    // then rerun the seed with forwarding off.
    if !worker::is_exclusive() {
        lines::forward_log();
    }
    Ok(Turn { _forwarding: Forwarding::begin(), _guard: guard })
}

/// The prefix of each run's heading. Every log file starts with it, which is how an existing log is recognized.
const HEADING: &str = "---- ";

/// Creates the log file, if one is configured, before workers start appending to it.
pub fn prepare(settings: &Settings) -> Result<(), String> {
    let Some(LogSettings { file: Some(file), .. }) = &settings.log else { return Ok(()) };
    let created = create(&artefacts::place(file));
    created.map(drop).map_err(|error| format!("LAB_LOG_FILE={}: {error}", file.display()))
}

/// Creates the log file, or opens it for appending in a worker. Refuses to overwrite a file that is not a log.
fn create(path: &Path) -> io::Result<File> {
    if worker::session().is_some() {
        return File::options().append(true).open(path);
    }
    let mut start = Vec::new();
    if path.is_file() {
        File::open(path)?.take(HEADING.len() as u64).read_to_end(&mut start)?;
    }
    if !HEADING.as_bytes().starts_with(&start) && !path.starts_with("/dev") {
        return Err(io::Error::other(
            "the file exists and is not a log: move it, or choose another path",
        ));
    }
    File::create(path)
}

/// If logging is on, gives each of the world's servers a column. Also logs the network's messages if the RPC topic is
/// selected.
pub(crate) fn watch(world: &World, kit: &'static dyn Kit) {
    let Some(log) = STATE.chosen.get().filter(|_| STATE.servers.load(Ordering::Relaxed) > 0) else {
        return;
    };
    *STATE.world.lock() = Some(Arc::clone(world.measures()));
    if let Some(is_watched) = sim::local::<IsWatched>() {
        is_watched.0.store(true, Ordering::Relaxed);
    }
    if sim::active() && log.topics.may_include(RPC) {
        world.network().show_contents();
        world.network().observe(move |event| message(event, kit));
    }
}

/// A simulation-local flag that is set in the simulation being logged.
#[derive(Default)]
struct IsWatched(AtomicBool);

fn put(text: &str) {
    sim::while_writing(|| {
        let Some(file) = STATE.chosen.get().and_then(|log| log.file.as_ref()) else {
            return print(text);
        };
        let written = file.lock().write_all(text.as_bytes());
        if let Err(error) = written {
            let warning = format!("warning: LAB_LOG_FILE is incomplete: {error}\n");
            worker::say(&warning, Some(&warning));
        }
    });
}

/// Shows text to the user immediately, unlike `eprintln!`, whose output is captured unless the test fails.
pub fn print(text: &str) {
    worker::say(text, None);
}

/// The listener that prints `tracing` events to the log. It accepts events at every level.
struct Printer;

/// The `tracing` target used by `labrt::println!`.
const PRINT: &str = "print";

/// Parses a line in the format used by older guides, `<time> <TOPIC> S<n> message`. Returns the lowercase topic, the
/// server and the message. The time is dropped, because the log prints its own.
pub fn old_style(text: &str) -> Option<(String, usize, &str)> {
    let (time, rest) = text.trim().split_once(char::is_whitespace)?;
    let (topic, rest) = rest.trim_start().split_once(char::is_whitespace)?;
    let (server, message) =
        rest.trim_start().split_once(char::is_whitespace).unwrap_or((rest.trim_start(), ""));
    let server = server.trim_end_matches([':', ',']).strip_prefix('S')?.parse().ok()?;
    let is_time = time.starts_with(|c: char| c.is_ascii_digit())
        && time.chars().all(|c| c.is_ascii_digit() || c == '.');
    let is_topic = (2..=8).contains(&topic.len())
        && topic.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit());
    (is_time && is_topic).then(|| (topic.to_ascii_lowercase(), server, message.trim()))
}

/// Colours lines by topic. A topic has the same colour in every run.
pub fn paint(lines: &str, topic: &str) -> String {
    const COLOURS: [u8; 12] = [36, 33, 35, 32, 34, 96, 93, 95, 92, 94, 91, 37];
    let colour = match topic {
        FAULT => 31,
        TEST => 1,
        RPC => 90,
        _ => {
            let mix = |sum: usize, byte| (sum * 7 + usize::from(byte)) % COLOURS.len();
            COLOURS[topic.bytes().fold(0, mix)]
        }
    };
    let mut painted = String::new();
    for line in lines.lines() {
        let _ = writeln!(painted, "\x1b[{colour}m{line}\x1b[0m");
    }
    painted
}

impl Listener for Printer {
    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        if STATE.servers.load(Ordering::Relaxed) == 0 && worker::is_exclusive() {
            return false;
        }
        let (topic, level) = (metadata.target(), Some(*metadata.level()));
        // An event has no explicit topic if it comes from `labrt::println!`, or if its target is just a module path
        // (the default). Accept such an event for now. Its text may name a topic (see `old_style`), but the text is not
        // available here.
        let may_name_another = topic == PRINT || topic.contains("::");
        may_name_another
            || STATE
                .chosen
                .get()
                .is_some_and(|log| lablog::selects(&log.topics, topic, level, None))
    }

    fn hear(&self, event: &Event<'_>) {
        if !sim::active() {
            return; // skip lines that a server logs only because the harness is inspecting it
        }
        // The tester also starts copies of servers in separate simulations, which have their own clocks. Skip those.
        if sim::local::<IsWatched>().is_none_or(|watched| !watched.0.load(Ordering::Relaxed)) {
            return;
        }
        let text = Line::of(event);
        if let Some((topic, server, message)) = old_style(&text) {
            line(&topic, None, &format!("S{server}"), &[], message);
        } else {
            let level = Some(*event.metadata().level());
            line(lines::topic(event), level, &Node::current().name(), &[], &text);
        }
    }
}

/// Prints a network event in the column of the server where it happened.
fn message(event: &NetEvent<'_>, kit: &dyn Kit) {
    let contents = |event| contents(event, kit);
    let NetEvent { call, from, to, .. } = *event;
    let method = event.method.rsplit('.').next().unwrap_or_default();
    let request = format!("{method} #{call} to {to}");
    let reply = format!("reply #{call} from {to}");
    let (node, text) = match event.kind {
        NetEventKind::RequestSent => (from, format!("{request}: {}", contents(event))),
        NetEventKind::RequestDelivered => {
            (to, format!("{method} #{call} from {from}: {}", contents(event)))
        }
        NetEventKind::RequestLost => (from, format!("{request} is lost")),
        NetEventKind::RequestDuplicated => (from, format!("{request} will arrive twice")),
        NetEventKind::RequestLate => (from, format!("{request} will arrive late")),
        NetEventKind::ReplySent => (to, format!("reply #{call} to {from}: {}", contents(event))),
        NetEventKind::ReplyDelivered => (from, format!("{reply}: {}", contents(event))),
        NetEventKind::ReplyLost => (to, format!("reply #{call} to {from} is lost")),
        NetEventKind::ReplyLate => (to, format!("reply #{call} to {from} will arrive late")),
        NetEventKind::ReplyDiscarded => (from, format!("{reply} is discarded")),
        NetEventKind::NoPath => (from, format!("{request} or its reply: no path")),
        NetEventKind::CutOff => (from, format!("{request} is cut off")),
        other => (from, format!("{request}: {other}")),
    };
    line(RPC, None, node, &[from, to], &text);
}

/// Returns a message's contents for the log. If `kit` recognizes the message, returns the kit's protocol-specific
/// summary. Otherwise, returns the start of the raw contents.
fn contents(event: &NetEvent<'_>, kit: &dyn Kit) -> String {
    const SHOWN: usize = 80;
    let text = event.content.unwrap_or_default();
    if let Some(summary) = kit.summary(text) {
        return summary;
    }
    labrecord::words::clip(&shorten_numbers(text), SHOWN)
}

/// Truncates long numbers, such as random client IDs. The first few digits are enough to tell them apart.
fn shorten_numbers(text: &str) -> String {
    const DIGITS: usize = 6;
    let mut digits = 0;
    let mut short = String::new();
    for c in text.chars() {
        digits = if c.is_ascii_digit() { digits + 1 } else { 0 };
        match digits {
            0..=DIGITS => short.push(c),
            n if n == DIGITS + 1 => short.push('~'),
            _ => {}
        }
    }
    short
}

/// Prints a line in `node`'s column, if the log filter selects this topic for `node` or any of `others`.
fn line(topic: &str, level: Option<Level>, node: &str, others: &[&str], text: &str) {
    let servers = STATE.servers.load(Ordering::Relaxed);
    let Some(log) = STATE.chosen.get().filter(|_| servers > 0) else { return };
    let nodes: Vec<&str> = others.iter().copied().chain([node]).collect();
    if !lablog::selects(&log.topics, topic, level, Some(&nodes)) {
        return;
    }
    let chosen = std::env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
    let started =
        STATE.world.lock().as_ref().map_or(0, |measures| measures.servers.load(Ordering::Relaxed));
    let columns = Columns {
        servers: servers.max(started),
        width: chosen.or(terminal::columns()).unwrap_or(120),
    };
    let lines = columns.lay_out(sim::elapsed(), topic, node, text);
    put(&if log.colours { paint(&lines, topic) } else { lines });
}
