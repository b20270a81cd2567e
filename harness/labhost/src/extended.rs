//! The additional interface that a Lab 6 solution provides. `raftd` implements it for the `raft` and `kvraft` crates.

use std::sync::Arc;

use labrpc::{ClientEnd, Service};
use labrt::channel::{self, Sender};
use parking_lot::Mutex;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, RaftView, ServerId, Term};
use raftext::{Applied, Change, Configuration, ExtendedView, Extension, Options, Refused};

/// Whether a server starts with the Lab 6 extensions.
///
/// The choice is stored in the data folder. Servers that made different choices reject each other's connections.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Start {
    /// Start in the mode that is stored in the data folder. A server with no data yet uses the extensions, provided
    /// that the solution implements them.
    #[default]
    AsBefore,
    /// Start without the extensions.
    Plain,
    /// Start with the extensions. This choice is stored, so later starts use them too.
    Extended,
    /// Start with the extensions, as a new server that waits to be added to a running cluster.
    Join,
}

/// Constructors for a Lab 6 solution's servers and clerks.
#[derive(Clone, Copy)]
pub struct Lab6 {
    /// The extensions that the solution's Raft implements.
    pub parts: &'static [Extension],
    /// Starts a key/value server whose Raft uses the extensions.
    pub server: fn(Startup) -> Arc<dyn ExtendedServer>,
    /// Creates a clerk that executes batches, if the service supports them.
    pub batch_clerk: Option<fn(Vec<ClientEnd>) -> BatchClerk>,
}

/// A list of operations to execute together. Each consists of a name (`"get"`, `"put"` or `"append"`), a key and a
/// value.
pub type Batch = Vec<(&'static str, String, String)>;

/// A clerk that executes a batch atomically, and returns one result per operation.
///
/// The result of a get is the value, or `None` if the results are too large. The result of an append is the new length
/// of the value, in characters.
pub type BatchClerk = Box<dyn FnMut(Batch) -> Vec<Option<String>> + Send>;

/// The arguments for starting a server and its Raft.
#[non_exhaustive]
pub struct Startup {
    /// A client end for every server that may ever be a member.
    pub peers: Vec<ClientEnd>,
    /// This server's position in `peers`.
    pub me: usize,
    /// The server's persistent storage.
    pub persister: Arc<Persister>,
    /// The size limit for the saved Raft state, in bytes; `None` disables snapshots.
    pub max_raft_state: Option<usize>,
    /// The options to pass to `Raft::with_options`.
    pub options: Options,
    /// The adapter between Raft's apply channel and the service's.
    pub relay: Arc<Relay>,
}

/// A key/value server with the Lab 6 extensions. All methods except `service` and `read_at_index` delegate to its Raft.
pub trait ExtendedServer: Send + Sync {
    /// Returns the server's RPC handlers, including Raft's.
    fn service(&self) -> Service;
    /// Returns the value of a key once `index` has been applied, or `None` if that takes too long.
    fn read_at_index(&self, index: LogIndex, key: &str) -> Option<String>;
    /// Returns the server's current term, and whether it believes that it is the leader.
    fn get_state(&self) -> (Term, bool);
    /// Returns the server's Raft state, or `None` if its Raft does not implement `view`.
    fn view(&self) -> Option<RaftView>;
    /// Returns the server's cluster configuration, or `None` if its Raft does not expose it.
    fn extended_view(&self) -> Option<ExtendedView>;
    /// Returns a read index for a read that starts now. Once that index has been applied, the state is recent enough to
    /// answer the read.
    fn read_index(&self) -> Result<LogIndex, Refused>;
    /// Starts a leadership transfer to `target`.
    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused>;
    /// Starts a membership change.
    fn change_membership(&self, change: Change) -> Result<(), Refused>;
}

/// Forwards applied entries from a Lab 6 Raft to a Lab 4 service. Entries that are not commands are delivered as empty
/// commands.
#[derive(Default)]
pub struct Relay {
    /// The last applied configuration, or `None` if a snapshot has been applied since.
    pub(crate) applied: Mutex<Option<Configuration>>,
}

impl Relay {
    /// Starts a task that forwards applied entries to `service`. Returns the sender that Raft should use as its apply
    /// channel.
    pub fn to(self: Arc<Self>, service: Sender<ApplyMsg>) -> Sender<Applied> {
        let (apply, deliveries) = channel::unbounded();
        labrt::thread::spawn(move || {
            deliveries.into_iter().try_for_each(|applied| service.send(self.translate(applied)))
        });
        apply
    }

    fn translate(&self, applied: Applied) -> ApplyMsg {
        let EntryId { term, index } = match applied {
            Applied::Message(message) => {
                if matches!(message, ApplyMsg::Snapshot { .. }) {
                    *self.applied.lock() = None;
                }
                return message;
            }
            Applied::Noop(id) => id,
            Applied::Configuration(id, configuration) => {
                *self.applied.lock() = Some(configuration);
                id
            }
        };
        ApplyMsg::Command { index, term, command: Vec::new() }
    }
}
