//! What the seed chooses for one interruption.

use labrt::rand::Rng;
use rand::RngExt as _;

use crate::generated::setting::pick;

/// The log of the subject when the exchange begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Past {
    UpToDate,
    /// It has missed entries, or a snapshot.
    Behind,
    /// It has led, and has entries that nobody else has.
    Diverged,
}

/// What the subject is doing when it is interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exchange {
    /// Its partner leads, and sends it what it lacks.
    Follows,
    /// Its partner campaigns.
    Votes,
    Leads,
    Campaigns,
}

/// What is held back while the changes pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Held {
    /// The messages that follow this many hops: a request after none, a reply after one, a retry after two.
    Messages { hops: u32 },
    /// A copy of each request. The exchange itself is completed.
    Copies,
    /// Some tasks of the subject, each before it takes a lock.
    Tasks,
}

/// What happens in the middle of the exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// The rival asks for the subject's vote. The subject does not hear who has won.
    Vote,
    /// The rival is elected, and commits with the subject.
    Reign,
    /// The others elect a leader and commit without the subject.
    Bypass,
    /// The subject campaigns.
    Promotion,
    /// The leader goes on with all servers. In Lab 6, it may change their configuration.
    Work,
    /// No message arrives for an election timeout.
    Silence,
    /// The subject restarts.
    Restart,
}

pub(super) struct Plot {
    pub(super) past: Past,
    pub(super) exchange: Exchange,
    pub(super) held: Held,
    pub(super) changes: Vec<Change>,
}

impl Plot {
    pub(super) fn draw(stops_tasks: bool, has_restarts: bool, dice: &mut Rng) -> Plot {
        use Change::{Bypass, Promotion, Reign, Restart, Silence, Vote, Work};
        use Exchange::{Campaigns, Follows, Leads, Votes};
        let hops = pick(dice, &[(1, 0), (3, 1), (3, 2), (2, 3), (1, 5)]);
        let (exchange, held) = if stops_tasks {
            (pick(dice, &[(4, Follows), (1, Votes), (5, Leads), (3, Campaigns)]), Held::Tasks)
        } else {
            let exchange = pick(dice, &[(8, Follows), (3, Votes), (2, Leads), (1, Campaigns)]);
            let copies = if exchange == Follows { 3 } else { 1 };
            (exchange, pick(dice, &[(7, Held::Messages { hops }), (copies, Held::Copies)]))
        };
        let past = match (exchange, held) {
            (Follows, Held::Messages { .. }) => {
                pick(dice, &[(1, Past::UpToDate), (3, Past::Behind), (6, Past::Diverged)])
            }
            (Follows, Held::Copies) => {
                pick(dice, &[(1, Past::UpToDate), (5, Past::Behind), (2, Past::Diverged)])
            }
            (Votes, _) if has_restarts => pick(dice, &[(1, Past::UpToDate), (1, Past::Behind)]),
            (Follows | Votes, _) => pick(dice, &[(5, Past::UpToDate), (1, Past::Behind)]),
            (Leads | Campaigns, _) => Past::UpToDate,
        };

        let restart = (u32::from(has_restarts), Restart);
        let changes: &[_] = match (held, exchange) {
            // A restart would end the tasks.
            (Held::Tasks, Leads) => &[(5, Bypass), (4, Work), (1, Reign), (1, Vote)],
            (Held::Tasks, _) => &[(6, Bypass), (1, Work), (1, Reign), (1, Vote), (1, Promotion)],
            (_, Votes | Campaigns) => {
                &[(6, Reign), (1, Vote), (1, Promotion), (1, Silence), restart]
            }
            // After an election, a copy is simply rejected for its old term. So the leader usually stays.
            (Held::Copies, _) => &[(8, Work), (1, Vote), (1, Reign), restart],
            (Held::Messages { .. }, _) => &[
                (5, Vote),
                (3, Reign),
                (2, Work),
                (1, Bypass),
                (2, Promotion),
                (2, Silence),
                restart,
            ],
        };
        let count = if dice.random_bool(0.3) { 2 } else { 1 };
        let changes = (0..count).map(|_| pick(dice, changes)).collect();
        Plot { past, exchange, held, changes }
    }
}
