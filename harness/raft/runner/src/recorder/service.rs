//! What the student's service of Lab 4 receives from its Raft.

use std::collections::BTreeMap;

use raftapi::{ApplyMsg, LogIndex, ServerId};
use timeline::model::EventKind;

/// The command of each entry, by index and term.
pub(super) type Commands = BTreeMap<(u64, u64), Vec<u8>>;

#[derive(Default)]
pub(super) struct Deliveries {
    pub(super) commands: Commands,
    received: BTreeMap<ServerId, Received>,
}

/// What a service has received since it started.
#[derive(Default)]
struct Received {
    last_command: LogIndex,
    last_snapshot: LogIndex,
}

impl Deliveries {
    pub(super) fn started(&mut self, server: ServerId) {
        self.received.remove(&server);
    }

    /// Returns the event for a message. Returns `None` if it was received before, because a service may pass it on
    /// through channels of its own.
    pub(super) fn add(&mut self, server: ServerId, message: &ApplyMsg) -> Option<EventKind> {
        let received = self.received.entry(server).or_default();
        match message {
            ApplyMsg::Command { index, term, command } if *index > received.last_command => {
                received.last_command = *index;
                self.commands.entry((index.0, term.0)).or_insert_with(|| command.clone());
                // It is named when the operations of the clients are known.
                Some(EventKind::Applied { index: index.0, term: term.0, command: String::new() })
            }
            ApplyMsg::Snapshot { index, term, .. } if *index > received.last_snapshot => {
                received.last_snapshot = *index;
                Some(EventKind::Installed { index: index.0, term: term.0 })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use raftapi::Term;

    use super::*;

    #[test]
    fn a_message_that_is_passed_on_is_recorded_once_in_each_life() {
        let (server, mut deliveries) = (ServerId(0), Deliveries::default());
        let message = ApplyMsg::Command { index: LogIndex(1), term: Term(1), command: vec![7] };
        assert!(deliveries.add(server, &message).is_some());
        assert!(deliveries.add(server, &message).is_none());
        deliveries.started(server);
        assert!(deliveries.add(server, &message).is_some());
        assert_eq!(deliveries.commands, Commands::from([((1, 1), vec![7])]));
    }
}
