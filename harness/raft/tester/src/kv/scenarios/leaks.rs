//! Checks that failed requests do not leak resources on their server.

use labrt::sim;
use labrt::time::Duration;
use labworld::client::PATIENCE;
use labworld::task::poll;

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
        let left = self.left_by_a_partition(CLIENTS);
        let allowed = self.allowed_waitables();
        // Raft itself may leak during a partition, even without client requests. So before failing the test, repeat the
        // partition with no clients to measure Raft's own leak. Raise the limit by twice that amount.
        if left <= allowed || left <= allowed + 2 * self.left_by_a_partition(0) {
            return;
        }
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

    fn allowed_waitables(&self) -> usize {
        KEPT_FOR_A_CLIENT * (CLIENTS + 1) * self.len()
    }

    /// Isolates the leader while the given number of clients send it requests, then heals the partition and waits for
    /// the servers to clean up. Returns the number of leaked channels and condition variables. The wait ends early once
    /// that number is at most `allowed_waitables()`.
    fn left_by_a_partition(&self, clients: usize) -> usize {
        let leader = self.expect_settled_leader();
        let before = sim::waitables().unwrap_or_default();
        let left = || sim::waitables().unwrap_or_default().saturating_sub(before);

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
        self.heal();
        self.settle();
        for put in &puts {
            put.reach(&self.all_but(&[]));
        }
        puts.into_iter().for_each(Begun::wait);

        let is_tidy = || left() <= self.allowed_waitables();
        let mut client = self.client().unshrinkable();
        for n in (0..MOST_WRITES).take_while(|_| !is_tidy()) {
            client.put("later", &n.to_string());
        }
        poll(SWEEP, Duration::from_secs(1), is_tidy);
        left()
    }
}
