//! Connects the optional Lab 6 features of `raft` and `kvraft` to `labhost`.
//!
//! The traits below provide fallbacks, so that this module compiles with any solution. An item of
//! the same name in `impl KvServer` or `impl Clerk` takes precedence. To run your Lab 6 solution in
//! `raftd`, add the items listed in [`Server`] to your `impl KvServer`.

#![allow(unused_imports, dead_code, reason = "a solution may have all of the items itself")]

use std::sync::Arc;

use kvraft::{Clerk, KvServer};
use labhost::extended::{BatchClerk, ExtendedServer, Lab6, Startup};
use labrpc::{ClientEnd, Service};
use labrt::channel::Sender;
use raft::Raft;
use raftapi::{ApplyMsg, LogIndex, Persister, RaftView, ServerId, Term};
use raftext::{Applied, Change, ExtendedView, Extension, Extensions as _, Options, Refused};

/// The items that `KvServer` needs in order to use the Lab 6 extensions.
trait Server: Sized {
    /// Set this to `true` once `with_raft` and `read_at_index` are implemented.
    const TAKES_RAFT: bool = false;

    /// Like `KvServer::new`, but passes the apply channel to `start_raft` instead of calling
    /// `Raft::new`. An empty command represents one of Raft's internal entries: count it as
    /// applied, and otherwise ignore it.
    fn with_raft(
        start_raft: impl FnOnce(Sender<ApplyMsg>) -> Raft,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> Self {
        drop((start_raft, persister, max_raft_state));
        todo!("add `KvServer::with_raft`")
    }

    /// Optional: like `with_raft`, but may rely on the leader stepping down when no majority
    /// answers. Requests then need no timeout, which would make clients retry on a slow link.
    fn with_quorum_checking_raft(
        start_raft: impl FnOnce(Sender<ApplyMsg>) -> Raft,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        KvServer::with_raft(start_raft, persister, max_raft_state)
    }

    /// Returns the value of a key once the entry at `index` has been applied. If this returns
    /// `None`, for example because the wait is too long, `raftd` reads through a clerk instead.
    fn read_at_index(&self, index: LogIndex, key: &str) -> Option<String> {
        let _ = (index, key);
        None
    }
}

impl Server for KvServer {}

/// The items that `Clerk` needs to support transactions and to persist pipelined writes together.
/// [`Server`] works without them.
trait Batches {
    /// Set this to `true` once `execute_batch` is implemented.
    const TAKES_BATCHES: bool = false;

    /// Executes the operations atomically and in order. Each is a tuple of `"get"`, `"put"` or
    /// `"append"`, a key and a value.
    ///
    /// A get returns the value, or `None` if the earlier results are already too large. An append
    /// returns the new length in characters, in decimal. A put returns `None`.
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
                panic!("`Raft::{}` does not have the signature that Lab 6 specifies", stringify!($name))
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
    Arc::new(Extended(KvServer::with_quorum_checking_raft(start_raft, persister, max_raft_state)))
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
