use raftapi::{FollowerView, LogIndex};

use super::*;

#[test]
fn a_leader_backs_up_no_further_than_what_is_acknowledged() {
    let view = |entries, next, matched| {
        let (next_index, match_index) = (LogIndex(next), LogIndex(matched));
        let followers = vec![FollowerView { server: ServerId(1), next_index, match_index }];
        RaftView { followers, entries: vec![Term(1); entries], ..RaftView::default() }
    };
    let passes = |after, can_change| {
        progress(ServerId(0), &view(8, 9, 5), &after, can_change, Duration::ZERO).is_ok()
    };
    for can_change in [false, true] {
        let later = [view(8, 6, 5), view(8, 5, 5), view(8, 9, 4)];
        assert_eq!(later.map(|after| passes(after, can_change)), [true, false, false]);
        // A new or newly committed entry may be a configuration that adds the follower again.
        assert_eq!(passes(view(9, 10, 0), can_change), can_change);
        assert_eq!(
            passes(RaftView { commit_index: LogIndex(8), ..view(8, 9, 0) }, can_change),
            can_change
        );
    }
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
