//! Interprets the Raft-specific parts of a recording.

use super::{Event, EventKind, Role, Run};

impl Run {
    /// Returns `true` if the recording shows the whole state of `server`. Rules about a server's state are checked only
    /// if this is `true`.
    pub fn shows(&self, server: usize) -> bool {
        !self.derived.contains(&server)
    }

    /// Returns `true` if this run's servers run Raft, meaning that their Raft state was observed or was inferred from
    /// their messages.
    pub fn is_raft(&self) -> bool {
        let is_state = |event: &Event| matches!(event.what, EventKind::State(_));
        !self.derived.is_empty() || self.events.iter().any(is_state)
    }
}

impl EventKind {
    /// Describes an event on this server, or returns `None` if it is not the kind of event that can lead to a failure.
    pub fn describe(&self, server: usize) -> Option<String> {
        Some(match self {
            EventKind::Started => format!("S{server} starts from its disk"),
            EventKind::Crashed => format!("S{server} crashes"),
            EventKind::Applied { index, term, command } => {
                format!("S{server} applies T{term}:i{index} {command}")
            }
            EventKind::Command { index, term, command } => {
                format!("S{server} accepts {command} as T{term}:i{index}")
            }
            EventKind::State(change) => {
                let role = change.role.map(|role| match role {
                    Role::Leader => "leads".to_owned(),
                    Role::Candidate => "asks for votes".to_owned(),
                    Role::Follower => "follows".to_owned(),
                });
                let log = change.log.as_ref().map(|(kept, terms)| match terms.last() {
                    Some(term) => {
                        format!("holds T{term}:i{}", kept.saturating_add(terms.len() as u64))
                    }
                    None => format!("cuts its log after i{kept}"),
                });
                let vote = change.vote.filter(|vote| *vote >= 0);
                let parts = [
                    change.term.map(|term| format!("is in T{term}")),
                    role,
                    vote.map(|vote| format!("votes for S{vote}")),
                    log,
                    change.commit.map(|commit| format!("commits up to i{commit}")),
                ];
                let parts: Vec<String> = parts.into_iter().flatten().collect();
                if parts.is_empty() {
                    return None;
                }
                format!("S{server} {}", parts.join(", "))
            }
            _ => return None,
        })
    }
}
