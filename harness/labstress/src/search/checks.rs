//! Extra checks on the internal state that servers report through `Raft::view`. They run only during hunts (fuzzing).
//!
//! These checks can find a bug before it has a visible effect. Graded tests see only visible effects, so they need
//! additional faults to detect the same bug.

use labrt::time::Duration;
use labtester::Quorum;
use labtester::report::Failure;
use labtester::text::{at, list};
use raftapi::{RaftView, ServerId, Term};

/// Checks that a leader has not forgotten which entries a follower acknowledged. `before` and `view` are successive
/// views of the leader in the same term.
pub(super) fn progress(
    leader: ServerId,
    before: &RaftView,
    view: &RaftView,
    members_can_change: bool,
    now: Duration,
) -> Result<(), Failure> {
    // A change of members may reset a follower's progress. Depending on the design, it takes effect when its entry is
    // appended, committed or applied. A view without entries cannot rule that out.
    let position = |view: &RaftView| (view.last(), view.commit_index, view.last_applied);
    if members_can_change && (view.entries.is_empty() || position(before) != position(view)) {
        return Ok(());
    }
    let followers = before.followers.iter().zip(&view.followers);
    for (old, new) in followers.filter(|(old, new)| old.server == new.server) {
        let (follower, matched) = (new.server, old.match_index);
        let failure = if new.match_index < matched {
            Failure::safety("matchIndex decreased")
                .expected("within a term, matchIndex increases monotonically (Raft Figure 2)")
                .observed(format!(
                    "{leader}'s matchIndex for {follower} went from {matched} to {}, {}",
                    new.match_index,
                    at(now)
                ))
        } else if new.next_index <= matched && matched < old.next_index {
            Failure::budget("nextIndex went back to an acknowledged entry")
                .expected("a leader does not resend entries up to matchIndex (Raft 5.3)")
                .observed(format!(
                    "{leader}'s nextIndex for {follower} went back to {}, {}, although matchIndex was {matched}",
                    new.next_index,
                    at(now)
                ))
        } else {
            continue;
        };
        let hint = "how late replies change nextIndex and matchIndex, and that view() is correct";
        return Err(failure.servers([leader, follower]).hint(hint));
    }
    Ok(())
}

/// Checks that the servers' views after an election are consistent with a majority having voted for the leader.
pub(super) fn election(
    leader: ServerId,
    term: Term,
    views: &[Option<RaftView>],
    now: Duration,
) -> Result<(), Failure> {
    let has_not_voted = |view: &RaftView| match view.current_term {
        Term(0) => false, // the server may still be reading its disk
        own if own == term => view.voted_for != Some(leader),
        own => own < term,
    };
    let servers = (0..views.len()).map(ServerId);
    let others: Vec<_> =
        servers.filter(|server| views[server.0].as_ref().is_some_and(has_not_voted)).collect();
    if views.len() - others.len() >= Quorum::of_all(views.len()).needed() {
        return Ok(());
    }
    Err(Failure::safety("a leader lacks the votes of a majority")
        .servers([leader])
        .term(term)
        .expected("a candidate wins with the votes of a majority in the same term (Raft 5.2)")
        .observed(format!(
            "{leader} became leader of {term}, but {} show no such vote {}",
            list(&others),
            at(now)
        )))
}

#[cfg(test)]
mod tests;
