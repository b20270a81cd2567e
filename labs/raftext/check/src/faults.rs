//! The faults that Lab 6's scenarios have in common: partitions, delayed messages and clock drift.

use labrpc::harness::{LateAction, act_on_late};
use labrpc::{DelayRange, Outgoing};
use labrt::time::Duration;
use labtester::choices::Verb;
use labtester::cluster::LinkConditions;
use labtester::task::poll;
use labtester::{Purpose, marks, topic};
use raftapi::ServerId;

use crate::{ExtCluster, HEARTBEAT};

/// The rate of a slow clock, if the test does not limit clock drift. At this rate, a leader takes seconds to notice
/// that it has lost its majority.
const UNBOUNDED_SLOW: f64 = 0.1;

/// The longest time that the network keeps a caller waiting, as in Lab 3.
pub(crate) const LONGEST_CALL: Duration = Duration::from_secs(7);

/// How long a scenario waits before it releases a message that the network is holding back. A message that was sent
/// more recently than this may not be ready to be released.
pub(crate) const IN_TRANSIT: Duration = Duration::from_millis(11);

/// A guard for clock drift. Dropping it restores the normal clock rates.
#[must_use = "dropping this corrects the clocks"]
pub struct Drift {
    cluster: ExtCluster,
    servers: Vec<ServerId>,
}

impl Drop for Drift {
    fn drop(&mut self) {
        // If this guard is dropped by a panic, the run has ended, and there are no clocks left to restore.
        if std::thread::panicking() {
            return;
        }
        for incarnation in
            self.servers.iter().filter_map(|server| self.cluster.incarnation(*server))
        {
            incarnation.node.set_clock_rate(1.0);
        }
    }
}

impl ExtCluster {
    /// Partitions the cluster into two groups: `side`, and all other servers.
    pub fn split_off(&self, side: &[ServerId]) {
        self.group().split_off(side);
    }

    /// Connects these servers to each other, and isolates every other server.
    pub fn link_only(&self, group: &[ServerId]) {
        self.partition(|server| if group.contains(&server) { 0 } else { 1 + server.0 });
    }

    /// Drops all messages between the two servers of each pair, in both directions.
    pub fn cut_between(&self, pairs: &[(ServerId, ServerId)]) -> LinkConditions {
        let links = pairs.iter().flat_map(|&(one, other)| [(one, other), (other, one)]);
        self.lose_messages_on(links.collect())
    }

    /// Cuts the links between `server` and every other server, like [`cut_between`](Self::cut_between).
    pub(crate) fn cut_off(&self, server: ServerId) -> LinkConditions {
        let pairs = self.all_but(&[server]).into_iter().map(|other| (server, other));
        self.cut_between(&pairs.collect::<Vec<_>>())
    }

    /// Holds back the messages on every link for which `is_held(from, to)` returns `true`.
    ///
    /// Ending this fault does not deliver the messages that it has already held back. They stay delayed, even after all
    /// of the scenario's faults end, unless the scenario releases them.
    #[doc(hidden)]
    pub fn hold_messages(&self, is_held: impl Fn(ServerId, ServerId) -> bool) -> LinkConditions {
        let links = self.servers().flat_map(|from| self.servers().map(move |to| (from, to)));
        let links = links.filter(|&(from, to)| from != to && is_held(from, to));
        let by = DelayRange { min: LONGEST_CALL, max: LONGEST_CALL };
        self.group().hold_back_messages_on(links.collect(), by)
    }

    /// Immediately delivers the delayed messages for which `is_chosen` returns `true`, in the order they were sent.
    #[doc(hidden)]
    pub fn release(&self, mut is_chosen: impl FnMut(&Outgoing<'_>) -> bool) {
        let mut delay = Duration::ZERO;
        labrpc::harness::deliver_early(self.network(), |message| {
            is_chosen(message).then(|| {
                delay += Duration::from_micros(100);
                delay
            })
        });
    }

    /// Drops the requests that are held back from `leader` to `follower`, until one can be delivered: the first snapshot
    /// if `wants_snapshot`, and otherwise the first request. Returns `false` if none is sent within a heartbeat interval.
    #[doc(hidden)]
    pub fn deliver_one(&self, leader: ServerId, follower: ServerId, wants_snapshot: bool) -> bool {
        let mut is_delivered = false;
        poll(HEARTBEAT, Duration::from_millis(2), || {
            let snapshot = self.persister(leader).shared_snapshot();
            act_on_late(self.network(), |_, message| {
                if (message.from, message.to) != (self.name_of(leader), self.name_of(follower)) {
                    return LateAction::Wait;
                }
                let is_snapshot = || {
                    self.purpose(message.method) == Purpose::Snapshot
                        || !snapshot.is_empty() && marks::contains(message.bytes, &snapshot)
                };
                if is_delivered || wants_snapshot && !is_snapshot() {
                    return LateAction::Lose;
                }
                is_delivered = true;
                LateAction::Deliver(Duration::ZERO)
            });
            is_delivered
        });
        self.sleep(IN_TRANSIT);
        is_delivered
    }

    /// Restarts a server and connects it. If the server is running, it is crashed first.
    pub fn reboot(&self, server: ServerId) {
        self.group().reboot(server);
    }

    /// Sets the clock rate of each listed server, where 1.0 is accurate. Restarting a server resets its rate to 1.0.
    pub fn set_clocks(&self, rates: &[(ServerId, f64)]) -> Drift {
        self.relax_deadlines();
        let mut servers = Vec::new();
        for &(server, rate) in rates {
            let about = || format!("{server} at {rate:.2}");
            if self.choices().fault(Verb::Drift, about)
                && let Some(incarnation) = self.incarnation(server)
            {
                tracing::info!(target: topic::FAULT, "the clock of {}", about());
                incarnation.node.set_clock_rate(rate);
                servers.push(server);
            }
        }
        Drift { cluster: self.clone(), servers }
    }

    /// Slows down the clock of `slow` and speeds up all the others, as far as `max_clock_ratio` permits. If no ratio is
    /// set, runs `slow` at a tenth of the normal rate and leaves the others unchanged.
    pub fn slow_down(&self, slow: ServerId) -> Drift {
        let Some(ratio) = self.clock_ratio() else {
            return self.set_clocks(&[(slow, UNBOUNDED_SLOW)]);
        };
        // Keep the ratio between the fast and slow rates slightly below `ratio`. The margin allows a solution to round
        // its lease duration to milliseconds.
        let fast = (0.98 * ratio).sqrt().max(1.0);
        let rate = |server| (server, if server == slow { 1.0 / fast } else { fast });
        self.set_clocks(&self.servers().map(rate).collect::<Vec<_>>())
    }

    /// Submits a command to the newest leader every `interval`, until the returned guard is dropped.
    pub fn keep_writing(&self, interval: Duration) -> crate::Repeated {
        self.repeat("commands", interval, |cluster| {
            if let Some((_, leader)) = cluster.leaders().last() {
                cluster.propose(*leader);
            }
        })
    }
}
