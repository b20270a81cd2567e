//! Connects what the crates `raft` and `kvraft` have beyond Lab 4, if anything, to `labhost`.
//!
//! Every type has the traits below, and an item of the same name in `impl KvServer` or `impl Clerk` takes precedence.
//! So this compiles with any solution. To run your Lab 6 for real, write the items of [`Server`] in your service.

#![allow(unused_imports, dead_code, reason = "a solution may have all of the items itself")]

use std::sync::Arc;

use kvraft::{Clerk, KvServer};
use labhost::extended::{BatchClerk, ExtendedServer, Lab6, Startup};
use labrpc::{ClientEnd, Service};
use labrt::channel::Sender;
use raft::Raft;
use raftapi::{ApplyMsg, LogIndex, Persister, RaftView, ServerId, Term};
use raftext::{Applied, Change, ExtendedView, Extension, Extensions as _, Options, Refused};

/// What `KvServer` needs to run on a Raft with the extensions of Lab 6.
trait Server: Sized {
    /// `true` if the two functions are written.
    const TAKES_RAFT: bool = false;

    /// Like `KvServer::new`, but calls `start_raft` with the apply channel in place of `Raft::new`. An empty command
    /// stands for an entry of Raft's own: it counts as applied, and does nothing else.
    fn with_raft(
        start_raft: impl FnOnce(Sender<ApplyMsg>) -> Raft,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> Self {
        drop((start_raft, persister, max_raft_state));
        todo!("add `KvServer::with_raft`")
    }

    /// Returns the value of a key once the entry at `index` is applied. With `None`, for instance because that takes
    /// long, `raftd` asks a clerk.
    fn read_at_index(&self, index: LogIndex, key: &str) -> Option<String> {
        let _ = (index, key);
        None
    }
}

impl Server for KvServer {}

/// What `Clerk` needs for transactions, and for pipelined writes to share a save. [`Server`] works without it.
trait Batches {
    /// `true` if the function is written.
    const TAKES_BATCHES: bool = false;

    /// Executes operations in order, as one: each is `"get"`, `"put"` or `"append"`, a key, and a value.
    ///
    /// The result of a get is the value, or `None` if the results before it are too large already. That of an append
    /// is the new number of characters, in decimal, and that of a put is `None`.
    fn execute_batch(&mut self, batch: Vec<(&str, String, String)>) -> Vec<Option<String>> {
        drop(batch);
        todo!("add `Clerk::execute_batch`")
    }
}

impl Batches for Clerk {}

/// Returns a function of `Raft` that must have this signature if it is called. A solution of Lab 4 may have a function
/// of the same name for a purpose of its own, such as `read_index`, and must compile all the same.
macro_rules! of_raft {
    ($name:ident $($signature:tt)*) => {{
        struct Item<F>(F);
        impl<F: Fn $($signature)*> Item<F> {
            fn get(self) -> F {
                self.0
            }
        }
        // Method calls find this only if the bound above does not hold.
        trait Other: Sized {
            fn get(self) -> fn $($signature)* {
                panic!("`Raft::{}` has another signature than in Lab 6", stringify!($name))
            }
        }
        impl<F> Other for Item<F> {}
        Item(Raft::$name).get()
    }};
}

/// Returns `None` unless the Raft has Lab 6, and the service can run on it.
pub(crate) fn lab6() -> Option<Lab6> {
    let is_written = Raft::EXTENSIONS.contains(&Extension::PreVote) && KvServer::TAKES_RAFT;
    is_written.then_some(Lab6 {
        parts: Raft::EXTENSIONS,
        server: start_server,
        batch_clerk: Clerk::TAKES_BATCHES.then_some(batch_clerk),
    })
}

fn start_server(startup: Startup) -> Arc<dyn ExtendedServer> {
    let Startup { peers, me, persister, max_raft_state, options, relay, .. } = startup;
    let disk = Arc::clone(&persister);
    let with_options = of_raft!(
        with_options(Vec<ClientEnd>, usize, Arc<Persister>, Sender<Applied>, Options) -> Raft
    );
    let start_raft = |apply| with_options(peers, me, disk, relay.to(apply), options);
    Arc::new(Extended(KvServer::with_raft(start_raft, persister, max_raft_state)))
}

fn batch_clerk(ends: Vec<ClientEnd>) -> BatchClerk {
    let mut clerk = Clerk::new(ends);
    Box::new(move |batch| Clerk::execute_batch(&mut clerk, batch))
}

struct Extended(KvServer);

impl ExtendedServer for Extended {
    fn service(&self) -> Service {
        self.0.service()
    }

    fn read_at_index(&self, index: LogIndex, key: &str) -> Option<String> {
        KvServer::read_at_index(&self.0, index, key)
    }

    fn get_state(&self) -> (Term, bool) {
        self.0.raft().get_state()
    }

    fn view(&self) -> Option<RaftView> {
        self.0.raft().view()
    }

    fn extended_view(&self) -> Option<ExtendedView> {
        of_raft!(extended_view(&Raft) -> Option<ExtendedView>)(self.0.raft())
    }

    fn read_index(&self) -> Result<LogIndex, Refused> {
        of_raft!(read_index(&Raft) -> Result<LogIndex, Refused>)(self.0.raft())
    }

    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        of_raft!(transfer_leadership(&Raft, ServerId) -> Result<(), Refused>)(self.0.raft(), target)
    }

    fn change_membership(&self, change: Change) -> Result<(), Refused> {
        of_raft!(change_membership(&Raft, Change) -> Result<(), Refused>)(self.0.raft(), change)
    }
}
