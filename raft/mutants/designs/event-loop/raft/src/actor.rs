//! The loop, and the state that it owns.

use std::{collections::BTreeMap, sync::Arc};

use labrpc::{ClientEnd, Rpc};
use labrt::{
    channel::{self, Receiver, Sender, select},
    thread,
    time::{Duration, Instant, Timer},
};
use raftapi::{ApplyMsg, LogIndex, Persister, SnapshotWrite, Term};
use rand::RngExt;

use crate::{
    journal::{Journal, Mark, Record},
    wire::{Answer, Poll, Sync, Transfer, Verdict},
};

const PULSE: Duration = Duration::from_millis(90);
/// How long a leader waits for the answer to a snapshot before it sends another.
const TRANSFER_PATIENCE: Duration = Duration::from_millis(800);

/// A request to the loop, with the channel for the answer.
pub(crate) enum Event {
    Poll(Poll, Sender<Answer>),
    Sync(Sync, Sender<Answer>),
    Transfer(Transfer, Sender<Answer>),
    Submit(Vec<u8>, Sender<Option<Mark>>),
    Compact(u64, Vec<u8>, Sender<()>),
    Status(Sender<(Term, bool)>),
    Quit,
}

/// What a call was about.
#[derive(Clone, Copy)]
enum Topic {
    Poll,
    Sync { anchor: u64, end: u64 },
    Transfer { end: u64 },
}

/// An answer to a call that this server made in `epoch`.
struct Outcome {
    peer: usize,
    epoch: u64,
    topic: Topic,
    answer: Answer,
}

enum Phase {
    Following,
    Polling { ayes: usize },
    Leading { links: BTreeMap<usize, Link> },
}

/// What the leader knows about a follower.
struct Link {
    /// The anchor of the next `Sync`.
    cursor: u64,
    acked: u64,
    /// The last slot that was sent. Records are in flight while this is above `acked`.
    offered: u64,
    transfer_began: Option<Instant>,
}

pub(crate) struct Actor {
    me: usize,
    peers: Arc<Vec<ClientEnd>>,
    disk: Arc<Persister>,
    journal: Journal,
    phase: Phase,
    /// The commit index. Everything up to it is in `queue`, or was.
    stable: u64,
    queue: Sender<ApplyMsg>,
    /// Rings for the next heartbeat of a leader, and for the next election of any other server.
    alarm: Timer,
    outcomes: (Sender<Outcome>, Receiver<Outcome>),
}

fn election_timeout() -> Duration {
    Duration::from_millis(labrt::rand::rng().random_range(450..900))
}

impl Actor {
    pub(crate) fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        disk: Arc<Persister>,
        queue: Sender<ApplyMsg>,
    ) -> Actor {
        let journal: Journal = match disk.read_raft_state().as_slice() {
            [] => Journal::default(),
            saved => labgob::from_bytes(saved).expect("a journal"),
        };
        Actor {
            me,
            peers: Arc::new(peers),
            disk,
            stable: journal.floor.slot,
            journal,
            phase: Phase::Following,
            queue,
            alarm: Timer::new(election_timeout()),
            outcomes: channel::unbounded(),
        }
    }

    pub(crate) fn run(mut self, events: &Receiver<Event>) {
        let (alarm, outcomes) = (self.alarm.clone(), self.outcomes.1.clone());
        loop {
            select! {
                recv(events) -> event => match event {
                    Ok(Event::Quit) | Err(_) => return,
                    Ok(event) => self.on_event(event),
                },
                recv(outcomes) -> outcome => self.on_outcome(&outcome.expect("the loop has a sender")),
                recv(alarm) -> _ => match self.phase {
                    Phase::Leading { .. } => self.pulse(),
                    _ => self.stand(),
                },
            }
        }
    }

    /// The task that waits for the answer may have been killed, so a failed send is not an error.
    fn on_event(&mut self, event: Event) {
        let leads = matches!(self.phase, Phase::Leading { .. });
        let _ = match event {
            Event::Poll(poll, back) => {
                let verdict = self.on_poll(&poll);
                back.send(self.answer(verdict)).ok()
            }
            Event::Sync(sync, back) => {
                let verdict = self.on_sync(sync);
                back.send(self.answer(verdict)).ok()
            }
            Event::Transfer(transfer, back) => {
                let verdict = self.on_transfer(&transfer);
                back.send(self.answer(verdict)).ok()
            }
            Event::Submit(command, back) => back.send(leads.then(|| self.submit(command))).ok(),
            Event::Compact(slot, image, back) => {
                self.compact(slot, image);
                back.send(()).ok()
            }
            Event::Status(back) => back.send((Term(self.journal.epoch), leads)).ok(),
            Event::Quit => None,
        };
    }

    fn answer(&self, verdict: Verdict) -> Answer {
        Answer { epoch: self.journal.epoch, verdict }
    }

    fn save(&self, image: SnapshotWrite) {
        self.disk.save(labgob::to_bytes(&self.journal), image);
    }

    fn others(&self) -> impl Iterator<Item = usize> + use<> {
        let me = self.me;
        (0..self.peers.len()).filter(move |&peer| peer != me)
    }

    /// Makes a call in a task of its own, which reports the answer to the loop.
    fn call(&self, peer: usize, topic: Topic, request: impl Rpc<Reply = Answer> + Send + 'static) {
        let (peers, report) = (Arc::clone(&self.peers), self.outcomes.0.clone());
        let epoch = self.journal.epoch;
        thread::spawn(move || {
            if let Ok(answer) = peers[peer].call(&request) {
                let _ = report.send(Outcome { peer, epoch, topic, answer });
            }
        });
    }

    /// Enters `epoch` if it is newer. Returns `true` if it is then the current one.
    fn observe(&mut self, epoch: u64) -> bool {
        if epoch > self.journal.epoch {
            if matches!(self.phase, Phase::Leading { .. }) {
                self.alarm.reset(election_timeout());
            }
            self.phase = Phase::Following;
            self.journal.epoch = epoch;
            self.journal.backing = None;
            self.save(SnapshotWrite::Keep);
        }
        epoch == self.journal.epoch
    }

    /// Follows the leader of `epoch`. Returns `false` if that epoch is over.
    fn obey(&mut self, epoch: u64) -> bool {
        let is_current = self.observe(epoch);
        if is_current {
            self.phase = Phase::Following;
            self.alarm.reset(election_timeout());
        }
        is_current
    }

    fn on_poll(&mut self, poll: &Poll) -> Verdict {
        if !self.observe(poll.epoch) || poll.tip < self.journal.tip() {
            return Verdict::No;
        }
        if *self.journal.backing.get_or_insert(poll.origin) != poll.origin {
            return Verdict::No;
        }
        self.save(SnapshotWrite::Keep);
        self.alarm.reset(election_timeout());
        Verdict::Yes
    }

    fn on_sync(&mut self, sync: Sync) -> Verdict {
        if !self.obey(sync.epoch) {
            return Verdict::No;
        }
        if sync.anchor.slot > self.journal.tip().slot {
            return Verdict::Rewind(self.journal.tip().slot);
        }
        if sync.anchor.slot > self.stable && !self.journal.has(sync.anchor) {
            return Verdict::Rewind(self.stable);
        }
        let (mut slot, mut changed) = (sync.anchor.slot, false);
        for record in sync.batch {
            slot += 1;
            if slot > self.stable && !self.journal.has(Mark { epoch: record.epoch, slot }) {
                self.journal.put(slot, record);
                changed = true;
            }
        }
        if changed {
            self.save(SnapshotWrite::Keep);
        }
        self.settle(sync.stable.min(slot));
        Verdict::Yes
    }

    fn on_transfer(&mut self, transfer: &Transfer) -> Verdict {
        if !self.obey(transfer.epoch) {
            return Verdict::No;
        }
        let Mark { epoch, slot } = transfer.upto;
        if slot > self.stable {
            self.journal.raise_floor(transfer.upto);
            self.save(SnapshotWrite::Replace(transfer.image.to_vec()));
            self.stable = slot;
            let (index, term, data) = (LogIndex(slot), Term(epoch), transfer.image.to_vec());
            let _ = self.queue.send(ApplyMsg::Snapshot { index, term, data });
        }
        Verdict::Yes
    }

    fn compact(&mut self, slot: u64, image: Vec<u8>) {
        if slot > self.journal.floor.slot {
            self.journal.raise_floor(self.journal.mark(slot).expect("an applied record"));
            self.save(SnapshotWrite::Replace(image));
        }
    }

    /// Commits the records up to `slot`, and queues them for the service.
    fn settle(&mut self, slot: u64) {
        while self.stable < slot {
            self.stable += 1;
            let record = self.journal.get(self.stable).expect("a committed record");
            let (index, term) = (LogIndex(self.stable), Term(record.epoch));
            let command = record.payload.to_vec();
            let _ = self.queue.send(ApplyMsg::Command { index, term, command });
        }
    }

    /// Starts an election.
    fn stand(&mut self) {
        self.journal.epoch += 1;
        self.journal.backing = Some(self.me);
        self.save(SnapshotWrite::Keep);
        self.phase = Phase::Polling { ayes: 0 };
        self.alarm.reset(election_timeout());
        let poll = Poll { epoch: self.journal.epoch, origin: self.me, tip: self.journal.tip() };
        for peer in self.others() {
            self.call(peer, Topic::Poll, poll.clone());
        }
        self.count_aye();
    }

    fn count_aye(&mut self) {
        let Phase::Polling { ayes } = &mut self.phase else { return };
        *ayes += 1;
        if 2 * *ayes > self.peers.len() {
            let cursor = self.journal.tip().slot;
            let link = |peer| (peer, Link { cursor, acked: 0, offered: 0, transfer_began: None });
            self.phase = Phase::Leading { links: self.others().map(link).collect() };
            self.pulse();
        }
    }

    fn submit(&mut self, command: Vec<u8>) -> Mark {
        let mark = Mark { epoch: self.journal.epoch, slot: self.journal.tip().slot + 1 };
        self.journal.put(mark.slot, Record { epoch: mark.epoch, payload: command.into() });
        self.save(SnapshotWrite::Keep);
        if !self.tally() {
            self.others().for_each(|peer| self.feed_if_idle(peer));
        }
        mark
    }

    fn link(&mut self, peer: usize) -> &mut Link {
        let Phase::Leading { links } = &mut self.phase else { unreachable!("not the leader") };
        links.get_mut(&peer).expect("a link to each other server")
    }

    fn pulse(&mut self) {
        self.alarm.reset(PULSE);
        self.others().for_each(|peer| self.feed(peer));
    }

    fn feed_if_idle(&mut self, peer: usize) {
        let tip = self.journal.tip().slot;
        let link = self.link(peer);
        if link.offered <= link.acked && link.acked < tip {
            self.feed(peer);
        }
    }

    /// Sends a follower everything after its cursor.
    fn feed(&mut self, peer: usize) {
        let Journal { epoch, floor, .. } = self.journal;
        let (origin, stable, tip) = (self.me, self.stable, self.journal.tip().slot);
        let link = self.link(peer);
        link.offered = tip;
        let cursor = link.cursor;
        let may_transfer = link.transfer_began.is_none_or(|at| at.elapsed() > TRANSFER_PATIENCE);
        if let Some(anchor) = self.journal.mark(cursor) {
            let sync = Sync { epoch, origin, anchor, batch: self.journal.after(cursor), stable };
            self.call(peer, Topic::Sync { anchor: cursor, end: tip }, sync);
        } else if may_transfer {
            self.link(peer).transfer_began = Some(Instant::now());
            let image = self.disk.read_snapshot().into();
            let transfer = Transfer { epoch, origin, upto: floor, image };
            self.call(peer, Topic::Transfer { end: floor.slot }, transfer);
        } else {
            // Keeps the follower from starting an election while the snapshot is in flight.
            let sync = Sync { epoch, origin, anchor: floor, batch: Vec::new(), stable };
            self.call(peer, Topic::Sync { anchor: floor.slot, end: floor.slot }, sync);
        }
    }

    fn on_outcome(&mut self, outcome: &Outcome) {
        self.observe(outcome.answer.epoch);
        if outcome.epoch != self.journal.epoch {
            return;
        }
        let peer = outcome.peer;
        match (outcome.topic, outcome.answer.verdict) {
            (Topic::Poll, Verdict::Yes) => self.count_aye(),
            (Topic::Sync { end, .. }, Verdict::Yes) => self.on_ack(peer, end),
            (Topic::Transfer { end }, Verdict::Yes) => {
                self.link(peer).transfer_began = None;
                self.on_ack(peer, end);
            }
            (Topic::Sync { anchor, .. }, Verdict::Rewind(slot)) => {
                let link = self.link(peer);
                if anchor == link.cursor && anchor > link.acked {
                    link.cursor = slot.max(link.acked);
                    self.feed(peer);
                }
            }
            _ => {}
        }
    }

    fn on_ack(&mut self, peer: usize, end: u64) {
        let floor = self.journal.floor.slot;
        let link = self.link(peer);
        if end <= link.acked {
            return;
        }
        // No records were sent while the follower needed a snapshot.
        if link.cursor < floor {
            link.offered = end;
        }
        link.acked = end;
        link.cursor = link.cursor.max(end);
        if !self.tally() {
            self.feed_if_idle(peer);
        }
    }

    /// Commits what a majority has, and tells all followers. Returns `true` if there was anything.
    fn tally(&mut self) -> bool {
        let mut acked: Vec<u64> = self.others().map(|peer| self.link(peer).acked).collect();
        acked.push(self.journal.tip().slot);
        acked.sort_unstable_by(|a, b| b.cmp(a));
        let slot = acked[acked.len() / 2];
        let advances =
            slot > self.stable && self.journal.has(Mark { epoch: self.journal.epoch, slot });
        if advances {
            self.settle(slot);
            self.pulse();
        }
        advances
    }
}
