//! Delivers late messages just after their receiver changes role or term.
//!
//! At that moment, the receiver is most likely to mistake a stale message for a current one. A random delay rarely ends
//! at exactly that moment.

use labrt::rand::{Rng, stream};
use labrt::time::Duration;
use labtester::Cluster;
use parking_lot::Mutex;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::generated::pick;

/// How a run treats late messages.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Lateness {
    /// The probability that the caller of a late request waits for the reply.
    pub(crate) is_awaited: f64,
    /// The probability that a late message is delivered as soon as its sender or receiver becomes leader.
    pub(crate) ends_at_victory: f64,
    /// The probability that a late message is delivered as soon as its receiver changes role or term without becoming
    /// leader.
    pub(crate) ends_at_change: f64,
}

impl Lateness {
    /// The setting for scenes that choose when late messages arrive. Callers always wait for their replies, and a
    /// change of role or term never triggers delivery.
    pub(crate) const AWAITED: Lateness =
        Lateness { is_awaited: 1.0, ends_at_victory: 0.0, ends_at_change: 0.0 };

    pub(crate) fn draw(rng: &mut impl rand::Rng) -> Lateness {
        Lateness {
            is_awaited: pick(rng, &[(1, 0.0), (2, 0.5), (1, 1.0)]),
            ends_at_victory: pick(rng, &[(1, 0.0), (1, 0.5), (2, 1.0)]),
            ends_at_change: pick(rng, &[(3, 0.0), (2, 0.2), (1, 0.7)]),
        }
    }
}

pub(super) struct Stragglers {
    lateness: Lateness,
    rng: Mutex<Rng>,
}

impl Stragglers {
    pub(super) fn new(lateness: Lateness) -> Stragglers {
        Stragglers { lateness, rng: Mutex::new(stream("torture/stragglers").at(0)) }
    }

    pub(super) fn on_change(&self, cluster: &Cluster, server: ServerId, leads: bool) {
        let Lateness { ends_at_victory, ends_at_change, .. } = self.lateness;
        let probability = if leads { ends_at_victory } else { ends_at_change };
        if probability == 0.0 {
            return;
        }
        let (name, rng) = (cluster.name_of(server), &mut *self.rng.lock());
        // The server is about to send requests. Vary the delivery window, so that the late messages arrive before,
        // among or after the replies to those requests.
        let within = Duration::from_micros(pick(rng, &[(2, 100), (2, 2_000), (1, 20_000)]));
        let delivered = labrpc::harness::deliver_early(cluster.network(), |message| {
            let is_concerned = message.to == name || (leads && message.from == name);
            (is_concerned && rng.random_bool(probability)).then(|| within.mul_f64(rng.random()))
        });
        if delivered > 0 {
            cluster.measures().count("late-messages-at-a-change", delivered);
        }
    }
}
