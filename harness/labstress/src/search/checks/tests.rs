use raftapi::{FollowerView, LogIndex};

use super::*;

#[test]
fn a_leader_backs_up_no_further_than_what_is_acknowledged() {
    let view = |next, matched| {
        let (next_index, match_index) = (LogIndex(next), LogIndex(matched));
        let followers = vec![FollowerView { server: ServerId(1), next_index, match_index }];
        RaftView { followers, ..RaftView::default() }
    };
    let passes = |after| progress(ServerId(0), &view(9, 5), &after, false, Duration::ZERO).is_ok();
    assert_eq!([view(6, 5), view(5, 5), view(9, 4)].map(passes), [true, false, false]);
    let readded = progress(ServerId(0), &view(9, 5), &view(10, 0), true, Duration::ZERO);
    assert!(readded.is_ok());
}

#[test]
fn only_a_server_that_cannot_have_voted_counts_against_a_leader() {
    let view = |term, vote| {
        let voted_for = Some(ServerId(vote));
        Some(RaftView { current_term: Term(term), voted_for, ..RaftView::default() })
    };
    let passes = |third| {
        election(ServerId(0), Term(2), &[view(2, 0), view(2, 1), third], Duration::ZERO).is_ok()
    };
    assert_eq!([view(2, 0), view(3, 2), view(0, 2), None].map(passes), [true; 4]);
    assert_eq!([view(1, 0), view(2, 1)].map(passes), [false; 2]);
}
