//! Replay files (`LAB_REPLAY=file`): small text files that describe a run with only a subset of its faults.
//!
//! ```text
//! version 2
//! test    raft_3C::figure_8
//! seed    0x5eed
//! fails   two leaders in one term
//! fault   crash 17                # S2, at 3.214 s
//! command all
//! message S1>S2 request 44        # lost, at 3.240 s
//! choice  17 crash                # S2 crashes ..., at 3.241 s
//! ```
//!
//! Lines may be in any order, and `#` starts a comment. For each kind (`fault`, `command`, `message`), only the listed
//! events happen, and `all` enables every event of that kind. The names come from [`labworld::choices`]. A `choice`
//! line forces a choice in a run of [`crate::search`] or [`crate::hunt`]. `fails` is the failure's title at the time
//! the file was written. The `fails` line and the comments do not affect the run, but a replay prints a warning if the
//! run does not match them.
//!
//! Files are written with the lowest version that can describe their run:
//!
//! - Version 1 has no names for faults that the scenario injects itself, such as `resend 3` or `pause-client 1`, so a
//!   replay injects all of them.
//! - Version 2 names those faults too.
//! - Version 3 adds the disk fault `fault torn-size 1`, and `fault short-wait 4`, which cuts the scenario's fourth long
//!   wait to a tenth of its length.
//! - Version 4 adds stalls, such as `fault preempt 12`. The run of an earlier version has none, even with `fault all`.
//! - Version 5 has more points at which a task can stall, so `preempt 12` is a different stall than in version 4.
//! - Version 6 has those of them that are in calls that can switch tasks anyway.
//! - Version 7 is written for every `raftlab::test::scenario`. Its run has the test's own stall points if the file lists
//!   a stall, and no stalls otherwise. In the run of an earlier version, `crash_at_saves` crashes a server only after a
//!   save, and directories behave as on ext4 unless the scenario calls `require_directory_syncs`.
//! - Version 8 replaces it. A clock keeps its rate across a restart, and drifts only if the file lists that, as in
//!   `fault drift 1`.

mod fit;
mod former_names;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Write as _};
use std::str::FromStr;

use labrecord::{Seed, excerpt};
use labrpc::{MessageId, MessageKind};
use labrt::sim::StallPoints;
use labrt::time::Duration;
use labworld::choices::{Events, Happened, Step, Subset, Verb};
use labworld::forced::{Forced, ForcedChoice, Point};
use labworld::report::{Failure, Verdict};
use labworld::text::at;

pub(crate) use self::fit::Review;
use crate::run::{RunOptions, TestCase};
use crate::settings::Settings;

/// The maximum length in bytes of a line in a replay file, excluding its comment. Warnings quote these lines, so the
/// limit keeps the warnings short.
const MAX_LINE: usize = 1000;

/// The contents of a replay file: everything needed to reproduce a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replay {
    /// The path of the test.
    pub test: String,
    /// The seed of the run.
    pub seed: Seed,
    /// The title of the failure that the file reproduces; empty if the file has no `fails` line.
    pub fails: String,
    /// The faults, commands and messages to keep, and the choices to force.
    pub kept: Subset,
    /// The points at which a task can stall, which the file's version decides. `None` if the run has no stalls, or if
    /// the replay is strict, and the test decides.
    stall_points: Option<StallPoints>,
    /// `true` if the run has the library's [stricter defaults](crate::Test::strict).
    is_strict: bool,
    /// `true` if a clock keeps its rate across a restart.
    keeps_clocks: bool,
}

impl FromStr for Replay {
    /// A message that identifies the missing or invalid line.
    type Err = String;

    fn from_str(text: &str) -> Result<Replay, String> {
        let nothing = Subset {
            faults: Some(BTreeSet::new()),
            commands: Some(BTreeSet::new()),
            messages: Some(BTreeSet::new()),
            forced: Forced::new(),
        };
        let (test, fails) = (String::new(), String::new());
        let mut replay = Replay {
            test,
            seed: Seed(0),
            fails,
            kept: nothing,
            stall_points: None,
            is_strict: false,
            keeps_clocks: false,
        };
        let mut values = BTreeMap::new();
        for Line { number, text, key, value, .. } in lines(text) {
            if text.len() > MAX_LINE {
                return Err(format!(
                    "line {number} is longer than {MAX_LINE} bytes: {}",
                    excerpt(text)
                ));
            }
            replay.set(&key, &value).ok_or_else(|| {
                let text = excerpt(text);
                format!("cannot parse line {number}: {text}: {}", what_is_accepted(&key))
            })?;
            if let Some(first) = values.insert(key.clone(), value.clone())
                && first != value
                && ["test", "seed"].contains(&key.as_str())
            {
                let first = excerpt(&first);
                return Err(format!(
                    "line {number} has a second {key}, after {first}: a replay file describes \
                     only one run"
                ));
            }
        }
        match ["version", "test", "seed"].into_iter().find(|key| !values.contains_key(*key)) {
            Some(key) => Err(format!("missing `{key}` line")),
            None => Ok(replay),
        }
    }
}

/// Returns `true` if `failure` indicates a bug even when the scenario's waits have been shortened. A correct server can
/// never fail in this way, no matter how little time it is given.
pub(crate) fn holds_at_any_pace(failure: &Failure) -> bool {
    failure.always
        && matches!(failure.verdict, Verdict::Safety | Verdict::Panic | Verdict::Deadlock)
}

/// A line of a replay file that is neither blank nor only a comment.
struct Line<'a> {
    /// The line number, starting at 1.
    number: usize,
    /// The line as it was written, without its comment.
    text: &'a str,
    /// The line's first word, in lower case.
    key: String,
    /// The words after the key, separated by single spaces.
    value: String,
    comment: &'a str,
}

fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    (1..).zip(text.trim_start_matches('\u{feff}').lines()).filter_map(|(number, line)| {
        let (text, comment) = line.split_once('#').unwrap_or((line, ""));
        let mut words = text.split_whitespace();
        let key = words.next()?.to_lowercase();
        let mut value = words.take(MAX_LINE).collect::<Vec<_>>().join(" ");
        // Case matters only in test names, node names and titles.
        if ["fault", "command", "choice"].contains(&key.as_str())
            || value.eq_ignore_ascii_case("all")
        {
            value.make_ascii_lowercase();
        }
        Some(Line { number, text: text.trim(), key, value, comment: comment.trim() })
    })
}

impl Line<'_> {
    /// Returns the canonical name of the event on this line, or `None` if the line does not name a single event.
    fn event(&self) -> Option<String> {
        Some(match self.key.as_str() {
            "fault" | "command" => {
                // A `short-wait` fault only shortens one of the scenario's waits. Runs do not record it as an event.
                self.value
                    .parse::<Step>()
                    .ok()
                    .filter(|step| step.verb != Verb::ShortWait)?
                    .to_string()
            }
            "message" => message(&self.value)?.to_string(),
            "choice" => self.value.parse::<ForcedChoice>().ok()?.to_string(),
            _ => return None,
        })
    }
}

/// Describes the valid values for a key, for use in error messages.
fn what_is_accepted(key: &str) -> &'static str {
    match key {
        "version" => "this tester supports versions 1 to 8",
        "seed" => "expected a number, such as 0x5eed",
        "fault" => "expected `all`, or a verb and a number, such as `crash 17`",
        "command" => "expected `all`, or a verb and a number, such as `agree 3`",
        "message" => "expected `all`, or a link, a kind and a number, such as `S1>S2 request 44`",
        "choice" => "expected a choice point's number and its outcome, such as `17 lose`",
        _ => "expected version, test, seed, fails, fault, command, message or choice",
    }
}

/// Updates `selection` with one line's `value`. The value `all` selects everything. For any other value, `one` is the
/// parsed item to add. Returns `None` if the value is invalid.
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

/// Parses a message name, such as `S1>S2 request 44`.
fn message(text: &str) -> Option<MessageId> {
    let (from, rest) = text.split_once('>')?;
    let from = Some(from.trim()).filter(|from| !from.is_empty())?;
    let mut words = rest.split_whitespace();
    let to = words.next()?;
    let kind = match words.next()?.to_lowercase().as_str() {
        "request" => MessageKind::Request,
        "reply" => MessageKind::Reply,
        _ => return None,
    };
    let number = words.next()?.parse().ok()?;
    let id = MessageId { from: from.to_owned(), to: to.to_owned(), kind, number };
    words.next().is_none().then_some(id)
}

impl Replay {
    /// The maximum size of a replay file, in MiB. Most are a few KiB.
    pub(crate) const MAX_MIB: usize = 16;

    /// Returns the replay of a run that has failed with these options.
    pub(crate) fn of(
        case: &TestCase,
        seed: Seed,
        options: &RunOptions,
        failure: &Failure,
    ) -> Replay {
        let mut replay = Replay {
            test: case.name.clone(),
            seed,
            fails: failure.title.clone(),
            kept: options.kept.clone(),
            stall_points: None,
            is_strict: case.test.make_strict.is_some(),
            keeps_clocks: case.test.make_strict.is_some(),
        };
        if !replay.is_strict && replay.lists(Verb::Preempt) {
            replay.stall_points = Some(case.stall_points(options));
        }
        replay
    }

    /// Returns the options that replay this file.
    pub(crate) fn options(&self, settings: &Settings) -> RunOptions {
        RunOptions {
            kept: self.kept.clone(),
            may_stall: self.stall_points.is_some() || self.is_strict && self.lists(Verb::Preempt),
            stall_points: self.stall_points,
            may_be_strict: self.is_strict,
            may_keep_clocks: self.keeps_clocks,
            ..RunOptions::usual(settings)
        }
    }

    fn lists(&self, verb: Verb) -> bool {
        self.kept.faults.iter().flatten().any(|step| step.verb == verb)
    }

    /// Applies one line of the file. Returns `None` if it is invalid.
    fn set(&mut self, key: &str, value: &str) -> Option<()> {
        let Replay { test, seed, fails, kept, stall_points, is_strict, keeps_clocks } = self;
        let step = |is_fault| value.parse().ok().filter(|s: &Step| s.verb.is_fault() == is_fault);
        match key {
            "version" if value == "1" => {
                add(&mut kept.faults, value, Some(Step::ALL_SCENARIO_FAULTS))?;
            }
            "version" if value == "2" || value == "3" => {}
            "version" if value == "7" => *is_strict = true,
            "version" if value == "8" => (*is_strict, *keeps_clocks) = (true, true),
            "version" => {
                let points = match value {
                    "4" => StallPoints::Preemptions,
                    "5" => StallPoints::Everywhere,
                    "6" => StallPoints::BothSides,
                    _ => return None,
                };
                *stall_points = Some(points).max(*stall_points);
            }
            "test" => former_names::current_test_name(value).clone_into(test),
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

    /// Formats the replay file with explanatory comments.
    ///
    /// `all` holds the original run's events, and `left` holds the events that remain after shrinking. The header
    /// describes the failure, and counts the original faults, commands and messages. Each remaining event gets a
    /// description on its line.
    pub(crate) fn annotated(&self, observed: &str, all: &Happened, left: &Happened) -> String {
        let mut text = format!("# {}\n", self.fails);
        for line in observed.lines() {
            let _ = writeln!(text, "#   {line}");
        }
        let _ = writeln!(
            text,
            "#\n# The original run had {} faults, {} commands, and {} lost, late or duplicated \
             messages.\n# Only those listed here happen in a replay. To reproduce the failure, \
             run:\n#   LAB_REPLAY=FILE cargo test {} -- --exact",
            all.faults.len(),
            all.commands.len(),
            all.messages.len(),
            self.test
        );
        let notes = [notes(&left.faults), notes(&left.commands), notes(&left.messages)].concat();
        text + &self.noted(notes)
    }

    /// Formats the replay file with a comment on each forced choice. `points` describes the moments in the run at which
    /// a choice could be forced.
    pub(crate) fn with_points(&self, points: &[Point]) -> String {
        self.noted(choice_notes(points))
    }

    /// Formats the file, appending each note to the line with the matching event name.
    fn noted(&self, notes: impl IntoIterator<Item = (String, String)>) -> String {
        let notes: BTreeMap<String, String> = notes.into_iter().collect();
        let Replay { test, seed, fails, kept, stall_points, is_strict, keeps_clocks } = self;
        let mut faults = kept.faults.clone();
        let has_all_scenario_faults =
            faults.as_mut().is_none_or(|faults| faults.remove(&Step::ALL_SCENARIO_FAULTS));
        let needs_version_3 = self.lists(Verb::ShortWait) || self.lists(Verb::TornSize);
        let version = match stall_points {
            _ if *keeps_clocks => 8,
            _ if *is_strict => 7,
            Some(StallPoints::BothSides) => 6,
            Some(StallPoints::Everywhere) => 5,
            Some(StallPoints::Preemptions) => 4,
            None if has_all_scenario_faults => 1,
            None if needs_version_3 => 3,
            None => 2,
        };
        let mut text =
            format!("version {version}\ntest    {test}\nseed    {seed}\nfails   {fails}\n");
        let choices = kept.forced.iter().map(|(&point, &choice)| ForcedChoice { point, choice });
        for (key, names) in [
            ("fault", names(faults.as_ref())),
            ("command", names(kept.commands.as_ref())),
            ("message", names(kept.messages.as_ref())),
            ("choice", choices.map(|choice| choice.to_string()).collect()),
        ] {
            for name in names {
                let _ = match notes.get(&name) {
                    Some(note) => writeln!(text, "{key:<7} {name:<26} # {note}"),
                    None => writeln!(text, "{key:<7} {name}"),
                };
            }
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

fn choice_notes(points: &[Point]) -> Vec<(String, String)> {
    let note = |(number, point): (u32, &Point)| {
        let choice = ForcedChoice { point: number, choice: point.chosen? };
        Some((choice.to_string(), format!("{point}, {}", at(point.at))))
    };
    (1..).zip(points).filter_map(note).collect()
}

/// Writes the file without comments.
impl Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.noted([]))
    }
}

/// Returns the names of the selected events, or `all`.
fn names<T: Display>(selection: Option<&BTreeSet<T>>) -> Vec<String> {
    selection
        .map_or_else(|| vec!["all".to_owned()], |these| these.iter().map(T::to_string).collect())
}

#[cfg(test)]
mod tests {
    use labworld::choices::Choices;

    use super::*;

    #[test]
    fn only_version_2_omits_scenario_faults() {
        for (version, listed, resent) in
            [(1, "hold-back 1", [true, true]), (2, "resend 2", [false, true])]
        {
            let text =
                format!("version {version}\ntest    t\nseed    0x1\nfails   f\nfault   {listed}\n");
            let replay: Replay = text.parse().unwrap();
            assert_eq!(replay.to_string(), text);

            let choices = Choices::new(replay.kept, false);
            assert_eq!([(); 2].map(|()| choices.fault(Verb::Resend, String::new)), resent);
            assert_eq!(choices.fault(Verb::HoldBack, String::new), version == 1);
        }
    }

    #[test]
    fn an_error_quotes_little_of_a_long_line() {
        for (length, why) in [(900, "cannot parse line"), (100_000, "is longer than 1000 bytes")] {
            let error = format!("seed {}", "x".repeat(length)).parse::<Replay>().unwrap_err();
            assert!(error.contains(why) && error.len() < 400, "{error}");
        }
    }
}
