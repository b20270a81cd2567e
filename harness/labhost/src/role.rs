//! Works out a server's role and its leader, for the log and for `INFO`.

use std::fmt;

use raftapi::{RaftView, RoleView, ServerId, Term};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Leader(Term),
    Follower(Term, ServerId),
    /// Has no term, so that an isolated server does not log each of its elections.
    Candidate,
    /// The server does not lead, and no `view` says who does.
    Other,
}

impl Role {
    pub(crate) fn of((term, leads): (Term, bool), view: Option<&RaftView>) -> Role {
        match view.map(|view| (view.current_term, view.role)) {
            Some((term, RoleView::Leader)) => Role::Leader(term),
            Some((_, RoleView::Candidate)) => Role::Candidate,
            Some((term, RoleView::Follower { leader: Some(leader) })) => {
                Role::Follower(term, leader)
            }
            None if leads => Role::Leader(term),
            _ => Role::Other,
        }
    }

    /// Returns the lines of `INFO` that name the leader. `guess` is used, and marked, if Raft names none.
    pub(crate) fn info(self, me: ServerId, guess: Option<ServerId>) -> String {
        match (self, guess) {
            (Role::Leader(_), _) => format!("leader:{me}\r\n"),
            (Role::Follower(_, leader), _) => format!("leader:{leader}\r\n"),
            (Role::Other, Some(peer)) => format!("leader:{peer}\r\nleader_is_guess:1\r\n"),
            (Role::Candidate | Role::Other, _) => "leader:unknown\r\n".to_owned(),
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Role::Leader(term) => write!(f, "is the leader in {term}"),
            Role::Follower(term, leader) => write!(f, "follows {leader} in {term}"),
            Role::Candidate => f.write_str("is a candidate"),
            Role::Other => f.write_str("is not the leader"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_guessed_unless_a_view_names_it() {
        let info = |leads, view: Option<RaftView>| {
            Role::of((Term(3), leads), view.as_ref()).info(ServerId(0), Some(ServerId(1)))
        };
        assert_eq!(info(true, None), "leader:S0\r\n");
        assert_eq!(info(false, None), "leader:S1\r\nleader_is_guess:1\r\n");
        assert_eq!(info(false, Some(RaftView::default())), info(false, None));
        let role = RoleView::Follower { leader: Some(ServerId(2)) };
        assert_eq!(info(false, Some(RaftView { role, ..RaftView::default() })), "leader:S2\r\n");
    }
}
