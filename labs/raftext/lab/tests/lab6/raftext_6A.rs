//! Part 6A: pre-vote and check-quorum (9.6, 6.2, 4.2.3).
//!
//! `worth(2, &[PRE_VOTE])` gives a test's points and its coverage conditions: situations that the
//! tester must observe for a pass to count, so that a Raft cannot pass by avoiding what the test is
//! about. `raftext_lab::premises` describes them.
//!
//! Every scripted test of this lab is followed by an *ending*: final checks that its body does not show. The tester
//! ends all faults, and the cluster must commit a command. If the test requested transfers or reads, one more of each
//! must succeed. Finally, the leader is isolated, and the others must make progress if they are a majority. Tests that
//! change the membership have a different last step: see `raftext_6D.rs`.
//!
//! Clusters have three servers unless a test says otherwise, and `TIMEOUT` is the longest election
//! timeout allowed. Two steps appear in most tests:
//!
//! - `expect_calm` commits a command, waits until all connected members have caught up, and returns
//!   the leader.
//! - `look_for_pre_vote` briefly disconnects a follower. `PRE_VOTE` is met if the follower asks for
//!   votes without raising its term, and rejoins without causing an election.
//!
//! With `after_lost_elections`, most seeds first let each follower become a candidate, and cut it off
//! before it can win. From 6B on, it may campaign because of a transfer, which then fails.

use labrpc::{Conditions, DelayRange};
use labtester::expect::AGREEMENT;
use raftapi::ServerId;
use raftext_lab::generated::{self, Part};
use raftext_lab::premises::{
    CANDIDATE_CUT_OFF, LEADER_GIVES_UP, PRE_VOTE, TERMS_APART, TWO_LEADERS_COMMIT,
};
use raftext_lab::{ExtCluster, HEARTBEAT, TIMEOUT, lab};

/// The servers elect a leader, and replace that leader when it becomes unreachable. A server refuses pre-votes while it
/// hears from a leader. The server must stop refusing once the leader has been silent for an election timeout (9.6).
#[test]
fn a_lost_leader_is_replaced() {
    lab("6A", "a lost leader is replaced").worth(2, &[TWO_LEADERS_COMMIT]).run(|cluster| {
        cluster.expect_progress_while("nothing fails");
        for _ in 0..2 {
            // Isolate the leader. Once their timeouts expire, the followers must grant each other
            // pre-votes, elect a new leader, and commit a command.
            let leader = cluster.expect_calm();
            cluster.disconnect(leader);
            cluster.expect_progress_while("the old leader is isolated");
            cluster.connect(leader);
        }
    });
}

/// An isolated server does not raise its term, so it causes no election when it returns. The same holds for two servers
/// that can reach only each other (9.6).
#[test]
fn an_isolated_server_keeps_its_term() {
    let lab = lab("6A", "an isolated server returns").worth(2, &[PRE_VOTE]).servers(5);
    lab.after_lost_elections(Part::PreVote).run(|cluster| {
        cluster.look_for_pre_vote();
        let leader = cluster.expect_calm();
        let term = cluster.term_of(leader);
        let followers = cluster.all_but(&[leader]);

        // Cut off one follower, and later a pair of followers. The cut-off servers time out repeatedly, but cannot get
        // a majority of pre-votes. Their terms must therefore not rise.
        for away in [&followers[..1], &followers[2..]] {
            cluster.split_off(away);
            cluster.sleep(5 * TIMEOUT);
            cluster.expect_terms_at_most(term, away);

            // When they return, the leader must keep its role and its term.
            cluster.heal();
            cluster.expect_leader_stays(leader, TIMEOUT, "isolated servers return");
        }
    });
}

/// A follower that stops hearing from a working leader gets no pre-votes, even though the follower's log is up to date.
/// The other follower refuses the pre-vote requests. If the requests reach the leader, it refuses too (4.2.3, 9.6).
#[test]
fn a_working_leader_is_protected() {
    let lab = lab("6A", "a follower does not hear its leader").worth(3, &[PRE_VOTE]);
    lab.after_lost_elections(Part::PreVote).run(|cluster| {
        cluster.look_for_pre_vote();
        let leader = cluster.expect_calm();
        let (term, follower) = (cluster.term_of(leader), cluster.after(leader, 1));

        // Cut the link between the leader and `follower`. When `follower` times out, it can ask only the third server
        // for a pre-vote. The third server still hears from the leader, and so must refuse.
        let cut = cluster.cut_between(&[(leader, follower)]);
        cluster.expect_leader_stays(leader, 4 * TIMEOUT, "one of its links is cut");
        cluster.expect_terms_at_most(term, &[follower]);
        drop(cut);

        // Now the follower gets no heartbeats, but its own requests are answered. The leader must
        // refuse it a pre-vote too.
        let _deaf = cluster.lose_requests_to(follower);
        let situation = "a follower that gets no heartbeats asks it for a pre-vote";
        cluster.expect_leader_stays(leader, 4 * TIMEOUT, situation);
    });
}

/// A leader stops accepting commands if it is isolated, if only a minority answers it, or if it can send but not
/// receive. In the last case, it must also stop sending heartbeats (6.2).
#[test]
fn a_leader_without_a_majority_steps_down() {
    let lab = lab("6A", "check-quorum").worth(3, &[LEADER_GIVES_UP]).servers(4);
    lab.after_lost_elections(Part::PreVote).run(|cluster| {
        // Calls to one follower fail, but three of four servers are still a majority. The leader
        // must stay.
        let leader = cluster.expect_calm();
        cluster.split_off(&[cluster.after(leader, 1)]);
        cluster.expect_leader_stays(leader, 3 * TIMEOUT, "one of four servers is away");
        cluster.heal();

        // First isolate the leader, and then cut off the leader together with one follower. Even two of four servers
        // are not a majority, so both times the leader must start refusing commands within three election timeouts.
        for companions in [0, 1] {
            let leader = cluster.expect_calm();
            let side: Vec<_> = (0..=companions).map(|steps| cluster.after(leader, steps)).collect();
            cluster.split_off(&side);
            cluster.expect_to_give_up(leader, &side);
            cluster.heal();
        }

        // The leader's heartbeats arrive, but it receives nothing. It must step down and stop
        // sending them, or the followers would never elect a replacement.
        let leader = cluster.expect_calm();
        let _deaf = cluster.deafen(leader);
        cluster.expect_to_give_up(leader, &[leader]);
        cluster.expect_progress_while("the old leader can send but not receive");
    });
}

/// A leader keeps its role as long as any majority answers it, even a bare majority on a slow network. It steps down
/// once that is no longer the case (6.2).
#[test]
fn a_leader_with_a_bare_majority_stays() {
    lab("6A", "a bare majority is enough").worth(1, &[LEADER_GIVES_UP]).servers(5).run(|cluster| {
        // Round trips take up to 40 ms.
        let delay = DelayRange::millis(5, 20);
        cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });
        let leader = cluster.expect_calm();
        let followers = cluster.all_but(&[leader]);

        // Disconnect two followers, and later the other two. The leader and the remaining pair are
        // a majority, so the leader must stay throughout.
        for away in followers.chunks(2) {
            cluster.disconnect_each(away);
            let situation = "two of five servers are away";
            cluster.expect_leader_stays(leader, 3 * TIMEOUT, situation);
            cluster.connect_each(away);
            let situation = "two of five servers return";
            cluster.expect_leader_stays(leader, TIMEOUT, situation);
        }

        // With only one follower left, the leader must step down. Replies that the other followers sent earlier must
        // not keep counting towards its majority.
        cluster.disconnect_each(&followers[1..]);
        cluster.expect_to_give_up(leader, &[leader, followers[0]]);
    });
}

/// A fully connected majority makes progress, even if one of its servers still hears from an old leader that cannot
/// commit anything (6.2, 9.6).
#[test]
fn a_connected_majority_makes_progress() {
    let lab = lab("6A", "partial partitions").worth(2, &[PRE_VOTE, LEADER_GIVES_UP]);
    lab.servers(5).run(|cluster| {
        cluster.look_for_pre_vote();
        for fifth_is_isolated in [true, false] {
            let old_leader = cluster.expect_calm();
            let [first, second, third, fifth] =
                [1, 2, 3, 4].map(|steps| cluster.after(old_leader, steps));

            // `first`, `second` and `third` stay fully connected. The old leader reaches only `first`. The server
            // `fifth` is isolated in one round, and reaches only `second` in the other. While `first` gets heartbeats,
            // it refuses pre-votes. The three connected servers can thus elect a leader only if the old one steps down.
            let mut cut = vec![
                (old_leader, second),
                (old_leader, third),
                (old_leader, fifth),
                (fifth, first),
                (fifth, third),
            ];
            cut.extend(fifth_is_isolated.then_some((fifth, second)));
            let _cut = cluster.cut_between(&cut);
            cluster.expect_progress_while("three of five servers are fully connected");

            // The two poorly connected servers must not depose the new leader.
            let leader = cluster.expect_settled_leader();
            cluster.expect_leader_stays(leader, 2 * TIMEOUT, "two servers reach only a few");
        }

        // Also test check-quorum directly, by isolating the leader. A Raft without check-quorum can pass the partial
        // partitions above if it wrongly grants pre-votes while it still hears from a leader.
        let leader = cluster.expect_calm();
        cluster.disconnect(leader);
        cluster.expect_to_give_up(leader, &[leader]);
    });
}

/// A server that cannot win does not delay an election by repeatedly asking for pre-votes. Granting a pre-vote does not
/// reset the voter's election timer, and does not count as hearing from a leader. The voter also remains free to grant
/// other pre-votes (9.6).
#[test]
fn a_server_that_cannot_win_delays_no_election() {
    lab("6A", "pre-votes change nothing").worth(1, &[PRE_VOTE]).servers(5).run(|cluster| {
        cluster.look_for_pre_vote();
        let old_leader = cluster.expect_calm();
        let [asker, best, third, fourth] =
            [1, 2, 3, 4].map(|steps| cluster.after(old_leader, steps));

        // Commit an entry without `third` and `fourth`, and crash the leader. The next election will be among `best`,
        // `third` and `fourth`. Of these, only `best` has the entry, so only `best` can win.
        cluster.disconnect_each(&[third, fourth]);
        cluster.expect_agreement_of(3);
        cluster.crash(old_leader);

        // `asker` reaches only `best`, and its fast clock makes it ask for pre-votes constantly.
        // `best` must still time out, and win with the votes of `third` and `fourth`.
        let _cut = cluster.cut_between(&[(asker, third), (asker, fourth)]);
        cluster.connect_each(&[third, fourth]);
        let _impatient = cluster.set_clocks(&[(asker, 12.0)]);
        let situation = format!("{asker}, whose clock runs fast, reaches only {best}");
        cluster.expect_progress_while(&situation);
    });
}

/// A server whose log is too short to win gets no pre-vote, even if there is no leader (9.6).
#[test]
fn a_short_log_gets_no_pre_vote() {
    let lab = lab("6A", "pre-votes and logs").worth(1, &[PRE_VOTE]);
    lab.after_lost_elections(Part::PreVote).run(|cluster| {
        cluster.look_for_pre_vote();
        let leader = cluster.expect_calm();
        let [behind, ahead] = [1, 2].map(|steps| cluster.after(leader, steps));

        // One follower misses a committed entry, and then the leader crashes.
        cluster.disconnect(behind);
        cluster.expect_agreement_of(2);
        cluster.crash(leader);

        // Drop the requests that `ahead` sends, so that only `behind` can ask for pre-votes. `ahead` must refuse
        // because `behind` has the shorter log, so `behind` must not reach a higher term than `ahead`.
        let mute = cluster.lose_requests_of(&[ahead]);
        cluster.sleep(HEARTBEAT);
        let term = cluster.term_of(ahead);
        cluster.connect(behind);
        cluster.sleep(4 * TIMEOUT);
        cluster.expect_terms_at_most(term, &[behind]);

        // Once its requests get through, `ahead` must win.
        drop(mute);
        cluster.expect_progress_while("two of three servers are connected");
    });
}

/// Two servers elect a leader even if their terms are far apart, regardless of which one has the longer log. A granted
/// pre-vote counts even if the voter's term is old, and a refusal tells the requester about a newer term (9.6).
#[test]
fn servers_in_different_terms_elect_a_leader() {
    lab("6A", "different terms and logs").worth(2, &[PRE_VOTE, TERMS_APART]).run(|cluster| {
        cluster.look_for_pre_vote();

        // First case: `behind` misses an entry and several terms, and can then reach only `ahead`. The pre-vote that
        // `behind` grants to `ahead` must count, although `behind` is in an older term.
        let leader = cluster.expect_calm();
        let [behind, ahead] = [1, 2].map(|steps| cluster.after(leader, steps));
        cluster.disconnect(behind);
        cluster.expect_agreement_of(2);
        raise_terms(cluster, leader, ahead);
        cluster.crash(leader);
        cluster.link_only(&[behind, ahead]);
        cluster.connect(behind);
        let situation = format!("{ahead} has a newer term and a longer log than {behind}");
        cluster.expect_progress_while(&situation);

        // Second case: the server `newer` has the newer term but misses an entry, and the server `longer` has the
        // longer log. Only `longer` can win the election, and it must first learn the newer term.
        cluster.heal();
        cluster.reboot(leader);
        let leader = cluster.expect_calm();
        let [longer, newer] = [1, 2].map(|steps| cluster.after(leader, steps));
        cluster.disconnect(newer);
        cluster.expect_agreement_of(2);
        cluster.link_only(&[]);
        cluster.connect(newer);
        raise_terms(cluster, leader, newer);
        cluster.crash(leader);
        cluster.link_only(&[longer, newer]);
        let situation = format!("{newer} has the newer term, and {longer} the longer log");
        cluster.expect_progress_while(&situation);
    });
}

/// Raises the terms of two servers by making them hold three elections. Their link is cut before
/// each winner can replicate an entry, and all links stay cut afterwards.
fn raise_terms(cluster: &ExtCluster, one: ServerId, other: ServerId) {
    let before = cluster.term_of(one);
    for _ in 0..3 {
        cluster.link_only(&[]);
        cluster.reboot(one);
        cluster.reboot(other);
        cluster.link_only(&[one, other]);
        cluster.wait_for_leader(&[one, other], AGREEMENT);
    }
    cluster.link_only(&[]);
    if cluster.term_of(other) > before.next() {
        cluster.witness(TERMS_APART);
    }
}

/// A pre-vote that arrives after the requester has become a candidate does not count as a vote (9.6).
#[test]
fn a_late_pre_vote_is_not_a_vote() {
    const LATE: DelayRange = DelayRange::millis(60, 60);
    lab("6A", "late pre-votes").worth(2, &[PRE_VOTE, CANDIDATE_CUT_OFF]).run(|cluster| {
        cluster.look_for_pre_vote();
        for _ in 0..3 {
            // Cut all links until the leader has stepped down and everyone is asking for pre-votes.
            let term = cluster.term_of(cluster.expect_calm());
            cluster.link_only(&[]);
            cluster.sleep(3 * TIMEOUT);

            // Reconnect the servers, with some replies delayed. The first server to ask for pre-votes gets one
            // immediately, which makes it a candidate. Its second pre-vote arrives late.
            let delay = |asker| cluster.delay_replies(cluster.after(asker, 1), asker, LATE);
            let _late: Vec<_> = cluster.servers().map(delay).collect();
            cluster.heal();
            let is_candidate = |server: &ServerId| cluster.term_of(*server) > term;
            let candidate = cluster.wait_for(2 * TIMEOUT, || cluster.servers().find(is_candidate));

            // Cut the links again while the candidate's vote requests are in flight. No other server has voted for the
            // candidate, so the late pre-vote must not make it the leader.
            cluster.link_only(&[]);
            cluster.sleep(HEARTBEAT);
            if let Some(candidate) = candidate {
                cluster.witness(CANDIDATE_CUT_OFF);
                cluster.expect_no_leader_without_votes(candidate);
            }
            cluster.heal();
        }
    });
}

/// Pre-votes from different rounds do not add up to a majority (9.6).
#[test]
fn pre_votes_do_not_add_up() {
    let lab = lab("6A", "one voter at a time").worth(1, &[PRE_VOTE]).servers(5);
    lab.after_lost_elections(Part::PreVote).run(|cluster| {
        cluster.look_for_pre_vote();
        let leader = cluster.expect_calm();
        let (term, asker) = (cluster.term_of(leader), cluster.after(leader, 1));

        // Connect `asker` to three servers, one at a time, with long gaps in between. No single
        // round can collect three of five pre-votes, so no term may rise.
        for steps in 2..5 {
            cluster.link_only(&[]);
            cluster.sleep(2 * TIMEOUT);
            cluster.link_only(&[asker, cluster.after(leader, steps)]);
            cluster.sleep(2 * TIMEOUT);
        }
        cluster.expect_terms_at_most(term, &cluster.all_but(&[]));
    });
}

/// Links may be cut in one direction or both. Whichever links are cut, a leader keeps its role if it has a majority,
/// and steps down otherwise. A connected majority makes progress. Late messages do not depose a working leader. Raft's
/// properties hold under the faults of Lab 3 (6.2, 9.6).
///
/// The seed chooses a cluster of two to seven servers, and some of these situations:
///
/// - Random links are cut. The expected outcome depends on which servers can still reach each other.
/// - The tester holds back all messages, and delivers only the messages of one election at a time. The other messages
///   arrive after their receivers have changed roles.
/// - Soon after each leader is elected, it is cut off together with a few other servers.
/// - A server's term or role changes in the middle of an RPC exchange.
/// - The faults of Lab 3 strike at random, or in a chain of situations with no recovery in between.
///
/// The faults then end, and the cluster must commit a command. Most runs finish by isolating either
/// a follower, which should keep its term, or the leader, which must step down.
#[test]
fn generated_runs() {
    let lab = lab("6A", "generated runs").worth(5, &[PRE_VOTE, LEADER_GIVES_UP]);
    lab.generated(Part::PreVote, 11).run(|cluster| generated::play(cluster, Part::PreVote));
}
