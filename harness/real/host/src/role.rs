//! Works out a server's role and its leader, for the log and for `INFO`.

use std::fmt;

use raftapi::{RaftView, RoleView, ServerId, Term};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Leader(Term),
    Follower(Term, ServerId),
    /// No `view` names the leader, but this peer is the only one that is calling it.
    ProbableFollower(Term, ServerId),
    /// Has no term, so that an isolated server does not log each of its elections.
    Candidate,
    Leaderless,
}

impl Role {
    pub(crate) fn of(
        (term, leads): (Term, bool),
        view: Option<RaftView>,
        only_caller: Option<ServerId>,
    ) -> Role {
        match view.map(|view| (view.current_term, view.role)) {
            Some((term, RoleView::Leader)) => Role::Leader(term),
            Some((_, RoleView::Candidate)) => Role::Candidate,
            Some((term, RoleView::Follower { leader: Some(leader) })) => {
                Role::Follower(term, leader)
            }
            None if leads => Role::Leader(term),
            _ => only_caller.map_or(Role::Leaderless, |peer| Role::ProbableFollower(term, peer)),
        }
    }

    /// Returns the lines of `INFO` that name the leader.
    pub(crate) fn info(self, me: ServerId) -> String {
        match self {
            Role::Leader(_) => format!("leader:{me}\r\n"),
            Role::Follower(_, leader) => format!("leader:{leader}\r\n"),
            Role::ProbableFollower(_, peer) => format!("leader:{peer}\r\nleader_is_guess:1\r\n"),
            Role::Candidate | Role::Leaderless => "leader:unknown\r\n".to_owned(),
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Role::Leader(term) => write!(f, "is the leader in {term}"),
            Role::Follower(term, leader) => write!(f, "follows {leader} in {term}"),
            Role::ProbableFollower(term, peer) => write!(f, "probably follows {peer} in {term}"),
            Role::Candidate => f.write_str("is a candidate"),
            Role::Leaderless => f.write_str("knows of no leader"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_guessed_unless_a_view_names_it() {
        let info =
            |leads, view| Role::of((Term(3), leads), view, Some(ServerId(1))).info(ServerId(0));
        assert_eq!(info(true, None), "leader:S0\r\n");
        assert_eq!(info(false, None), "leader:S1\r\nleader_is_guess:1\r\n");
        assert_eq!(info(false, Some(RaftView::default())), info(false, None));
        let role = RoleView::Follower { leader: Some(ServerId(2)) };
        assert_eq!(info(false, Some(RaftView { role, ..RaftView::default() })), "leader:S2\r\n");
    }
}
