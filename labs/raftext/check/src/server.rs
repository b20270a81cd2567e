//! The tester's interface to the Raft under test.

use std::sync::Arc;

use labrpc::ClientEnd;
use labrt::channel::{self, Sender};
use labtester::applied::own_entry;
use labtester::system::RaftServer;
use labtester::task;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, ServerId};
use raftext::{Applied, Change, Configuration, ExtendedView, Options, Refused};

/// One incarnation of a server, with the methods of [`raftext::Extensions`].
#[expect(missing_docs, clippy::missing_errors_doc, reason = "`raftext` documents them")]
pub trait ExtendedRaft: RaftServer {
    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused>;
    fn read_index(&self) -> Result<LogIndex, Refused>;
    fn change_membership(&self, change: Change) -> Result<(), Refused>;
    fn extended_view(&self) -> Option<ExtendedView>;
}

/// Calls `Raft::with_options`.
pub type Start =
    fn(Vec<ClientEnd>, usize, Arc<Persister>, Sender<Applied>, Options) -> Arc<dyn ExtendedRaft>;

/// Starts a server outside the run, to find out what a disk contains.
pub fn start_aside(
    start: Start,
    peers: Vec<ClientEnd>,
    me: usize,
    persister: Arc<Persister>,
    apply: Sender<ApplyMsg>,
) -> Arc<dyn RaftServer> {
    let options = Options::new(peers.len());
    with_entries(|deliver| start(peers, me, persister, deliver, options), apply, |_, _| {})
}

/// Starts a server on the current node. `on_configuration` is called for each configuration that the server delivers.
///
/// No-ops and configurations are sent to `apply` as placeholder commands, so that the Lab 3 checks cover every entry.
pub(crate) fn with_entries(
    start: impl FnOnce(Sender<Applied>) -> Arc<dyn ExtendedRaft>,
    apply: Sender<ApplyMsg>,
    on_configuration: impl Fn(EntryId, &Configuration) + Send + 'static,
) -> Arc<dyn ExtendedRaft> {
    let (deliver, delivered) = channel::bounded(0);
    let raft = start(deliver);
    task::start("entries", move || {
        for entry in delivered {
            let message = match entry {
                Applied::Message(message) => message,
                Applied::Noop(id) => as_command(id, "a no-op"),
                Applied::Configuration(id, configuration) => {
                    on_configuration(id, &configuration);
                    as_command(id, &format!("the configuration {configuration}"))
                }
            };
            if apply.send(message).is_err() {
                return;
            }
        }
    });
    raft
}

fn as_command(EntryId { term, index }: EntryId, description: &str) -> ApplyMsg {
    ApplyMsg::Command { index, term, command: own_entry(description) }
}
