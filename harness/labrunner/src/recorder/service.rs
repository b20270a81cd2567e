//! Tracks the messages that a student's Lab 4 service receives from its Raft, so that the timeline can show them.

use std::collections::BTreeMap;

use raftapi::{ApplyMsg, LogIndex, ServerId};
use timeline::model::EventKind;

/// The command bytes of each applied entry, keyed by the entry's index and term.
pub(super) type Commands = BTreeMap<(u64, u64), Vec<u8>>;

#[derive(Default)]
pub(super) struct Deliveries {
    pub(super) commands: Commands,
    received: BTreeMap<ServerId, Received>,
}

/// The indexes of the last command and the last snapshot that a service has received since its server started.
#[derive(Default)]
struct Received {
    last_command: LogIndex,
    last_snapshot: LogIndex,
}

impl Deliveries {
    pub(super) fn started(&mut self, server: ServerId) {
        self.received.remove(&server);
    }

    /// Records that a server's service received `message`, and returns the event to show on the timeline.
    ///
    /// Returns `None` if the message has been seen before, which happens when a service forwards messages through its
    /// own channels.
    pub(super) fn add(&mut self, server: ServerId, message: &ApplyMsg) -> Option<EventKind> {
        let received = self.received.entry(server).or_default();
        match message {
            ApplyMsg::Command { index, term, command } if *index > received.last_command => {
                received.last_command = *index;
                self.commands.entry((index.0, term.0)).or_insert_with(|| command.clone());
                // The command is labelled later, once the client operations are known.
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
    fn a_forwarded_message_is_recorded_once_per_incarnation() {
        let (server, mut deliveries) = (ServerId(0), Deliveries::default());
        let message = ApplyMsg::Command { index: LogIndex(1), term: Term(1), command: vec![7] };
        assert!(deliveries.add(server, &message).is_some());
        assert!(deliveries.add(server, &message).is_none());
        deliveries.started(server);
        assert!(deliveries.add(server, &message).is_some());
        assert_eq!(deliveries.commands, Commands::from([((1, 1), vec![7])]));
    }
}
