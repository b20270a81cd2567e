//! What a solution offers beyond Lab 4, if it has Lab 6. `raftd` implements this for the crates `raft` and `kvraft`.

use std::sync::Arc;

use labrpc::{ClientEnd, Service};
use labrt::channel::{self, Sender};
use parking_lot::Mutex;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, RaftView, ServerId, Term};
use raftext::{Applied, Change, Configuration, ExtendedView, Extension, Options, Refused};

/// The choice to use the extensions of Lab 6, which a folder remembers. Servers that differ refuse each other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Start {
    /// As its data says. Without data, it uses the extensions if the solution has them.
    #[default]
    AsBefore,
    /// Without the extensions.
    Plain,
    /// With the extensions, from now on.
    Extended,
    /// With the extensions, as a new server that waits to be added to a running cluster.
    Join,
}

/// How the servers and clerks of a solution with Lab 6 are created.
#[derive(Clone, Copy)]
pub struct Lab6 {
    /// The parts that the Raft has.
    pub parts: &'static [Extension],
    /// Starts a server of the key/value service on a Raft with the extensions.
    pub server: fn(Startup) -> Arc<dyn ExtendedServer>,
    /// Creates a clerk that executes batches, if the service has those.
    pub batch_clerk: Option<fn(Vec<ClientEnd>) -> BatchClerk>,
}

/// The operations of a batch: `"get"`, `"put"` or `"append"`, a key, and a value.
pub type Batch = Vec<(&'static str, String, String)>;

/// Executes a batch as one operation. Returns the value for each get, unless the results are too large, and the new
/// number of characters for each append.
pub type BatchClerk = Box<dyn FnMut(Batch) -> Vec<Option<String>> + Send>;

/// The arguments for a server and its Raft.
#[non_exhaustive]
pub struct Startup {
    /// A client end for every server that may ever be a member.
    pub peers: Vec<ClientEnd>,
    /// This server's position in `peers`.
    pub me: usize,
    /// Its disk.
    pub persister: Arc<Persister>,
    /// The limit of the saved Raft state in bytes.
    pub max_raft_state: Option<usize>,
    /// For `Raft::with_options`.
    pub options: Options,
    /// Makes the Raft's apply channel from that of the service.
    pub relay: Arc<Relay>,
}

/// A server of the key/value service. Except for the first two, the methods are those of its Raft.
pub trait ExtendedServer: Send + Sync {
    /// Returns the handlers of its RPCs, including those of its Raft.
    fn service(&self) -> Service;
    /// Returns the value of a key once `index` is applied, or `None` if that takes long.
    fn read_at_index(&self, index: LogIndex, key: &str) -> Option<String>;
    /// Returns its term, and whether it believes that it is the leader.
    fn get_state(&self) -> (Term, bool);
    /// Returns its view of its own state, if it has one.
    fn view(&self) -> Option<RaftView>;
    /// Returns its configuration, if it shows that.
    fn extended_view(&self) -> Option<ExtendedView>;
    /// Returns an index that is recent enough for a read that begins now.
    fn read_index(&self) -> Result<LogIndex, Refused>;
    /// Begins to hand the leadership to `target`.
    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused>;
    /// Begins a change of the configuration.
    fn change_membership(&self, change: Change) -> Result<(), Refused>;
}

/// Passes what a Raft of Lab 6 applies on to a service of Lab 4, which gets an empty command for each other entry.
#[derive(Default)]
pub struct Relay {
    /// The last configuration that was applied, unless a snapshot has come since.
    pub(crate) applied: Mutex<Option<Configuration>>,
}

impl Relay {
    /// Starts the task that passes messages on to `service`, and returns the channel for the Raft.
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
