//! Checks that failed requests do not leak resources on their server.

use labrt::sim;
use labrt::time::Duration;
use labworld::client::PATIENCE;
use labworld::task::poll;
use raftapi::ServerId;

use crate::kv::{Begun, KvCluster};
use crate::report::Failure;
use crate::text::{at, span};

/// The number of clients whose requests fail.
const CLIENTS: usize = 4;

/// How long the leader is isolated. This is long enough for a hundred requests to time out.
const ISOLATION: Duration = Duration::from_secs(20);

/// The number of channels and condition variables that a design may retain for each client on each server.
const KEPT_FOR_A_CLIENT: usize = 2;

/// The maximum number of writes to make after the partition heals.
///
/// A server may legitimately keep a request's channel or condition variable until another entry is applied at the
/// request's log index. This number must therefore exceed the number of entries that the isolated leader could append.
const MOST_WRITES: usize = 2000;

/// How long to wait for leftover waiters to be freed, in case the service removes them on a timer.
const SWEEP: Duration = Duration::from_mins(1);

impl KvCluster {
    /// Checks that servers eventually free the channels and condition variables of requests that failed.
    ///
    /// For 20 s, clients can reach only an isolated leader, which cannot commit their requests, and one follower, which
    /// refuses them. The partition then heals. All servers must be up and connected beforehand. Does nothing outside a
    /// simulation.
    pub fn expect_failed_requests_to_be_freed(&self) {
        if !sim::active() {
            return;
        }
        self.set_patience(PATIENCE);
        let began = sim::elapsed();
        let allowed = KEPT_FOR_A_CLIENT * (CLIENTS + 1) * self.len();
        let scene = |leader, clients, is_tidy: &dyn Fn() -> bool| {
            self.fail_requests(leader, clients, is_tidy);
        };
        let Some(left) = self.leaked_by_requests(CLIENTS, allowed, 1, scene) else { return };
        let failure = Failure::budget("channels or condition variables pile up")
            .expected(
                "the channel or condition variable of a request is freed even if the request fails",
            )
            .observed(format!(
                "{CLIENTS} clients started waiting {}, and for {} could reach only an isolated \
                 leader and one other server. Long after they were served, there were {left} more \
                 channels and condition variables than before",
                at(began),
                span(ISOLATION)
            ))
            .hint(
                "that a request is removed from the table of waiting requests when start() \
                 refuses it or it times out",
            );
        self.world().fail_given_the_faults(failure);
    }

    /// Plays `scene` up to `rounds` times, and returns `None` once a round leaves at most `allowed` channels and condition
    /// variables behind. Otherwise, returns how many the last round left.
    ///
    /// `scene` gets the leader, its number of requests, and a function that tells whether the servers have cleaned up.
    #[doc(hidden)]
    pub fn leaked_by_requests(
        &self,
        requests: usize,
        allowed: usize,
        rounds: usize,
        scene: impl Fn(ServerId, usize, &dyn Fn() -> bool),
    ) -> Option<usize> {
        let left_by = |requests, goal| {
            let leader = self.expect_settled_leader();
            let before = sim::waitables().unwrap_or_default();
            let left = || sim::waitables().unwrap_or_default().saturating_sub(before);
            scene(leader, requests, &|| left() <= allowed.max(goal));
            poll(SWEEP, Duration::from_secs(1), || left() <= goal);
            left()
        };
        let mut left = left_by(requests, allowed);
        if left <= allowed {
            return None;
        }
        // Raft itself may leak. Measure that by playing the scene without requests, and allow twice as much.
        let allowed = allowed + 2 * left_by(0, 0);
        for _ in 1..rounds {
            if left > allowed {
                left = left_by(requests, allowed);
            }
        }
        (left > allowed).then_some(left)
    }

    /// Isolates the leader while the given number of clients send it requests. Then heals the partition, and writes until
    /// the servers have cleaned up.
    fn fail_requests(&self, leader: ServerId, clients: usize, is_tidy: &dyn Fn() -> bool) {
        self.disturb();
        self.split_off(&[leader]);
        let asked = [leader, self.after(leader, 1)];
        let begin =
            |n| self.client_of(&asked).begin(move |client| client.put("late", &format!("{n}")));
        let puts: Vec<Begun<()>> = (0..clients).map(begin).collect();
        // The clients can also reach one follower, which would serve them if it became leader. Drop the requests that
        // this follower sends, so that it cannot be elected.
        let mute = self.lose_requests_of(&asked[1..]);
        self.await_requests("requests wait in a minority", leader, puts.iter().map(Begun::client));
        self.sleep(ISOLATION);
        drop(mute);
        self.serve_all(puts);

        let mut client = self.client().unshrinkable();
        for n in (0..MOST_WRITES).take_while(|_| !is_tidy()) {
            client.put("later", &n.to_string());
        }
    }
}
