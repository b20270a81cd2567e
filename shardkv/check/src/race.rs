//! A race of two controllers for one number. Controllers that only start together need not meet, since they may sleep.
//! So the tester holds each at a call of the store while the other acts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use labrt::channel::{self, Receiver, Sender};
use parking_lot::Mutex;
use shardapi::GroupId;

use crate::operator::{Job, Operator};
use crate::service::{Sharded, wait_until};

/// How long a controller may act while its rival is held. It need not get far: it may wait for that rival.
const TURN: Duration = Duration::from_secs(15);

/// The call of the store before which a controller is held.
#[derive(Debug, Clone, Copy)]
pub enum Before {
    /// Its first put.
    Put,
    /// The one after this many calls, or its first put if that is earlier.
    Call(usize),
    /// Its first put after it has called a group.
    Publishing,
}

/// The controllers that have yet to reach the call at which they are held, and what they then wait for.
#[derive(Default)]
pub(crate) struct Holds(Mutex<BTreeMap<String, (Before, Receiver<()>)>>);

impl Holds {
    /// Waits if this is the call at which the controller is held. Runs in its task.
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
    /// Lets two controllers propose different moves for one number. The first is held before this call, until the second
    /// has moved its shard. That one is then held before it publishes, while the first goes on. Two groups must own
    /// shards.
    #[doc(hidden)]
    pub fn race(&self, before: Before) {
        let config = self.start_controller().1;
        // The two largest groups trade a shard, and each controller is to move one of these back. So an old clerk asks
        // the group to which the loser must not have moved its shard.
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

    /// Holds a controller before a call, until the result is dropped.
    fn hold(&self, operator: &Operator, before: Before) -> Sender<()> {
        let (hold, released) = channel::bounded(0);
        self.holds.0.lock().insert(operator.client.name().to_owned(), (before, released));
        hold
    }

    fn is_held(&self, job: &Job) -> bool {
        !self.holds.0.lock().contains_key(job.controller())
    }
}
