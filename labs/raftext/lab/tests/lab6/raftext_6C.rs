//! Part 6C: reads that bypass the log (6.4).
//!
//! The tester checks every index that `read_index` returns: it must cover every command that any
//! server had applied when the read began. Many tests therefore have no explicit check, and only
//! need to read at the right moment.
//!
//! `write_behind(old)` creates such a moment. It waits for another leader, reads there, and commits
//! a command. It then starts a read at every other server, including `old`. These reads may wait or
//! be refused, but must not return a stale index.
//!
//! The top of `raftext_6A.rs` explains `worth`, and the final checks that the tester runs after each scripted test.

use labrpc::DelayRange;
use labrt::time::Duration;
use raftext_lab::generated::{self, Part};
use raftext_lab::premises::{
    CLIENTS_SERVED, FUTILE_TRANSFER, NEW_LEADER_READS, PROMPT_READ, READ_AT_OLD_LEADER,
    READ_FROM_LEASE, READS_OUTSIDE_THE_LOG,
};
use raftext_lab::{HEARTBEAT, TIMEOUT, lab};
use rand::RngExt as _;

mod costs;
mod leases;

/// A leader answers reads, even if it was just elected and has received no command (6.4).
#[test]
fn a_leader_answers_reads() {
    lab("6C", "reads at the leader").worth(2, &[READS_OUTSIDE_THE_LOG]).run(|cluster| {
        // The leader must answer reads both before and after the first command. It cannot wait for a client's command
        // to give it a committed entry in its term.
        let first = cluster.expect_settled_leader();
        cluster.expect_read_succeeds(first, "the first leader has had no command");
        cluster.expect_agreement_of(3);
        cluster.expect_read_succeeds(first, "nothing fails");

        // The next leader must also answer a read before it gets a command, although it has only one follower.
        cluster.crash(first);
        let second = cluster.expect_settled_leader();
        cluster.expect_read_succeeds(second, "a new leader has a bare majority and no command");
    });
}

/// A new leader may not know that its predecessor's last entry is committed. It answers reads only after it has
/// committed an entry in its own term (6.4, step 1).
#[test]
fn a_new_leader_knows_the_last_write() {
    let lab = lab("6C", "reads at a new leader");
    let lab = lab.worth(2, &[READS_OUTSIDE_THE_LOG, PROMPT_READ, NEW_LEADER_READS]);
    lab.after_lost_elections(Part::Reads).run(|cluster| {
        for round in 0..4 {
            let old_leader = cluster.expect_calm();

            // In every other round, one follower falls behind. That follower can then acknowledge the next leader
            // while it still lacks some of the leader's entries.
            let lagging = cluster.after(old_leader, 1);
            if round % 2 == 0 {
                cluster.disconnect(lagging);
                cluster.expect_agreement_of(2);
            }

            // Isolate the leader as soon as one server has applied a command, usually before the
            // followers learn that it is committed.
            cluster.expect_agreement_of(1);
            cluster.disconnect(old_leader);
            cluster.connect(lagging);

            // Read repeatedly from the moment a new leader is elected. Its commit index may be behind at first, but
            // every index that it returns must cover the last command that the old leader committed.
            if let Some(new_leader) =
                cluster.wait_for_leader(&cluster.all_but(&[old_leader]), 4 * TIMEOUT)
            {
                let reads = cluster.keep_reading(new_leader, Duration::from_micros(300));
                cluster.sleep(Duration::from_millis(3));
                drop(reads);
                if cluster.failed_read(new_leader, 2 * TIMEOUT).is_none() {
                    cluster.witness(NEW_LEADER_READS);
                }
            }
            cluster.sleep(HEARTBEAT);
            cluster.connect(old_leader);
        }
    });
}

/// A leader that has been replaced does not answer reads, even if its slow clock keeps it from timing out, and even if
/// a minority still follows it (6.4, step 3).
#[test]
fn a_replaced_leader_answers_no_read() {
    let lab = lab("6C", "reads at a replaced leader");
    let lab = lab.worth(3, &[READS_OUTSIDE_THE_LOG, PROMPT_READ, READ_AT_OLD_LEADER]);
    lab.servers(5).run(|cluster| {
        for companions in [0, 1] {
            let old_leader = cluster.expect_reading_leader();
            let side: Vec<_> =
                (0..=companions).map(|steps| cluster.after(old_leader, steps)).collect();

            // Slow the leader's clock, so that check-quorum deposes it too late. Then cut the leader off, either alone
            // or with one follower.
            let _slow = cluster.slow_down(old_leader);
            cluster.split_off(&side);

            // The majority elects a leader and commits a command. The old leader still believes
            // that it leads, but cannot confirm that, so it must not answer from its own state.
            cluster.write_behind(old_leader);
            cluster.sleep(TIMEOUT);
            cluster.heal();
            cluster.sleep(HEARTBEAT);
        }
    });
}

/// If the leader sent a request before a read arrived, the reply to that request cannot confirm the read (6.4, step 3).
#[test]
fn old_replies_confirm_no_new_read() {
    const HELD: DelayRange = DelayRange::millis(2500, 2500);
    let lab = lab("6C", "replies are held back");
    let lab = lab.worth(3, &[READS_OUTSIDE_THE_LOG, PROMPT_READ, READ_AT_OLD_LEADER]);
    lab.snapshot_every(1).run(|cluster| {
        let mut rng = cluster.rng("contexts");
        for earlier_reads in [0, 1, 3] {
            let old_leader = cluster.expect_calm();
            if rng.random() {
                // One of the replies will then be to InstallSnapshot.
                cluster.leave_behind(old_leader, cluster.after(old_leader, 1));
            }

            // Delay all replies to the leader by up to 2.5 s.
            let hold = |follower| cluster.delay_replies(follower, old_leader, HELD);
            let held: Vec<_> = cluster.all_but(&[old_leader]).into_iter().map(hold).collect();

            // Let delayed replies accumulate: replies to a heartbeat, and to any requests that the reads below cause.
            let sent = |follower| cluster.bytes_sent(old_leader, follower);
            let before: Vec<_> =
                cluster.all_but(&[old_leader]).into_iter().map(|to| (to, sent(to))).collect();
            let has_called = || before.iter().all(|&(to, bytes)| sent(to) > bytes);
            cluster.world().await_moment(
                "a heartbeat's replies are delayed",
                HEARTBEAT,
                &has_called,
            );
            cluster.sleep(Duration::from_millis(2));
            let _slow = cluster.slow_down(old_leader);
            for _ in 0..earlier_reads {
                cluster.begin_read(old_leader);
                cluster.sleep(Duration::from_millis(2));
            }

            // Replace the leader, commit a command, and start a read at the old leader. The delayed replies then reach
            // the old leader. They prove that it led before the read began, but not that it still leads.
            cluster.split_off(&[old_leader]);
            drop(held);
            cluster.write_behind(old_leader);
            cluster.deliver_early(HEARTBEAT.mul_f64(rng.random()));
            cluster.sleep(HELD.max);
            cluster.heal();
        }
    });
}

/// A follower answers each read with an index that the leader has confirmed for that particular read. This holds even
/// if the follower lags behind, or has an earlier read in progress (6.4).
#[test]
fn followers_answer_fresh_reads() {
    const HELD: DelayRange = DelayRange::millis(50, 50);
    let lab = lab("6C", "reads at followers");
    let lab = lab.worth(2, &[READS_OUTSIDE_THE_LOG, PROMPT_READ]);
    lab.after_lost_elections(Part::Reads).run(|cluster| {
        let leader = cluster.expect_calm();
        let follower = cluster.after(leader, 1);

        // A follower is allowed to refuse reads. Any index that it does return must be fresh.
        if cluster.failed_read(follower, TIMEOUT).is_some() {
            cluster.not_checked("reads at followers: they refuse them");
        }

        // The leader is the first to know of a commit, so the follower's own commit index is stale
        // at each of these reads.
        for _ in 0..5 {
            cluster.expect_agreement_of(1);
            cluster.read_index(follower);
        }

        // Delay the leader's replies, so that several reads are pending at once, with writes in between them.
        // A later read must not reuse the answer to an earlier one.
        let held = cluster.delay_replies(leader, follower, HELD);
        for _ in 0..5 {
            cluster.begin_read(follower);
            cluster.sleep(Duration::from_millis(10));
            cluster.expect_agreement_of(1);
        }
        cluster.sleep(HEARTBEAT);
        drop(held);

        // An isolated follower misses a write. Its read must neither return the old value nor block for more than 10 s.
        cluster.disconnect(follower);
        cluster.expect_agreement_of(2);
        cluster.expect_read_to_return(follower);
        cluster.connect(follower);

        // The leader becomes a follower with entries that have been replaced. After a second election, the new leader
        // has to search for the conflict, but gets no replies. A read must not make the follower apply those entries.
        let stale = cluster.expect_calm();
        cluster.disconnect(stale);
        cluster.propose(stale);
        cluster.expect_progress_while("only the old leader is isolated");
        cluster.reboot(cluster.expect_calm());
        let leader = cluster.expect_calm();
        let _lost = cluster.lose_replies(stale, leader);
        cluster.connect(stale);
        let follows = || cluster.term_of(stale) == cluster.term_of(leader);
        cluster.world().await_moment("a follower with stale entries reads", TIMEOUT, &follows);
        let _reads = cluster.keep_reading(stale, HEARTBEAT / 3);
        cluster.sleep(HEARTBEAT);
    });
}

/// If a leader cannot confirm a read, it eventually refuses the read (6.4). A leader also abandons a failed transfer
/// even while reads keep arriving (3.10).
#[test]
fn reads_block_nothing() {
    let lab = lab("6C", "reads that cannot succeed");
    lab.worth(1, &[READS_OUTSIDE_THE_LOG, FUTILE_TRANSFER]).run(|cluster| {
        // An isolated leader cannot confirm a read. The call must still return within 10 s.
        let leader = cluster.expect_calm();
        cluster.disconnect(leader);
        cluster.expect_read_to_return(leader);
        cluster.connect(leader);

        // Begin a transfer to a crashed server while reads keep arriving. The leader must still
        // abandon the transfer and accept commands again.
        let leader = cluster.expect_calm();
        let target = cluster.after(leader, 1);
        cluster.crash(target);
        let _reads = cluster.keep_reading(leader, Duration::from_millis(40));
        if cluster.begin_transfer(leader, target) {
            cluster.witness(FUTILE_TRANSFER);
        }
        cluster.expect_progress_while("reads go on, and the target of a transfer is down");
    });
}

/// No read is stale, and a service that reads with `read_index` is linearizable (6.4). The runs include leadership
/// transfers and Lab 3's faults. Most runs allow leases.
///
/// The seed chooses the cluster, whether leases are allowed, and some of these situations:
///
/// - A leader is replaced without knowing it, and is then asked for reads. Its clock may be slow,
///   it may be paused, replies to it may be late, and its followers may restart.
/// - Several transfers fail. The leader is then cut off, and the delayed requests of those transfers arrive.
/// - Reads and transfers are requested under the faults of Lab 3, or in the middle of interrupted
///   RPC exchanges.
///
/// In some runs, clients use a key/value service throughout, and their history is checked.
///
/// After the faults end, the cluster must commit a command. Most runs finish with reads at the leader, which may have
/// only a bare majority. Those reads must succeed, and should add no log entries.
#[test]
fn generated_runs() {
    let lab = lab("6C", "generated runs");
    let lab = lab.worth(5, &[READS_OUTSIDE_THE_LOG, READ_FROM_LEASE, CLIENTS_SERVED]);
    lab.generated(Part::Reads, 10).run(|cluster| generated::play(cluster, Part::Reads));
}
