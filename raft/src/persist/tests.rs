use std::sync::Arc;

use raftapi::harness::Disk as _;
use raftapi::{Persister, SnapshotWrite};

use super::*;
use crate::testing::{S0, S1, follower, id, log};

#[test]
fn a_restarted_server_has_the_state_that_was_last_saved() {
    let mut state = follower(3, 0, &[]);
    let history = [
        log(id(0, 0), &[1, 1, 1]),
        log(id(0, 0), &[1, 1, 1, 2, 2]), // appended
        log(id(0, 0), &[1; 300]),        // a conflict, and a longer header
        log(id(0, 0), &[1; 301]),        // appended
        log(id(0, 0), &[1, 1, 3]),       // a conflict, and a shorter log
        log(id(1, 2), &[3, 3, 3]),       // compacted and appended
        log(id(3, 5), &[]),              // compacted to the end
        log(id(6, 20), &[]),             // another server's snapshot
        log(id(6, 21), &[8]),            // compacted, and a conflict
    ];
    for (term, log) in (10..).map(Term).zip(history) {
        (state.current_term, state.voted_for, state.log) = (term, Some(S1), log);
        state.persist();
        let restarted = State::new(S0, 3, Arc::clone(&state.persister), 0);
        assert_eq!((restarted.current_term, restarted.voted_for), (term, Some(S1)));
        assert_eq!(restarted.log, state.log);
    }
}

#[test]
fn nothing_is_saved_if_nothing_has_changed() {
    let mut state = follower(3, 2, &[1, 2]);
    let saves = state.persister.saves();
    state.persist();
    assert_eq!(state.persister.saves(), saves);
    state.voted_for = Some(S0);
    state.persist();
    assert_eq!(state.persister.saves(), saves + 1);
}

#[test]
#[should_panic(expected = "a saved Raft state is readable")]
fn a_state_that_raft_did_not_save_is_refused() {
    let persister = Arc::new(Persister::new());
    persister.save(b"not a Raft state".to_vec(), SnapshotWrite::Keep);
    let _ = State::new(S0, 3, persister, 0);
}
