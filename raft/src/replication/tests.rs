use super::*;
use crate::message::Request;
use crate::progress::{COMMIT_NOTICE_DELAY, HEARTBEAT_INTERVAL};
use crate::testing::{
    NOW, S0, S1, S2, accepted, append, append_to, elect, entries, follower, follower_with, id,
    leader, log, rejected, restart, send, settled_leader, terms,
};

fn progress(state: &State, of: ServerId) -> (u64, u64) {
    let Role::Leader { followers } = &state.role else { panic!("{} does not lead", state.me) };
    (followers[&of].match_index.0, followers[&of].next_index.0)
}

// Followers.

#[test]
fn a_leader_of_an_old_term_is_refused_and_not_followed() {
    let mut state = follower(3, 5, &[1]);
    let deadline = state.deadline();
    let reply = state.on_append_entries(append(4, id(1, 1), &[4], 2), NOW);
    assert_eq!(reply, rejected(5, None));
    assert_eq!((terms(&state), state.leader(), state.deadline()), (vec![1], None, deadline));
}

#[test]
fn a_candidate_follows_the_leader_of_its_term() {
    let mut state = follower(3, 1, &[]);
    let deadline = state.deadline();
    state.on_timer(deadline);
    state.on_append_entries(append(2, id(0, 0), &[], 0), NOW);
    assert_eq!((state.leader(), state.current_term), (Some(S1), Term(2)));
    assert_eq!(state.voted_for, Some(S0), "the vote of this term stays cast");
    assert!(state.deadline() > NOW, "a leader was heard");
    assert_eq!(state.start(Bytes::from(b"no"), NOW), Err(NotLeader { leader: Some(S1) }));
}

#[test]
fn entries_are_refused_without_the_one_before_them() {
    let mut state = follower(3, 3, &[1, 1]);
    for prev in [id(1, 3), id(2, 2)] {
        let reply = state.on_append_entries(append(3, prev, &[3], 9), NOW);
        assert!(!reply.success, "{prev}");
        assert_eq!((terms(&state), state.commit_index), (vec![1, 1], LogIndex(0)));
    }
}

#[test]
fn entries_are_saved_before_they_are_acknowledged() {
    let mut state = follower(3, 3, &[1, 1]);
    assert_eq!(state.on_append_entries(append(3, id(1, 2), &[2, 3], 0), NOW), accepted(3));
    assert_eq!(terms(&restart(&state)), [1, 1, 2, 3]);
}

/// Entries after the last new one may conflict with what the leader committed there.
#[test]
fn nothing_is_committed_beyond_the_last_new_entry() {
    let mut state = follower(3, 3, &[1, 1, 1, 1]);
    state.on_append_entries(append(3, id(1, 2), &[], 4), NOW);
    assert_eq!(state.commit_index, LogIndex(2));
    state.on_append_entries(append(3, id(1, 2), &[3], 4), NOW);
    assert_eq!((state.commit_index, terms(&state)), (LogIndex(3), vec![1, 1, 3]));
}

#[test]
fn the_commit_index_never_decreases() {
    let mut state = follower(3, 3, &[1, 3]);
    state.on_append_entries(append(3, id(3, 2), &[], 2), NOW);
    state.on_append_entries(append(3, id(3, 2), &[], 1), NOW);
    state.on_append_entries(append(4, id(1, 1), &[], 0), NOW);
    assert_eq!(state.commit_index, LogIndex(2));
}

#[test]
#[should_panic(expected = "the leader contradicts i2; i2 is committed")]
fn a_conflict_with_a_committed_entry_panics() {
    let mut state = follower(3, 3, &[1, 1]);
    state.on_append_entries(append(3, id(1, 2), &[], 2), NOW);
    state.on_append_entries(append(4, id(1, 1), &[4], 2), NOW);
}

#[test]
fn a_request_that_begins_in_the_snapshot_adds_only_new_entries() {
    let mut state = follower_with(3, 3, &log(id(2, 8), &[2]));
    let old = append(3, id(1, 5), &[1, 2, 2], 5); // 6 to 8, all in the snapshot
    assert_eq!(state.on_append_entries(old, NOW), accepted(3));
    assert_eq!(terms(&state), [2]);
    let longer = append(3, id(1, 5), &[1, 2, 2, 2, 3], 5); // 6 to 10
    assert_eq!(state.on_append_entries(longer, NOW), accepted(3));
    assert_eq!((terms(&state), state.commit_index), (vec![2, 3], LogIndex(8)));
}

// Leaders: requests.

#[test]
fn a_command_is_saved_and_then_sent_immediately() {
    let mut state = settled_leader(2, &[1]);
    let calls = send(&mut state, "T2:i2", NOW);
    for peer in [S1, S2] {
        let args = append_to(&calls, peer);
        assert_eq!((args.prev_log, args.entries), (id(1, 1), entries(2, &[2])));
    }
    assert_eq!(terms(&restart(&state)), [1, 2]);
}

#[test]
fn commands_that_arrive_during_a_call_are_sent_together_after_it() {
    let mut state = settled_leader(2, &[1]);
    let first = send(&mut state, "a", NOW);
    assert_eq!(send(&mut state, "b", NOW), []);
    assert_eq!(send(&mut state, "c", NOW), []);
    state.on_append_reply(S1, &append_to(&first, S1), &accepted(2), NOW);
    let calls = state.send_due(NOW);
    assert_eq!(calls.len(), 1, "the other follower has not answered yet");
    let args = append_to(&calls, S1);
    assert_eq!((args.prev_log, args.entries.len()), (id(2, 2), 2));
}

#[test]
fn a_reply_to_a_heartbeat_does_not_resend_entries_in_flight() {
    let mut state = settled_leader(2, &[1]);
    let heartbeat = append_to(&state.on_timer(NOW + HEARTBEAT_INTERVAL), S1);
    send(&mut state, "a", NOW + HEARTBEAT_INTERVAL);
    state.on_append_reply(S1, &heartbeat, &accepted(2), NOW + HEARTBEAT_INTERVAL);
    let calls = state.send_due(NOW + HEARTBEAT_INTERVAL);
    assert_eq!(calls, []);
}

#[test]
fn followers_learn_the_commit_index_soon() {
    let mut state = settled_leader(2, &[1]);
    let calls = send(&mut state, "a", NOW);
    for peer in [S1, S2] {
        state.on_append_reply(peer, &append_to(&calls, peer), &accepted(2), NOW);
    }
    let later = NOW + COMMIT_NOTICE_DELAY;
    assert_eq!(state.deadline(), later);
    let notices = state.on_timer(later);
    assert_eq!(append_to(&notices, S1).leader_commit, LogIndex(2));
    assert_eq!(notices.len(), 2);
    assert_eq!(state.deadline(), later + HEARTBEAT_INTERVAL);
}

// Leaders: replies.

#[test]
fn a_command_is_committed_when_a_majority_stores_it() {
    for servers in 2..=5 {
        let mut state = leader(servers, 2, &[]);
        let calls = send(&mut state, "a", NOW);
        for (answers, peer) in (2..).zip(state.peers.clone()) {
            assert_eq!(state.commit_index.0, u64::from(2 * (answers - 1) > servers));
            state.on_append_reply(peer, &append_to(&calls, peer), &accepted(2), NOW);
        }
        assert_eq!(state.commit_index, LogIndex(1));
    }
}

#[test]
fn a_cluster_of_one_commits_immediately() {
    let mut state = leader(1, 2, &[]);
    assert_eq!(state.deadline(), Time::MAX, "no one waits for its heartbeats");
    assert_eq!(send(&mut state, "a", NOW), []);
    assert_eq!(state.commit_index, LogIndex(1));
    assert_eq!(terms(&restart(&state)), [2]);
}

#[test]
fn a_success_is_for_the_entries_that_were_sent_not_for_later_ones() {
    let mut state = settled_leader(2, &[1]);
    let calls = send(&mut state, "a", NOW);
    send(&mut state, "b", NOW);
    state.on_append_reply(S1, &append_to(&calls, S1), &accepted(2), NOW);
    assert_eq!((state.commit_index, progress(&state, S1)), (LogIndex(2), (2, 3)));
}

#[test]
fn late_and_duplicated_successes_decrease_nothing() {
    let mut state = settled_leader(2, &[1]);
    let first = append_to(&send(&mut state, "a", NOW), S1);
    send(&mut state, "b", NOW);
    state.on_append_reply(S1, &first, &accepted(2), NOW);
    let second = append_to(&state.send_due(NOW), S1);
    state.on_append_reply(S1, &second, &accepted(2), NOW);
    let known = progress(&state, S1);
    state.on_append_reply(S1, &first, &accepted(2), NOW);
    assert_eq!(progress(&state, S1), known);
}

#[test]
fn a_late_rejection_changes_nothing() {
    let mut state = leader(3, 4, &[1, 1, 2, 2]);
    let probe = append(4, id(2, 4), &[], 0);
    state.on_append_reply(S1, &probe, &rejected(4, Some(id(1, 2))), NOW);
    state.send_due(NOW);
    assert_eq!(progress(&state, S1), (0, 3));
    // Another rejection of the same request: it is not about the current next_index.
    state.on_append_reply(S1, &probe, &rejected(4, Some(id(1, 1))), NOW);
    assert_eq!(state.send_due(NOW), []);
    assert_eq!(progress(&state, S1), (0, 3));

    let rest = append(4, id(1, 2), &[2, 2], 0);
    state.on_append_reply(S1, &rest, &accepted(4), NOW);
    assert_eq!(progress(&state, S1), (4, 5));
    // A rejection of an entry that has been acknowledged since.
    state.on_append_reply(S1, &probe, &rejected(4, Some(id(1, 1))), NOW);
    assert_eq!(state.send_due(NOW), []);
    assert_eq!(progress(&state, S1), (4, 5));
}

#[test]
fn a_reply_to_a_request_of_an_earlier_term_is_ignored() {
    let mut state = leader(3, 2, &[1]);
    let old = append_to(&send(&mut state, "a", NOW), S1);
    state.on_append_entries(append(3, id(1, 1), &[3], 0), NOW); // the entry is gone
    let (mut state, _) = elect(state); // T4
    state.on_append_reply(S1, &old, &accepted(2), NOW);
    assert_eq!(progress(&state, S1), (0, 3));
    state.on_no_reply(S1, &Request::Append(old), NOW);
    assert_eq!(state.deadline(), NOW + HEARTBEAT_INTERVAL);
}

/// §5.3: one round trip for each conflicting term, not for each entry.
#[test]
fn next_index_skips_whole_terms() {
    let alternating =
        |first: u64| -> Vec<u64> { (0..60).map(|index| first + 2 * (index / 6)).collect() };
    let mut other = follower(3, 40, &alternating(1));
    let (mut state, mut calls) = elect(follower(3, 40, &alternating(2)));
    let mut round_trips = 0;
    while calls.iter().any(|call| call.to == S1) {
        let args = append_to(&calls, S1);
        let reply = other.on_append_entries(args.clone(), NOW);
        state.on_append_reply(S1, &args, &reply, NOW);
        calls = state.send_due(NOW);
        round_trips += 1;
    }
    assert!(round_trips <= 12, "10 terms took {round_trips} round trips");
    assert_eq!(other.log, state.log);
}
