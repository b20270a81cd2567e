//! Names the conditions of the specification's actions, so that a report can say which one a step violated.
//!
//! The formulas use the specification's notation, in which server `i` handles message `m` from server `j`.

/// One of the conditions that must all hold for an action of the specification to be enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "`definition` defines them")]
pub enum Conjunct {
    NewerTerm,
    HeardTerm,
    NextTerm,
    OwnLastEntry,
    VoteTerm,
    VoteLogOk,
    NotVoted,
    VoteRecorded,
    IsCandidate,
    Elected,
    LeaderAppends,
    LeaderSends,
    OwnEntries,
    OwnCommit,
    AppendTerm,
    AppendLogOk,
    Conflict,
    Stored,
    LeaderCommit,
    CommitInRequest,
    ResponseTerm,
    Acknowledged,
    Agreed,
    CommitTerm,
    KeepsTerm,
    KeepsVote,
    KeepsLog,
    SnapshotAdvances,
    SnapshotCommitted,
    SnapshotFits,
}

/// `Ok` if an action is enabled; otherwise the first of its conjuncts that is false.
pub(crate) type Enabled = Result<(), Conjunct>;

impl Conjunct {
    /// Returns the name of the action that this condition belongs to, and the condition as a formula.
    pub(crate) fn definition(self) -> (&'static str, &'static str) {
        const VOTE: &str = "HandleRequestVoteRequest";
        const APPEND: &str = "HandleAppendEntriesRequest";
        const RESPONSE: &str = "HandleAppendEntriesResponse";
        const SNAPSHOT: &str = "Snapshot (an extension)";
        match self {
            Self::NewerTerm => ("UpdateTerm", "m.mterm > currentTerm[i]"),
            Self::HeardTerm => ("UpdateTerm", "currentTerm'[i] = m.mterm"),
            Self::NextTerm => ("Timeout", "currentTerm'[i] = currentTerm[i] + 1"),
            Self::OwnLastEntry => ("RequestVote", "mlastLogTerm = log[i][mlastLogIndex].term"),
            Self::VoteTerm => (VOTE, "m.mterm = currentTerm[i]"),
            Self::VoteLogOk => (VOTE, "logOk"),
            Self::NotVoted => (VOTE, r"votedFor[i] \in {Nil, j}"),
            Self::VoteRecorded => (VOTE, "votedFor'[i] = j"),
            Self::IsCandidate => ("BecomeLeader", "state[i] = Candidate"),
            Self::Elected => ("BecomeLeader", r"votesGranted[i] \in Quorum"),
            Self::LeaderAppends => ("ClientRequest", "state[i] = Leader"),
            Self::LeaderSends => ("AppendEntries", "state[i] = Leader"),
            Self::OwnEntries => {
                ("AppendEntries", "entries = SubSeq(log[i], nextIndex[i][j], lastEntry)")
            }
            Self::OwnCommit => ("AppendEntries", "mcommitIndex <= commitIndex[i]"),
            Self::AppendTerm => (APPEND, "m.mterm = currentTerm[i]"),
            Self::AppendLogOk => (APPEND, "logOk"),
            Self::Conflict => (APPEND, "log[i][index].term /= m.mentries[1].term"),
            Self::Stored => (APPEND, "log[i][index].term = m.mentries[1].term"),
            Self::LeaderCommit => (APPEND, "commitIndex'[i] <= m.mcommitIndex"),
            Self::CommitInRequest => {
                (APPEND, "commitIndex'[i] <= m.mprevLogIndex + Len(m.mentries)")
            }
            Self::ResponseTerm => (RESPONSE, "m.mterm = currentTerm[i]"),
            Self::Acknowledged => (RESPONSE, "matchIndex'[i][j] <= m.mmatchIndex"),
            Self::Agreed => ("AdvanceCommitIndex", r"Agree(index) \in Quorum"),
            Self::CommitTerm => {
                ("AdvanceCommitIndex", "log[i][Max(agreeIndexes)].term = currentTerm[i]")
            }
            Self::KeepsTerm => ("Restart", "UNCHANGED currentTerm"),
            Self::KeepsVote => ("Restart", "UNCHANGED votedFor"),
            Self::KeepsLog => ("Restart", "UNCHANGED log"),
            Self::SnapshotAdvances => (SNAPSHOT, "lastIncluded'[i].index > lastIncluded[i].index"),
            Self::SnapshotCommitted => (SNAPSHOT, "lastIncluded'[i] is a committed entry"),
            Self::SnapshotFits => (SNAPSHOT, "log[i] contains lastIncluded'[i]"),
        }
    }

    pub(crate) fn requires(self, condition: bool) -> Enabled {
        condition.ok_or(self)
    }
}
