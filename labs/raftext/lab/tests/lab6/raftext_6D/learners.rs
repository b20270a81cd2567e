//! Learners receive the log, but never count towards a majority (4.2.1).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labrpc::{Conditions, DelayRange};
use labrt::rand::Rng;
use labrt::time::{self, Duration};
use labtester::task;
use raftapi::{LogIndex, ServerId};
use raftext_lab::premises::{LEARNER_FOLLOWS, PROMOTION_MISSED};
use raftext_lab::{ExtCluster, HEARTBEAT, SLOW_TRANSFER, TIMEOUT, add_learner, lab};
use rand::RngExt as _;

use super::S;

/// Every leader replicates its log to the learners. Their replies do not count towards committing an entry, passing
/// check-quorum, confirming a read or renewing a lease.
#[test]
fn learners_follow_but_do_not_count() {
    let lab = lab("6D", "learners").worth(2, &[LEARNER_FOLLOWS]);
    lab.servers(5).voters(3).leases(2.0).run(|cluster| {
        // Add two learners and crash the leader. Its successor must replicate to them too.
        let first = cluster.expect_members(&S[..3], &S[3..5]);
        cluster.crash(first);
        cluster.expect_members_to_follow();
        cluster.reboot(first);

        // A leader that reaches only the learners must commit nothing, and must step down.
        cluster.expect_majorities_to_decide(cluster.expect_calm(), &mut cluster.rng("majorities"));

        // Slow the leader's clock. Then cut the leader and both learners off from the other voters, so that those
        // voters elect a new leader. The learners' replies must not confirm a read or renew the old leader's lease.
        let old_leader = cluster.expect_calm();
        let _slow = cluster.slow_down(old_leader);
        cluster.split_off(&[old_leader, S[3], S[4]]);
        cluster.write_behind(old_leader);
        cluster.sleep(TIMEOUT);
    });
}

/// A sole voter commits commands and answers reads even if both of its learners are unreachable. With or without
/// learners, it saves its term and every entry that it delivers (Figure 2 of the Raft paper).
#[test]
fn learners_block_nothing() {
    let lab = lab("6D", "learners are away").worth(1, &[LEARNER_FOLLOWS]);
    lab.voters(1).snapshot_every(7).run(|cluster| {
        let mut rng = cluster.rng("crashes");
        crash_the_sole_voter(cluster, &mut rng);
        cluster.expect_members(&S[..1], &S[1..3]);

        // Cut all links. S0 is a majority by itself, so it must commit, answer reads and stay
        // leader.
        cluster.link_only(&[]);
        let situation = "the learners of a sole voter are unreachable";
        cluster.expect_progress_while(situation);
        cluster.expect_read_succeeds(S[0], situation);
        cluster.expect_leader_stays(S[0], 3 * TIMEOUT, situation);

        // After a restart, S0 must elect itself, although no other server can reply to it.
        crash_the_sole_voter(cluster, &mut rng);

        // S0 loses a learner, then its last one, and later a second voter. It crashes as soon as each change is
        // delivered, before a command can make it save the change.
        cluster.heal();
        for learners in [&S[1..2], &[]] {
            cluster.expect_change_to(&S[..1], learners);
            crash_the_sole_voter(cluster, &mut rng);
        }
        cluster.expect_members(&S[..2], &[]);
        cluster.expect_change_to(&S[..1], &[]);
        crash_the_sole_voter(cluster, &mut rng);
    });
}

/// Crashes S0 at once, then after an election, and then after commands. It needs no reply for any of these, so it must
/// not rely on a message to make it save. The checker compares its terms and entries with those before each crash.
fn crash_the_sole_voter(cluster: &ExtCluster, rng: &mut Rng) {
    cluster.reboot(S[0]);
    cluster.sleep(TIMEOUT);
    cluster.look(S[0]);
    cluster.sleep(HEARTBEAT);
    cluster.reboot(S[0]);

    // The number of commands varies the distance from the last snapshot.
    for _ in 0..2 {
        for _ in 0..rng.random_range(1..5) {
            cluster.expect_progress_while("S0 is the only voter");
        }
        cluster.reboot(S[0]);
    }
    cluster.expect_progress_while("S0 is the only voter");
}

/// A learner or a spare server never starts an election. This holds even if it is the target of a transfer, or if it
/// has the longest log and is the only server that can reach a majority (3.10).
#[test]
fn only_voters_campaign() {
    let lab = lab("6D", "learners do not campaign").worth(2, &[LEARNER_FOLLOWS]);
    lab.servers(5).voters(3).run(|cluster| {
        let [learner, spare] = [S[3], S[4]];
        let leader = cluster.expect_members(&S[..3], &[learner]);

        // A transfer to a server without a vote must not depose the leader.
        for target in [learner, spare] {
            cluster.transfer(leader, target);
            let situation = format!("it is asked for a transfer to {target}, which has no vote");
            cluster.expect_leader_stays(leader, TIMEOUT, &situation);
        }

        // Cut the links between the voters, so that only non-voters can reach a majority of the voters. The leader can
        // still send the learner a new entry. No server is allowed to start a new term. In the second iteration, the
        // leader is also asked to add the spare server as a learner.
        for request in [None, Some(add_learner(spare))] {
            let leader = cluster.expect_calm();
            let term = cluster.term_of(leader);
            let _cut = cluster.cut_between(&[(S[0], S[1]), (S[0], S[2]), (S[1], S[2])]);
            cluster.propose(leader);
            if let Some(request) = request {
                cluster.change(leader, &request);
            }
            cluster.expect_no_campaign(term, 4 * TIMEOUT);
        }
    });
}

/// A learner that has been promoted to voter, but has not heard about it yet, must still vote in elections. It may also
/// be the target of a leadership transfer (4.1, 3.10).
#[test]
fn a_learner_may_not_know_that_it_votes() {
    lab("6D", "a promotion is missed").worth(2, &[PROMOTION_MISSED]).voters(2).run(|cluster| {
        cluster.set_conditions(Conditions {
            delay: DelayRange::millis(5, 5),
            ..Conditions::reliable()
        });
        for is_target in [false, true] {
            // Promote S2 while it is disconnected, so that it still believes it is a learner.
            let leader = cluster.expect_members(&S[..2], &[S[2]]);
            promote_unawares(cluster, leader);
            if is_target {
                // Transfer leadership to S2. It must learn of its promotion before the transfer's deadline.
                cluster.expect_transfer(leader, S[2], SLOW_TRANSFER);
            } else {
                // Once the leader has crashed, the other original voter needs S2's vote to win. S2 must grant it.
                cluster.crash(leader);
                cluster.expect_progress_while("one old voter and the promoted learner are left");
                cluster.reboot(leader);
            }
        }
    });
}

/// Promotes the learner S2 to be the third voter, while keeping S2 unaware of its promotion if the solution allows it.
fn promote_unawares(cluster: &ExtCluster, leader: ServerId) {
    cluster.change_voters(leader, &S[..3]);
    cluster.disconnect(S[2]);
    let is_promoted =
        || (cluster.voters() == S[..3] && !cluster.configuration().is_joint()).then_some(());
    // Some solutions exchange messages with a learner before promoting it. If the promotion has stalled, reconnect S2,
    // but delay the leader's requests to it.
    if cluster.wait_for(2 * HEARTBEAT, is_promoted).is_none() {
        cluster.connect(S[2]);
        let _late = cluster.delay_requests(leader, S[2], DelayRange::millis(40, 40));
        cluster.expect_change_to(&S[..3], &[]);
        cluster.disconnect(S[2]);
    }
    if !cluster.wait_until_applied(S[2], cluster.highest_applied(), Duration::ZERO) {
        cluster.witness(PROMOTION_MISSED);
    }

    // Let the other old voter learn of the commit.
    cluster.sleep(HEARTBEAT);
    cluster.connect(S[2]);
}

/// A learner that is unreachable or far behind is not promoted, since the cluster would have to
/// wait for it. A learner that keeps up with a stream of commands is promoted.
#[test]
fn a_learner_catches_up_before_it_votes() {
    let lab = lab("6D", "a lagging learner").worth(2, &[LEARNER_FOLLOWS]);
    lab.servers(4).voters(3).run(|cluster| {
        let learner = S[3];

        // Test two cases: a learner that has never replied to the leader, and one that was up to date before it was
        // disconnected.
        for has_ever_replied in [false, true] {
            if has_ever_replied {
                cluster.expect_members(&S[..3], &[learner]);
            }
            cluster.disconnect(learner);
            let leader = cluster.expect_members(&S[..3], &[learner]);

            // Disconnect one voter as well, and let the learner fall 30 more entries behind.
            let away = S[(leader.0 + 1) % 3];
            cluster.disconnect(away);
            for _ in 0..30 {
                cluster.expect_agreement_of(2);
            }
            cluster.sleep(2 * TIMEOUT);

            // Two voters are reachable. They are a majority of three voters, but would not be a majority of four. So
            // the leader must refuse or postpone the promotion, and keep committing commands.
            cluster.change_voters(leader, &S[..4]);
            cluster.sleep(HEARTBEAT);
            let situation =
                "a voter is away, and the promotion of an unreachable learner was requested";
            cluster.expect_progress_while(situation);

            // Once the learner can catch up, the promotion must succeed. Then remove the new voter from the cluster.
            cluster.connect_all();
            cluster.expect_members(&S[..4], &[]);
            cluster.expect_members(&S[..3], &[]);
        }
        promote_under_load(cluster, learner);
    });
}

/// Promotes `learner` to be the fourth voter, while commands arrive a little more often than once per round trip. The
/// learner keeps up, but the leader never sees it with the whole log.
fn promote_under_load(cluster: &ExtCluster, learner: ServerId) {
    cluster.expect_members(&S[..3], &[learner]);
    let delay = DelayRange::millis(17, 22);
    cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });

    let is_over = Arc::new(AtomicBool::new(false));
    let (writer, stops) = (cluster.clone(), Arc::clone(&is_over));
    task::start("commands", move || {
        while !stops.load(Ordering::Relaxed) {
            // The lab demands no throughput. If the learner falls 20 entries behind, the leader is right to refuse the
            // promotion, so the load ends.
            let entry = writer.leaders().pop().and_then(|(_, leader)| writer.propose(leader));
            let due = entry.map(|entry| LogIndex(entry.index.0.saturating_sub(20)));
            if due.is_some_and(|due| !writer.wait_until_applied(learner, due, Duration::ZERO)) {
                break;
            }
            // A prime, so that the commands do not fall into step with heartbeats.
            time::sleep(Duration::from_millis(31));
        }
    });

    // Wait until the last moment at which the learner had the whole log is no longer recent.
    cluster.sleep(2 * TIMEOUT);
    cluster.expect_change_to(&S[..4], &[]);
    is_over.store(true, Ordering::Relaxed);
}
