//! Creates a period in which many messages are delayed for so long that they arrive after a timeout, an election, or a
//! whole configuration change.
//!
//! The tester's deadlines do not allow for such delays, so a scenario must not expect progress
//! until the period is over.

use std::time::Duration;

use labrpc::harness::{await_late_requests, deliver_early};
use labrpc::{Conditions, DelayRange, Outgoing};
use labrt::rand::Rng;
use rand::RngExt;
use shardapi::GroupId;

use crate::service::Sharded;
use crate::wire::group_of;

const DELAY: DelayRange = DelayRange::millis(100, 2500);

const LATE: Conditions = Conditions {
    late_request: 0.2,
    late_request_delay: DELAY,
    late_reply: 0.2,
    late_reply_delay: DELAY,
    ..Conditions::reliable()
};

/// The probability that the caller of a late request keeps waiting for the reply, instead of getting `NoReply`.
const AWAITED: f64 = 0.7;

/// When the tester cuts a late message's delay short, the message arrives after a random time of at most this length.
const SPREAD: Duration = Duration::from_millis(5);

impl Sharded {
    /// Delays messages for a few seconds, and meanwhile tries to change the leader of `group`. The network must be
    /// reliable beforehand, and is reliable again afterwards. When this returns, the only late messages still in flight
    /// are those to or from clerks.
    pub(crate) fn delay_messages(&self, group: GroupId, rng: &mut Rng) {
        let cluster = self.group(group);
        await_late_requests(self.world.network(), AWAITED);
        self.world.set_conditions(LATE);
        // Wait for a random time of up to a few round trips, so that the leader change below can happen at any stage of
        // an RPC.
        self.world.sleep(Duration::from_micros(rng.random_range(0..3000)));
        self.depose_in_favour_of(group, cluster.after(self.leader_of(group), 1));
        let arrived = self.let_arrive(0.5, rng, |message| group_of(message.to) == Some(group));
        self.world.measures().count("late-messages-at-a-change", arrived);

        self.world.sleep(Duration::from_millis(rng.random_range(0..1000)));
        self.world.set_conditions(Conditions::reliable());
        // `let_arrive` skips a late message that has not yet been in flight for the normal network delay. Wait first,
        // so that it skips none.
        self.world.sleep(SPREAD);
        let is_clerk = |name: &str| self.journal.lock().awaited.contains_key(name);
        self.let_arrive(1.0, rng, |message| !is_clerk(message.from) && !is_clerk(message.to));
        self.world.sleep(2 * SPREAD);
    }

    /// Makes some late messages arrive early, and returns their number. `is_chosen` selects the candidates, and `share`
    /// is the probability that a candidate arrives early.
    fn let_arrive(
        &self,
        share: f64,
        rng: &mut Rng,
        is_chosen: impl Fn(&Outgoing<'_>) -> bool,
    ) -> u64 {
        deliver_early(self.world.network(), |message| {
            (is_chosen(message) && rng.random_bool(share)).then(|| SPREAD.mul_f64(rng.random()))
        })
    }
}
