//! Counts the messages that each server sends and receives. The counts show when a server's election timeout expires,
//! and whether a server answered a read without contacting other servers. The tester therefore does not need to know
//! message names or contents.

use labrpc::{NetEvent, NetEventKind};
use labtester::nemesis::server;
use parking_lot::Mutex;
use raftapi::ServerId;

/// The message counts for each server, summed over its incarnations.
pub(crate) struct Traffic(Mutex<Vec<Counts>>);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counts {
    /// The number of calls that the server has started, including those over a disconnected link.
    pub(crate) calls: u64,
    /// The number of requests and replies that the server has received.
    pub(crate) received: u64,
}

impl Traffic {
    pub(crate) fn new(servers: usize) -> Traffic {
        Traffic(Mutex::new(vec![Counts::default(); servers]))
    }

    pub(crate) fn of(&self, server: ServerId) -> Counts {
        self.0.lock()[server.0]
    }

    pub(crate) fn record(&self, event: &NetEvent<'_>) {
        let (name, count): (_, fn(&mut Counts)) = match event.kind {
            NetEventKind::RequestSent => (event.from, |counts| counts.calls += 1),
            NetEventKind::RequestDelivered => (event.to, |counts| counts.received += 1),
            NetEventKind::ReplyDelivered => (event.from, |counts| counts.received += 1),
            _ => return,
        };
        if let Some(server) = server(name) {
            count(&mut self.0.lock()[server.0]);
        }
    }
}
