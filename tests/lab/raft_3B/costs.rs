//! These tests share the ending described in `raft_3B.rs`.

use labrpc::{Conditions, DelayRange};
use labrt::sim;
use labrt::time::Duration;
use labtester::expect::{AGREEMENT, COMMIT, ELECTION_TIMEOUT};
use labtester::premises::{COMMAND_APPLIED, TWO_LEADERS_COMMIT};
use labtester::{Cluster, Failure, Resource, titles};
use rand::RngExt as _;

use super::lab_3b;

/// A leader sends a command immediately, without waiting for its next heartbeat (Raft 5.3).
#[test]
fn a_command_is_sent_immediately() {
    const COMMANDS: u32 = 20;
    let lab = lab_3b("one command takes one round trip").worth(1, &[COMMAND_APPLIED]);
    lab.virtual_time_only().run(|cluster| {
        cluster.expect_agreement_of(3);
        let leader = cluster.expect_one_leader();
        let mut rng = cluster.rng("pauses");
        let mut total = Duration::ZERO;
        for _ in 0..COMMANDS {
            // Submit each command at a random time between two heartbeats, and measure how long it takes to be applied.
            cluster.sleep(Duration::from_millis(rng.random_range(20..120)));
            let began = sim::elapsed();
            let id = cluster.expect_accepted(leader);
            cluster.applied_within(id.index, 1, COMMIT);
            total += sim::elapsed().saturating_sub(began);
        }

        // A leader that waits for its next heartbeat adds half an interval on average, and exceeds this limit.
        Latency {
            title: titles::SLOW_AGREEMENT,
            budget: "us to agree",
            // A round trip takes 1 ms at most; the rest allows for servers that batch commands for a while.
            limit: Duration::from_millis(15),
            why: "a message takes half a millisecond here",
        }
        .expect(cluster, total / COMMANDS);
    });
}

/// Delay of every message on this network.
const DELAY: Duration = Duration::from_millis(20);

fn slow_network() -> Conditions {
    Conditions { delay: DelayRange { min: DELAY, max: DELAY }, ..Conditions::reliable() }
}

/// A command that is accepted while others are in flight waits at most until their round trip ends: the leader then
/// sends everything from `nextIndex` on (Raft 5.3).
#[test]
fn a_command_waits_for_one_round_trip_at_most() {
    lab_3b("many commands one after the other").worth(1, &[COMMAND_APPLIED]).run(|cluster| {
        cluster.expect_agreement_of(3);

        // A round trip takes 40 ms, and a command arrives every 3 ms, so earlier entries are always in flight.
        cluster.set_conditions(slow_network());
        let mean = cluster.in_one_term("a hundred commands are applied", stream);

        // A command may wait for the round trip in progress, and then needs its own. If the leader sends only one entry
        // in each round trip, the queue grows and the mean exceeds this limit.
        Latency {
            title: titles::SLOW_UNDER_LOAD,
            budget: "us to agree in a stream",
            limit: 2 * (2 * DELAY),
            why: "that is two round trips on this network",
        }
        .expect(cluster, mean);
    });
}

/// Returns the mean time from `start()` to apply over a hundred commands, or `None` if the leader changed in the
/// meantime.
fn stream(cluster: &Cluster) -> Option<Duration> {
    const COMMANDS: u32 = 100;
    let leader = cluster.expect_settled_leader();
    let term = cluster.newest_term();
    cluster.sleep(ELECTION_TIMEOUT / 5);

    // Submit the commands at a steady rate, without waiting for any of them.
    let mut started = Vec::new();
    for _ in 0..COMMANDS {
        cluster.sleep(Duration::from_millis(3));
        let accepted = cluster.expect_accepted_in(term, leader)?;
        started.push((accepted.index, sim::elapsed()));
    }

    // Look up when each was first applied. One that is not applied in time counts as the full timeout.
    let mut total = Duration::ZERO;
    for (index, began) in started {
        cluster.applied_within(index, 1, COMMIT);
        let first = cluster.checker().ask(|history| history.applied.first(index));
        total += first.map_or(COMMIT, |(_, applied)| applied.saturating_sub(began));
    }
    (cluster.newest_term() == term).then_some(total / COMMANDS)
}

/// A limit on the mean time from `start()` until the leader applies the command.
struct Latency {
    title: &'static str,
    budget: &'static str,
    limit: Duration,
    why: &'static str,
}

impl Latency {
    /// Fails the run if `mean` exceeds the limit.
    fn expect(self, cluster: &Cluster, mean: Duration) {
        let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        cluster.spends(self.budget, micros(mean), micros(self.limit));
        if mean > self.limit {
            let limit = labtester::text::span(self.limit);
            Failure::budget(self.title)
                .resource(Resource::Time)
                .expected(format!(
                    "the leader applies a command within {limit} of start(), on average: {} (Raft \
                     5.3)",
                    self.why
                ))
                .observed(format!("it took {:.3} ms", mean.as_secs_f64() * 1000.0))
                .raise();
        }
    }
}

/// A new leader does not send entries that its followers already have, even if it has led before (Raft 5.3).
#[test]
fn a_new_leader_sends_only_what_is_missing() {
    const SIZE: usize = 5000;
    lab_3b("byte count of a change of leaders").worth(1, &[TWO_LEADERS_COMMIT]).run(|cluster| {
        // Four changes of leader among three servers mean that some server leads twice.
        for _ in 0..4 {
            // Add 50 kB of commands to every log.
            for _ in 0..10 {
                cluster.expect_agreement_on(&cluster.command_of(SIZE), 3, AGREEMENT);
            }

            // Replace the leader, and bring it back as a follower. All logs are equal, so the whole change must cost
            // fewer bytes than three of those commands.
            let old_leader = cluster.expect_settled_leader();
            let before = cluster.stats().bytes;
            cluster.disconnect(old_leader);
            cluster.expect_one_leader();
            cluster.connect(old_leader);
            cluster.sleep(ELECTION_TIMEOUT);
            cluster.expect_within_budget(
                Resource::Bytes,
                "bytes for a change of leaders",
                cluster.stats().bytes - before,
                3 * SIZE as u64,
                "all servers have all entries, so votes and heartbeats are enough",
            );
        }
    });
}

/// A leader that receives a burst of a hundred commands does not resend the entries in flight with each new one
/// (Raft 5.3).
#[test]
fn entries_in_flight_are_not_sent_again() {
    lab_3b("byte count of a burst").worth(1, &[COMMAND_APPLIED]).run(|cluster| {
        cluster.expect_agreement_of(3);

        // A round trip takes 40 ms, so the leader accepts the whole burst before it gets any reply. It must not send
        // all unacknowledged entries again for each command.
        cluster.set_conditions(slow_network());
        let what = "a burst of a hundred commands is applied";
        let bytes = cluster.in_one_term(what, burst);
        cluster.expect_within_budget(
            Resource::Bytes,
            &format!("bytes to one follower for {BURST} commands at once"),
            bytes.into_iter().max().unwrap_or_default(),
            // A leader whose timer often resends everything unacknowledged needs up to 4.7 MB.
            5_000_000,
            "sending a hundred 1000-byte commands to a follower once takes 100 kB; a leader that \
             resends all unacknowledged entries on each start() sends 5.2 MB",
        );
    });
}

/// The number of commands in a burst.
const BURST: u64 = 100;

/// Gives the leader a burst of 1000-byte commands. Returns how many bytes of requests it sent to each follower until
/// all servers had applied them, or `None` if the leader changed in the meantime.
fn burst(cluster: &Cluster) -> Option<Vec<u64>> {
    let leader = cluster.expect_settled_leader();
    let term = cluster.newest_term();
    let bytes = || -> Vec<u64> {
        let followers = cluster.all_but(&[leader]);
        followers.into_iter().map(|to| cluster.bytes_sent(leader, to)).collect()
    };
    let before = bytes();
    let mut last = None;
    for _ in 0..BURST {
        last = Some(cluster.start(leader, &cluster.command_of(1000))?);
    }
    cluster.expect_applied_in(term, last?.index, 3)?;
    let spent = bytes().into_iter().zip(before).map(|(after, before)| after - before);
    (cluster.newest_term() == term).then(|| spent.collect())
}

/// A leader sends an unreachable follower no more requests than a reachable one, and does not repeat failed calls
/// when the follower is back (Raft 5.3).
#[test]
fn an_unreachable_follower_is_not_flooded() {
    lab_3b("RPC counts with a follower away").worth(1, &[COMMAND_APPLIED]).run(|cluster| {
        cluster.expect_agreement_of(3);

        // Disconnect a follower, and commit five commands that the leader cannot deliver to it.
        let leader = cluster.expect_settled_leader();
        let follower = cluster.after(leader, 1);
        cluster.disconnect(follower);
        for _ in 0..5 {
            cluster.expect_agreement_of(2);
        }

        // Five seconds later, the cluster must not be sending much more than its usual heartbeats.
        cluster.sleep(5 * ELECTION_TIMEOUT);
        let before = cluster.stats().requests;
        cluster.sleep(2 * ELECTION_TIMEOUT);
        cluster.expect_within_budget(
            Resource::Requests,
            "requests sent in 2 s with a follower away",
            cluster.without_answers(cluster.stats().requests - before),
            150,
            "a leader sends each follower at most 30 requests a second, even without replies, and \
             the disconnected follower occasionally asks for votes",
        );

        // A call to that follower takes seconds to fail, so calls that are retried forever take a while to pile up.
        // Measure again much later: the rate must still be low.
        cluster.sleep(35 * ELECTION_TIMEOUT);
        let before = cluster.requests_sent(leader, follower);
        cluster.sleep(2 * ELECTION_TIMEOUT);
        cluster.expect_within_budget(
            Resource::Requests,
            "requests sent in 2 s with a follower away",
            cluster.requests_sent(leader, follower) - before,
            120,
            "a leader sends an unreachable follower at most 30 requests a second, however long it is away; \
             this limit allows twice that",
        );

        // The follower returns and must catch up. After that, no leftover retries may add to the heartbeats.
        cluster.connect(follower);
        cluster.expect_agreement_of(3);
        cluster.expect_idle(Duration::from_secs(1));
    });
}
