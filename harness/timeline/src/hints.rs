//! Where to look for the cause of a violation: a rule, not a fix. Each text follows the word "check".
//!
//! Failures with the same hint are reported together, so there is one hint for each kind of mistake. The tester uses
//! the public ones too, so that a report does not say one thing twice.

use crate::finding::{Act, Rule};
use crate::model::Role;

/// Returns the hint for a violation of which nothing more is known. It is empty if the violation is only a consequence.
pub(crate) fn usual(rule: Rule, act: Act, role: Role) -> &'static str {
    match (rule, act) {
        (Rule::ElectionSafety | Rule::Consistency, Act::Start)
        | (Rule::Consistency, Act::Elected) => ONLY_START,
        (Rule::ElectionSafety, _) | (Rule::StateMachineSafety, Act::Apply) => "",
        (Rule::Majority, _) => COUNTED_VOTES,
        (Rule::OneVote, Act::Campaign) => OWN_VOTE,
        (Rule::OneVote, Act::Term) => NEW_TERM_NEW_VOTE,
        (Rule::OneVote, _) => ONE_VOTE,
        (Rule::BetterLog, _) => UP_TO_DATE,
        (Rule::LeaderCompleteness, _) => COMPLETE,
        (Rule::OnlyForward, Act::Term) => TERM_GOES_BACK,
        (Rule::OnlyForward, _) => COMMIT_GOES_BACK,
        (Rule::NewerTerm, _) => NEWER_TERM,
        (Rule::OldLeader, _) => OLDER_TERM,
        (Rule::Persistence, _) => LOG_SAVED,
        (Rule::LeaderAppendOnly, _) => APPEND_ONLY,
        (Rule::LogMatching | Rule::Compaction, Act::Install) => INSTALLS,
        (Rule::Consistency, Act::Request | Act::Snapshot) => PREV_TERM,
        (Rule::LogMatching | Rule::Consistency, _) => STORES,
        (Rule::Stored, Act::Progress) => OUTDATED_REPLY,
        (Rule::Stored | Rule::StateMachineSafety, _) if role == Role::Leader => MAJORITY,
        (Rule::Stored | Rule::StateMachineSafety, _) => FOLLOWER_COMMITS,
        (Rule::OwnTerm, _) => OWN_TERM,
        (Rule::InOrder, Act::Install) => SNAPSHOT_ORDER,
        (Rule::InOrder, _) | (Rule::Compaction, Act::Apply) => APPLIES,
        (Rule::Followers, Act::Elected) => INITIAL_INDEXES,
        (Rule::Followers, Act::Request) => ONLY_MISSING,
        (Rule::Followers, _) => FOLLOWER_INDEXES,
        (Rule::Progress, Act::Start) => REFUSES,
        (Rule::Progress, _) if role == Role::Leader => LEADER_COMMITS,
        (Rule::Progress, _) => LEARNS_COMMIT,
        (Rule::Compaction, Act::Append) => BEFORE_SNAPSHOT,
        (Rule::Compaction, Act::Request) => SNAPSHOT_LABEL,
        (Rule::Compaction, Act::Restart) => RESTARTS_WITH_SNAPSHOT,
        (Rule::Compaction, Act::Save) => SNAPSHOT_SAVED,
        (Rule::Compaction, _) => TAKES_SNAPSHOT,
        (Rule::Elections, Act::Stepdown) => STEPS_DOWN,
        (Rule::Elections, Act::Campaign) => HEEDS_LEADER,
        (Rule::Elections, _) => ELECTION_TIMER,
        (Rule::Speech, _) => HEARTBEATS,
        (Rule::Locks, _) => LOCKS,
        (Rule::Clients, Act::Execute) => EXECUTES,
        (Rule::Clients, Act::Answer) => ANSWERS,
        (Rule::Clients, Act::Request) => CLIENT_IDS,
        (Rule::Clients, Act::Return) => CLERK_RETRIES,
        (Rule::Clients, _) => SNAPSHOT_CONTENTS,
    }
}

// Votes and terms

pub(crate) const COUNTED_VOTES: &str = "\
    which votes a candidate counts (5.2): those of a majority of all servers, each once, and only if \
    they were granted for the term in which it is still a candidate";
pub(crate) const STILL_LEADS: &str = "\
    what a leader does when it learns of a newer term (5.1): it becomes a follower; and a task that \
    builds a request checks under the same lock that the server still leads the term that it sends";
pub(crate) const ONE_VOTE: &str = "\
    when a vote is granted, and when votedFor is cleared (5.2): only when the term increases, not when a \
    candidate or leader steps down within its term";
pub(crate) const OWN_VOTE: &str = "\
    how an election begins (5.2): the server increments currentTerm, votes for itself and builds its \
    requests, in one step under its lock";
pub(crate) const NEW_TERM_NEW_VOTE: &str = "\
    what a server does when it enters a newer term (5.2): it clears votedFor";
pub(crate) const UP_TO_DATE: &str = "\
    how a voter compares logs (5.4.1): the later term of the last entry wins; only if these are equal, \
    the higher index, which includes the entries in a snapshot";
pub(crate) const COMPLETE: &str = "\
    to whom a vote is granted (5.4.1), and what counts as committed (5.4.2)";
pub(crate) const TERM_GOES_BACK: &str = "\
    every place that assigns currentTerm (5.1): a term from a request or a reply is adopted only if it \
    is higher";
pub(crate) const NEWER_TERM: &str = "\
    what a server does with a newer term in any request or reply (5.1; Figure 2, All Servers): it \
    updates currentTerm and becomes a follower, even if it rejects the request";
pub(crate) const REPLY_TERM: &str = "\
    the term in a reply (Figure 2): it is the server's currentTerm, also when the request is rejected";
pub(crate) const OLDER_TERM: &str = "\
    what a server does with a request of an older term (5.1): it rejects it, and changes nothing";
pub(crate) const CANDIDATE_YIELDS: &str = "\
    what a candidate does with a request from the leader of its term (5.2): it becomes a follower";

// Persistence

pub(crate) const TERM_SAVED: &str = "\
    that currentTerm is saved whenever it changes, before any reply or request leaves, and restored at \
    start (Figure 2)";
pub(crate) const VOTE_SAVED: &str = "\
    that votedFor is saved whenever it changes, even if the term does not, before the reply or request \
    leaves; and that it is restored at start (Figure 2)";
pub(crate) const LOG_SAVED: &str = "\
    that the log is saved whenever it changes, in start() and before AppendEntries is answered, and that \
    it is restored at start (Figure 2)";
pub(crate) const COMPACTED_LOG_SAVED: &str = "\
    that the log after a snapshot survives a crash (Figure 2, 7): snapshot() and InstallSnapshot keep \
    the entries after it, and these are saved and restored with lastIncludedIndex and lastIncludedTerm";
pub(crate) const SNAPSHOT_SAVED: &str = "\
    how a snapshot is saved (7): in one save with the shortened log, before InstallSnapshot is answered; \
    and later saves must keep it";

// Logs

pub(crate) const DELETES: &str = "\
    when a follower deletes entries (Figure 2, AppendEntries rule 3): only from the first one that \
    conflicts. A late or repeated request must not truncate the log";
pub(crate) const STORES: &str = "\
    what a follower does with the entries that it accepts (Figure 2, AppendEntries rules 3 and 4): it \
    replaces those that conflict, appends the new ones, and deletes nothing else, even if the request is \
    late";
pub(crate) const PREVIOUS: &str = "\
    the consistency check of AppendEntries (5.3): every request, even one without entries, is rejected \
    unless the log has an entry at prevLogIndex with prevLogTerm";
pub(crate) const REJECTS: &str = "\
    what a follower compares with prevLogIndex and prevLogTerm (5.3, 7): the entry at that index, which \
    can be the last one in its snapshot";
pub(crate) const BEFORE_SNAPSHOT: &str = "\
    what a follower does if prevLogIndex is before the end of its snapshot (7): those entries are \
    committed and match. It skips them and stores the rest at their own indexes, or tells the leader to \
    continue after the snapshot";
pub(crate) const CONFLICTS: &str = "\
    what a follower says when it rejects AppendEntries, and how the leader sets nextIndex from that \
    (5.3): the next prevLogIndex must be lower than the rejected one, and indexes count the entries in a \
    snapshot";
pub(crate) const PREV_TERM: &str = "\
    how a leader looks up prevLogTerm (5.3, 7): it is the term of the entry at prevLogIndex; for the \
    last entry in its snapshot, lastIncludedTerm";
pub(crate) const APPEND_ONLY: &str = "\
    what changes a leader's log (5.3): only start(). It steps down before it handles a request of \
    another leader";
pub(crate) const ONLY_START: &str = "\
    what appends new entries (5.3): only start(), one for each command, and only if the server leads; it \
    checks that and reads its term under the same lock";
pub(crate) const REFUSES: &str = "\
    when start() reports that this server is not the leader";

// Commits

pub(crate) const MAJORITY: &str = "\
    how a leader finds its commit index (5.3): a majority of all servers must have the entry. matchIndex \
    is 0 after an election, and then prevLogIndex plus the number of entries in an accepted request, not \
    the current length of the log";
pub(crate) const OUTDATED_REPLY: &str = "\
    what a leader does with a reply (5.1): it ignores one to a request that it sent in an earlier term";
pub(crate) const OWN_TERM: &str = "\
    which entries a leader commits by counting replicas (5.4.2, Figure 8): only those of its own term";
pub(crate) const FOLLOWER_COMMITS: &str = "\
    how a follower advances commitIndex (Figure 2, AppendEntries rule 5): only after the consistency \
    check, to the minimum of leaderCommit and the last index of that request, not of its own log; and it \
    applies nothing beyond it";
pub(crate) const COMMIT_GOES_BACK: &str = "\
    every place that sets commitIndex (Figure 2): it never decreases, although requests and snapshots \
    can arrive late";
pub(crate) const LEADER_COMMITS: &str = "\
    when a leader commits (5.3, 5.4.2): as soon as a majority of all servers, including itself, has an \
    entry of its own term";
pub(crate) const LEARNS_COMMIT: &str = "\
    what a follower does with leaderCommit (Figure 2): it advances commitIndex, even if the request has \
    no entries, and applies the committed entries";
pub(crate) const INITIAL_INDEXES: &str = "\
    what a new leader initializes (Figure 2): nextIndex to its last index plus 1, and matchIndex to 0, \
    after every election";
pub(crate) const FOLLOWER_INDEXES: &str = "\
    how a leader updates nextIndex and matchIndex (5.3): from the request that was answered. Replies can \
    be late, so matchIndex never decreases, and nextIndex stays above it";
pub(crate) const ONLY_MISSING: &str = "\
    what a leader sends (5.3, 7): only what the follower lacks, from nextIndex on; and its snapshot if \
    it has discarded that entry";

// Snapshots

pub(crate) const TAKES_SNAPSHOT: &str = "\
    what snapshot() does (7): unless it has a later one, it keeps the index and the term of the last \
    included entry and all entries after it, and saves them with the snapshot; every later access to the \
    log subtracts that index";
pub(crate) const INSTALLS: &str = "\
    what InstallSnapshot does (Figure 13): it ignores a snapshot that ends at or before commitIndex; \
    otherwise it keeps the entries after a matching one or discards the log, advances commitIndex and \
    lastApplied, saves, and delivers the snapshot";
pub(crate) const SNAPSHOT_ORDER: &str = "\
    the order on the apply channel (7): one task sends commands and snapshots. A snapshot is delivered \
    only if it is ahead of what was applied, and the next command is the one after it";
pub(crate) const SNAPSHOT_LABEL: &str = "\
    what a leader sends as its snapshot (Figure 13): the saved bytes, with the index and the term of the \
    last entry that they include";
pub(crate) const RESTARTS_WITH_SNAPSHOT: &str = "\
    how a server starts with a snapshot (7): it restores lastIncludedIndex and lastIncludedTerm, and \
    commitIndex and lastApplied begin there";
pub(crate) const APPLIES: &str = "\
    the task that applies entries (Figure 2, All Servers): there is only one, it sends each index once \
    and in order, and it reads lastApplied again after it has released the lock, because a snapshot may \
    have changed it";

// Timing

pub(crate) const ELECTION_TIMER: &str = "\
    the election timer (5.2): it runs on every server but the leader, also after an election without a \
    result or after stepping down; only a request from the current leader, granting a vote, or a new \
    election resets it";
pub(crate) const NEW_TERM: &str = "\
    what a candidate does when its election times out (5.2): it increments currentTerm before it asks \
    again, because each server votes once in a term";
/// For a server that campaigns although it has a leader.
pub const HEEDS_LEADER: &str = "\
    what resets the election timer (5.2): any AppendEntries or InstallSnapshot from the current leader, \
    even one that is rejected, and whoever got this server's vote; and a candidate that receives one \
    becomes a follower";
pub(crate) const HEEDS_VOTE: &str = "\
    what resets the election timer (Figure 2, Followers): granting a vote does as well";
pub(crate) const RANDOM_TIMEOUTS: &str = "\
    how election timeouts are chosen (5.2): at random for each election, from an interval much longer \
    than a message takes to arrive";
pub(crate) const STEPS_DOWN: &str = "\
    when a leader steps down (5.1): when it sees a higher term, not an equal one, and not because a \
    follower rejects a request";
/// For a new leader that is silent.
pub const FIRST_HEARTBEAT: &str = "\
    what a server does each time it wins an election (5.2): it sends heartbeats immediately, and starts \
    or wakes whatever repeats them, even if it has led before";
pub(crate) const HEARTBEATS: &str = "\
    when a leader sends heartbeats (5.2): to every follower, several times within the shortest election \
    timeout, and whether or not other calls have returned";
pub(crate) const HANGING_CALL: &str = "\
    what a leader does while a call has not returned: a call to an absent server can hang for seconds, \
    so send again after a timeout, without waiting for the reply";
pub(crate) const IN_PARALLEL: &str = "\
    how a candidate asks for votes (5.2): all servers in parallel, each in a task of its own, without \
    holding the lock";
pub(crate) const SENDS_IMMEDIATELY: &str = "\
    what start() triggers (5.3): a new entry is sent immediately, not when a timer expires";
pub(crate) const TOO_OFTEN: &str = "\
    what sends heartbeats: one loop for each term of leadership, which sleeps between two rounds and \
    ends with that term";
pub(crate) const LOCKS: &str = "\
    which locks a task holds while it waits: release the guard before a call, a send on the apply \
    channel, or a sleep";

// Services and clerks

pub(crate) const DUPLICATES: &str = "\
    how the service recognizes a retry (8): when the entry is applied, on every server, by the client's \
    id and the number of the request, in a table with the last request of each client";
pub(crate) const EXECUTES: &str = "\
    what the service does with each applied write (8): every server executes it on the state that the \
    previous entry left, whether or not a request waits for it, and skips it only if that same client \
    has sent that number before";
pub(crate) const READS: &str = "\
    when a get reads its value (8): when its own log entry is applied, after all earlier entries, even \
    those that arrived together with it; not from a leader's state without the log, and not from an \
    earlier answer";
pub(crate) const ANSWERS: &str = "\
    when a server reports success (8): only after the request's own entry was applied, not when start() \
    returns, after a timeout, or for another entry at that index";
pub(crate) const SNAPSHOT_CONTENTS: &str = "\
    what the service's snapshot contains, and that all of it is restored, at start and from \
    ApplyMsg::Snapshot (7, 8): the keys and the table of duplicates, exactly as they were at the \
    snapshot's index";
pub(crate) const CLIENT_IDS: &str = "\
    how a clerk identifies a request (8): by a random id of its own, and a number that increases with \
    each operation but stays the same in a retry";
pub(crate) const CLERK_RETRIES: &str = "\
    when a clerk returns (8): only after a server has reported success; after anything else it tries \
    again";
pub(crate) const WAKES: &str = "\
    what wakes a waiting request: its own entry, even if that is a duplicate or is applied before the \
    wait begins; another entry at its index; the loss of leadership, or a timeout";
pub(crate) const WRONG_REFUSAL: &str = "\
    what a server answers when the request's entry is applied: success, also for a duplicate or a key \
    that does not exist";
pub(crate) const NEXT_SERVER: &str = "\
    which server a clerk tries next (8): another one after a refusal, and also after a call without a \
    reply";
pub(crate) const CLERK_PAUSES: &str = "\
    what a clerk does when all servers have refused: it sleeps for a moment, because an election takes \
    time";
pub(crate) const REMEMBERS_LEADER: &str = "\
    which server a clerk tries first (8): the one that answered its last operation";
