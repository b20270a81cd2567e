//! Stable names for a run's faults, commands and messages, so that shrinking can rerun a seed with
//! some of them omitted.
//!
//! A message is identified by its sequence number on its link, and the faults that affect it depend
//! only on that number. Faults and commands are numbered by kind: `crash 17` is the seventeenth
//! time that the scenario crashes a server.
//!
//! When a fault is omitted, the scenario continues as if it had happened, so later faults keep
//! their numbers. For example, it still restarts a server whose crash was omitted, and the restart
//! does nothing. Actions that end a fault are never omitted.
//!
//! Omitting a fault can make a correct solution fail. For example, a scenario may rely on a partition to depose a
//! leader that a client cannot reach. If that partition is omitted, the client waits forever. Such a run ends
//! [without a verdict](crate::World::rely_on_all_faults).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use labrpc::{MessageId, MessageKind, NetEvent, NetEventKind};
use labrt::sim;
use labrt::time::Duration;
use parking_lot::Mutex;
use serde::de::IntoDeserializer as _;
use serde::de::value::{self, StrDeserializer};
use serde::{Deserialize, Serialize};

use crate::forced::{Choice, Forced, Point};
use crate::report::{Failure, Verdict};
use crate::world::World;

/// The failure title for a run that ends without a verdict because shrinking omitted a fault.
///
/// The original run omits no faults, so its failure never has this title. Shrinking therefore discards any rerun that
/// ends with this title.
#[doc(hidden)]
pub const FAULT_IS_MISSING: &str = "the story needs a fault that was left out";

/// The virtual time that an omitted command takes. If this were zero, time would not advance in a scenario's retry
/// loop, and the loop would never end.
pub const LEFT_OUT: Duration = Duration::from_micros(100);

/// The shortest wait that shrinking may shorten. Most waits below this length are only polling intervals.
const LONG_WAIT: Duration = Duration::from_millis(200);

/// Identifies one fault or command in a scenario, such as `crash 17`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Step {
    /// The kind of fault or command.
    pub verb: Verb,
    /// The step's sequence number among the steps with the same verb, starting at 1.
    pub n: u64,
}

impl Step {
    /// A wildcard for replay files of version 1, which have no names for [scenario faults](Verb::is_scenario_fault).
    /// Listing it in [`Subset::faults`] keeps all of them except [`Verb::ShortWait`]. It never occurs in a run.
    #[doc(hidden)]
    pub const ALL_SCENARIO_FAULTS: Step = Step { verb: Verb::Crash, n: 0 };
}

/// The kinds of faults and commands that shrinking can omit. Replay files name them in kebab case, as in `hold-back 3`,
/// and list them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    /// A running server crashes.
    Crash,
    /// A shard controller is killed in the middle of a call.
    KillClient,
    /// A running server crashes, and restarts immediately.
    Restart,
    /// A running server crashes right after it replies, or right before or after it saves, and restarts immediately.
    Strike,
    /// A disk fills up.
    FullDisk,
    /// A file read fails with an I/O error.
    ReadError,
    /// Modifying a file or a file name fails with an I/O error.
    WriteError,
    /// Syncing to disk fails.
    FailedSync,
    /// A file read returns fewer bytes than requested.
    ShortRead,
    /// A file write stores fewer bytes than requested.
    ShortWrite,
    /// A power loss leaves garbage in a file.
    Garbage,
    /// A power loss interrupts a change to a file's size. A truncation leaves zeros behind, or a file that was extended
    /// keeps only part of its growth.
    TornSize,
    /// A server's links go down.
    Disconnect,
    /// The network is partitioned.
    Partition,
    /// The network conditions change. If this step is omitted, the network is reliable.
    #[serde(alias = "hardships")]
    Conditions,
    /// Messages chosen by the scenario are delivered in reverse order.
    Reorder,
    /// Replies on one link are held back.
    HoldBack,
    /// An old request is delivered again.
    Resend,
    /// Replies on one link are lost.
    LoseReplies,
    /// A put returns `Maybe`, as if a reply had been lost.
    Doubt,
    /// Messages to a server are lost.
    Deafen,
    /// Replies to a client are lost.
    DeafenClient,
    /// A service stops receiving from its apply channel.
    Stall,
    /// A server, or some of its tasks, is suspended at chosen moments.
    HoldUp,
    /// A task loses its core for up to a millisecond.
    Preempt,
    /// A command is submitted to a server.
    Start,
    /// A command is submitted to the leader, and retried with later leaders if necessary, until
    /// enough servers have applied it.
    Agree,
    /// A client performs an operation.
    Operation,
    /// Messages get through in only one direction, either on one link or on all of a server's links.
    OneWay,
    /// All tasks of a server are paused.
    Pause,
    /// A client or a shard controller is paused.
    PauseClient,
    /// A server's clock runs fast or slow.
    Drift,
    /// One of the scenario's long waits is cut to a tenth of its length. Unlike other faults, this one is off by
    /// default: it happens only if [`Subset::faults`] lists the step for that wait.
    ShortWait,
}

impl Verb {
    /// Returns whether this is a fault, rather than a command.
    pub fn is_fault(self) -> bool {
        !matches!(self, Verb::Start | Verb::Agree | Verb::Operation)
    }

    /// Returns whether this is a fault that a scenario injects itself, with [`World::injects`]. The scenario's
    /// expectations must hold even if such a fault is omitted, so [`World::rely_on_all_faults`] ignores it.
    pub fn is_scenario_fault(self) -> bool {
        use Verb::{Conditions, Deafen, Disconnect, HoldBack, LoseReplies, OneWay, Partition};
        use Verb::{Crash, Drift, Pause, Restart, Stall, Strike};
        self.is_fault()
            && !matches!(self, Crash | Restart | Strike | Stall | Pause | Drift)
            && !matches!(self, Disconnect | Partition | OneWay | Conditions)
            && !matches!(self, HoldBack | LoseReplies | Deafen)
    }
}

/// The name under which the graded tests pass a [`Verb`] to [`World::injects`].
pub type ScenarioFault = Verb;

impl ScenarioFault {
    /// [`Verb::DeafenClient`].
    pub const DEAFEN_CLIENT: Verb = Verb::DeafenClient;
    /// [`Verb::HoldUp`].
    pub const HOLD_UP: Verb = Verb::HoldUp;
    /// [`Verb::Reorder`].
    pub const REORDER: Verb = Verb::Reorder;
    /// [`Verb::Resend`].
    pub const RESEND: Verb = Verb::Resend;
}

impl fmt::Display for Verb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f) // writes its name
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.n)
    }
}

/// Parses the `Display` format, such as `crash 17`.
impl FromStr for Step {
    type Err = ();

    fn from_str(text: &str) -> Result<Step, ()> {
        let (name, n) = text.split_once(' ').ok_or(())?;
        let n = n.trim().parse().ok().filter(|n| *n > 0).ok_or(())?;
        let name: StrDeserializer<'_, value::Error> = name.into_deserializer();
        let verb = Verb::deserialize(name).map_err(|_| ())?;
        Ok(Step { verb, n })
    }
}

/// Selects which faults, commands and message faults a run keeps. If a field is `None`, the run keeps everything of
/// that kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subset {
    /// The faults to inject.
    pub faults: Option<BTreeSet<Step>>,
    /// The commands and client operations that the run submits, or `None` to submit all of them.
    pub commands: Option<BTreeSet<Step>>,
    /// The messages that random network faults may affect.
    pub messages: Option<BTreeSet<MessageId>>,
    /// The choices forced by systematic exploration.
    pub forced: Forced,
}

impl Subset {
    /// The subset that keeps everything and forces no choices.
    pub const EVERYTHING: Subset =
        Subset { faults: None, commands: None, messages: None, forced: Forced::new() };
}

/// A chronological list of events of one kind, as `(name, time, description)`.
pub type Events<T> = Vec<(T, Duration, String)>;

/// The faults, commands and choice points that occurred in a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Happened {
    /// Faults that were injected.
    pub faults: Events<Step>,
    /// Client operations, and commands that a server accepted.
    pub commands: Events<Step>,
    /// Messages that were lost, duplicated, late or held back.
    pub messages: Events<MessageId>,
    /// The choice points reached during systematic exploration. Unlike the other fields, this is filled in even if
    /// recording is disabled.
    pub points: Vec<Point>,
}

/// Decides which faults and commands a run includes, and optionally records those that occurred.
pub struct Choices {
    pub(crate) kept: Subset,
    /// Whether events are recorded. If so, [`message`](Self::message) must be called for every network event.
    pub(crate) record: bool,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    used: BTreeMap<Verb, u64>,
    happened: Happened,
    full_waits: Vec<Step>,
    fixed_commands: usize,
    altered: bool,
}

impl Choices {
    /// Creates the state for one run. The run includes only the faults and commands in `kept`. If `record` is `true`,
    /// each fault and command is recorded when it occurs.
    pub fn new(kept: Subset, record: bool) -> Choices {
        Choices { kept, record, progress: Mutex::default() }
    }

    /// Clears the counters and recorded events, for a second run.
    pub fn reset(&self) {
        *self.progress.lock() = Progress::default();
    }

    /// Assigns a number to the next fault of this kind, and returns whether to inject the fault. `about` describes it
    /// for the replay file.
    pub fn fault(&self, verb: Verb, about: impl FnOnce() -> String) -> bool {
        let mut progress = self.progress.lock();
        let step = progress.next(verb);
        let happens = self.kept.faults.as_ref().is_none_or(|kept| {
            kept.contains(&step)
                || verb.is_scenario_fault() && kept.contains(&Step::ALL_SCENARIO_FAULTS)
        });
        if !happens {
            progress.altered |= !verb.is_scenario_fault();
        } else if self.record {
            progress.happened.faults.push((step, sim::elapsed(), about()));
        }
        happens
    }

    /// Returns how long a wait of `length` lasts in this run. Long waits are numbered like faults, so that shrinking
    /// can shorten them individually.
    pub(crate) fn wait(&self, length: Duration) -> Duration {
        let Some(listed) = self.kept.faults.as_ref().filter(|_| length >= LONG_WAIT) else {
            return length;
        };
        let mut progress = self.progress.lock();
        let step = progress.next(Verb::ShortWait);
        if listed.contains(&step) {
            // Treat the shortened wait like an omitted fault. The scenario may be waiting for a fault to take effect,
            // and may now end that fault too soon.
            progress.altered = true;
            return length / 10;
        }
        progress.full_waits.push(step);
        length
    }

    /// Returns a `ShortWait` step for each long wait that was not shortened in this run. Adding such a step to
    /// `Subset::faults` shortens that wait in a rerun. The result is empty if this run's `Subset::faults` is `None`.
    #[doc(hidden)]
    pub fn full_waits(&self) -> Vec<Step> {
        self.progress.lock().full_waits.clone()
    }

    /// Assigns a number to the next command of this kind. Returns the step to pass to [`given`](Self::given), or `None`
    /// if the command is omitted.
    pub fn command(&self, verb: Verb) -> Option<Step> {
        let step = self.progress.lock().next(verb);
        let happens = self.kept.commands.as_ref().is_none_or(|kept| kept.contains(&step));
        happens.then_some(step)
    }

    /// Counts a command that shrinking cannot omit.
    #[doc(hidden)]
    pub fn count_fixed_command(&self) {
        if self.record {
            self.progress.lock().fixed_commands += 1;
        }
    }

    /// Returns how many commands were submitted besides those in [`Happened::commands`].
    #[doc(hidden)]
    pub fn fixed_commands(&self) -> usize {
        self.progress.lock().fixed_commands
    }

    /// Records that a command was submitted. `about` describes it for the replay file.
    pub fn given(&self, step: Step, about: impl FnOnce() -> String) {
        if self.record {
            let entry = (step, sim::elapsed(), about());
            self.progress.lock().happened.commands.push(entry);
        }
    }

    pub(crate) fn all_faults_applied(&self) -> bool {
        !self.progress.lock().altered
    }

    pub(crate) fn message(&self, event: &NetEvent<'_>) {
        let (kind, what) = match event.kind {
            NetEventKind::RequestLost => (MessageKind::Request, "lost"),
            NetEventKind::RequestDuplicated => (MessageKind::Request, "delivered twice"),
            NetEventKind::RequestLate => (MessageKind::Request, "late"),
            NetEventKind::ReplyLost => (MessageKind::Reply, "lost"),
            NetEventKind::ReplyLate => (MessageKind::Reply, "held back"),
            _ => return,
        };
        let (from, to) = match kind {
            MessageKind::Request => (event.from, event.to),
            MessageKind::Reply => (event.to, event.from),
        };
        let id =
            MessageId { from: from.to_owned(), to: to.to_owned(), kind, number: event.message };
        self.progress.lock().happened.messages.push((id, event.at, what.to_owned()));
    }

    /// Returns the choice that is forced at this point, if any.
    pub fn forced(&self, point: u32) -> Option<Choice> {
        self.kept.forced.get(&point).copied()
    }

    /// Records that the run has reached a choice point.
    pub fn met(&self, point: Point) {
        self.progress.lock().happened.points.push(point);
    }

    /// Removes and returns the events recorded so far.
    pub fn happened(&self) -> Happened {
        std::mem::take(&mut self.progress.lock().happened)
    }
}

impl World {
    /// Returns `true` if shrinking has chosen this run's faults. The scenario's own account of them may then be false.
    pub fn is_shrunk(&self) -> bool {
        let Subset { faults, messages, .. } = &self.choices().kept;
        faults.is_some() || messages.is_some()
    }

    /// Ends the run without a verdict if shrinking has omitted a fault. Call this wherever a
    /// missing fault could make a correct solution fail.
    pub fn rely_on_all_faults(&self) {
        if !self.all_faults_applied() {
            self.fail(Failure::new(Verdict::Tester, FAULT_IS_MISSING));
        }
    }
}

impl Progress {
    fn next(&mut self, verb: Verb) -> Step {
        let n = self.used.entry(verb).or_default();
        *n += 1;
        Step { verb, n: *n }
    }
}
