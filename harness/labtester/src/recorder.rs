//! The interface through which the tester reports a run's events to its timeline or its log.

use std::any::Any;
use std::sync::Arc;

use labgob::Bytes;
use labrt::node::Node;
use labworld::Group;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, ServerId};

use crate::purpose::Purpose;
use crate::system::RaftServer;

/// Receives the events of a run. Each method does nothing by default.
///
/// A recorder must not affect the run. It must not set timers or spawn tasks, and may acquire labrt locks only within
/// [`labrt::sim::observe`].
#[expect(unused_variables, reason = "the names are documentation")]
pub trait Recorder: Send + Sync {
    /// Records the messages from and to this group.
    fn watch_group(&self, group: &Group) {}
    /// Records a method's purpose. This may be called slightly after the method's first use.
    fn purpose(&self, method: &'static str, purpose: Purpose) {}
    /// Records everything that this server saves, across all its incarnations.
    fn watch_saves(&self, server: ServerId, persister: &Persister) {}
    /// Records client operations.
    #[cfg(feature = "kv")]
    fn watch_clients(&self, history: &linearize::Recorder) {}
    /// Records that a server is about to start.
    fn started(&self, server: ServerId) {}
    /// Records that `server` is now running on `node`. `raft` is its Raft instance.
    fn runs(&self, server: ServerId, node: &Node, raft: Arc<dyn RaftServer>) {}
    /// Records that a server is about to crash.
    fn crashes(&self, server: ServerId) {}
    /// Records that the test calls `kill` on a server but does not crash the server.
    fn killed(&self, server: ServerId) {}
    /// Records that the test pauses a server.
    fn paused(&self, server: ServerId) {}
    /// Records that a paused server resumes.
    fn resumed(&self, server: ServerId) {}
    /// Records any changes in a server's state.
    fn look(&self, server: ServerId) {}
    /// Records that a link went up or down.
    fn link(&self, from: ServerId, to: ServerId, up: bool) {}
    /// Records that a server passed a command to its service.
    fn applied(&self, server: ServerId, id: EntryId, command: &Bytes) {}
    /// Records that a server passed a snapshot to its service.
    fn installed(&self, server: ServerId, id: EntryId) {}
    /// Records that the current task, which belongs to a student's service, has received a message from its Raft.
    fn delivered(&self, message: &ApplyMsg) {}
    /// Records that a service passed a snapshot to its server.
    fn snapshot(&self, server: ServerId, index: LogIndex) {}
    /// Records that a server accepted a command.
    fn command(&self, server: ServerId, id: EntryId, command: &Bytes) {}
    /// Records that a server refused a command.
    fn refused(&self, server: ServerId) {}
    /// Records that the test is waiting for `what`, until the returned guard is dropped.
    #[must_use = "a check ends when this is dropped"]
    fn check(&self, what: &str) -> Box<dyn Any> {
        Box::new(())
    }
}

/// A recorder that ignores all events.
impl Recorder for () {}
