//! A run with a subset of its faults, as a small text file: `LAB_REPLAY=file`.
//!
//! ```text
//! version 1
//! test    raft_3C::figure_8
//! seed    0x5eed
//! fails   two leaders in one term
//! fault   crash 17                # S2, at 3.214 s
//! command all
//! message S1>S2 request 44        # lost, at 3.240 s
//! choice  17 crash                # S2 crashes ..., at 3.241 s
//! ```
//!
//! Lines may be in any order, and `#` begins a comment. Of each kind (`fault`, `command`, `message`), only
//! what is listed happens; `all` stands for all of them. The names are those of [`labtester::choices`]. A
//! `choice` is forced in a run of [`crate::search`] or [`crate::hunt`]. `fails` is the title of the failure when the file was
//! written; a replay does not depend on it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Write as _};
use std::str::FromStr;

use labrecord::Seed;
use labrpc::{MessageId, MessageKind};
use labrt::time::Duration;
use labtester::choices::{Events, Happened, Step, Subset};
use labtester::forced::{Forced, ForcedChoice, Point};
use labtester::text::at;

const VERSION: &str = "1";

/// A run that can be repeated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replay {
    /// The path of the test.
    pub test: String,
    /// The seed of the run.
    pub seed: Seed,
    /// The title of its failure.
    pub fails: String,
    /// The part of the run that is kept.
    pub kept: Subset,
}

impl FromStr for Replay {
    /// A message about the line that is missing or not understood.
    type Err = String;

    fn from_str(lines: &str) -> Result<Replay, String> {
        let nothing = Subset {
            faults: Some(BTreeSet::new()),
            commands: Some(BTreeSet::new()),
            messages: Some(BTreeSet::new()),
            forced: Forced::new(),
        };
        let (test, fails) = (String::new(), String::new());
        let mut replay = Replay { test, seed: Seed(0), fails, kept: nothing };
        let mut keys = BTreeSet::new();
        for (n, line) in (1..).zip(lines.lines()) {
            let line = line.split('#').next().unwrap_or_default().trim();
            if line.is_empty() {
                continue;
            }
            let (key, value) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
            replay.set(key, value.trim()).ok_or_else(|| {
                format!("line {n} is not understood: {line}: {}", what_is_accepted(key))
            })?;
            keys.insert(key);
        }
        match ["version", "test", "seed"].into_iter().find(|key| !keys.contains(key)) {
            Some(key) => Err(format!("there is no line that begins with `{key}`")),
            None => Ok(replay),
        }
    }
}

/// Returns what a line that begins with this key may contain.
fn what_is_accepted(key: &str) -> &'static str {
    match key {
        "version" => "this tester reads version 1",
        "seed" => "a seed is a number, such as 0x5eed",
        "fault" => "a fault is `all`, or a verb and a number, such as `crash 17`",
        "command" => "a command is `all`, or a verb and a number, such as `agree 3`",
        "message" => {
            "a message is `all`, or a link, a kind and a number, such as `S1>S2 request 44`"
        }
        "choice" => "a choice is the number of a point and what happens there, such as `17 lose`",
        _ => "a line begins with version, test, seed, fails, fault, command, message or choice",
    }
}

/// Adds what a line names, or everything for `all`. Returns `None` if it is not understood.
fn add<T: Ord>(selection: &mut Option<BTreeSet<T>>, value: &str, one: Option<T>) -> Option<()> {
    if value == "all" {
        *selection = None;
        return Some(());
    }
    let one = one?;
    if let Some(these) = selection {
        these.insert(one);
    }
    Some(())
}

/// Parses the name of a message: `S1>S2 request 44`.
fn message(text: &str) -> Option<MessageId> {
    let mut words = text.split_whitespace();
    let (from, to) = words.next()?.split_once('>')?;
    let kind = match words.next()? {
        "request" => MessageKind::Request,
        "reply" => MessageKind::Reply,
        _ => return None,
    };
    let number = words.next()?.parse().ok()?;
    let id = MessageId { from: from.to_owned(), to: to.to_owned(), kind, number };
    words.next().is_none().then_some(id)
}

impl Replay {
    /// Reads the value of one line. Returns `None` if it is not understood.
    fn set(&mut self, key: &str, value: &str) -> Option<()> {
        let Replay { test, seed, fails, kept } = self;
        let step = |is_fault| value.parse().ok().filter(|s: &Step| s.verb.is_fault() == is_fault);
        match key {
            "version" if value == VERSION => {}
            "test" => value.clone_into(test),
            "seed" => *seed = value.parse().ok()?,
            "fails" => value.clone_into(fails),
            "fault" => add(&mut kept.faults, value, step(true))?,
            "command" => add(&mut kept.commands, value, step(false))?,
            "message" => add(&mut kept.messages, value, message(value))?,
            "choice" => {
                let ForcedChoice { point, choice } = value.parse().ok()?;
                kept.forced.insert(point, choice);
            }
            _ => return None,
        }
        Some(())
    }

    /// Returns the file with comments: what was observed, how many faults, commands and messages there were
    /// before, and what each of the remaining ones is.
    pub(crate) fn annotated(&self, observed: &str, all: &Happened, left: &Happened) -> String {
        let mut text = format!("# {}\n", self.fails);
        for line in observed.lines() {
            let _ = writeln!(text, "#   {line}");
        }
        let _ = writeln!(
            text,
            "#\n# Of {} faults, {} commands, and {} messages that were lost, late or repeated, these are\n\
             # left. The others do not happen when this run is repeated, with\n\
             #   LAB_REPLAY=FILE cargo test {} -- --exact",
            all.faults.len(),
            all.commands.len(),
            all.messages.len(),
            self.test
        );
        let notes = [notes(&left.faults), notes(&left.commands), notes(&left.messages)].concat();
        text + &self.noted(notes)
    }

    /// Returns the file with a comment on each choice. `points` are those of its run.
    pub(crate) fn with_points(&self, points: &[Point]) -> String {
        let notes = (1..).zip(points).filter_map(|(number, point)| {
            let deviation = ForcedChoice { point: number, choice: point.chosen? };
            Some((deviation.to_string(), format!("{point}, {}", at(point.at))))
        });
        self.noted(notes)
    }

    /// Returns the file with these comments, each on the line that has its name.
    fn noted(&self, notes: impl IntoIterator<Item = (String, String)>) -> String {
        let notes: BTreeMap<String, String> = notes.into_iter().collect();
        let mut text = String::new();
        for line in self.to_string().lines() {
            let name = line.split_once(char::is_whitespace).map_or("", |(_, name)| name.trim());
            let _ = match notes.get(name) {
                Some(note) => writeln!(text, "{line:<34} # {note}"),
                None => writeln!(text, "{line}"),
            };
        }
        text
    }
}

fn notes<T: Display>(events: &Events<T>) -> Vec<(String, String)> {
    let note = |(name, when, what): &(T, Duration, String)| {
        (name.to_string(), format!("{what}, {}", at(*when)))
    };
    events.iter().map(note).collect()
}

/// Writes the file without comments.
impl Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Replay { test, seed, fails, kept } = self;
        write!(f, "version {VERSION}\ntest    {test}\nseed    {seed}\nfails   {fails}\n")?;
        list(f, "fault", kept.faults.as_ref())?;
        list(f, "command", kept.commands.as_ref())?;
        list(f, "message", kept.messages.as_ref())?;
        kept.forced.iter().try_for_each(|(&point, &choice)| {
            writeln!(f, "choice  {}", ForcedChoice { point, choice })
        })
    }
}

fn list<T: Display>(
    f: &mut fmt::Formatter<'_>,
    key: &str,
    selection: Option<&BTreeSet<T>>,
) -> fmt::Result {
    match selection {
        None => writeln!(f, "{key:<7} all"),
        Some(these) => these.iter().try_for_each(|one| writeln!(f, "{key:<7} {one}")),
    }
}
