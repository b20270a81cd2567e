//! Limits on the messages, bytes and storage that a cluster may use, especially while it is idle.

use labrt::sim;
use labrt::time::{self, Duration, Instant};

use crate::Resource;
use crate::cluster::Cluster;
use crate::report::Failure;
use crate::text::{at, span};

/// The maximum number of heartbeats per second that a leader may send to each follower.
///
/// The lab allows "tens" of heartbeats per second, and the Go tests accept 30. Ten per second are enough for Raft to
/// work. A rate of 25 is safely below the limit, and a rate of 50 is clearly above it.
const HEARTBEATS_PER_SECOND: u64 = 30;

/// The size of a command in the snapshot tests, in bytes. It matches the size of an encoded number in the Go tests.
pub const SMALL_COMMAND: usize = 12;

/// The limit on a server's saved Raft state, in bytes. With a snapshot every ten commands, a log holds at most about
/// twenty entries. The limit leaves room for a hundred entries, as in the Go tests.
const STATE_LIMIT: usize = 2000;

impl Cluster {
    /// Waits for a stable leader, then leaves the cluster idle for `length`. Checks that the leader does not change,
    /// and that it sends each follower at most 30 requests a second.
    pub fn expect_idle(&self, length: Duration) {
        let _checking = self.recorder().check(&format!("heartbeats only, for {}", span(length)));
        let leader = self.expect_settled_leader();
        let before = self.requests_served();
        self.expect_stable(leader, length);
        let followers = self.len() as u64 - 1;
        self.expect_within_budget(
            Resource::Requests,
            "requests while idle",
            self.without_answers(self.requests_served() - before),
            followers * HEARTBEATS_PER_SECOND * length.as_secs(),
            &format!(
                "{HEARTBEATS_PER_SECOND} heartbeats a second to each of {followers} followers, for {}",
                span(length)
            ),
        );
    }

    /// Leaves the cluster idle for `length`, and checks that it sends no more bytes than heartbeats need. Entries must
    /// not be resent to a follower that is up to date.
    pub fn expect_only_heartbeats(&self, length: Duration) {
        self.expect_silence(length, "");
    }

    /// Like [`expect_only_heartbeats`](Self::expect_only_heartbeats), with a [hint](Failure::hint).
    pub fn expect_silence(&self, length: Duration, hint: &str) {
        const HEARTBEAT_BYTES: u64 = 200;
        let _checking = self.recorder().check(&format!("silence, for {}", span(length)));
        let before = self.stats().bytes;
        time::sleep(length);
        let followers = self.len() as u64 - 1;
        let millis = u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
        self.expect_at_most(
            Resource::Bytes,
            "bytes while idle",
            self.stats().bytes - before,
            followers * HEARTBEATS_PER_SECOND * millis * HEARTBEAT_BYTES / 1000,
            &format!(
                "all {followers} followers are up to date, so each needs only \
                 {HEARTBEATS_PER_SECOND} heartbeats of {HEARTBEAT_BYTES} bytes a second, for {}",
                span(length)
            ),
            hint,
        );
    }

    /// Checks that no server has flooded the others with requests, ignoring vote requests. The limit is fifty times the
    /// rate allowed for an idle leader. A server reaches the limit only if its calls pile up without bound.
    #[doc(hidden)]
    pub fn expect_no_flood_since(&self, since: Duration) {
        let seconds = sim::elapsed().saturating_sub(since).as_secs();
        let limit = 50 * HEARTBEATS_PER_SECOND * (self.len() as u64 - 1) * seconds;
        for server in self.servers() {
            let sent = self.calls_since(server, since).len() as u64;
            if sent > limit {
                Failure::budget("too many requests while idle")
                    .servers([server])
                    .resource(Resource::Requests)
                    .expected(format!(
                        "an idle leader sends each follower at most {HEARTBEATS_PER_SECOND} \
                         requests a second, even if the follower does not reply"
                    ))
                    .observed(format!(
                        "{server} sent {sent} requests in {seconds} s, {}",
                        at(sim::elapsed())
                    ))
                    .raise();
            }
        }
    }

    /// Checks that every server's saved Raft state, excluding its snapshot, is smaller than 2,000 bytes. Waits up to
    /// 100 ms for that to become true.
    ///
    /// The limit assumes commands of [`SMALL_COMMAND`] bytes, and a snapshot at least every ten commands.
    pub fn expect_small_states(&self) {
        const MOMENT: Duration = Duration::from_millis(100);
        let deadline = Instant::now() + MOMENT;
        loop {
            let (size, server) = self.largest_state();
            if size < STATE_LIMIT {
                self.spends("bytes of Raft state", size as u64, STATE_LIMIT as u64);
                return;
            }
            if Instant::now() >= deadline {
                Failure::budget("the saved Raft state is too large")
                    .servers([server])
                    .expected(format!(
                        "less than {STATE_LIMIT} bytes of Raft state {} after the last command: \
                         commands are {SMALL_COMMAND} bytes each, with a snapshot at least every \
                         ten commands (Raft 7)",
                        span(MOMENT)
                    ))
                    .observed(format!("{server} has saved {size} bytes, {}", at(sim::elapsed())))
                    .raise();
            }
            self.sleep(MOMENT / 10);
        }
    }

    /// Records that the run used `spent` out of `limit` for the resource named `what`. For each resource, only the
    /// measurement with the highest ratio of `spent` to `limit` is kept.
    pub fn spends(&self, what: &str, spent: u64, limit: u64) {
        let mut budgets = self.measures().budgets.lock();
        let closest = budgets.entry(what.to_owned()).or_insert((spent, limit));
        if u128::from(spent) * u128::from(closest.1) > u128::from(closest.0) * u128::from(limit) {
            *closest = (spent, limit);
        }
    }

    /// Checks that the run's use of a resource is within the limit. The failure's title is "too many" followed by
    /// `what`.
    pub fn expect_within_budget(
        &self,
        resource: Resource,
        what: &str,
        spent: u64,
        limit: u64,
        why: &str,
    ) {
        self.expect_at_most(resource, what, spent, limit, why, "");
    }

    /// Like [`expect_within_budget`](Self::expect_within_budget), with a [hint](Failure::hint).
    pub fn expect_at_most(
        &self,
        resource: Resource,
        what: &str,
        spent: u64,
        limit: u64,
        why: &str,
        hint: &str,
    ) {
        self.spends(what, spent, limit);
        if spent > limit {
            // The limit is valid only if all of the scenario's faults were injected. For example, if shrinking omitted
            // a delay, the network is faster and batches are smaller.
            self.world().rely_on_all_faults();
            Failure::budget(&format!("too many {what}"))
                .resource(resource)
                .expected(format!("at most {limit} {what}: {why}"))
                .observed(format!("{spent} {what}, {}", at(sim::elapsed())))
                .hint(hint)
                .raise();
        }
    }
}
