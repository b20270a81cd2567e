//! Names the conditions of the specification's actions, so that a report can say which one a step violated.
//!
//! The formulas use the specification's notation, in which server `i` handles message `m` from server `j`.

/// One of the conditions that must all hold for an action of the specification to be enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "`action` and `formula` define them")]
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
    /// Returns the name of the action that this condition belongs to.
    pub(crate) fn action(self) -> &'static str {
        match self {
            Self::NewerTerm | Self::HeardTerm => "UpdateTerm",
            Self::NextTerm => "Timeout",
            Self::OwnLastEntry => "RequestVote",
            Self::VoteTerm | Self::VoteLogOk | Self::NotVoted | Self::VoteRecorded => {
                "HandleRequestVoteRequest"
            }
            Self::IsCandidate | Self::Elected => "BecomeLeader",
            Self::LeaderAppends => "ClientRequest",
            Self::LeaderSends | Self::OwnEntries | Self::OwnCommit => "AppendEntries",
            Self::AppendTerm
            | Self::AppendLogOk
            | Self::Conflict
            | Self::Stored
            | Self::LeaderCommit
            | Self::CommitInRequest => "HandleAppendEntriesRequest",
            Self::ResponseTerm | Self::Acknowledged => "HandleAppendEntriesResponse",
            Self::Agreed | Self::CommitTerm => "AdvanceCommitIndex",
            Self::KeepsTerm | Self::KeepsVote | Self::KeepsLog => "Restart",
            Self::SnapshotAdvances | Self::SnapshotCommitted | Self::SnapshotFits => {
                "Snapshot (an extension)"
            }
        }
    }

    /// Returns the condition as a formula.
    pub(crate) fn formula(self) -> &'static str {
        match self {
            Self::NewerTerm => "m.mterm > currentTerm[i]",
            Self::HeardTerm => "currentTerm'[i] = m.mterm",
            Self::NextTerm => "currentTerm'[i] = currentTerm[i] + 1",
            Self::OwnLastEntry => "mlastLogTerm = log[i][mlastLogIndex].term",
            Self::VoteTerm | Self::AppendTerm | Self::ResponseTerm => "m.mterm = currentTerm[i]",
            Self::VoteLogOk | Self::AppendLogOk => "logOk",
            Self::NotVoted => r"votedFor[i] \in {Nil, j}",
            Self::VoteRecorded => "votedFor'[i] = j",
            Self::IsCandidate => "state[i] = Candidate",
            Self::Elected => r"votesGranted[i] \in Quorum",
            Self::LeaderAppends | Self::LeaderSends => "state[i] = Leader",
            Self::OwnEntries => "entries = SubSeq(log[i], nextIndex[i][j], lastEntry)",
            Self::OwnCommit => "mcommitIndex <= commitIndex[i]",
            Self::Conflict => "log[i][index].term /= m.mentries[1].term",
            Self::Stored => "log[i][index].term = m.mentries[1].term",
            Self::LeaderCommit => "commitIndex'[i] <= m.mcommitIndex",
            Self::CommitInRequest => "commitIndex'[i] <= m.mprevLogIndex + Len(m.mentries)",
            Self::Acknowledged => "matchIndex'[i][j] <= m.mmatchIndex",
            Self::Agreed => r"Agree(index) \in Quorum",
            Self::CommitTerm => "log[i][Max(agreeIndexes)].term = currentTerm[i]",
            Self::KeepsTerm => "UNCHANGED currentTerm",
            Self::KeepsVote => "UNCHANGED votedFor",
            Self::KeepsLog => "UNCHANGED log",
            Self::SnapshotAdvances => "lastIncluded'[i].index > lastIncluded[i].index",
            Self::SnapshotCommitted => "lastIncluded'[i] is a committed entry",
            Self::SnapshotFits => "log[i] contains lastIncluded'[i]",
        }
    }

    pub(crate) fn requires(self, condition: bool) -> Enabled {
        condition.ok_or(self)
    }
}
