//! Forces two controllers to compete for one configuration number.
//!
//! Starting them together is not enough, because a solution may sleep and so avoid the conflict.
//! Instead, the tester holds each controller at a call to the store while the other runs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use labrt::channel::{self, Receiver, Sender};
use parking_lot::Mutex;
use shardapi::GroupId;

use crate::operator::{Job, Operator};
use crate::service::{Sharded, wait_until};

/// How long a controller may run while its rival is held. It does not have to make progress, since
/// it may be waiting for that rival.
const TURN: Duration = Duration::from_secs(15);

/// The point at which [`Sharded::race`] suspends a controller. This is always just before one of the controller's calls
/// to the configuration store.
#[derive(Debug, Clone, Copy)]
pub enum Before {
    /// Before the controller's first put.
    Put,
    /// After the controller has made this many store calls. If the controller reaches a put sooner, it is suspended
    /// before that put instead.
    Call(usize),
    /// Before the first put that the controller makes after calling a group.
    Publishing,
}

/// The controllers that have not yet reached their hold points, each with the channel that will
/// release it.
#[derive(Default)]
pub(crate) struct Holds(Mutex<BTreeMap<String, (Before, Receiver<()>)>>);

impl Holds {
    /// Blocks if this store call is the controller's hold point. Runs in the controller's task.
    pub(crate) fn pass(
        &self,
        controller: &str,
        is_put: bool,
        has_called_a_group: impl Fn() -> bool,
    ) {
        let mut holds = self.0.lock();
        let Some((before, _)) = holds.get_mut(controller) else { return };
        let is_due = match before {
            Before::Call(0) => true,
            Before::Call(left) => {
                *left -= 1;
                is_put
            }
            Before::Put => is_put,
            Before::Publishing => is_put && has_called_a_group(),
        };
        let hold = is_due.then(|| holds.remove(controller)).flatten();
        drop(holds);
        if let Some((_, released)) = hold {
            _ = released.recv();
        }
    }
}

impl Sharded {
    /// Makes two controllers propose different shard moves under one configuration number, and checks that exactly one
    /// move takes effect.
    ///
    /// `before` says where to suspend the first controller. That controller waits until the second has moved its shard.
    /// The second is then suspended just before it publishes its configuration, and the first continues. Both
    /// controllers must return, and clerks with old configurations must still see the latest writes.
    ///
    /// At least two groups must own shards.
    pub fn race(&self, before: Before) {
        let config = self.start_controller().1;
        // The two largest groups swap one shard each. Each controller then proposes to move one of those shards back.
        //
        // `old_clerks` are created before the swap, so they still send their requests to each shard's original group.
        // They will therefore notice if the losing controller moves its shard back anyway.
        let mut groups: Vec<GroupId> = config.groups.keys().copied().collect();
        groups.sort_by_key(|group| Reverse(config.shards_of(*group).count()));
        let shards = [0, 1]
            .map(|rival| config.shards_of(groups[rival]).last().expect("two groups own shards"));
        let old_clerks = shards.map(|shard| (shard, self.old_clerk(shard).clerk));
        let mut traded = self.with_moved(&[shards[0]], groups[1]);
        traded.owners[shards[1].0] = groups[0];
        self.change_to(&traded);

        let controllers = [(); 2].map(|()| self.start_controller().0);
        let proposals = [0, 1].map(|rival| self.with_moved(&[shards[rival]], groups[rival]));
        let begin = |rival: usize, before| {
            let hold = self.hold(&controllers[rival], before);
            let job = self.begin_change(&controllers[rival], &proposals[rival], None);
            wait_until(TURN, || job.has_returned() || self.is_held(&job));
            (job, hold)
        };
        let (first, first_hold) = begin(0, before);
        let (second, second_hold) = begin(1, Before::Publishing);
        drop(first_hold);
        first.give_time(TURN);
        self.query();
        drop(second_hold);
        [first, second].into_iter().for_each(Job::expect_return);
        self.expect_published(traded.num.next(), "all its proposers have returned");

        let writer = self.new_clerk();
        for (shard, reader) in old_clerks {
            self.begin_write(&writer, shard).expect_end();
            self.begin_read(&reader, shard).expect_end();
        }
    }

    /// Arranges to suspend a controller at the given point. Dropping the returned sender lets the controller continue.
    fn hold(&self, operator: &Operator, before: Before) -> Sender<()> {
        let (hold, released) = channel::bounded(0);
        self.holds.0.lock().insert(operator.client.name().to_owned(), (before, released));
        hold
    }

    fn is_held(&self, job: &Job) -> bool {
        !self.holds.0.lock().contains_key(job.controller())
    }
}
