//! The types that describe a protocol violation: who broke which rule, when, and by doing what.

use raftapi::{LogIndex, Term};
use serde::Serialize;

use crate::cause::Cause;
use crate::model::{Micros, Role};

/// A violation of the protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// When the violation happened.
    pub at: Micros,
    /// The event at which the violation happened, as an index into the run's events.
    pub event: usize,
    /// The server or client that broke the rule, as an index into the run's peers.
    pub server: usize,
    /// The server's role after the offending step.
    pub role: Role,
    /// The kind of action that broke the rule.
    pub act: Act,
    /// The rule that was broken.
    pub rule: Rule,
    /// A sentence that describes the offending step.
    pub text: String,
    /// The term that the violation concerns. By default, this is the server's current term.
    pub term: u64,
    /// The log index that the violation concerns, if any.
    pub index: Option<u64>,
    /// The part of the solution to check. `None` if the violation might be just a consequence of another violation.
    #[serde(skip)]
    pub(crate) cause: Option<Cause>,
}

/// Setters for optional details, and for overriding the defaults.
impl Finding {
    pub(crate) fn cause(&mut self, cause: Cause) -> &mut Finding {
        self.cause = Some(cause);
        self
    }

    pub(crate) fn term(&mut self, term: Term) -> &mut Finding {
        self.term = term.0;
        self
    }

    pub(crate) fn index(&mut self, index: LogIndex) -> &mut Finding {
        self.index = Some(index.0);
        self
    }
}

/// The kind of action with which a server or a client broke a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Act {
    /// A server grants or refuses its vote.
    Vote,
    /// A server asks for votes.
    Campaign,
    /// A server becomes leader.
    Elected,
    /// A server enters a new term.
    Term,
    /// A server accepts or rejects log entries.
    Append,
    /// A server commits log entries.
    Commit,
    /// A server applies a log entry.
    Apply,
    /// A server saves its state, or sends a message that depends on unsaved state.
    Save,
    /// A server takes a snapshot.
    Snapshot,
    /// A server installs the leader's snapshot.
    Install,
    /// A server restarts from its saved state.
    Restart,
    /// A server accepts a command in `start`.
    Start,
    /// A leader updates what it knows about a follower's log.
    Progress,
    /// A server or a client sends a request.
    Request,
    /// A server waits for its election timer or its heartbeat timer.
    Timer,
    /// A server's service executes an applied command.
    Execute,
    /// A server answers a client.
    Answer,
    /// A client returns from an operation.
    Return,
}

/// The rules that runs are checked against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// Each term has at most one leader.
    ElectionSafety,
    /// A leader only appends to its own log.
    LeaderAppendOnly,
    /// If two logs contain the same entry, they are identical up to that entry.
    LogMatching,
    /// A leader's log contains every entry that was committed in an earlier term.
    LeaderCompleteness,
    /// Only one entry is ever applied at an index.
    StateMachineSafety,
    /// Terms, commit indexes and match indexes never decrease.
    OnlyForward,
    /// A server votes at most once in each term.
    OneVote,
    /// A candidate becomes leader only with votes from a majority.
    Majority,
    /// A server votes only for a candidate whose log is at least as up-to-date as its own.
    BetterLog,
    /// Committed entries are stored on a majority.
    Stored,
    /// A leader commits an entry by counting its replicas only if the entry is from the leader's own term (Figure 8).
    OwnTerm,
    /// State that other servers rely on survives a crash.
    Persistence,
    /// Each index is applied once, in order.
    InOrder,
    /// A server rejects requests from leaders of older terms.
    OldLeader,
    /// A server that learns of a newer term enters it.
    NewerTerm,
    /// A follower stores a request's entries directly after the entry at `prevLogIndex`, and nowhere else.
    Consistency,
    /// A leader's next and match indexes are consistent with its followers' logs.
    Followers,
    /// A leader commits the entries that a majority has stored, and tells its followers.
    Progress,
    /// A snapshot replaces only the entries that it includes.
    Compaction,
    /// Elections are held when there is no leader, and only then.
    Elections,
    /// A leader sends requests to its followers often enough, but not too often.
    Speech,
    /// No server holds its lock while it waits for something.
    Locks,
    /// Each client operation is executed exactly once, before it is answered.
    Clients,
}

impl Rule {
    /// Returns `true` if breaking this rule can slow a run down, but cannot make it incorrect.
    pub(crate) fn is_about_timing(self) -> bool {
        matches!(self, Rule::Elections | Rule::Speech | Rule::Locks | Rule::Progress)
    }
}
