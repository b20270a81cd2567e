//! The data model of a recorded run, as written by `--json` and read by the timeline page. Start with [`Run`].
//!
//! Times are in microseconds of virtual time since the start of the run. Servers are numbered from 0. Other nodes that
//! send messages, such as clients, come after the servers in [`Run::peers`].

mod describe;

use serde::{Deserialize, Serialize};

#[doc(inline)]
pub use crate::fields::{Field, FieldChange};
#[doc(inline)]
pub use crate::raft::{Change, Elected, Extension, Restart, Role};
use crate::report::Verdict;
pub use crate::risk::{Jump, Risk, Sample};
pub use crate::time::{Micros, micros, seconds};
pub use crate::track::{Marker, Span, Track};

/// A recording of one test run: its events, RPCs, checks and client operations.
///
/// The timeline and the failure analysis are built from this data. Peer names, method names and message contents are
/// each stored once, and a [`Call`] refers to them by index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Run {
    /// The format version of this recording. New recordings use [`Run::VERSION`].
    pub version: u32,
    /// The test's name, such as `raft_3A::re_election`.
    pub test: String,
    /// The test's title.
    pub title: String,
    /// The seed, such as `0x5eed`.
    pub seed: String,
    /// Number of servers.
    pub servers: usize,
    /// The names of all nodes that send messages: first the servers, then the clients.
    pub peers: Vec<String>,
    /// A hash of all the run's steps. Identical runs have the same hash.
    pub trace: String,
    /// When the run ended.
    pub end: Micros,
    /// Why the run failed; `None` if it passed.
    pub verdict: Option<FailureReport>,
    /// Notes on information that is missing from the recording, one sentence each.
    pub gaps: Vec<String>,
    /// All events other than messages, in order.
    pub events: Vec<Event>,
    /// Every RPC, in the order in which the requests were sent.
    pub calls: Vec<Call>,
    /// The conditions that the test waited for, with the start and end of each wait.
    pub checks: Vec<Check>,
    /// Client operations, in invocation order.
    pub operations: Vec<Operation>,
    /// The distinct message contents. [`Leg::content`] is an index into this list.
    pub contents: Vec<String>,
    /// The RPC method names. [`Call::method`] is an index into this list.
    pub methods: Vec<String>,
    /// The servers whose state could not be fully observed, because they do not implement `view` or their view omits
    /// the log. Without `view`, a server's role, term and vote are inferred from its messages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub derived: Vec<usize>,
    /// The server tasks that were waiting when the run ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<Waiting>,
    /// The most recent case in which a task waited a long time for a lock while the lock's holder was also waiting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocking_lock: Option<BlockingLock>,
    /// When `get_state` first reported each term's leader. Only servers that do not implement `view` are included.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub elected: Vec<Elected>,
    /// The states with which servers restarted, where known. Only servers that do not implement `view` are included.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restarts: Vec<Restart>,
    /// How the probability of the failure changed during the run, if that was measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub risk: Option<Risk>,
    /// The server groups, if there is more than one. In that case this `Run` has no servers. It holds only what the
    /// groups share: the client operations, and the test's log messages, faults and checks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<Group>,
    /// Custom timeline rows added by the lab. See [`Run::track`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tracks: Vec<Track>,
    /// The extensions to basic Raft (Figure 2) that the servers may use. Rules that conflict with them are not checked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extensions: Vec<Extension>,
    /// The fields that the servers of all groups print in their `Debug`. Only failed runs have them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Field>,
    /// Why `fields` has none of the servers' state, and how to get it. `None` if it has, or if they were not read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fields_note: Option<String>,
}

impl Run {
    /// The current format version. It changes whenever a field's name or meaning changes.
    ///
    /// Version 3 differs only in that it has no `fields_note`, and version 2 has no `fields` either. Version 1 also has no
    /// groups, tracks or extensions, and its servers always run Raft.
    pub const VERSION: u32 = 4;

    /// Returns the track with this name, creating it if necessary. Tracks are drawn in creation order.
    pub fn track(&mut self, name: &str) -> &mut Track {
        self.find_or_add_track(None, name)
    }

    /// Like [`Run::track`], but the track is drawn below the given server's lane.
    pub fn server_track(&mut self, server: usize, name: &str) -> &mut Track {
        self.find_or_add_track(Some(server), name)
    }

    fn find_or_add_track(&mut self, server: Option<usize>, name: &str) -> &mut Track {
        let found =
            self.tracks.iter().position(|track| track.server == server && track.name == name);
        let position = found.unwrap_or_else(|| {
            self.tracks.push(Track { name: name.to_owned(), server, ..Track::default() });
            self.tracks.len() - 1
        });
        &mut self.tracks[position]
    }

    /// Adds a history's operations to the run, and assigns their linearization points.
    ///
    /// Each item in `orders` is a valid linearization, given as indices into `operations`. An order does not fix the
    /// exact times, so each operation gets the earliest point that the order allows.
    #[doc(hidden)]
    pub fn add_history(
        &mut self,
        mut operations: Vec<Operation>,
        orders: impl IntoIterator<Item = impl Iterator<Item = usize>>,
    ) {
        for order in orders {
            let mut point = 0;
            for position in order {
                point = point.max(operations[position].from);
                operations[position].point = Some(point);
            }
        }
        self.operations.append(&mut operations);
    }

    /// Gives the recording the hint that was chosen for the run's report.
    #[doc(hidden)]
    pub fn copy_hint(&mut self, record: &crate::Record) {
        if let Some((verdict, report)) = self.verdict.as_mut().zip(record.report.as_ref()) {
            verdict.hint.clone_from(&report.hint);
        }
    }

    /// Records that the linearizability check ran out of budget, so some operations have no linearization point.
    #[doc(hidden)]
    pub fn note_undecided_history(&mut self) {
        self.gaps.push("It is not known whether the clients' history is linearizable.".to_owned());
    }
}

/// A group of servers, in a run that has several groups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// The group's name, such as `G2`.
    pub name: String,
    /// The group's part of the recording: its servers, their events and the calls made to them. The servers are
    /// numbered from 0.
    pub run: Run,
}

/// A lock that has blocked a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockingLock {
    /// When the wait ended. If the task was still blocked when the run failed, this is the time of the failure.
    pub until: Micros,
    /// A description that names three source lines: where the lock was acquired, where its holder was waiting, and
    /// where the blocked task tried to acquire it.
    pub text: String,
}

/// A task that was waiting when the run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    /// The server that the task belongs to.
    pub server: usize,
    /// The task's name, or the source line that spawned it if it is unnamed.
    pub task: String,
    /// What the task is waiting for, such as `a condition variable`.
    pub what: String,
    /// A machine-readable form of `what`. It is `None` for the kinds of wait that failure analysis does not use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaited: Option<Awaited>,
    /// The source line at which the task is waiting.
    pub at: String,
    /// The source lines at which the task acquired the locks that it holds.
    #[serde(default)]
    pub holds: Vec<String>,
    /// If the task is waiting for a lock, the source line at which the lock's holder acquired it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wants: Option<String>,
}

/// What a task waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Awaited {
    /// The reply to a call.
    Reply,
    /// A notification on a condition variable.
    Condvar,
}

/// A run's failure report, with the kind, time and subject of the failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureReport {
    /// The kind of failure.
    pub kind: Verdict,
    /// A short description of the failure.
    pub title: String,
    /// The rule that was broken.
    pub expected: String,
    /// What was observed.
    #[serde(alias = "happened")]
    pub observed: String,
    /// Where to look for the bug.
    #[serde(alias = "look_at")]
    pub hint: String,
    /// The command that reproduces the run.
    #[serde(alias = "again")]
    pub rerun: String,
    /// When the failure was noticed.
    pub at: Micros,
    /// The servers, term, log index and resource involved in the failure.
    #[serde(default)]
    pub subject: Subject,
}

/// The servers, term, log index and resource involved in a failure, where known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Subject {
    /// The servers involved in the failure. The last one is the server that the tester observed most recently.
    pub servers: Vec<usize>,
    /// The term involved, if any.
    pub term: Option<u64>,
    /// The log index involved, if any.
    pub index: Option<u64>,
    /// The resource whose budget was exceeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<Resource>,
}

/// A resource that a test limits with a budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Resource {
    /// Requests sent or handled.
    Requests,
    /// The total size of the messages, in bytes.
    Bytes,
    /// Snapshots sent to a follower.
    Snapshots,
    /// The number of Raft terms used, which is a measure of how many elections were held.
    Terms,
    /// Elapsed time, such as how long commands take to be applied.
    Time,
}

/// Something that happened at one instant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When it happened.
    pub at: Micros,
    /// The server involved; `None` if the event is not specific to one server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<usize>,
    /// The name of the task in which the event happened, if that task has a name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<String>,
    /// What happened.
    pub what: EventKind,
}

/// A kind of event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// A server started from its saved state.
    Started,
    /// A server crashed.
    Crashed,
    /// The test called a server's `kill`, without crashing it.
    Killed,
    /// The test paused a server.
    Paused,
    /// A paused server continued.
    Resumed,
    /// A server refused a command, although `get_state` said that it was the leader.
    Refused,
    /// The observed state of a server changed.
    State(Change),
    /// A server saved its state.
    Saved {
        /// The size of the Raft state, in bytes.
        bytes: usize,
        /// The size of the snapshot, in bytes.
        snapshot: usize,
        /// `true` if the snapshot is identical to the one in the previous save.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        same: bool,
        /// How this save changes the state that the server would restart with; `None` if that is not known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        disk: Option<Change>,
    },
    /// A server delivered a command to its service.
    Applied {
        /// The log index of the entry.
        index: u64,
        /// Term of the entry.
        term: u64,
        /// The command, as readable text.
        command: String,
    },
    /// A server delivered a snapshot to its service.
    Installed {
        /// The snapshot's last included index.
        index: u64,
        /// The term of the snapshot's last included entry.
        term: u64,
    },
    /// A server's state became unobservable because its lock was held.
    Closed {
        /// When the lock was released. If it was never released, this is the end of the run.
        until: Micros,
    },
    /// A service handed a snapshot to its server.
    Snapshot {
        /// The snapshot's last included index.
        index: u64,
    },
    /// A server accepted a command.
    Command {
        /// Log index that `start` returned.
        index: u64,
        /// Term that `start` returned.
        term: u64,
        /// The command, as readable text.
        command: String,
    },
    /// The link from this server to `to` went up or down.
    Link {
        /// The server at the other end.
        to: usize,
        /// `true` if the link went up, and `false` if it went down.
        up: bool,
    },
    /// The test injected a fault or otherwise acted on the cluster.
    Fault(String),
    /// A log message from the test.
    Test(String),
    /// A line of a server's log output.
    Log {
        /// The log topic.
        topic: String,
        /// The text of the line.
        text: String,
    },
}

/// An RPC: a request, and its reply if there was one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// The caller, as an index into [`Run::peers`].
    pub from: usize,
    /// The server that was called.
    pub to: usize,
    /// The method, as an index into [`Run::methods`].
    pub method: usize,
    /// The request.
    pub request: Leg,
    /// The reply, if the handler returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<Leg>,
    /// The arrival times of duplicates of the request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<Micros>,
}

/// A single message of a call: either its request or its reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leg {
    /// When the message was sent.
    pub sent: Micros,
    /// When the message arrived; `None` if it never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arrived: Option<Micros>,
    /// Whether the message was delivered normally, lost, delayed or discarded.
    #[serde(default, skip_serializing_if = "Fate::is_usual")]
    pub fate: Fate,
    /// The message's size in bytes.
    pub bytes: usize,
    /// The message's content, as an index into [`Run::contents`]; `None` if it was not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<usize>,
}

/// What happened to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fate {
    /// The message arrived, or was still in flight when the run ended.
    #[default]
    Usual,
    /// The network dropped the message at random.
    Lost,
    /// The message was not delivered, because its link or its receiver was down.
    NoPath,
    /// The message was delayed, and may arrive after the caller has given up.
    Late,
    /// The message was discarded, because the caller had given up.
    Discarded,
}

impl Fate {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
    fn is_usual(&self) -> bool {
        *self == Fate::Usual
    }
}

/// A condition that the test waited for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// When the test started waiting.
    pub from: Micros,
    /// When the test stopped waiting. If it never stopped, this is the end of the run.
    pub to: Micros,
    /// A description of the expected condition.
    pub what: String,
    /// `true` if the expectation was met.
    pub ok: bool,
}

/// A client operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The client's name.
    pub client: String,
    /// The key that the operation reads or writes.
    pub key: String,
    /// The operation and its arguments.
    pub call: String,
    /// `true` if the operation is read-only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reads: bool,
    /// `true` if the operation replaces its key's whole value.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replaces: bool,
    /// The value that the operation writes, if any. It is quoted and shortened in the same way as `answer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The result that the client received, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    /// When the operation was invoked.
    pub from: Micros,
    /// When the operation returned; `None` if it never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Micros>,
    /// The linearization point: when the operation took effect, according to the linearization that was found. `None`
    /// if no linearization that includes the operation was found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub point: Option<Micros>,
    /// The operation's role in a linearizability violation, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<Mark>,
    /// The index and term of each log entry that is known to contain the operation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<(u64, u64)>,
}

/// The role of an operation in a history that is not linearizable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mark {
    /// The operation that cannot be placed in any valid order.
    Culprit,
    /// An operation that is contradicted by the one marked `Culprit`.
    Against,
    /// The result of the `Culprit` operation contains this operation's effect twice.
    Twice,
    /// The result of the `Culprit` operation lacks this operation's effect, although this one had already returned.
    Missing,
}

#[test]
fn a_span_lasts_until_another_label_begins_or_it_is_ended() {
    let mut run = Run::default();
    for (at, label) in [(1, "G1"), (2, "G1"), (3, "G2")] {
        run.track("shard 0").begin(at, label);
    }
    run.track("shard 0").end(4);
    run.track("shard 0").begin(6, "G2");
    run.server_track(0, "shard 0").mark(5, "on another track");

    let spans = run.tracks[0].spans.iter().map(|span| (span.from, span.to, span.label.as_str()));
    assert_eq!(
        spans.collect::<Vec<_>>(),
        [(1, Some(3), "G1"), (3, Some(4), "G2"), (6, None, "G2")]
    );
    assert_eq!(run.tracks.len(), 2);
}
