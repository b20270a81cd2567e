use labrt::channel::Sender;
use raftapi::{ApplyMsg, EntryId, LogIndex};

use crate::Configuration;

/// A message from Raft to its service, for logs that may contain entries other than commands.
///
/// Every entry, whether or not it is a command, has an index and is delivered in log order without
/// gaps, as described for [`ApplyMsg`]. Command indexes are therefore no longer consecutive. The
/// service may pass any delivered index to `snapshot`, and the server's `RaftView` lists entries of
/// every kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Applied {
    /// A command or a snapshot, as in Lab 3. A service that needs the configuration keeps it in
    /// its snapshots, like its other state.
    Message(ApplyMsg),
    /// A committed no-op entry, such as the one that a new leader appends (§6.4).
    Noop(EntryId),
    /// A committed configuration change, with the complete resulting configuration.
    Configuration(EntryId, Configuration),
}

impl Applied {
    /// Returns the service's last applied index once it has processed this message.
    pub fn index(&self) -> LogIndex {
        match self {
            Applied::Message(
                ApplyMsg::Command { index, .. } | ApplyMsg::Snapshot { index, .. },
            ) => *index,
            Applied::Noop(id) | Applied::Configuration(id, _) => id.index,
        }
    }
}

impl From<ApplyMsg> for Applied {
    fn from(message: ApplyMsg) -> Applied {
        Applied::Message(message)
    }
}

/// Wraps the apply channel passed to either `Raft::new` or `Raft::with_options`, so that the same
/// applier code works with both.
///
/// Replace your `Sender<ApplyMsg>` field with an `ApplySender`, and convert the channel with
/// `into()` in `Raft::new`. Your calls to `send` do not need to change.
#[derive(Debug, Clone)]
pub enum ApplySender {
    /// The channel passed to `Raft::new`. Such a server's log contains only commands.
    Commands(Sender<ApplyMsg>),
    /// The channel passed to `Raft::with_options`.
    Entries(Sender<Applied>),
}

/// The error returned by [`ApplySender::send`] when the service has dropped its receiver.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the service no longer receives from the apply channel")]
pub struct ServiceGone;

impl ApplySender {
    /// Sends an [`ApplyMsg`] or an [`Applied`] to the service, and waits if the channel is full.
    ///
    /// # Errors
    ///
    /// Returns [`ServiceGone`] if the receiver has been dropped.
    ///
    /// # Panics
    ///
    /// Panics if a no-op or a configuration is sent on a channel that was passed to `Raft::new`.
    #[track_caller]
    pub fn send(&self, message: impl Into<Applied>) -> Result<(), ServiceGone> {
        match (self, message.into()) {
            (ApplySender::Entries(sender), message) => sender.send(message).or(Err(ServiceGone)),
            (ApplySender::Commands(sender), Applied::Message(message)) => {
                sender.send(message).or(Err(ServiceGone))
            }
            (ApplySender::Commands(_), other) => not_a_command(&other),
        }
    }
}

#[track_caller]
fn not_a_command(entry: &Applied) -> ! {
    panic!("a server that `Raft::new` created has only commands in its log, but applies {entry:?}")
}

impl From<Sender<ApplyMsg>> for ApplySender {
    fn from(sender: Sender<ApplyMsg>) -> ApplySender {
        ApplySender::Commands(sender)
    }
}

impl From<Sender<Applied>> for ApplySender {
    fn from(sender: Sender<Applied>) -> ApplySender {
        ApplySender::Entries(sender)
    }
}
