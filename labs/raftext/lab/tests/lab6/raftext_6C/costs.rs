//! Limits on the cost of reads. Sending reads through the log would be correct, but too expensive
//! for these tests.

use labrpc::{Conditions, DelayRange};
use labrt::time::Duration;
use labrt::{channel, sim};
use labtester::{Resource, task};
use raftext_lab::premises::{PROMPT_READ, READ_FROM_LEASE, READS_OUTSIDE_THE_LOG};
use raftext_lab::{HEARTBEAT, INSTANTLY, lab};

/// A network on which a round trip takes 10 ms.
const SLOW: Conditions = Conditions { delay: DelayRange::millis(5, 5), ..Conditions::reliable() };

/// Reads do not append log entries or change any server's persistent state (6.4).
#[test]
fn reads_write_nothing() {
    lab("6C", "reads write nothing").worth(1, &[READS_OUTSIDE_THE_LOG]).run(|cluster| {
        // Do one read first, so that any one-time work, such as committing a no-op, is not counted.
        let leader = cluster.expect_calm();
        cluster.expect_read_succeeds(leader, "nothing fails");
        cluster.sleep(HEARTBEAT);

        // Twenty more reads must not change any server's persistent state. Saving the same bytes
        // again does not count as a change.
        let changes = cluster.count_changes_of_disks();
        for _ in 0..20 {
            cluster.expect_read_succeeds(leader, "nothing fails");
        }
        cluster.sleep(HEARTBEAT);
        cluster.expect_within_budget(
            Resource::Bytes,
            "changes of disks for 20 reads",
            changes(),
            0,
            "a read leaves no trace in the log or on a disk (dissertation 6.4)",
        );
    });
}

/// A read takes one round trip, and does not wait for the next heartbeat (6.4).
#[test]
fn a_read_takes_one_round_trip() {
    const READS: u64 = 20;
    lab("6C", "the latency of a read").worth(1, &[READS_OUTSIDE_THE_LOG]).run(|cluster| {
        cluster.set_conditions(SLOW);
        let leader = cluster.expect_calm();

        // Measure how long back-to-back reads take. The limit is 30 ms per read on average, so a read has no time to
        // wait for a periodic heartbeat.
        let began = sim::elapsed();
        for _ in 0..READS {
            cluster.expect_read_succeeds(leader, "nothing fails");
        }
        let took = sim::elapsed().saturating_sub(began).as_millis();
        cluster.expect_within_budget(
            Resource::Time,
            &format!("milliseconds for {READS} reads in a row"),
            u64::try_from(took).unwrap_or(u64::MAX),
            READS * 30,
            "a read takes one round trip, here 10 ms, or two if requests are under way already \
             (dissertation 6.4)",
        );
    });
}

/// One round of messages confirms leadership for several concurrent reads. Every read is answered (dissertation 6.4).
#[test]
fn concurrent_reads_share_messages() {
    const READS: u32 = 200;
    let lab = lab("6C", "many reads together");
    lab.worth(1, &[READS_OUTSIDE_THE_LOG, PROMPT_READ]).run(|cluster| {
        cluster.set_conditions(SLOW);
        let leader = cluster.expect_calm();
        let before = cluster.stats().requests;
        let (answered, answers) = channel::unbounded();

        // Start 200 reads within 50 ms, so that about 40 arrive during each round trip.
        for _ in 0..READS {
            let (reader, answered) = (cluster.clone(), answered.clone());
            task::start("reader", move || {
                reader.expect_read_succeeds(leader, "many other reads wait");
                _ = answered.send(());
            });
            cluster.sleep(Duration::from_micros(250));
        }

        // All the reads must succeed, and the servers may send at most one RPC request for every two reads.
        for _ in 0..READS {
            _ = answers.recv();
        }
        cluster.expect_at_most(
            Resource::Requests,
            &format!("requests for {READS} reads that begin within five round trips"),
            cluster.without_answers(cluster.stats().requests - before),
            u64::from(READS) / 2,
            "one round of requests confirms all reads that arrived before it (dissertation 6.4)",
            "that reads that arrive during a round wait for the next one together, instead of \
             each starting its own",
        );
    });
}

/// A leader with a lease answers reads without contacting other servers (6.4.1).
#[test]
fn a_lease_saves_the_round_trip() {
    const READS: u64 = 40;
    lab("6C", "reads from a lease").worth(2, &[READ_FROM_LEASE]).leases(1.1).run(|cluster| {
        let leader = cluster.expect_calm();
        let mut waited = 0;

        // Spread the reads over many heartbeat intervals, so that the lease has to be renewed repeatedly. Count the
        // reads that are slow enough to have sent a message. At most a quarter of all reads may be that slow.
        for _ in 0..READS {
            cluster.sleep(Duration::from_millis(37));
            let began = sim::elapsed();
            cluster.expect_read_succeeds(leader, "nothing fails");
            waited += u64::from(sim::elapsed() >= began + INSTANTLY);
        }
        cluster.expect_at_most(
            Resource::Time,
            &format!("of {READS} reads that wait although leases are allowed"),
            waited,
            READS / 4,
            "replies to heartbeats renew the lease, so hardly any read has to wait (dissertation \
             6.4.1)",
            "that a leader uses its lease if max_clock_ratio is set, and that each majority of \
             replies renews it",
        );
    });
}
