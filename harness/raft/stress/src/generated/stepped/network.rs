//! A network on which a scenario delivers every message itself. Each round of deliveries is called a *hop*.

use std::cell::{Cell, RefCell};

use labrpc::MessageKind;
use labrpc::harness::{LateAction, act_on_late};
use labrt::time::Duration;
use labtester::cluster::LinkConditions;
use labtester::{Cluster, marks};
use labworld::names;
use raftapi::{ServerId, Term};

use crate::generated::clocks::hurry;
use crate::generated::links::{HELD, MOMENT, deliver_early, links};

/// The number of hops needed for an election and its first heartbeat: pre-vote requests, vote requests and heartbeats,
/// each followed by its replies.
pub(in crate::generated) const HOPS: usize = 6;

/// The time that a server is given to handle a message. A server that polls for work may need longer.
pub(super) const HANDLING: Duration = Duration::from_micros(500);

/// The action that delivers a pending message almost immediately.
pub(super) const DELIVER: LateAction = LateAction::Deliver(Duration::from_micros(100));

/// A request or reply that is waiting to be delivered.
pub(super) struct Pending<'a> {
    pub(super) from: ServerId,
    pub(super) to: ServerId,
    pub(super) kind: MessageKind,
    pub(super) bytes: &'a [u8],
    call: u64,
}

impl Pending<'_> {
    /// Returns `true` if this message goes from one of the `senders` to one of the `receivers`.
    pub(super) fn goes(&self, senders: &[ServerId], receivers: &[ServerId]) -> bool {
        senders.contains(&self.from) && receivers.contains(&self.to)
    }
}

/// The call IDs of messages that a scenario has set aside. The network does not treat these messages as pending until
/// they are released.
#[must_use = "these messages never arrive unless they are released"]
pub(super) struct Delayed(Vec<u64>);

/// A network that holds back every message until the scenario delivers it.
pub(in crate::generated) struct SteppedNetwork<'a> {
    pub(in crate::generated) cluster: &'a Cluster,
    held: Option<LinkConditions>,
    /// The IDs of the calls whose messages have been set aside as [`Delayed`].
    delayed: RefCell<Vec<u64>>,
    /// `true` once a message has contained a [marked command](marks).
    pub(super) has_seen_marks: Cell<bool>,
}

impl<'a> SteppedNetwork<'a> {
    pub(in crate::generated) fn new(cluster: &'a Cluster) -> SteppedNetwork<'a> {
        SteppedNetwork {
            cluster,
            held: Some(cluster.hold_back_messages_on(links(cluster, |_, _| true), HELD)),
            delayed: RefCell::default(),
            has_seen_marks: Cell::new(false),
        }
    }

    /// Restores the links, and delivers the remaining messages.
    pub(in crate::generated) fn finish(self) {
        drop(self.held);
        deliver_early(self.cluster, |_, _, _| true);
    }

    /// Returns a server's term. This may block while one of its tasks is paused.
    pub(in crate::generated) fn term(&self, server: ServerId) -> Term {
        self.cluster.look(server).unwrap_or_default().0
    }

    /// Delivers one hop: the pending requests from `caller` to `peers`, and the pending replies from `peers` to
    /// `caller`. Returns `false` if there are none.
    pub(in crate::generated) fn hop(&self, caller: ServerId, peers: &[ServerId]) -> bool {
        let answers_are_calls = self.cluster.answers_are_calls();
        let deliver = || {
            self.deliver(|message| {
                let is_request = message.kind != MessageKind::Reply;
                message.goes(&[caller], peers) && (is_request || answers_are_calls)
                    || message.goes(peers, &[caller]) && (!is_request || answers_are_calls)
            })
        };
        if !deliver() {
            // Some solutions send only on their next timer tick, so wait briefly and try again.
            self.cluster.sleep(MOMENT);
            return deliver();
        }
        true
    }

    /// Delivers hops until `is_done` returns `true` or nothing is pending.
    pub(in crate::generated) fn exchange_until(
        &self,
        caller: ServerId,
        peers: &[ServerId],
        is_done: impl Fn() -> bool,
    ) {
        for _ in 0..HOPS {
            if is_done() || !self.hop(caller, peers) {
                return;
            }
        }
    }

    pub(in crate::generated) fn exchange(&self, caller: ServerId, peers: &[ServerId]) {
        self.exchange_until(caller, peers, || false);
    }

    /// Expires a server's election timer repeatedly until the server is in `term`. Its vote requests stay pending, but
    /// any pre-vote requests are delivered to `voters`.
    pub(in crate::generated) fn nominate(
        &self,
        candidate: ServerId,
        term: Term,
        voters: &[ServerId],
    ) {
        // Four timeouts are enough, because no scenario leaves a server more than four terms behind.
        for _ in 0..4 {
            let Some((before, false)) = self.cluster.look(candidate) else { return };
            if before >= term {
                return;
            }
            hurry(self.cluster, candidate);
            self.exchange_until(candidate, voters, || self.term(candidate) > before);
        }
    }

    /// Lets a server ask for votes in `term`. If it wins, its heartbeats stay pending.
    pub(in crate::generated) fn campaign(
        &self,
        candidate: ServerId,
        term: Term,
        voters: &[ServerId],
    ) {
        self.nominate(candidate, term, voters);
        self.exchange_until(candidate, voters, || self.cluster.leads(candidate));
    }

    /// Tries to make `leader` win an election and be accepted by all the other servers. No messages are pending
    /// afterwards. Returns the term that `leader` ends up in.
    pub(in crate::generated) fn install_leader(&self, leader: ServerId) -> Term {
        let others = self.cluster.all_but(&[leader]);
        self.drop_pending();
        // Try several times. If the server's term is stale, its first attempts may fail and just teach it a newer term.
        for _ in 0..3 {
            hurry(self.cluster, leader);
            self.exchange(leader, &others);
            if self.cluster.leads(leader) {
                break;
            }
        }
        self.term(leader)
    }

    /// Drops all pending messages.
    pub(in crate::generated) fn drop_pending(&self) {
        if deliver_early(self.cluster, |_, _, _| true) > 0 {
            self.cluster.partition(|server| server.0);
            self.cluster.sleep(HANDLING);
            self.cluster.heal();
        }
    }

    /// Applies `action_for` to each pending message. If any is delivered, waits for it to be handled and returns
    /// `true`.
    pub(super) fn act(&self, mut action_for: impl FnMut(&Pending<'_>) -> LateAction) -> bool {
        let delivered = act_on_late(self.cluster.network(), |call, message| {
            self.has_seen_marks.update(|seen| seen || !marks::find(message.bytes).is_empty());
            match (names::server(message.from), names::server(message.to)) {
                (Some(from), Some(to)) if !self.delayed.borrow().contains(&call) => {
                    action_for(&Pending {
                        from,
                        to,
                        kind: message.kind,
                        bytes: message.bytes,
                        call,
                    })
                }
                _ => LateAction::Wait,
            }
        });
        if delivered > 0 {
            self.cluster.sleep(HANDLING);
        }
        delivered > 0
    }

    /// Delivers the pending messages that satisfy `is_chosen`. Returns `false` if there are none.
    pub(super) fn deliver(&self, is_chosen: impl Fn(&Pending<'_>) -> bool) -> bool {
        self.act(|message| if is_chosen(message) { DELIVER } else { LateAction::Wait })
    }

    /// Drops the pending messages that satisfy `is_chosen`.
    pub(super) fn lose(&self, is_chosen: impl Fn(&Pending<'_>) -> bool) {
        self.act(|message| if is_chosen(message) { LateAction::Lose } else { LateAction::Wait });
    }

    /// Returns the call IDs of the pending messages that satisfy `is_chosen`, waiting briefly if there are none yet.
    fn await_calls(&self, is_chosen: impl Fn(&Pending<'_>) -> bool) -> Vec<u64> {
        let mut calls = Vec::new();
        for wait in [Duration::ZERO, HANDLING, MOMENT] {
            if !wait.is_zero() {
                self.cluster.sleep(wait);
            }
            self.act(|message| {
                calls.extend(is_chosen(message).then_some(message.call));
                LateAction::Wait
            });
            if !calls.is_empty() {
                break;
            }
        }
        calls
    }

    /// Returns `true` if a matching message is pending, or is sent within a short wait.
    pub(super) fn is_pending(&self, is_chosen: impl Fn(&Pending<'_>) -> bool) -> bool {
        !self.await_calls(is_chosen).is_empty()
    }

    /// Sets the messages from `senders` to `receivers` aside. Returns `None` if there are none, even after a moment.
    pub(super) fn delay(&self, senders: &[ServerId], receivers: &[ServerId]) -> Option<Delayed> {
        let calls = self.await_calls(|message| message.goes(senders, receivers));
        self.delayed.borrow_mut().extend(&calls);
        (!calls.is_empty()).then_some(Delayed(calls))
    }

    /// Makes the senders of the `delayed` requests time out, so that they stop waiting for replies. The requests
    /// themselves stay in flight.
    pub(super) fn abandon(&self, delayed: &Delayed) {
        act_on_late(self.cluster.network(), |call, _| {
            if delayed.0.contains(&call) { LateAction::Abandon } else { LateAction::Wait }
        });
    }

    /// Delivers messages that were set aside. Returns `None` if none of them is still in flight.
    #[expect(clippy::needless_pass_by_value, reason = "they arrive only once")]
    pub(super) fn release(&self, delayed: Delayed) -> Option<()> {
        self.delayed.borrow_mut().retain(|call| !delayed.0.contains(call));
        self.deliver(|message| delayed.0.contains(&message.call)).then_some(())
    }

    /// Drops all pending messages, and also the messages that `delay` has set aside.
    pub(super) fn clear(&self) {
        self.delayed.borrow_mut().clear();
        self.lose(|_| true);
    }

    /// Lets all messages flow freely while `free_running` runs.
    pub(super) fn unhold<T>(&mut self, free_running: impl FnOnce() -> T) -> T {
        self.held = None;
        self.delayed.get_mut().clear();
        self.deliver(|_| true);
        let result = free_running();
        self.held = SteppedNetwork::new(self.cluster).held;
        result
    }
}
