//! The public methods. Each sends an event to the loop, and most wait for its answer.

use std::sync::Arc;

use labrpc::{ClientEnd, Service};
use labrt::{
    channel::{self, Sender},
    thread,
};
use raftapi::{ApplyMsg, EntryId, LogIndex, NotLeader, Persister, RaftView, Term};

use crate::{
    actor::{Actor, Event},
    wire::{Answer, Poll, Sync, Transfer, Verdict},
};

/// One server. Clones refer to the same server.
#[derive(Clone, Debug)]
pub struct Raft {
    inbox: Sender<Event>,
}

impl Raft {
    /// Starts a server with the state that it saved.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        let (inbox, events) = channel::bounded(0);
        // The loop must not wait for the service, which may be waiting in `snapshot` for the loop.
        let (queue, queued) = channel::unbounded();
        thread::spawn(move || queued.iter().try_for_each(|message| apply.send(message)));
        let actor = Actor::new(peers, me, persister, queue);
        thread::spawn(move || actor.run(&events));
        Raft { inbox }
    }

    /// Returns the handlers of this server's RPCs.
    pub fn service(&self) -> Service {
        const GONE: Answer = Answer { epoch: 0, verdict: Verdict::No };
        let [polls, syncs, transfers] = [(); 3].map(|()| self.clone());
        Service::new()
            .on(move |poll: Poll| polls.ask(|back| Event::Poll(poll, back)).unwrap_or(GONE))
            .on(move |sync: Sync| syncs.ask(|back| Event::Sync(sync, back)).unwrap_or(GONE))
            .on(move |transfer: Transfer| {
                transfers.ask(|back| Event::Transfer(transfer, back)).unwrap_or(GONE)
            })
    }

    /// Appends a command to the log.
    ///
    /// # Errors
    ///
    /// If this server is not the leader.
    pub fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        let mark = self.ask(|back| Event::Submit(command, back)).flatten();
        let mark = mark.ok_or(NotLeader { leader: None })?;
        Ok(EntryId { term: Term(mark.epoch), index: LogIndex(mark.slot) })
    }

    /// Returns the current term, and whether this server believes it is the leader.
    pub fn get_state(&self) -> (Term, bool) {
        self.ask(Event::Status).unwrap_or_default()
    }

    /// Replaces the log up to `index` with the service's snapshot.
    pub fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        self.ask(|back| Event::Compact(index.0, snapshot, back));
    }

    /// Ends the loop.
    pub fn kill(&self) {
        let _ = self.inbox.send(Event::Quit);
    }

    /// Returns `None`: only the loop can see the state.
    pub fn view(&self) -> Option<RaftView> {
        None
    }

    /// Returns the loop's answer to an event, or `None` if the loop has ended.
    fn ask<T: Send + 'static>(&self, event: impl FnOnce(Sender<T>) -> Event) -> Option<T> {
        let (back, answer) = channel::bounded(1);
        self.inbox.send(event(back)).ok()?;
        answer.recv().ok()
    }
}
