//! Delays messages until a scenario releases them: in the network, or [inside a paused task](super::super::races).

use std::panic::Location;

use labrpc::harness::{LateAction, act_on_late};
use labrt::channel;
use labtester::task;
use labtester::text::list;
use raftapi::ServerId;

use super::{HANDLING, SteppedNetwork};
use crate::generated::links::MOMENT;
use crate::generated::stepped::breakpoints::{Breakpoint, Tracer};
use crate::generated::stepped::races::{End, Site};

/// Messages that a scenario has set aside. The network does not treat them as pending until they are released.
#[derive(Default)]
#[must_use = "these messages never arrive unless they are released"]
pub(in super::super) struct Delayed {
    /// The call IDs of the messages that wait in the network.
    calls: Vec<u64>,
    /// The end of the link at which tasks are paused, if any.
    paused: Option<End>,
}

impl Delayed {
    /// Returns `false` if the sender is paused before it has sent the message.
    pub(in super::super) fn is_sent(&self) -> bool {
        self.paused != Some(End::Sender)
    }
}

impl SteppedNetwork<'_> {
    /// Delays the messages from `senders` to `receivers`. Returns `None` if there are none, even after a moment, or if
    /// a receiver that was to be paused has finished handling them.
    #[track_caller]
    pub(in super::super) fn delay(
        &self,
        senders: &[ServerId],
        receivers: &[ServerId],
    ) -> Option<Delayed> {
        let _step = self
            .script
            .step(|| format!("delay messages from {} to {}", list(senders), list(receivers)));
        let calls = self.await_calls(|message| message.goes(senders, receivers));
        calls.first()?;
        // Scenarios list the server under test last.
        let receiver = *receivers.iter().rfind(|server| !senders.contains(server))?;
        let deliver = || _ = self.deliver(|message| message.goes(senders, &[receiver]));
        let mut delayed = Delayed { calls, paused: None };
        if let Some(is_paused) = self.race(End::Receiver, receiver, deliver) {
            is_paused.then_some(())?;
            delayed.paused = Some(End::Receiver);
        }
        self.delayed.borrow_mut().extend(&delayed.calls);
        Some(delayed)
    }

    /// Sets the pending requests on a link aside, and [abandons](Self::abandon) them. No task is paused, even in a race.
    pub(in super::super) fn strand(&self, (from, to): (ServerId, ServerId)) -> Delayed {
        let calls = self.await_calls(|message| message.goes(&[from], &[to]));
        self.delayed.borrow_mut().extend(&calls);
        let delayed = Delayed { calls, paused: None };
        self.abandon(&delayed);
        delayed
    }

    /// Sets the pending messages on a link aside, oldest first, so that each can be released separately.
    pub(in super::super) fn delay_each(&self, (from, to): (ServerId, ServerId)) -> Vec<Delayed> {
        let calls = self.await_calls(|message| message.goes(&[from], &[to]));
        self.delayed.borrow_mut().extend(&calls);
        calls.into_iter().map(|call| Delayed { calls: vec![call], paused: None }).collect()
    }

    /// Calls `prompt` to make `sender` send requests, and [delays](Self::delay) those to `receivers`. `prompt` should
    /// give up once it [is interrupted](Self::is_interrupted).
    #[track_caller]
    pub(in super::super) fn delay_prompted(
        &self,
        sender: ServerId,
        receivers: &[ServerId],
        prompt: impl Fn() -> Option<()>,
    ) -> Option<Delayed> {
        let mut sent = None;
        let delayed = self.delay_reaction(sender, || sent = prompt());
        if delayed.is_sent() {
            sent?;
            return self.delay(&[sender], receivers);
        }
        Some(delayed)
    }

    /// Calls `prompt`. In a race, the tasks of `server` that react to it may be paused until the result is released.
    #[track_caller]
    pub(in super::super) fn delay_reaction(
        &self,
        server: ServerId,
        mut prompt: impl FnMut(),
    ) -> Delayed {
        let is_paused = self.race(End::Sender, server, &mut prompt).unwrap_or_else(|| {
            prompt();
            false
        });
        Delayed { calls: Vec::new(), paused: is_paused.then_some(End::Sender) }
    }

    /// If the sweep has a plan for the calling line, runs `step` accordingly, and returns whether tasks are paused.
    #[track_caller]
    fn race(&self, end: End, server: ServerId, step: impl FnOnce()) -> Option<bool> {
        let site = Site { line: Location::caller(), end };
        let mut sweep = self.sweep.borrow_mut();
        let sweep = sweep.as_mut().filter(|_| self.paused_server().is_none())?;
        let target = sweep.plan(site)?.target;
        let reached = self.pause_during(server, target, |_| {
            step();
            self.cluster.sleep(MOMENT);
        });
        sweep.discover(site, &reached);
        // If the task is the server's only one, as in an event loop, nothing can overtake it.
        if self.paused_server().is_some() && !self.answers_get_state(server) {
            sweep.skip(target);
            self.resume();
        }
        Some(self.paused_server().is_some())
    }

    /// Returns `false` if a paused task keeps the server from answering `get_state`.
    pub(in super::super) fn answers_get_state(&self, server: ServerId) -> bool {
        let (cluster, (answer, answered)) = (self.cluster.clone(), channel::bounded(1));
        task::start("get_state", move || _ = answer.send(cluster.look(server)));
        answered.recv_timeout(MOMENT).is_ok()
    }

    /// Runs `step`, and pauses the tasks of `server` that reach `target` meanwhile. Returns all breakpoints reached.
    pub(in super::super) fn pause_during(
        &self,
        server: ServerId,
        target: Option<Breakpoint>,
        step: impl FnOnce(&Tracer),
    ) -> Vec<Breakpoint> {
        let tracer = Tracer::start(self.cluster, server, target);
        self.watched.replace(Some(tracer.clone()));
        step(&tracer);
        self.paused.replace(self.watched.take().filter(Tracer::has_paused));
        tracer.stop_watching()
    }

    /// Returns `true` if a task has been paused during the current step.
    pub(in super::super) fn is_interrupted(&self) -> bool {
        self.watched.borrow().as_ref().is_some_and(Tracer::has_paused)
    }

    /// Returns the server whose tasks were paused in an earlier step, if any.
    pub(in super::super) fn paused_server(&self) -> Option<ServerId> {
        self.paused.borrow().as_ref().map(|tracer| tracer.server)
    }

    /// Resumes the paused tasks, and lets them finish their work. Returns their server, or `None` if there were none.
    pub(in super::super) fn resume(&self) -> Option<ServerId> {
        let server = self.paused_server()?;
        self.paused.take()?.resume();
        self.cluster.sleep(HANDLING);
        Some(server)
    }

    /// Makes the senders of the `delayed` requests time out, so that they stop waiting for replies. The requests
    /// themselves stay in flight.
    pub(in super::super) fn abandon(&self, delayed: &Delayed) {
        act_on_late(self.cluster.network(), |call, _| {
            if delayed.calls.contains(&call) { LateAction::Abandon } else { LateAction::Wait }
        });
    }

    /// Delivers messages that were delayed. Returns `None` if none of them is still in flight.
    #[expect(clippy::needless_pass_by_value, reason = "they arrive only once")]
    #[track_caller]
    pub(in super::super) fn release(&self, delayed: Delayed) -> Option<()> {
        let _step = self.script.step(|| "release what was delayed".to_owned());
        self.delayed.borrow_mut().retain(|call| !delayed.calls.contains(call));
        let has_arrived = self.deliver(|message| delayed.calls.contains(&message.call));
        let Some(end) = delayed.paused else { return has_arrived.then_some(()) };
        let first_call = self.cluster.stats().requests;
        if let Some(server) = self.resume()
            && end == End::Sender
        {
            self.deliver(|message| message.from == server && message.call >= first_call);
        }
        Some(())
    }
}
