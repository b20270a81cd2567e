//! A lease must end before another leader can commit (6.4.1).
//!
//! Each test gives a leader a lease with `expect_reading_leader`. It then tries to replace the leader while the leader
//! still trusts the lease. `write_behind` commits a command at the new leader, and then reads at the old leader. That
//! read must not return a stale index. `slow_down` slows the old leader's clock and speeds up the other clocks, as far
//! as `max_clock_ratio` permits.

use labrpc::DelayRange;
use labrpc::MessageKind::Request;
use labrt::time::Duration;
use labworld::Premise;
use raftapi::ServerId;
use raftext_lab::generated::Part;
use raftext_lab::premises::{READ_AT_OLD_LEADER, READ_FROM_LEASE};
use raftext_lab::{ExtCluster, HEARTBEAT, INSTANTLY, TIMEOUT, lab};
use rand::RngExt as _;

/// The `max_clock_ratio` in these tests: other clocks may run up to this many times as fast as the leader's.
const RATIO: f64 = 2.0;

/// The coverage conditions of these tests. Without them, a Raft could pass by never using a lease, or by never
/// replacing its leader.
const PREMISES: &[Premise] = &[READ_FROM_LEASE, READ_AT_OLD_LEADER];

/// An isolated leader's lease expires before another leader can commit, even if the clocks run at different rates.
#[test]
fn a_lease_allows_for_drift() {
    let lab = lab("6C", "a lease and slow clocks").worth(1, PREMISES);
    lab.servers(5).leases(RATIO).run(|cluster| {
        for _ in 0..2 {
            let old_leader = cluster.expect_reading_leader();

            // The followers' timeouts expire early, and the leader's lease expires late. Even so, the lease must end
            // before the followers commit without the old leader.
            let _drift = cluster.slow_down(old_leader);
            cluster.sleep(HEARTBEAT);
            cluster.split_off(&[old_leader]);
            cluster.write_behind(old_leader);
            cluster.heal();
        }
    });
}

/// A lease starts when the leader sends its requests, no matter how late the replies arrive.
#[test]
fn a_lease_starts_with_the_request() {
    let lab = lab("6C", "a lease and late replies").worth(1, PREMISES).leases(RATIO);
    lab.snapshot_every(1).run(|cluster| {
        let mut rng = cluster.rng("contexts");
        for millis in [150, 250, 350, 500] {
            let old_leader = cluster.expect_reading_leader();
            if rng.random() {
                // One of the replies will then be to InstallSnapshot.
                cluster.leave_behind(old_leader, cluster.after(old_leader, 1));
            }
            let _drift = cluster.slow_down(old_leader);

            // Delay the followers' replies, and cut the leader off while some replies are in flight. The followers'
            // timeouts are already running when those replies arrive. A lease would last too long if it started only
            // then.
            let late = DelayRange::millis(millis, millis);
            let delay = |follower| cluster.delay_replies(follower, old_leader, late);
            let delayed: Vec<_> = cluster.all_but(&[old_leader]).into_iter().map(delay).collect();
            cluster.begin_read(old_leader);
            cluster.sleep(Duration::from_millis(170));
            cluster.split_off(&[old_leader]);
            drop(delayed);
            cluster.write_behind(old_leader);

            // Any reply that is still in flight arrives now, followed by another read.
            cluster.deliver_early(Duration::ZERO);
            cluster.sleep(Duration::from_millis(1));
            cluster.begin_read(old_leader);
            cluster.sleep(Duration::from_millis(1));
            cluster.heal();
        }
    });
}

/// A leader's lease can expire while the leader is paused. After resuming, the leader checks the lease before answering
/// a read, even if no timer has fired yet.
#[test]
fn a_lease_expires_during_a_pause() {
    lab("6C", "a lease and a pause").worth(1, PREMISES).leases(RATIO).run(|cluster| {
        cluster.relax_deadlines();
        for _ in 0..3 {
            let old_leader = cluster.expect_reading_leader();

            // Freeze the leader while it holds a lease, and let the others replace it.
            let pause = cluster.pause(old_leader);
            cluster.split_off(&[old_leader]);
            cluster.write_behind(old_leader);

            // Queue up reads at the paused leader. When it resumes, they race with its background tasks. Each read must
            // notice that the lease has expired.
            for _ in 0..5 {
                cluster.begin_read(old_leader);
            }
            cluster.sleep(Duration::from_millis(1));
            drop(pause);
            cluster.sleep(Duration::from_millis(1));
            cluster.heal();
        }
    });
}

/// The request with which a leader renews its lease.
#[derive(Clone, Copy, PartialEq)]
enum Contact {
    Heartbeat,
    /// An AppendEntries whose log check fails.
    Rejected,
    Snapshot,
    /// A snapshot of entries that the follower has committed.
    OldSnapshot,
}

/// A follower that has just renewed the leader's lease refuses to vote, even for a candidate to which it granted a
/// pre-vote earlier. Any one request of the leader can be such a renewal.
#[test]
fn voters_respect_the_lease() {
    use Contact::{Heartbeat, OldSnapshot, Rejected, Snapshot};
    let lab = lab("6C", "a lease and a candidate").worth(1, PREMISES).leases(RATIO);
    lab.snapshot_every(1).after_lost_elections(Part::Reads).run(|cluster| {
        let mut rng = cluster.rng("contexts");
        labrpc::harness::await_late_requests(cluster.network(), 1.0);
        for contact in
            [Heartbeat, Snapshot, OldSnapshot, Rejected, Snapshot, OldSnapshot, OldSnapshot]
                .repeat(4)
        {
            let leader = cluster.expect_reading_leader();
            let voter = cluster.after(leader, 1);

            // The leader's service takes its snapshot only at the last moment, so that none is in flight by then.
            let wants_snapshot = matches!(contact, Snapshot | OldSnapshot);
            let stall = wants_snapshot.then(|| cluster.stall_service(leader));
            let (old_leader, rival) = fall_behind(cluster, leader, voter, contact);
            if wants_snapshot && rng.random() {
                // Some leaders resend data only when the follower answers a heartbeat. Keep such an answer for later.
                let _held = cluster.hold_messages(|from, to| (from, to) == (voter, old_leader));
                cluster.sleep(HEARTBEAT);
            }
            let term = cluster.term_of(old_leader);
            let _drift = cluster.slow_down(old_leader);

            // Neither follower hears from the leader, until `rival` has won its pre-vote and become a candidate. Only
            // its pre-vote requests reach `voter`.
            let _cut = cluster.cut_between(&[(old_leader, rival)]);
            let silence = cluster.lose_messages_on(vec![(old_leader, voter)]);
            let slow = cluster.hold_messages(|from, to| (from, to) == (rival, voter));
            let campaigns = cluster.wait_for(2 * TIMEOUT, || {
                let campaigns = cluster.term_of(rival) > term;
                cluster.release(|message| {
                    !campaigns && message.kind == Request && message.from == cluster.name_of(rival)
                });
                campaigns.then_some(())
            });
            cluster.world().count_moment("a rival campaigns against a lease", campaigns.is_some());

            // While the vote request is in flight, one request of the leader reaches `voter`, which renews the leader's
            // lease. `voter` must now refuse the vote. Otherwise `rival` could commit during that lease.
            drop((silence, stall));
            let held = cluster.hold_messages(|from, to| (from, to) == (old_leader, voter));
            cluster.sleep(INSTANTLY);
            cluster.release(|message| message.to == cluster.name_of(old_leader));
            cluster.begin_read(old_leader);
            cluster.deliver_one(old_leader, voter, wants_snapshot);
            cluster.split_off(&[old_leader]);
            drop((slow, held));
            cluster.release(|_| true);
            cluster.write_behind(old_leader);
            cluster.heal();
        }
    });
}

/// Leaves `voter` in a state in which `contact` is the leader's next request. Returns that leader and the third server.
fn fall_behind(
    cluster: &ExtCluster,
    leader: ServerId,
    voter: ServerId,
    contact: Contact,
) -> (ServerId, ServerId) {
    let third = cluster.all_but(&[leader, voter])[0];
    let _lost = cluster.lose_messages_on(match contact {
        Contact::Heartbeat => return (leader, third),
        Contact::OldSnapshot => vec![(voter, leader)],
        Contact::Rejected | Contact::Snapshot => vec![(leader, voter), (third, voter)],
    });
    cluster.propose(leader);
    cluster.propose(leader);
    cluster.sleep(HEARTBEAT);
    // A new leader assumes that its followers have its whole log.
    if contact == Contact::Rejected && cluster.try_transfer(leader, third, HEARTBEAT) {
        cluster.propose(third);
        cluster.sleep(HEARTBEAT / 5);
        return (third, leader);
    }
    (leader, third)
}

/// A restarted server refuses to vote at first, because it may have renewed the leader's lease just before it crashed.
#[test]
fn a_restarted_voter_respects_the_lease() {
    let lab = lab("6C", "a lease and a restart").worth(1, PREMISES).leases(RATIO);
    lab.after_lost_elections(Part::Reads).run(|cluster| {
        let mut rng = cluster.rng("restarts");
        for _ in 0..6 {
            let old_leader = cluster.expect_reading_leader();
            let [voter, rival] = [1, 2].map(|steps| cluster.after(old_leader, steps));
            let _drift = cluster.slow_down(old_leader);

            // `rival` stops hearing from the leader and starts asking for pre-votes, while `voter`
            // keeps renewing the lease.
            let _cut = cluster.cut_between(&[(old_leader, rival)]);
            cluster.sleep(TIMEOUT.mul_f64(rng.random_range(0.5..1.0)));

            // Cut the leader off and restart `voter`, which forgets the last heartbeat. Even so, `voter` must not help
            // `rival` win while the leader's lease may still be valid.
            cluster.split_off(&[old_leader]);
            cluster.reboot(voter);
            cluster.write_behind(old_leader);
            cluster.heal();
        }
    });
}

/// A transfer's target does not wait for the leader's lease to expire. So the leader gives up the lease as soon as a
/// transfer is requested. The lease does not resume if the transfer seems to fail, since `TimeoutNow` may just be
/// delayed (3.10).
#[test]
fn a_transfer_ends_the_lease() {
    const LATE: DelayRange = DelayRange::millis(3000, 3000);
    let lab = lab("6C", "a lease and a transfer").worth(2, PREMISES).leases(RATIO);
    lab.after_lost_elections(Part::Reads).run(|cluster| {
        // The transfer's target takes over immediately, but the old leader receives no messages and does not find out.
        // By then, the old leader must already have stopped using its lease.
        let old_leader = cluster.expect_reading_leader();
        let deaf = cluster.deafen(old_leader);
        cluster.begin_transfer(old_leader, cluster.after(old_leader, 1));
        cluster.write_behind(old_leader);
        drop(deaf);

        // Two transfers fail: the first target gets its messages late, and the second never catches up. The first
        // TimeoutNow arrives only after both have ended.
        let old_leader = cluster.expect_reading_leader();
        let [first, second] = [1, 2].map(|steps| cluster.after(old_leader, steps));
        let held = cluster.hold_messages(|from, to| (from, to) == (old_leader, first));
        cluster.begin_transfer(old_leader, first);
        cluster.expect_progress_while("the target of a transfer gets its messages late");
        drop(held);
        if cluster.wait_until_applied(first, cluster.highest_applied(), TIMEOUT) {
            let cut = cluster.cut_between(&[(old_leader, second)]);
            cluster.propose(old_leader);
            cluster.begin_transfer(old_leader, second);
            cluster.wait_for(2 * TIMEOUT, || cluster.propose(old_leader));
            cluster.sleep(HEARTBEAT / 10);
            let _isolated = (cut, cluster.cut_between(&[(old_leader, first)]));
            cluster.deliver_early(Duration::ZERO);
            cluster.write_behind(old_leader);
        }
        cluster.deliver_early(Duration::ZERO);
        cluster.sleep(HEARTBEAT);

        // Now delay the leader's requests to the target by 3 s, so that the transfer appears to fail. The third server
        // keeps replying, but the leader must not trust a lease again. The late TimeoutNow can still arrive at any
        // moment, and make the target take over.
        let old_leader = cluster.expect_reading_leader();
        let target = cluster.after(old_leader, 1);
        let _unheard = cluster.lose_messages_on(vec![(target, old_leader)]);
        let _late = cluster.delay_requests(old_leader, target, LATE);
        cluster.begin_transfer(old_leader, target);
        cluster.sleep(LATE.min.saturating_sub(TIMEOUT));
        cluster.write_behind(old_leader);
    });
}
