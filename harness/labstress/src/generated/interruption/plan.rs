//! The plan for one interruption, drawn from the seed. It specifies the initial log of the interrupted server (the
//! *subject*), the exchange to interrupt, the part of the exchange to hold back, and the changes to make meanwhile.

use labrt::rand::Rng;
use rand::RngExt as _;

use super::weights;
use crate::generated::setting::pick;

/// The state of the interrupted server's log when its message exchange begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InitialLog {
    UpToDate,
    /// The server has missed some entries or a snapshot.
    Behind,
    /// The server is a former leader, and has entries that no other server has.
    Diverged,
}

/// What a server is doing when its message exchange with another server is interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exchange {
    /// A leader is sending the server the entries that the server lacks.
    Follows,
    /// A candidate is asking for the server's vote.
    Votes,
    Leads,
    Campaigns,
}

/// The part of a message exchange that is held back while the scene changes the cluster's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Held {
    /// Messages are delivered for `hops` rounds, and any later ones are held back. With 0 hops, the first request is
    /// held back; with 1, its reply; and with 2, the retry that follows that reply.
    Messages { hops: u32 },
    /// A duplicate of each request is held back. The exchange itself completes.
    Copies,
    /// Some of the interrupted server's tasks are paused, each just before it takes a lock.
    Tasks,
}

/// A change to the cluster's state that happens while the exchange is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// A rival candidate asks for the interrupted server's vote. That server does not hear who has won.
    RivalCampaigns,
    /// A rival candidate is elected and commits entries. Its majority includes the interrupted server.
    RivalLeads,
    /// The other servers elect a leader and commit entries without the interrupted server.
    OthersCommit,
    /// The interrupted server starts an election.
    SubjectCampaigns,
    /// The leader commits entries with all servers connected. In Lab 6, it may also change the configuration.
    LeaderCommits,
    /// No messages are delivered for the length of an election timeout.
    Silence,
    /// The interrupted server restarts.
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
