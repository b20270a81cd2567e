//! Runs a request's handler, and delivers the reply to the caller.

use std::{mem::DropGuard, sync::Arc, time::Duration};

use labrt::dying::{Heir, name_heir};
use labrt::event;

use crate::{
    Decision, MessageKind, NetEventKind,
    calls::{Answer, Phase},
    delivery::{Message, Shared, report_aborted},
    fate::Fate,
    order::Turn,
    service::Handler,
    state::Server,
};

/// A request that a handler is working on.
pub(crate) struct Execution {
    /// The request being handled, or `None` once the handler has returned.
    pub(crate) message: Option<Box<Message>>,
    pub(crate) server: Arc<Server>,
}

impl Execution {
    /// Runs the handler, in a task of the server's node.
    pub(crate) fn run(mut self, handle: &Handler) {
        let Some(message) = &mut self.message else { return };
        match &message.turn {
            Some(turn) => name_heir(Arc::<Turn>::downgrade(turn)),
            None => name_heir(Arc::<Shared>::downgrade(&message.network)),
        }
        let result = handle(&message.body.bytes, Some(&message.network)).map(|reply| {
            message.body = reply;
            (!message.is_one_way).then(|| message.intercept(MessageKind::Reply))
        });
        let Some(message) = self.message.take() else { return };
        match result {
            Ok(None) => {}
            Ok(Some(decision)) => message.send_reply(decision, self.server.clone()),
            Err(refusal) => message.refuse(refusal),
        }
    }
}

/// Aborts the call if its handler never returned, because the node was killed.
impl Drop for Execution {
    fn drop(&mut self) {
        if let Some(message) = self.message.take() {
            message.cut_off();
        }
    }
}

/// Aborts the calls of dead servers, since an abandoned handler never drops its [`Execution`].
impl Heir for Shared {
    fn release(self: Arc<Self>) {
        let mut state = self.state.lock();
        let dead = state.dead_servers();
        let aborted = state.calls.abort(|route| dead.contains(&route.to));
        drop(state);
        report_aborted(&self, aborted);
    }
}

impl Message {
    /// Sends the handler's reply, if the caller is still waiting for it.
    fn send_reply(mut self: Box<Self>, decision: Decision, server: Arc<Server>) {
        let mut state = self.network.state.lock();
        let waits = self.call.and_then(|key| state.calls.get_mut(key));
        if waits.is_none_or(|call| call.phase != Phase::Taken) {
            drop(state);
            return self.show(NetEventKind::ReplyDiscarded);
        }
        let kind = MessageKind::Reply;
        let (reply, mut fate) = state.next_message(&self.route, kind, self.body.bytes.len());
        fate.decide(decision);
        self.on_link = reply;
        let (phase, fault) = if !state.link(self.route.reply_link).up {
            state.stats.no_path += 1;
            fate.delay = state.no_path_delay(&self.route, kind, reply);
            (Phase::Aborted, Some(NetEventKind::NoPath))
        } else if fate.lost {
            state.stats.replies_lost += 1;
            (Phase::Aborted, Some(NetEventKind::ReplyLost))
        } else if fate.late.is_some() {
            (Phase::Held, Some(NetEventKind::ReplyLate))
        } else {
            (Phase::Taken, None)
        };
        if let Some(call) = self.call.and_then(|key| state.calls.get_mut(key)) {
            call.phase = phase;
        }
        let has_path = fault != Some(NetEventKind::NoPath);
        let pipe = if has_path { state.pipe(self.route.reply_link) } else { None };
        drop(state);

        // An observer may let other tasks run, and one of them may kill the server before the reply is sent.
        let leaving = DropGuard::new(&*self, Message::abort);
        self.show(NetEventKind::ReplySent);
        if let Some(fault) = fault {
            self.show(fault);
        }
        DropGuard::dismiss(leaving);
        match pipe {
            None => self.carry_reply(&fate, fault, server),
            Some(pipe) => pipe.send(
                self.body.bytes.len(),
                Box::new(move || self.carry_reply(&fate, fault, server)),
            ),
        }
    }

    /// Applies the fate of a reply that has been transmitted.
    fn carry_reply(
        mut self: Box<Self>,
        fate: &Fate,
        fault: Option<NetEventKind>,
        server: Arc<Server>,
    ) {
        let kind = MessageKind::Reply;
        match fault {
            Some(NetEventKind::NoPath) => self.answer_later(fate.delay, Answer::NoReply),
            Some(NetEventKind::ReplyLost) => self.answer(Answer::NoReply),
            // The reply is late, and will arrive even if the server dies.
            Some(_) => self.deliver_late(kind, Duration::ZERO, fate.late.unwrap_or_default()),
            None => event::after(fate.delay, move || {
                if server.node.is_alive() {
                    self.deliver_reply();
                } else {
                    self.cut_off();
                }
            }),
        }
    }

    /// Delivers the reply, unless its call was aborted meanwhile.
    pub(crate) fn deliver_reply(&mut self) {
        let Some(key) = self.call else { return };
        let mut state = self.network.state.lock();
        let phase = state.calls.get_mut(key).map(|call| call.phase);
        let arrives = matches!(phase, Some(Phase::Taken | Phase::Held));
        let call = if arrives { state.calls.take(key) } else { None };
        if call.is_some() {
            state.stats.replies += 1;
            state.stats.late_replies += u64::from(phase == Some(Phase::Held));
            state.stats.bytes += self.body.bytes.len() as u64;
        }
        drop(state);
        let Some(call) = call else { return self.show(NetEventKind::ReplyDiscarded) };
        self.show(NetEventKind::ReplyDelivered);
        self.mix(MessageKind::Reply);
        call.answer.send(Answer::Reply(std::mem::take(&mut self.body.bytes)));
    }

    /// Aborts the call because the server died while handling it.
    fn cut_off(&self) {
        let mut state = self.network.state.lock();
        let call = self.call.and_then(|key| state.calls.get_mut(key));
        let Some(call) = call.filter(|call| call.phase == Phase::Taken) else { return };
        call.phase = Phase::Aborted;
        drop(state);
        report_aborted(&self.network, self.call.into_iter().collect());
    }

    /// Makes the caller get `NoReply`.
    fn abort(&self) {
        if let Some(key) = self.call
            && let Some(call) = self.network.state.lock().calls.get_mut(key)
        {
            call.phase = Phase::Aborted;
        }
        report_aborted(&self.network, self.call.into_iter().collect());
    }
}
