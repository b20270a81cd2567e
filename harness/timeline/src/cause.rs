//! The kinds of bug that a run can reveal, and the hint that a report gives for each.

use crate::finding::{Act, Rule};
use crate::hints;
use crate::model::Role;

/// Defines [`Cause`] from a table of its variants and their hints.
macro_rules! causes {
    ($($(#[$doc:meta])* $cause:ident => $hint:expr,)*) => {
        /// The part of a solution that is probably wrong.
        ///
        /// Each variant's comment describes the evidence for that cause in a run. The cause's [`hint`](Cause::hint)
        /// tells the student what to check.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Cause {
            $($(#[$doc])* $cause,)*
        }

        impl Cause {
            /// Returns the hint for this cause, worded to follow "check" in a report. A hint names the rule to check,
            /// rather than giving the fix.
            pub(crate) const fn hint(self) -> &'static str {
                match self {
                    $(Cause::$cause => $hint,)*
                }
            }
        }
    };
}

causes! {
    /// A candidate becomes leader without the votes of a majority.
    CountedVotes => hints::COUNTED_VOTES,

    /// A server sends requests as the leader of a term that it only learned about from another server.
    StillLeads =>
        "what a leader does when it learns of a newer term (5.1): it must become a \
         follower. A task that builds a request must check, under the same lock, that the \
         server is still leader in the request's term",

    /// A server votes for two candidates in one term, without a restart in between.
    OneVote =>
        "when a vote is granted, and when votedFor is cleared (5.2): check and set it in one \
         step under the lock, and clear it only when the term increases, not when a candidate or leader \
         steps down within its term",

    /// A candidate has not voted for itself in its term: it has voted for another server, or not at all.
    OwnVote =>
        "how an election begins (5.2): the server increments currentTerm, votes for itself and builds its \
         requests, in one step under its lock",

    /// A server enters a new term, but keeps its vote for a candidate of the old term. That candidate has not asked for
    /// a vote in the new term.
    NewTermNewVote =>
        "what a server does when it enters a newer term (5.2): it must clear votedFor",

    /// A server votes for a candidate whose log is less up-to-date, or refuses a vote without a valid reason.
    UpToDate =>
        "how a voter compares logs (5.4.1): the later last term wins, and only then the higher last index \
         (from 3D on, including the snapshot). Or had the voter lost the entry before it voted? Print its \
         last entry in RequestVote to tell",

    /// A running server's term decreases.
    TermGoesBack =>
        "every place that assigns currentTerm (5.1): a term from a request or a reply is adopted only if it \
         is higher, and every reply carries currentTerm",

    /// A server receives a message with a newer term, but stays in its old term.
    NewerTerm =>
        "what a server does with a newer term in any request or reply (5.1; Figure 2, All \
         Servers): it must update currentTerm and become a follower, even if it rejects \
         the request",

    /// A reply carries an older term than the one that the replying server is in.
    ReplyTerm =>
        "the term in a reply (Figure 2): send currentTerm after adopting any newer term, \
         even when rejecting the request",

    /// A server accepts a request from an older term.
    OlderTerm =>
        "what a server does with a request from an older term (5.1): it must reject the \
         request and change nothing",

    /// A candidate replies to the leader of its term, but remains a candidate.
    CandidateYields =>
        "what a candidate does with a request from the leader of its term (5.2): it must \
         become a follower",

    /// A server has announced a term that is not on its disk.
    TermSaved =>
        "that currentTerm is saved whenever it changes, before any reply or request is \
         sent, and is restored on startup (Figure 2)",

    /// A server has announced a vote that is not on its disk.
    VoteSaved =>
        "that votedFor is saved whenever it changes (even within a term), before the reply \
         or request is sent, and is restored on startup (Figure 2)",

    /// A server without a view votes for two candidates in one term, with a restart in between.
    VoteKept =>
        "that votedFor is saved whenever it changes (even within a term), before the reply \
         or request is sent, and is restored on startup (Figure 2). If it is, check that \
         only a newer term clears it",

    /// A server grants a vote, although neither its view nor its disk has a vote for that candidate.
    VoteRecorded =>
        "the reply to RequestVote (Figure 2): it grants the vote only if this request \
         passed every check, and votedFor must then be the candidate",

    /// A server has acknowledged or committed an entry that is not on its disk.
    LogSaved =>
        "that the log is saved whenever it changes, in start() and before replying to \
         AppendEntries, and is restored on startup (Figure 2)",

    /// A server saves its state without its snapshot, saves a trimmed log without the matching snapshot, or replies to
    /// InstallSnapshot before saving.
    SnapshotSaved =>
        "how a snapshot is saved (7): write it and the trimmed log in a single save, \
         before replying to InstallSnapshot. Later saves must keep the snapshot",

    /// After a restart, a server's state or messages are inconsistent with the last entry in its snapshot.
    SnapshotRestored =>
        "that a snapshot is saved with its last index and last term, and that a restart restores both (7)",

    /// A server's messages are inconsistent with the last entry in its snapshot, and no restart explains this.
    SnapshotBoundary =>
        "the last entry of a snapshot (7): the log keeps that entry's own index and term, and uses them in \
         the consistency check and in elections",

    /// A follower acknowledges an entry, but later rejects an AppendEntries request whose previous entry is that same
    /// entry. No restart or snapshot happened in between.
    KeepsEntries =>
        "how a follower stores and looks up entries (5.3): it truncates its log at the first conflict, and \
         only there, and puts each entry at its own index",

    /// A candidate has acknowledged an entry, but its vote request reports an older entry as the last in its log.
    LastEntry =>
        "how a candidate finds its last entry (5.4.1), which may be in its snapshot, and whether that entry \
         was stored and kept",

    /// A write is in the log twice, and takes effect again on a server that got the first copy as part of a snapshot.
    DuplicatesInSnapshot =>
        "that a snapshot includes the duplicate table, and that loading one restores it (8)",

    /// A write is in the log twice, and takes effect twice on a server that applied both copies.
    Duplicates =>
        "the duplicate table (8): every server checks and updates it when it applies an entry",

    /// A follower deletes an entry that is also in its leader's log.
    Deletes =>
        "when a follower deletes entries (Figure 2, AppendEntries rule 3): only from the first one that \
         conflicts. A late or repeated request must not truncate the log",

    /// A follower accepts entries, but then stores or applies different ones.
    Stores =>
        "what a follower does with the entries that it accepts (Figure 2, AppendEntries \
         rules 3 and 4): replace conflicting entries, append new ones, and delete nothing \
         else, even if the request is late",

    /// A follower accepts AppendEntries even though its log lacks the request's previous entry.
    Previous =>
        "the consistency check of AppendEntries (5.3): every request, even one without entries, is rejected \
         unless the log has an entry at prevLogIndex with prevLogTerm",

    /// A follower rejects AppendEntries although the consistency check should pass: either the follower has the
    /// request's previous entry, or `prevLogIndex` is 0.
    Rejects =>
        "what a follower compares with prevLogIndex and prevLogTerm (5.3, 7): the entry at \
         that index, which from 3D on can be the last entry in its snapshot. Index 0 \
         always matches",

    /// A follower mishandles requests whose `prevLogIndex` lies inside its snapshot: it keeps rejecting them, or
    /// accepts them but loses their entries.
    BeforeSnapshot =>
        "what a follower does if prevLogIndex is before the end of its snapshot (7): \
         entries in the snapshot are committed, so they match. Skip them and store the \
         rest at their own indexes, or tell the leader to continue after the snapshot",

    /// After a rejection, a leader keeps sending the same or a higher `prevLogIndex`.
    Conflicts =>
        "what a follower says when it rejects AppendEntries, and how the leader sets nextIndex from that \
         (5.3): the next prevLogIndex must be lower than the rejected one",

    /// A leader has applied or sent an entry with one term, but later sends a different `prevLogTerm` for that entry.
    PrevTerm =>
        "how a leader looks up prevLogTerm (5.3, 7): use the term of the entry at \
         prevLogIndex, or (from 3D on) lastIncludedTerm if that is the last entry in the \
         snapshot",

    /// A leader deletes its own entries.
    AppendOnly =>
        "what changes a leader's log (5.3): only start() may. A leader must step down \
         before it handles another leader's request",

    /// A server's `start` accepts a command, although another server is the leader of that term.
    OnlyStart =>
        "what appends new entries (5.3): only start() may, one entry per command, and only \
         on the leader. Check leadership and read the term under the same lock",

    /// An entry is committed or applied before a majority has stored it.
    Majority =>
        "what counts as a copy of that entry (5.3): committing needs a majority. A reply \
         counts only in its own term, and only up to the last index of its request, \
         whether the follower or the leader computes that index",

    /// A leader applies an entry too early, and its commit index is not known.
    MajorityOrApplier =>
        "both when a leader commits and what it applies (5.3). Either commitIndex is too high: \
         committing needs a majority, and a reply counts only in its own term, up to the last \
         index of its request. Or the server applies entries beyond commitIndex",

    /// A leader commits an entry without a majority, after receiving a success reply to a request that it sent in an
    /// earlier term.
    OutdatedReply =>
        "what a leader does with a reply (5.1): it must ignore replies to requests that it \
         sent in an earlier term",

    /// A leader advances its commit index before a majority has stored an entry from its current term.
    OwnTerm =>
        "which entries a leader commits by counting replicas (5.4.2, Figure 8): only those of its own term",

    /// A follower commits an entry that its leader has not confirmed.
    FollowerCommits =>
        "how a follower advances commitIndex (Figure 2, AppendEntries rule 5): only after \
         the consistency check, to the minimum of leaderCommit and the request's last \
         index (not the log's). Apply nothing beyond commitIndex",

    /// A running server's commit index decreases.
    CommitGoesBack =>
        "every place that sets commitIndex (Figure 2): it must never decrease, even if a \
         request arrives late",

    /// A restarted server applies an uncommitted entry before any message has reached it.
    CommitAfterRestart =>
        "what commitIndex is after a restart (Figure 2): 0, or (from 3D on) the snapshot's \
         last index. A saved entry is not necessarily committed",

    /// A majority acknowledged the leader's last entry long ago, but the leader still sends a lower commit index.
    LeaderCommits =>
        "when a leader commits (5.3, 5.4.2): as soon as a majority of all servers, including itself, has an \
         entry of its own term",

    /// A follower accepted a commit index long ago, but has not applied all entries up to that index.
    LearnsCommit =>
        "what a follower does with leaderCommit (Figure 2): it must advance commitIndex \
         and apply the committed entries, even if the request has no entries",

    /// A newly elected leader's match index for a follower points to an entry that the follower lacks.
    InitialIndexes =>
        "what a new leader initializes (Figure 2): nextIndex to its last index plus 1, and matchIndex to 0, \
         after every election",

    /// A leader raises a match index to an entry that the follower lacks.
    FollowerIndexes =>
        "how a leader updates matchIndex (5.3): use the last index of the entries or the snapshot in the \
         accepted request, and only if that request was sent in the current term",

    /// A server loses or alters log entries when it compacts its log with a snapshot from its service.
    TakesSnapshot =>
        "what snapshot() does (7): unless a later snapshot exists, keep the last included \
         index and term and all later entries, and save them with the snapshot. From then \
         on, every log access must subtract that index",

    /// A server loses or alters log entries when it installs a snapshot from its leader.
    Installs =>
        "what InstallSnapshot does (Figure 13). Does it ignore a snapshot that ends at or before commitIndex, \
         and otherwise keep a matching suffix, advance commitIndex and lastApplied, save and deliver? If so, \
         print commitIndex there: did a restart or a late request leave it too low?",

    /// A service receives an old snapshot, or the wrong command after a snapshot.
    SnapshotOrder => hints::SNAPSHOT_ORDER,

    /// A leader labels its snapshot with a term other than that of the snapshot's last entry.
    SnapshotLabel =>
        "what a leader sends as its snapshot (Figure 13): the saved bytes, with the index and the term of their \
         last entry. Print both in snapshot() too: are they already wrong there?",

    /// A service receives entries out of index order.
    Applies =>
        "the task that applies entries (Figure 2, All Servers): a single task must send \
         each index once and in order, and must reread lastApplied each time it \
         reacquires the lock",

    /// A server without a leader has neither campaigned nor voted for a long time.
    ElectionTimer =>
        "the election timer (5.2): it must run on every server except the leader, even \
         after a failed election or after stepping down. Reset it only on a request from \
         the current leader, on granting a vote, or on a new election",

    /// A server campaigns right after a request from its leader.
    HeedsLeader => hints::HEEDS_LEADER,

    /// A server campaigns right after it has granted a vote.
    HeedsVote =>
        "what resets the election timer (Figure 2, Followers): granting a vote must also \
         reset it",

    /// In most elections, several servers campaign at almost the same time.
    RandomTimeouts =>
        "how election timeouts are chosen (5.2): at random for each election, from an interval much longer \
         than a message takes to arrive",

    /// A server is observed to be leader, but sends nothing during its term.
    FirstHeartbeat => hints::FIRST_HEARTBEAT,

    /// A leader stops sending to a reachable follower, although the follower answered its last call.
    Heartbeats =>
        "when a leader sends heartbeats (5.2): to every follower, several times within the shortest election \
         timeout, and whether or not other calls have returned",

    /// A leader stops sending to a follower after a call that got no reply.
    HangingCall =>
        "what a leader does while a call has not returned: a call to an unreachable server \
         can hang for seconds, so resend after a timeout instead of waiting for the reply",

    /// A candidate gets no reply to one vote request, and never asks the remaining servers.
    InParallel =>
        "how a candidate asks for votes (5.2): ask all servers in parallel, each in a \
         separate task, without holding the lock",

    /// Commands are slow, and spend most of that time waiting to be sent.
    SendsImmediately =>
        "what start() triggers (5.3): a new entry should be sent immediately, not when a \
         timer expires",

    /// A task waits while it holds a lock, and another task is blocked on that lock.
    Locks => labrecord::LOCKS_HINT,

    /// A server answers a client's get with a wrong value, and did not hear from a majority before answering.
    Reads =>
        "when a get reads its value (8): when its own log entry is applied, after all \
         earlier entries, even those in the same batch. Do not bypass the log to read the \
         leader's state, and do not reuse an earlier answer",

    /// Either two clerks use the same id, or a clerk changes its request when it retries a write, and the write takes
    /// effect twice.
    ClientIds =>
        "how a clerk identifies a request (8): by a random per-clerk id and a sequence \
         number that increases with each operation but stays the same on a retry",

    /// Commands are slow, and spend most of that time waiting for a majority.
    SlowAcknowledgements =>
        "why a majority is slow to acknowledge an entry after it has been sent",

    /// Commands are slow, and spend most of that time waiting to be applied.
    AppliesImmediately =>
        "what happens when a majority has acknowledged an entry (5.3): commit and apply it \
         immediately, not the next time a polling loop wakes up",

    /// A candidate receives the votes of a majority, but is never seen to lead.
    BecomesLeader =>
        "when a candidate becomes leader (5.2): as soon as it has votes from a majority of all servers, \
         without waiting for other replies",

    /// A server that was the leader stops sending altogether. It neither sends heartbeats as leader, nor steps down and
    /// starts an election.
    KeepsSending =>
        "what a leader does before and after it steps down (5.2): as leader, it must send \
         heartbeats whether or not its calls return; as a follower, it must start its \
         election timer",

    /// A follower keeps rejecting entries that the leader's snapshot covers, but the leader does not send the snapshot.
    SendsSnapshot =>
        "when a leader sends its snapshot (7): when it has discarded the next entry that \
         the follower needs, and again if that call gets no reply. Or check why nextIndex \
         does not drop that far, such as a matchIndex that was raised without a reply",

    /// A follower has rejected every request for a long time, while the leader keeps lowering `prevLogIndex`.
    BacksUp =>
        "how quickly a leader backs up after a rejection (5.3): skip a whole term at a \
         time instead of one entry, and retry immediately instead of waiting for the next \
         heartbeat",

    /// A leader keeps resending entries or a snapshot that the follower has already accepted.
    Advances =>
        "what a leader does when a follower accepts entries (5.3): raise matchIndex to the \
         last accepted index, and nextIndex to matchIndex + 1. From 3D on, do the same for \
         a snapshot (7)",

    /// A leader announced a commit index long ago, but its own service has not received those entries.
    WakesApplier =>
        "what applies entries when commitIndex advances (Figure 2, All Servers): that \
         task and the service's must keep running, a notification is lost if it is sent \
         before the task starts waiting, and a blocked service receives nothing",
}

impl Cause {
    /// Returns the default cause of a violation, or `None` if the violation is only a consequence of another bug.
    pub(crate) fn usual(rule: Rule, act: Act, role: Role) -> Option<Cause> {
        Some(match (rule, act) {
            (Rule::ElectionSafety, Act::Start) => Cause::OnlyStart,
            (Rule::ElectionSafety | Rule::LeaderCompleteness, _)
            | (Rule::StateMachineSafety, Act::Apply) => return None,
            (Rule::Majority, _) => Cause::CountedVotes,
            (Rule::OneVote, Act::Campaign) => Cause::OwnVote,
            (Rule::OneVote, Act::Term) => Cause::NewTermNewVote,
            (Rule::OneVote, _) => Cause::OneVote,
            (Rule::BetterLog, _) => Cause::UpToDate,
            (Rule::OnlyForward, Act::Term) => Cause::TermGoesBack,
            (Rule::NewerTerm, _) => Cause::NewerTerm,
            (Rule::OldLeader, _) => Cause::OlderTerm,
            (Rule::Persistence, _) | (Rule::LogMatching, Act::Restart) => Cause::LogSaved,
            (Rule::LeaderAppendOnly, _) => Cause::AppendOnly,
            (Rule::LogMatching | Rule::Compaction | Rule::OnlyForward, Act::Install) => {
                Cause::Installs
            }
            (Rule::OnlyForward, _) => Cause::CommitGoesBack,
            (Rule::Consistency, Act::Request) => Cause::PrevTerm,
            (Rule::LogMatching | Rule::Consistency, _) => Cause::Stores,
            (Rule::Stored, Act::Progress) => Cause::OutdatedReply,
            (Rule::Stored, _) if role == Role::Leader => Cause::Majority,
            // The leader committed a conflicting entry, but the bug lies elsewhere. If the leader had committed without
            // a majority, a violation of `Rule::Stored` would have been reported first.
            (Rule::StateMachineSafety, _) if role == Role::Leader => return None,
            (Rule::Stored | Rule::StateMachineSafety, _) => Cause::FollowerCommits,
            (Rule::OwnTerm, _) => Cause::OwnTerm,
            (Rule::InOrder, Act::Install) => Cause::SnapshotOrder,
            (Rule::InOrder, _) => Cause::Applies,
            (Rule::Followers, Act::Elected) => Cause::InitialIndexes,
            (Rule::Followers, _) => Cause::FollowerIndexes,
            (Rule::Progress, _) => Cause::LeaderCommits,
            (Rule::Compaction, Act::Save) => Cause::SnapshotSaved,
            (Rule::Compaction, _) => Cause::TakesSnapshot,
            (Rule::Elections, _) => Cause::HeedsLeader,
            (Rule::Speech, _) => Cause::Heartbeats,
            (Rule::Locks, _) => Cause::Locks,
            (Rule::Clients, Act::Request) => Cause::ClientIds,
            (Rule::Clients, _) => Cause::Reads,
        })
    }

    /// Returns `true` if this cause describes a server that acts at the wrong time or not at all. The real reason for
    /// such behaviour may be a task that holds a lock for too long.
    pub(crate) fn is_about_timing(self) -> bool {
        matches!(
            self,
            Cause::ElectionTimer
                | Cause::HeedsLeader
                | Cause::FirstHeartbeat
                | Cause::Heartbeats
                | Cause::HangingCall
                | Cause::InParallel
                | Cause::BecomesLeader
                | Cause::KeepsSending
                | Cause::WakesApplier
                | Cause::LearnsCommit
        )
    }
}
