//! Part 6B: leadership transfer (3.10).
//!
//! `expect_transfer` requests a transfer, and retries if necessary. Within the given time, the target must become the
//! leader of the very next term. A command must then be committed.
//!
//! The comment at the top of `raftext_6A.rs` explains `worth`. It also describes the final checks that run after each
//! test's body.

use labrpc::{Conditions, DelayRange};
use labrt::time::Duration;
use raftext_lab::generated::{self, Part};
use raftext_lab::premises::{FUTILE_TRANSFER, PRE_VOTE, PROMPT_TAKEOVER, TARGET_CAMPAIGNS};
use raftext_lab::{HEARTBEAT, PROMPT_TRANSFER, SLOW_TRANSFER, TIMEOUT, lab};

/// An up-to-date target becomes the leader of the next term well within an election timeout. A server that has
/// transferred its leadership away can be the target of a later transfer (3.10).
#[test]
fn leadership_goes_round() {
    let lab = lab("6B", "transfers in a circle").worth(4, &[PROMPT_TAKEOVER]).servers(5);
    lab.after_lost_elections(Part::Transfer).run(|cluster| {
        // With six transfers among five servers, the first leader regains the leadership and hands it over again. Each
        // transfer must finish within 300 ms, even though the voters have just heard from a leader.
        for _ in 0..6 {
            let leader = cluster.expect_calm();
            cluster.expect_transfer(leader, cluster.after(leader, 1), PROMPT_TRANSFER);
        }
    });
}

/// A target that is missing entries, or even needs a snapshot, catches up before it starts its election (3.10).
#[test]
fn a_lagging_target_catches_up_first() {
    lab("6B", "a lagging target").worth(3, &[PROMPT_TAKEOVER]).snapshot_every(20).run(|cluster| {
        // Snapshots are taken every 20 entries, so a target that misses 30 may need one.
        for missed in [2, 30, 5] {
            let leader = cluster.expect_calm();
            let target = cluster.after(leader, 1);
            cluster.disconnect(target);
            for _ in 0..missed {
                cluster.expect_agreement_of(2);
            }

            // Request the transfer as soon as the target is reconnected. The target's log is too far behind to win an
            // election, so the leader must bring it up to date first.
            cluster.connect(target);
            cluster.expect_transfer(leader, target, SLOW_TRANSFER);
        }
    });
}

/// Transfers succeed while commands keep arriving, because the leader refuses the commands that would make the target's
/// log fall behind again (3.10).
#[test]
fn transfers_succeed_under_load() {
    let lab = lab("6B", "transfers under load").worth(3, &[PROMPT_TAKEOVER]);
    lab.snapshot_every(20).run(|cluster| {
        let delay = DelayRange::millis(3, 8);
        cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });
        for _ in 0..3 {
            let leader = cluster.expect_calm();

            // A command arrives every 2 ms, which is less than a round trip. The target can only
            // catch up if the leader stops accepting commands during the transfer.
            let _load = cluster.keep_writing(Duration::from_millis(2));
            cluster.sleep(Duration::from_millis(30));
            cluster.expect_transfer(leader, cluster.after(leader, 1), SLOW_TRANSFER);
        }
    });
}

/// The cluster resumes committing commands after a transfer fails. The transfer fails because its target is down or
/// cannot ask for votes (3.10).
#[test]
fn a_failed_transfer_ends() {
    lab("6B", "a transfer fails").worth(2, &[FUTILE_TRANSFER]).run(|cluster| {
        // Crash the target. The leader cannot know about the crash yet, so it should accept the transfer. It must
        // eventually abandon the transfer and accept commands again, even if the target never gets the last entry.
        for lags in [false, true] {
            let leader = cluster.expect_calm();
            let target = cluster.after(leader, 1);
            cluster.crash(target);
            if lags {
                cluster.propose(leader);
            }
            if cluster.begin_transfer(leader, target) {
                cluster.witness(FUTILE_TRANSFER);
            }
            cluster.expect_progress_while("the target of a transfer is down");
            cluster.reboot(target);
        }

        // This target can be told to campaign, but its vote requests are lost. The cluster must
        // recover from that too.
        let leader = cluster.expect_calm();
        let target = cluster.after(leader, 1);
        let mute = cluster.lose_requests_of(&[target]);
        cluster.begin_transfer(leader, target);
        cluster.expect_progress_while("the requests of a transfer's target are lost");
        drop(mute);

        // The failed attempts must not get in the way of a normal transfer.
        let leader = cluster.expect_calm();
        cluster.expect_transfer(leader, cluster.after(leader, 1), PROMPT_TRANSFER);
    });
}

/// TimeoutNow lets its target skip the pre-vote for one election only (3.10, 9.6).
#[test]
fn a_target_skips_only_one_pre_vote() {
    lab("6B", "the target is isolated").worth(1, &[PRE_VOTE, TARGET_CAMPAIGNS]).run(|cluster| {
        cluster.look_for_pre_vote();
        let leader = cluster.expect_calm();
        let (term, target) = (cluster.term_of(leader), cluster.after(leader, 1));

        // Begin a transfer, and wait until the target raises its term to campaign.
        cluster.begin_transfer(leader, target);
        let campaigns = || (cluster.term_of(target) > term).then_some(());
        if cluster.wait_for(PROMPT_TRANSFER, campaigns).is_some() {
            cluster.witness(TARGET_CAMPAIGNS);
        }

        // Isolate the target before it can win. Its later elections must start with a pre-vote again, so its term must
        // not rise any further.
        cluster.disconnect(target);
        cluster.sleep(4 * TIMEOUT);
        cluster.expect_terms_at_most(term.next(), &[target]);

        // The target misses a command and rejoins as a follower. When it next times out, its requests must not claim to
        // be part of a transfer, so the working leader stays.
        cluster.expect_progress_while("only the target of a transfer is isolated");
        cluster.connect(target);
        let leader = cluster.expect_calm();
        if leader != target {
            let _cut = cluster.cut_between(&[(leader, target)]);
            let situation = "its link to the target of an earlier transfer is cut";
            cluster.expect_leader_stays(leader, 2 * TIMEOUT, situation);
        }
    });
}

/// A TimeoutNow from an earlier term does not start an election (3.10; Raft 5.1).
#[test]
fn an_old_request_starts_no_election() {
    let lab = lab("6B", "TimeoutNow arrives twice").worth(1, &[PROMPT_TAKEOVER]);
    lab.after_lost_elections(Part::Transfer).run(|cluster| {
        let first = cluster.expect_calm();
        let [second, third] = [1, 2].map(|steps| cluster.after(first, steps));

        // Transfer the leadership twice. Meanwhile, the network delivers a copy of every request 2 to 3 s later.
        let duplicate_delay = DelayRange::millis(2000, 3000);
        cluster.set_conditions(Conditions {
            duplicate: 1.0,
            duplicate_delay,
            ..Conditions::reliable()
        });
        cluster.expect_transfer(first, second, PROMPT_TRANSFER);
        cluster.sleep(HEARTBEAT);
        cluster.expect_transfer(second, third, PROMPT_TRANSFER);

        // `second` now gets a copy of the TimeoutNow that made it the leader. It must ignore the
        // copy, since an election would depose `third`.
        cluster.set_conditions(Conditions::reliable());
        cluster.expect_leader_stays(third, 3 * TIMEOUT, "copies of old requests arrive");
    });
}

/// A transfer to the leader itself, or to a server that does not exist, changes nothing. The cluster also keeps working
/// if two transfers are requested at the same time (3.10).
#[test]
fn odd_requests_do_no_harm() {
    const HINT: &str = "that a transfer to the leader itself, or to a server that is not a voter, \
        has no effect";
    lab("6B", "odd requests").worth(1, &[PROMPT_TAKEOVER]).servers(5).run(|cluster| {
        let leader = cluster.expect_calm();

        // Request a transfer to the leader itself, and then one to a server that does not exist. After each request,
        // the leader must accept a command immediately, and keep its term.
        for target in [leader, raftapi::ServerId(cluster.len())] {
            cluster.transfer(leader, target);
            cluster.expect_to_accept(leader, &format!("after a transfer to {target}"), HINT);
            cluster.expect_leader_stays(
                leader,
                TIMEOUT,
                "it is asked for a transfer that makes no sense",
            );
        }

        // Ask a follower for a transfer. It has no leadership to hand over.
        cluster.transfer(cluster.after(leader, 1), cluster.after(leader, 2));

        // Request a second transfer while the first is in progress. It does not matter who ends up
        // leading, as long as commands are committed.
        for _ in 0..2 {
            let leader = cluster.expect_calm();
            cluster.begin_transfer(leader, cluster.after(leader, 1));
            cluster.transfer(leader, cluster.after(leader, 2));
            cluster.expect_progress_while("two transfers were requested together");
            cluster.sleep(TIMEOUT);
        }
    });
}

/// Raft's properties hold even if transfers are requested at arbitrary times during Lab 3's faults. Transfers work once
/// the faults have ended (3.10).
///
/// The seed determines the cluster's setup, and selects some of these situations:
///
/// - The targets of several transfers crash, are cut off, or get their messages late. The cluster must accept commands
///   again without those targets.
/// - A leader is cut off just after a transfer is requested, and may not learn of its successor.
/// - Transfers are requested in the situations of part 6A's `generated_runs`: delayed elections, short-lived leaders,
///   interrupted exchanges and the faults of Lab 3.
///
/// The faults then end, and the cluster must commit a command. Most runs finish with several transfers in a row. During
/// the last transfer, only a bare majority of the servers may be connected.
#[test]
fn generated_runs() {
    let lab = lab("6B", "generated runs").worth(5, &[PROMPT_TAKEOVER]);
    lab.generated(Part::Transfer, 10).run(|cluster| generated::play(cluster, Part::Transfer));
}
