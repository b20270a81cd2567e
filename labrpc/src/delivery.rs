//! Sends requests and delivers them to their handlers. Replies are handled in `reply`.
//!
//! A message in flight is a labrt event (a closure that the scheduler runs at a given time), so it does not need a
//! task.
//!
//! The network state is locked only briefly, and no other task may run while it is locked. The only labrt calls allowed
//! under the lock are therefore those that read the seed or check whether a node is alive.
//!
//! On the real engine (OS threads and the wall clock), events, handlers and callers run concurrently. Anything read
//! under the lock must therefore be used before the lock is released, or be checked again.

use std::{
    panic::Location,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use labrt::{blame, event, oneshot, sim};
use parking_lot::Mutex;

use crate::{
    Decision, MessageKind, NetEvent, NetEventKind, Outgoing,
    body::Body,
    calls::{Answer, Call, CallKey, Phase},
    fate::{Fate, notice_delay},
    late::LateMessages,
    order::Turn,
    reply::Execution,
    state::{Route, State},
    watch::Watch,
};

/// How much of the latest request the network keeps for its observers.
const KEPT_BYTES: usize = 128;

/// The state shared by a network's handles, client ends and messages.
#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) state: Mutex<State>,
    pub(crate) watch: Watch,
    pub(crate) late: LateMessages,
    pub(crate) compares_contents: AtomicBool,
    /// The enum variants that have survived a round trip through the codec. Unset if messages are not checked.
    pub(crate) checked_variants: OnceLock<Mutex<labgob::Variants>>,
    pub(crate) interceptor: OnceLock<Box<Interceptor>>,
}

pub(crate) type Interceptor = dyn Fn(&Outgoing<'_>) -> Decision + Send + Sync;

/// A request or a reply in flight. It is boxed once, and the same box is passed between events and tasks.
#[derive(Clone)]
pub(crate) struct Message {
    pub(crate) network: Arc<Shared>,
    pub(crate) route: Arc<Route>,
    pub(crate) method: &'static str,
    /// The source location of the call that sent the request.
    pub(crate) called_at: &'static Location<'static>,
    /// The call's sequence number across the whole network.
    pub(crate) number: u64,
    /// The message's sequence number on its link. A reply travels on the return link, so sending the reply overwrites
    /// this field with a number from that link.
    pub(crate) on_link: u64,
    /// The call that is waiting for the reply. `None` for one-way messages, duplicates, and late requests whose caller
    /// has given up.
    pub(crate) call: Option<CallKey>,
    pub(crate) is_second_copy: bool,
    pub(crate) is_one_way: bool,
    /// The request's place in line, if in-order delivery is enabled.
    pub(crate) turn: Option<Arc<Turn>>,
    pub(crate) body: Body,
}

/// Sends `NoReply` to the caller of each aborted call, after a separate random delay for each.
pub(crate) fn report_aborted(network: &Arc<Shared>, aborted: Vec<CallKey>) {
    for key in aborted {
        let mut state = network.state.lock();
        let Some(call) = state.calls.get_mut(key) else { continue };
        let message = Message {
            network: network.clone(),
            route: call.route.clone(),
            method: call.method,
            // Any location will do. It is used only if a server refuses the request, and this message is never
            // delivered to a server.
            called_at: Location::caller(),
            number: call.number,
            on_link: call.request,
            call: Some(key),
            is_second_copy: false,
            is_one_way: false,
            turn: None,
            body: Body::default(),
        };
        state.stats.cut_off += 1;
        let stream = state.link(message.route.request_link).notices;
        drop(state);
        message.show(NetEventKind::CutOff);
        let delay = notice_delay(stream, message.on_link);
        Box::new(message).answer_later(delay, Answer::NoReply);
    }
}

impl Message {
    /// Sends a request, and later reports the outcome through `answer`. A one-way message has no `answer`. `connected`
    /// is `false` if the caller's node is dead, and the request is then not delivered.
    pub(crate) fn send_request(
        mut self: Box<Self>,
        answer: Option<oneshot::Sender<Answer>>,
        connected: bool,
    ) {
        let kind = MessageKind::Request;
        let decision = self.intercept(kind);
        let mut state = self.network.state.lock();
        self.number = state.stats.requests;
        state.stats.requests += 1;
        state.last_request.clear();
        state
            .last_request
            .extend_from_slice(&self.body.bytes[..self.body.bytes.len().min(KEPT_BYTES)]);
        state.stats.bytes += self.body.bytes.len() as u64;
        let (request, mut fate) = state.next_message(&self.route, kind, self.body.bytes.len());
        fate.decide(decision);
        self.on_link = request;
        let is_awaited = fate.late.is_some() && state.is_awaited(&self.route, request);
        let up = state.link(self.route.request_link).up;
        let has_path = connected && up && state.server(self.route.to).is_some();
        self.call = answer.map(|answer| {
            state.calls.insert(Call {
                route: self.route.clone(),
                method: self.method,
                number: self.number,
                request,
                phase: Phase::Requested,
                answer,
            })
        });
        state.stats.no_path += u64::from(!has_path);
        state.stats.requests_lost += u64::from(has_path && fate.lost);
        if !has_path {
            fate.delay = state.no_path_delay(&self.route, kind, request);
        }
        let previous = (state.keeps_order && has_path && !fate.lost).then(|| {
            let own = Arc::downgrade(self.turn.insert(Arc::default()));
            state.line_up(self.route.request_link, own)
        });
        let pipe = if has_path { state.pipe(self.route.request_link) } else { None };
        drop(state);

        self.show(NetEventKind::RequestSent);
        if !has_path {
            self.show(NetEventKind::NoPath);
            return self.answer_later(fate.delay, Answer::NoReply);
        }
        match pipe {
            None => self.carry_request(&fate, is_awaited, previous),
            Some(pipe) => pipe.send(
                self.body.bytes.len(),
                Box::new(move || self.carry_request(&fate, is_awaited, previous)),
            ),
        }
    }

    /// Applies the fate of a request that has been transmitted. With in-order delivery, `previous` is the place of the
    /// request before it.
    fn carry_request(self: Box<Self>, fate: &Fate, is_awaited: bool, previous: Option<Weak<Turn>>) {
        let kind = MessageKind::Request;
        if fate.lost {
            self.show(NetEventKind::RequestLost);
            return self.answer_later(fate.delay, Answer::NoReply);
        }
        let arrival = fate.delay + fate.late.unwrap_or_default();
        if let Some(previous) = previous {
            if fate.late.is_some() {
                self.show(NetEventKind::RequestLate);
            }
            return self.deliver_in_order(arrival, previous);
        }
        if let Some(gap) = fate.duplicate {
            self.show(NetEventKind::RequestDuplicated);
            let copy = Box::new(Message { call: None, is_second_copy: true, ..*self.clone() });
            copy.deliver_late(kind, arrival, arrival + gap);
        }
        if fate.late.is_some() {
            self.show(NetEventKind::RequestLate);
            if is_awaited {
                return self.deliver_late(kind, Duration::ZERO, arrival);
            }
            // The caller gives up as if the request had been lost, but the server still receives it later.
            let copy = Box::new(Message { call: None, ..*self.clone() });
            copy.deliver_late(kind, Duration::ZERO, arrival);
            return self.answer_later(fate.delay, Answer::NoReply);
        }
        event::after(arrival, move || self.deliver_request());
    }

    /// Handles the arrival of a request by spawning its handler on the server's node, if the server is still reachable.
    pub(crate) fn deliver_request(mut self: Box<Self>) {
        let mut state = self.network.state.lock();
        let up = state.link(self.route.request_link).up;
        let server = state.server(self.route.to).filter(|server| up && server.node.is_alive());
        let Some(server) = server.cloned() else {
            drop(state);
            return self.lose_path();
        };
        let method = match server.service.method(self.method) {
            Ok(method) => method.clone(),
            Err(refusal) => {
                drop(state);
                return self.refuse(refusal);
            }
        };
        // The link and the server still exist, because the lock has been held ever since they were checked. Mark the
        // call as `Taken` before releasing the lock. If the server is lost after that, the call is aborted.
        state.count_served(self.route.to);
        state.stats.duplicates += u64::from(self.is_second_copy);
        state.stats.late_requests +=
            u64::from(self.call.is_none() && !self.is_second_copy && !self.is_one_way);
        if let Some(call) = self.call.and_then(|key| state.calls.get_mut(key)) {
            call.phase = Phase::Taken;
        }
        drop(state);
        self.show(NetEventKind::RequestDelivered);
        self.mix(MessageKind::Request);
        if !self.is_one_way {
            // Give up this request's place in line, so that the next request on the link can be delivered. This must
            // happen before the handler runs, because the handler may wait for that next request.
            self.turn = None;
        }
        let node = server.node.clone();
        let execution = Execution { message: Some(self), server };
        node.spawn_detached(method.name, method.at, move || execution.run(&*method.handle));
    }

    /// Handles a request that arrives when its server is gone or its link is down.
    fn lose_path(mut self: Box<Self>) {
        self.turn = None;
        self.show(NetEventKind::NoPath);
        let mut state = self.network.state.lock();
        let request = self.call.and_then(|key| state.calls.get_mut(key)).map(|call| call.request);
        let Some(request) = request else { return };
        state.stats.no_path += 1;
        let delay = state.no_path_delay(&self.route, MessageKind::Request, request);
        drop(state);
        self.answer_later(delay, Answer::NoReply);
    }

    /// Refuses a request because of a programming error, such as an unknown method. If the caller is still waiting, the
    /// caller panics. Otherwise this function panics, and attributes the panic to the line that sent the request.
    pub(crate) fn refuse(&self, refusal: String) {
        if self.call.is_some() {
            return self.answer(Answer::Refused(refusal));
        }
        let Route { caller, server, .. } = &*self.route;
        let message = format!("{caller} called {} of {server}, but {refusal}", self.method);
        blame::panic_at(self.called_at, &message);
    }

    /// If the caller is still waiting, sends it `answer` and wakes it.
    pub(crate) fn answer(&self, answer: Answer) {
        let Some(key) = self.call else { return };
        let mut state = self.network.state.lock();
        let Some(call) = state.calls.take(key) else { return };
        let throttle = state.throttle.filter(|(bytes, _)| state.stats.bytes > *bytes);
        drop(state);
        match (throttle, &answer) {
            (Some((_, delay)), Answer::NoReply) => {
                event::after(delay, move || call.answer.send(answer));
            }
            _ => call.answer.send(answer),
        }
    }

    pub(crate) fn answer_later(self: Box<Self>, delay: Duration, answer: Answer) {
        event::after(delay, move || self.answer(answer));
    }

    /// Asks the interceptor what to do with this message before it is sent. Other tasks may run during this call.
    pub(crate) fn intercept(&self, kind: MessageKind) -> Decision {
        let Some(interceptor) = self.network.interceptor.get() else { return Decision::Default };
        blame::on_the_harness(|| interceptor(&self.outgoing(kind)))
    }

    pub(crate) fn outgoing(&self, kind: MessageKind) -> Outgoing<'_> {
        let (from, to) = self.route.ends(kind);
        Outgoing { from, to, kind, method: self.method, bytes: &self.body.bytes }
    }

    /// Mixes the message's route, kind and size into the trace hash, so that runs with messages of different sizes have
    /// different hashes.
    pub(crate) fn mix(&self, kind: MessageKind) {
        if self.network.compares_contents.load(Relaxed) {
            sim::compare_message(self.method, &self.body.bytes);
        }
        let is_reply = u64::from(kind == MessageKind::Reply);
        sim::mix_trace(self.route.trace_mark() ^ (is_reply << 63) ^ self.body.bytes.len() as u64);
    }

    /// Reports an event about this message to the network's observers.
    pub(crate) fn show(&self, kind: NetEventKind) {
        self.network.watch.show(|| NetEvent {
            at: sim::elapsed(),
            call: self.number,
            message: self.on_link,
            kind,
            from: &self.route.caller,
            to: &self.route.server,
            method: self.method,
            bytes: self.body.bytes.len(),
            content: self.body.content.as_deref(),
        });
    }
}
