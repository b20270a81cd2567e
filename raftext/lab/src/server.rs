//! Connects the Raft under test to the tester. This is the only file that refers to the `raft` crate.

use std::sync::Arc;

use labrpc::ClientEnd;
use labrt::channel::{self, Sender};
use labrt::guard::Guarded;
use labtester::applied::own_entry;
use labtester::system::System;
use labtester::task;
use raft::Raft;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, ServerId};
#[allow(unused_imports, reason = "it supplies the functions that a Raft does not have yet")]
use raftext::Extensions as _;
use raftext::{Applied, Change, Configuration, ExtendedView, Options, Refused};

/// Tells the tester how to start a server outside the run. The tester starts such a server to find out what a disk
/// contains.
pub(crate) const SYSTEM: System = System::of_raft(|peers, me, persister, apply| {
    let options = Options::new(peers.len());
    Arc::new(Server::start(peers, me, persister, apply, options, |_, _| {}))
});

// Define two adapters for the tester. `OurRaft` wraps the `Raft` under test, and `Server` wraps an `OurRaft`. Each
// `Server` is one incarnation of a server. Its `Raft` is created with `Raft::with_options`.
labtester::adapt_raft!(pub(crate) Server, Guarded<OurRaft>);
labtester::adapt_raft!(pub(crate) OurRaft, Raft);

impl Server {
    /// Starts a server on the current node. `on_configuration` is called for each configuration that the server
    /// delivers.
    ///
    /// No-ops and configurations are sent to `apply` as placeholder commands, so that the Lab 3 checks cover every
    /// entry.
    pub(crate) fn start(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
        options: Options,
        on_configuration: impl Fn(EntryId, &Configuration) + Send + 'static,
    ) -> Server {
        let (deliver, delivered) = channel::bounded(0);
        let disk = persister;
        let raft =
            Guarded::of_node(|| OurRaft(Raft::with_options(peers, me, disk, deliver, options)));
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
        Server(raft)
    }

    pub(crate) fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        Raft::transfer_leadership(&self.0.enter().0, target)
    }

    pub(crate) fn read_index(&self) -> Result<LogIndex, Refused> {
        Raft::read_index(&self.0.enter().0)
    }

    pub(crate) fn change_membership(&self, change: Change) -> Result<(), Refused> {
        Raft::change_membership(&self.0.enter().0, change)
    }

    pub(crate) fn extended_view(&self) -> Option<ExtendedView> {
        Raft::extended_view(&self.0.enter().0)
    }
}

fn as_command(EntryId { term, index }: EntryId, description: &str) -> ApplyMsg {
    ApplyMsg::Command { index, term, command: own_entry(description) }
}
