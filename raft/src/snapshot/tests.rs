use raftapi::{ApplyMsg, Term};

use raftapi::harness::Disk as _;

use super::*;
use crate::{
    log::Log,
    message::{AppendEntriesArgs, Call, Request},
    progress::HEARTBEAT_INTERVAL,
    resend::MAX_TIMED_BYTES,
    state::Role,
    testing::{
        NOW, S1, accepted, append, append_to, elect, entries, follower, follower_with, id, install,
        log, rejected, restart, terms,
    },
};

const OK: fn(u64) -> InstallSnapshotReply = |term| InstallSnapshotReply { term: Term(term) };

/// A follower that has applied all entries of these terms.
fn applied(term: u64, terms: &[u64]) -> State {
    let mut state = follower(3, term, terms);
    let last = state.log.last_entry();
    state.on_append_entries(append(term, last, &[], last.index.0), NOW);
    assert_eq!(state.take_committed().len(), terms.len());
    state
}

fn delivered(state: &mut State) -> Vec<u64> {
    let index = |message: &ApplyMsg| match message {
        ApplyMsg::Command { index, .. } | ApplyMsg::Snapshot { index, .. } => index.0,
    };
    state.take_committed().iter().map(index).collect()
}

/// The only InstallSnapshot among these calls that goes to S1.
fn install_to_s1(calls: &[Call]) -> InstallSnapshotArgs {
    let found = calls.iter().find_map(|call| match &call.request {
        Request::Install(args) if call.to == S1 => Some(args.clone()),
        _ => None,
    });
    found.expect("an InstallSnapshot to S1")
}

/// A leader whose follower S1 has just rejected a request, since it lacks all entries.
fn leader_of_a_laggard(log: &Log) -> (State, InstallSnapshotArgs) {
    lead_a_laggard(follower_with(3, 4, log))
}

/// Like [`leader_of_a_laggard`], with a snapshot that is too large to resend after a timeout.
fn leader_with_a_large_snapshot() -> (State, InstallSnapshotArgs) {
    let mut state = follower_with(3, 4, &log(id(2, 8), &[3]));
    state.snapshot = vec![0; MAX_TIMED_BYTES as usize + 1].into();
    lead_a_laggard(state)
}

fn lead_a_laggard(state: State) -> (State, InstallSnapshotArgs) {
    let (mut state, calls) = elect(state);
    let probe = append_to(&calls, S1);
    state.on_append_reply(S1, &probe, &rejected(5, Some(id(0, 0))), NOW);
    let calls = state.send_due(NOW);
    let args = install_to_s1(&calls);
    (state, args)
}

// Snapshots of the server's own service.

#[test]
fn a_snapshot_replaces_the_entries_up_to_it() {
    let mut state = applied(3, &[1, 1, 2, 3]);
    let saves = state.persister.saves();
    state.take_snapshot(LogIndex(3), b"at 3".into());
    assert_eq!(state.persister.saves(), saves + 1, "both are saved together");
    assert_eq!(state.log, log(id(2, 3), &[3]));
    assert_eq!((state.commit_index, state.log.last_entry()), (LogIndex(4), id(3, 4)));
    assert!(!state.has_committed(), "the service knows what it gave");

    state.current_term = Term(4);
    state.persist(); // keeps the snapshot
    let state = restart(&state);
    assert_eq!((state.current_term, &state.log), (Term(4), &log(id(2, 3), &[3])));
    assert_eq!(*state.snapshot, *b"at 3");
    assert_eq!((state.commit_index, state.last_applied), (LogIndex(3), LogIndex(3)));
}

#[test]
fn a_snapshot_that_is_not_newer_is_ignored() {
    let mut state = applied(3, &[1, 1, 2, 3]);
    state.take_snapshot(LogIndex(3), b"at 3".into());
    let saves = state.persister.saves();
    for index in [0, 2, 3] {
        state.take_snapshot(LogIndex(index), b"again".into());
    }
    assert_eq!((state.log.last_included(), &*state.snapshot), (id(2, 3), b"at 3".as_slice()));
    assert_eq!(state.persister.saves(), saves);
}

#[test]
#[should_panic(expected = "snapshot up to i4, but only i3 was delivered")]
fn a_snapshot_of_undelivered_entries_panics() {
    applied(3, &[1, 1, 2]).take_snapshot(LogIndex(4), Bytes::default());
}

// InstallSnapshot, at the follower.

#[test]
fn an_installed_snapshot_replaces_a_shorter_log() {
    let mut state = applied(3, &[1, 1]);
    assert_eq!(state.on_install_snapshot(&install(4, id(3, 9)), NOW), OK(4));
    assert_eq!((state.log.clone(), state.commit_index), (log(id(3, 9), &[]), LogIndex(9)));
    assert_eq!(state.leader(), Some(S1));
    assert!(state.deadline() > NOW, "a leader was heard");

    // Saved before the reply leaves.
    let again = restart(&state);
    assert_eq!((again.current_term, again.log.last_included()), (Term(4), id(3, 9)));
    assert_eq!(*again.snapshot, *b"snapshot at T3:i9");
}

#[test]
fn an_installed_snapshot_retains_entries_that_follow_it_but_no_conflicting_ones() {
    let cases = [(id(1, 3), vec![2, 2]), (id(2, 3), vec![])];
    for (last_included, kept) in cases {
        let mut state = follower(3, 3, &[1, 1, 1, 2, 2]);
        state.on_install_snapshot(&install(3, last_included), NOW);
        assert_eq!((state.log.last_included(), terms(&state)), (last_included, kept.clone()));
        assert_eq!(terms(&restart(&state)), kept);
    }
}

#[test]
fn an_older_snapshot_is_ignored() {
    let mut state = applied(3, &[1, 1, 2, 3]);
    for old in [id(1, 2), id(3, 4)] {
        assert_eq!(state.on_install_snapshot(&install(3, old), NOW), OK(3));
        assert_eq!((terms(&state), state.commit_index), (vec![1, 1, 2, 3], LogIndex(4)));
        assert!(!state.has_committed());
    }
    // A duplicate is ignored as well.
    state.on_install_snapshot(&install(3, id(3, 9)), NOW);
    assert_eq!(delivered(&mut state), [9]);
    state.on_install_snapshot(&install(3, id(3, 9)), NOW);
    assert!(!state.has_committed());
}

#[test]
fn the_services_own_snapshot_does_not_replace_a_newer_installed_one() {
    let mut state = applied(3, &[1, 1, 2, 3]);
    state.on_install_snapshot(&install(3, id(3, 9)), NOW);
    state.take_snapshot(LogIndex(4), b"at 4".into()); // the service has not received the newer one yet
    assert_eq!(state.log.last_included(), id(3, 9));
    assert_eq!(delivered(&mut state), [9]);
}

#[test]
fn a_snapshot_of_an_old_leader_is_refused_and_of_a_new_one_followed() {
    let mut state = applied(3, &[1]);
    let deadline = state.deadline();
    assert_eq!(state.on_install_snapshot(&install(2, id(2, 9)), NOW), OK(3));
    assert_eq!((state.log.last_included(), state.deadline()), (id(0, 0), deadline));
    assert_eq!(state.on_install_snapshot(&install(7, id(0, 0)), NOW), OK(7));
    assert_eq!(restart(&state).current_term, Term(7));
}

// InstallSnapshot, at the leader.

#[test]
fn a_follower_that_needs_compacted_entries_gets_the_snapshot_and_then_the_rest() {
    let (mut state, args) = leader_of_a_laggard(&log(id(2, 8), &[2, 3]));
    assert_eq!((args.term, args.last_included), (Term(5), id(2, 8)));
    assert_eq!(*args.data, *b"snapshot at T2:i8");

    state.on_install_reply(S1, &args, &OK(5), NOW);
    let calls = state.send_due(NOW);
    let rest = append_to(&calls, S1);
    assert_eq!((rest.prev_log, rest.entries), (id(2, 8), entries(9, &[2, 3])));
}

#[test]
fn a_follower_that_ends_where_the_log_begins_needs_no_snapshot() {
    let (mut state, calls) = elect(follower_with(3, 4, &log(id(2, 8), &[3])));
    let probe = append_to(&calls, S1);
    state.on_append_reply(S1, &probe, &rejected(5, Some(id(2, 8))), NOW);
    let calls = state.send_due(NOW);
    let rest = append_to(&calls, S1);
    assert_eq!((rest.prev_log, rest.entries), (id(2, 8), entries(9, &[3])));
}

#[test]
fn while_a_snapshot_is_in_flight_heartbeats_ask_whether_it_arrived() {
    let (mut state, args) = leader_with_a_large_snapshot();
    let later = NOW + HEARTBEAT_INTERVAL;
    let heartbeat = append_to(&state.on_timer(later), S1);
    assert_eq!((heartbeat.prev_log, heartbeat.entries.len()), (id(2, 8), 0));

    // The snapshot has not arrived yet: nothing changes, and nothing is sent again.
    state.on_append_reply(S1, &heartbeat, &rejected(5, Some(id(0, 0))), later);
    let calls = state.send_due(later);
    assert_eq!(calls, []);
    // It has arrived, though the reply to it is late: the leader sends the rest.
    state.on_append_reply(S1, &heartbeat, &accepted(5), later);
    let calls = state.send_due(later);
    assert_eq!(append_to(&calls, S1).entries, entries(9, &[3]));
    state.on_install_reply(S1, &args, &OK(5), later);
    assert_eq!(state.send_due(later), []);
}

#[test]
fn a_lost_snapshot_is_sent_again_once_the_follower_answers() {
    let (mut state, args) = leader_with_a_large_snapshot();
    state.on_no_reply(S1, &Request::Install(args.clone()), NOW);
    let later = state.deadline();
    assert!(later < NOW + HEARTBEAT_INTERVAL);
    let heartbeat = append_to(&state.on_timer(later), S1);
    state.on_append_reply(S1, &heartbeat, &rejected(5, Some(id(0, 0))), later);
    assert_eq!(install_to_s1(&state.send_due(later)), args);
}

/// Lets S1 reject the heartbeat that is due at `now`. Returns whether the leader then sends it anything.
fn resends_after_rejection(state: &mut State, now: Time) -> bool {
    let heartbeat = append_to(&state.on_timer(now), S1);
    state.on_append_reply(S1, &heartbeat, &rejected(5, Some(id(0, 0))), now);
    state.send_due(now).iter().any(|call| call.to == S1)
}

#[test]
fn a_snapshot_on_a_slow_link_is_never_sent_again() {
    let (mut state, _) = leader_with_a_large_snapshot();
    // The snapshot itself may delay the heartbeats, so not even a silence is evidence of a loss.
    for beat in (30..100).chain(200..10_000) {
        assert!(!resends_after_rejection(&mut state, NOW + beat * HEARTBEAT_INTERVAL));
    }
}

#[test]
fn a_late_reply_to_a_snapshot_decreases_nothing() {
    let (mut state, args) = leader_of_a_laggard(&log(id(2, 8), &[3]));
    state.on_install_reply(S1, &args, &OK(5), NOW);
    let rest = AppendEntriesArgs { leader_id: state.me, ..append(5, id(2, 8), &[3], 8) };
    state.on_append_reply(S1, &rest, &accepted(5), NOW);
    state.on_install_reply(S1, &args, &OK(5), NOW);
    let Role::Leader { followers } = &state.role else { panic!("it leads") };
    assert_eq!((followers[&S1].match_index.0, followers[&S1].next_index.0), (9, 10));
}
