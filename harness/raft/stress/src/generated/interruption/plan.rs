//! The plan for one interruption, drawn from the seed. It specifies the initial log of the interrupted server (the
//! *subject*), the exchange to interrupt, the part of the exchange to hold back, and the changes to make meanwhile.

use labrt::rand::Rng;
use rand::RngExt as _;

use super::weights;
use crate::generated::setting::pick;

/// The state of the subject's log when the exchange begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InitialLog {
    UpToDate,
    /// The subject has missed some entries or a snapshot.
    Behind,
    /// The subject was the leader, and has entries that no other server has.
    Diverged,
}

/// What the subject is doing when it is interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exchange {
    /// The partner is the leader, and is sending the subject the entries that it lacks.
    Follows,
    /// The partner is a candidate, and is asking for the subject's vote.
    Votes,
    Leads,
    Campaigns,
}

/// The part of the exchange that is held back while the changes happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Held {
    /// The messages that are sent after `hops` rounds of delivery are held back: 0 holds back the first request, 1 its
    /// reply, and 2 the retry.
    Messages { hops: u32 },
    /// A duplicate of each request is held back. The exchange itself completes.
    Copies,
    /// Some of the subject's tasks are paused, each just before it takes a lock.
    Tasks,
}

/// A change to the cluster's state that happens while the exchange is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// The rival asks for the subject's vote. The subject does not hear who has won.
    RivalCampaigns,
    /// The rival is elected, and commits entries with a majority that includes the subject.
    RivalLeads,
    /// The other servers elect a leader and commit entries without the subject.
    OthersCommit,
    /// The subject campaigns.
    SubjectCampaigns,
    /// The leader commits entries with all servers connected. In Lab 6, it may also change the configuration.
    LeaderCommits,
    /// No messages are delivered for the length of an election timeout.
    Silence,
    /// The subject restarts.
    Restart,
}

pub(super) struct Plan {
    pub(super) initial_log: InitialLog,
    pub(super) exchange: Exchange,
    pub(super) held: Held,
    pub(super) changes: Vec<Change>,
}

impl Plan {
    pub(super) fn draw(stops_tasks: bool, has_restarts: bool, rng: &mut Rng) -> Plan {
        use Exchange::{Campaigns, Follows, Leads, Votes};
        let hops = pick(rng, weights::HOPS);
        let (exchange, held) = if stops_tasks {
            (pick(rng, weights::EXCHANGE_WITH_PAUSED_TASKS), Held::Tasks)
        } else {
            let exchange = pick(rng, weights::EXCHANGE_WITH_LATE_MESSAGES);
            (exchange, pick(rng, &weights::late_or_duplicated(exchange, hops)))
        };
        let initial_log = match (exchange, held) {
            (Follows, Held::Messages { .. }) => pick(rng, weights::LOG_FOR_LATE_REPAIR),
            (Follows, Held::Copies) => pick(rng, weights::LOG_FOR_DUPLICATES),
            (Votes, _) if has_restarts => pick(rng, weights::LOG_FOR_VOTE_WITH_RESTARTS),
            (Follows | Votes, _) => pick(rng, weights::LOG_BY_DEFAULT),
            (Leads | Campaigns, _) => InitialLog::UpToDate,
        };

        let mut options = match (held, exchange) {
            (Held::Tasks, Leads) => weights::CHANGE_FOR_PAUSED_LEADER,
            (Held::Tasks, _) => weights::CHANGE_FOR_OTHER_PAUSED_SERVER,
            (_, Votes | Campaigns) => weights::CHANGE_FOR_LATE_VOTES,
            (Held::Copies, _) => weights::CHANGE_FOR_DUPLICATES,
            (Held::Messages { .. }, _) => weights::CHANGE_FOR_LATE_REPAIR,
        }
        .to_vec();
        options.retain(|(_, change)| has_restarts || *change != Change::Restart);
        let count = if rng.random_bool(weights::SECOND_CHANGE) { 2 } else { 1 };
        let changes = (0..count).map(|_| pick(rng, &options)).collect();
        Plan { initial_log, exchange, held, changes }
    }
}
