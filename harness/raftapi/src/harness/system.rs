//! The servers under test, as the tester and a real server see them: a trait for each type that a student writes.
//!
//! The tester does not depend on the student's crates, so editing one of them does not recompile it.
//! `labsystem` implements these traits for the crates `raft` and `kvraft`, and passes the tester a [`System`].

use std::fmt;
use std::sync::Arc;

use labrpc::{ClientEnd, Service};
use labrt::channel::Sender;
use labrt::guard::Guarded;

use crate::{ApplyMsg, EntryId, LogIndex, NotLeader, Persister, RaftView, Term};

/// How servers and clerks are created. Each function is called on the node of the server or clerk that it creates.
#[derive(Debug, Clone, Copy)]
pub struct System {
    /// Starts a Raft server: `Raft::new`.
    pub raft: NewRaft,
    /// Starts a server of the key/value service: `KvServer::new`.
    pub kv: NewKvServer,
    /// Creates a clerk from client ends to the servers, in any order: `Clerk::new`.
    pub clerk: fn(Vec<ClientEnd>) -> Box<dyn Clerk>,
}

impl System {
    /// Returns a system of a Raft alone, for a lab that does not use the key/value service.
    ///
    /// # Panics
    ///
    /// Its functions `kv` and `clerk` panic.
    pub const fn of_raft(raft: NewRaft) -> System {
        System {
            raft,
            kv: |_, _, _, _| panic!("this system has no key/value server"),
            clerk: |_| panic!("this system has no clerk"),
        }
    }
}

/// Creates a Raft server. The arguments are client ends to all servers, the index of this one among them,
/// its disk, and the apply channel.
pub type NewRaft =
    fn(Vec<ClientEnd>, usize, Arc<Persister>, Sender<ApplyMsg>) -> Arc<dyn RaftServer>;
/// Creates a key/value server. The last argument is the limit of its saved Raft state in bytes.
pub type NewKvServer =
    fn(Vec<ClientEnd>, usize, Arc<Persister>, Option<usize>) -> Arc<dyn KvServer>;

/// A Raft server. The methods are those of the lab's `Raft`.
pub trait RaftServer: Send + Sync {
    /// Returns the handlers of its RPCs.
    fn service(&self) -> Service;
    /// Returns its term, and whether it believes that it is the leader.
    fn get_state(&self) -> (Term, bool);
    /// Gives the server a command.
    ///
    /// # Errors
    ///
    /// The server refuses it unless it believes that it is the leader.
    fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader>;
    /// Passes the server a snapshot of its service's state up to an index.
    fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>);
    /// Returns its view of its own state, if it implements `view`.
    fn view(&self) -> Option<RaftView>;
    /// Writes its `Debug` text, if it has one.
    fn describe(&self, _out: &mut dyn fmt::Write) {}
    /// Stops the server.
    fn kill(&self);
}

/// A server of the key/value service. The methods are those of the lab's `KvServer`.
pub trait KvServer: Send + Sync {
    /// Returns the handlers of its RPCs, including those of its Raft.
    fn service(&self) -> Service;
    /// Returns the Raft below the service.
    fn raft(&self) -> Arc<dyn RaftServer>;
    /// Writes its `Debug` text, if it has one.
    fn describe(&self, _out: &mut dyn fmt::Write) {}
    /// Stops the service and its Raft.
    fn kill(&self);
}

/// A client of the key/value service. The methods are those of the lab's `Clerk`.
pub trait Clerk: Send {
    /// Returns the value of a key.
    fn get(&mut self, key: &str) -> String;
    /// Sets the value of a key.
    fn put(&mut self, key: &str, value: &str);
    /// Appends to the value of a key.
    fn append(&mut self, key: &str, value: &str);
}

impl<T: RaftServer> RaftServer for Guarded<T> {
    fn service(&self) -> Service {
        self.enter().service()
    }

    fn get_state(&self) -> (Term, bool) {
        self.enter().get_state()
    }

    fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        self.enter().start(command)
    }

    fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        self.enter().snapshot(index, snapshot);
    }

    fn view(&self) -> Option<RaftView> {
        self.enter().view()
    }

    fn describe(&self, out: &mut dyn fmt::Write) {
        self.enter().describe(out);
    }

    fn kill(&self) {
        self.enter().kill();
    }
}

impl<T: KvServer> KvServer for Guarded<T> {
    fn service(&self) -> Service {
        self.enter().service()
    }

    fn raft(&self) -> Arc<dyn RaftServer> {
        self.enter().raft()
    }

    fn describe(&self, out: &mut dyn fmt::Write) {
        self.enter().describe(out);
    }

    fn kill(&self) {
        self.enter().kill();
    }
}

impl<T: Clerk> Clerk for Guarded<T> {
    fn get(&mut self, key: &str) -> String {
        self.enter_mut().get(key)
    }

    fn put(&mut self, key: &str, value: &str) {
        self.enter_mut().put(key, value);
    }

    fn append(&mut self, key: &str, value: &str) {
        self.enter_mut().append(key, value);
    }
}
