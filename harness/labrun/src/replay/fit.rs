//! Checks whether a replayed run still matches its replay file.
//!
//! A replay file names each event by its position in the scenario, as in `crash 17`. After the scenario or the servers
//! change, that name may refer to a different crash, or to none. The run then passes or fails for unrelated reasons,
//! and says nothing about the original failure. The file's comments record the time and the servers of each event, so
//! comparing them with the run reveals such a mismatch.

use std::collections::BTreeMap;

use labworld::choices::{FAULT_IS_MISSING, Happened, Verb};
use labworld::report::{Failure, Verdict};

use super::former_names::is_same_failure;
use super::{Line, Replay, choice_notes, holds_at_any_pace, lines, notes};
use crate::run::Run;

/// How a replayed run compares with its replay file.
pub(crate) struct Review {
    /// Warnings, if the run did not end as the file describes.
    pub(crate) remarks: Vec<String>,
    /// `false` if the run did not fail, but may just have missed the situation in the file.
    pub(crate) is_conclusive: bool,
}

impl Replay {
    /// Compares a replayed run with its replay file, whose contents are `text`.
    ///
    /// A replay file may omit steps that the scenario relies on. If that alone could explain the run's failure, this
    /// also clears the failure.
    pub(crate) fn review(&self, text: &str, run: &mut Run) -> Review {
        let void = run.failure.take_if(|failure| self.causes(failure)).map(|failure| {
            run.signature = None;
            format!(
                "the scenario ended early ({}). This is not a failure, because the replay file \
                 omits steps that the scenario relies on",
                failure.title
            )
        });
        let failure = run.failure.as_ref().map(|failure| failure.title.as_str());
        if failure.is_some_and(|title| is_same_failure(&self.fails, title)) {
            return Review { remarks: Vec::new(), is_conclusive: true };
        }
        let listed: Vec<Listed> = lines(text).filter_map(|line| Listed::of(&line)).collect();
        let mismatch = mismatch(&listed, &run.happened);
        let is_conclusive = failure.is_some() || mismatch.is_none() && void.is_none();
        let remark = mismatch.or_else(|| self.absence(&listed));
        Review { remarks: remark.into_iter().chain(void).collect(), is_conclusive }
    }

    /// Returns `true` if replaying this file could cause `failure` even with correct servers.
    ///
    /// For example, if the original run violated an invariant, shrinking may have removed commands as well as faults.
    /// Once the bug is fixed, the replayed scenario gets further than before. It may then expect results from the
    /// removed commands.
    fn causes(&self, failure: &Failure) -> bool {
        if failure.title == FAULT_IS_MISSING {
            return true;
        }
        // If the file shortens the scenario's waits, an expectation may fail just because it was checked too soon.
        if self.lists(Verb::ShortWait) {
            return !holds_at_any_pace(failure) && !is_same_failure(&self.fails, &failure.title);
        }
        let is_shrunk = self.kept.commands.is_some() && !self.fails.is_empty();
        let is_expectation =
            matches!(failure.verdict, Verdict::Safety | Verdict::Liveness | Verdict::Budget);
        is_shrunk
            && is_expectation
            && !failure.always
            && !is_same_failure(&self.fails, &failure.title)
    }

    /// Says that the file's failure did not recur, if it names one.
    fn absence(&self, listed: &[Listed]) -> Option<String> {
        if self.fails.is_empty() {
            return None;
        }
        let can_tell = !listed.is_empty() && listed.iter().all(|event| event.then.is_some());
        let events = if can_tell {
            "although all its events happened as recorded"
        } else {
            "but the file has too few details to tell whether the scenario has changed"
        };
        Some(format!("the failure in the file ({}) did not recur, {events}", self.fails))
    }
}

/// Describes how a run differs from the listed events, or returns `None` if it matches them.
fn mismatch(listed: &[Listed], run: &Happened) -> Option<String> {
    let happened =
        [notes(&run.faults), notes(&run.commands), notes(&run.messages), choice_notes(&run.points)];
    let happened: BTreeMap<String, String> = happened.into_iter().flatten().collect();
    let differences = listed.iter().filter_map(|event| event.difference(&happened));
    let differences: Vec<String> = differences.collect();
    Some(format!(
        "the replay file no longer matches this run: {} ({} of its {} events differ). The test, \
         the file or your code has changed",
        differences.first()?,
        differences.len(),
        listed.len(),
    ))
}

/// A fault, command, message or choice that a file lists.
struct Listed {
    /// The event's name, such as `crash 17`.
    name: String,
    /// The comment on the event's line in the file, such as `S2, at 3.214 s`. It describes the event as it happened in
    /// the original run. `None` unless the line has a comment that ends with a time.
    then: Option<String>,
}

impl Listed {
    fn of(line: &Line<'_>) -> Option<Listed> {
        let name = line.event()?;
        let then = time(line.comment).map(|_| line.comment.to_owned());
        Some(Listed { name, then })
    }

    /// Describes how this event differs from the event of the same name in a run, or returns `None` if they match.
    fn difference(&self, happened: &BTreeMap<String, String>) -> Option<String> {
        let name = &self.name;
        let Some(now) = happened.get(name) else {
            return Some(format!("`{name}` did not happen"));
        };
        // `then` describes the event in the file, and `now` describes it in this run. Compare only their times and
        // servers, because the rest of the wording differs between releases.
        let then = self.then.as_ref()?;
        // Files from earlier releases do not list the servers in a partition, so skip this check if `then` names none.
        let has_same_servers = servers(then).next().is_none() || servers(then).eq(servers(now));
        let is_same = time(then) == time(now) && has_same_servers;
        let then = labrecord::excerpt(then);
        (!is_same).then(|| format!("`{name}` was \"{then}\", and is now \"{now}\""))
    }
}

/// Returns the time at the end of a comment, such as `3.214` for `S2, at 3.214 s`.
fn time(comment: &str) -> Option<&str> {
    comment.rsplit_once(", at ")?.1.strip_suffix(" s")
}

/// Returns the names of the servers in a comment.
fn servers(comment: &str) -> impl Iterator<Item = &str> {
    let is_server = |word: &&str| word.strip_prefix('S').is_some_and(|n| n.parse::<u32>().is_ok());
    comment.split(|c: char| !c.is_alphanumeric()).filter(is_server)
}
