use labrt::channel::Sender;
use raftapi::{ApplyMsg, EntryId, LogIndex};

use crate::Configuration;

/// A message from Raft to its service, if the log may have entries that are not commands.
///
/// Every entry has an index, and is delivered, in log order and without gaps, as [`ApplyMsg`]
/// describes. So the indexes of commands are no longer consecutive. The service may pass any
/// delivered index to `snapshot`, and the `RaftView` of such a server lists all entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Applied {
    /// A command or a snapshot, as in Lab 3. A service that needs the configuration keeps it in
    /// its snapshots, like its other state.
    Message(ApplyMsg),
    /// A committed entry without effect, such as a new leader appends (§6.4).
    Noop(EntryId),
    /// A committed entry that changes the configuration, and the whole configuration after it.
    Configuration(EntryId, Configuration),
}

impl Applied {
    /// Returns the index up to which the service has applied the log after this message.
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

/// The apply channel of either constructor, so that one applier serves both.
///
/// Change the type of your `Sender<ApplyMsg>` to this one, and convert it with `into()` in
/// `Raft::new`. Your calls of `send` stay as they are.
#[derive(Debug, Clone)]
pub enum ApplySender {
    /// The channel of `Raft::new`, whose log has only commands.
    Commands(Sender<ApplyMsg>),
    /// The channel of `Raft::with_options`.
    Entries(Sender<Applied>),
}

/// The error of [`ApplySender::send`]: the service has dropped its end of the channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the service no longer receives")]
pub struct ServiceGone;

impl ApplySender {
    /// Sends an [`ApplyMsg`] or an [`Applied`] to the service, and waits if the channel is full.
    ///
    /// # Errors
    ///
    /// [`ServiceGone`] if nothing receives from the channel any more.
    ///
    /// # Panics
    ///
    /// Panics if the channel is that of `Raft::new`, and the message is a no-op or a configuration.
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
