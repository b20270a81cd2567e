//! Intercepts the RPCs of clerks and controllers, to record them and to pause a caller at a chosen
//! call. Messages are treated as opaque bytes, so this works with any solution's RPCs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labrpc::{Decision, MessageKind, Outgoing};
use labrt::node::Node;
use labrt::sim;
use labrt::sync::Condvar;
use labrt::time::{Duration, Instant};
use labworld::choices::{Choices, Verb};
use labworld::names;
use parking_lot::Mutex;
use shardapi::{ConfigNum, GroupId};

use crate::journal::{Contact, Journal};

/// If a controller sends the same request more than this many times in a row, assume that the controller is just
/// waiting for a group.
///
/// Each call from a controller to a group wakes the tester's background writers. Retries beyond this limit do not.
const ATTEMPTS: usize = 6;

pub(crate) struct Wire {
    journal: Arc<Mutex<Journal>>,
    choices: Arc<Choices>,
    controllers: Mutex<BTreeMap<String, Watched>>,
    /// The clerks to pause after their next request to a group.
    clerks_to_pause: Mutex<BTreeMap<String, Node>>,
    /// `true` if replies to paused controllers are lost.
    loses_replies: AtomicBool,
    /// Every request that controllers have sent to groups so far, excluding retries.
    old_requests: Mutex<Vec<OldRequest>>,
    /// Notified whenever a controller calls a group, unless the controller has sent the same request more than
    /// [`ATTEMPTS`] times in a row.
    step: Condvar,
    /// The mutex that the `step` condition variable requires. It protects no data.
    step_lock: labrt::sync::Mutex<()>,
}

/// A controller's state during one `change_config_to` or `recover` call.
struct Watched {
    node: Node,
    /// The number of the configuration that the controller is working on.
    num: ConfigNum,
    calls: usize,
    /// The controller's last request to a group. `attempts` counts how many times in a row it has sent that request.
    last_request: Vec<u8>,
    attempts: usize,
    /// The RPC after which to pause the controller, counting from 1, or `None` if it is not to be paused.
    pause_at: Option<usize>,
    /// `true` if shrinking has removed the pause at `pause_at`.
    is_spared: bool,
}

impl Watched {
    /// Counts a request, and returns how many times in a row it has been sent.
    fn count_attempt(&mut self, request: &[u8]) -> usize {
        if self.last_request != request {
            (self.last_request, self.attempts) = (request.to_vec(), 0);
        }
        self.attempts += 1;
        self.attempts
    }
}

/// A request that a controller has sent to a group.
#[derive(Clone)]
pub(crate) struct OldRequest {
    /// The number of the configuration that the controller was working on.
    pub(crate) num: ConfigNum,
    pub(crate) group: GroupId,
    pub(crate) method: &'static str,
    pub(crate) bytes: Arc<[u8]>,
    /// The name of the controller that first sent the request.
    pub(crate) by: String,
    pub(crate) at: Duration,
}

impl Wire {
    pub(crate) fn new(journal: Arc<Mutex<Journal>>, choices: Arc<Choices>) -> Wire {
        Wire {
            journal,
            choices,
            controllers: Mutex::default(),
            clerks_to_pause: Mutex::default(),
            loses_replies: AtomicBool::new(false),
            old_requests: Mutex::default(),
            step: Condvar::new(),
            step_lock: labrt::sync::Mutex::new(()),
        }
    }

    /// Starts counting a controller's calls. If `pause_at` is `Some(n)`, the controller's node is paused after it sends
    /// the n-th call.
    pub(crate) fn watch(&self, node: &Node, num: ConfigNum, pause_at: Option<usize>) {
        let is_spared = pause_at.is_some_and(|call| {
            let about = || format!("controller {}, after call {call}", node.name());
            !self.choices.fault(Verb::PauseClient, about)
        });
        let watched = Watched {
            node: node.clone(),
            num,
            calls: 0,
            last_request: Vec::new(),
            attempts: 0,
            pause_at,
            is_spared,
        };
        self.controllers.lock().insert(node.name().to_string(), watched);
    }

    /// Pauses a clerk's node when it has sent its next request to a group.
    pub(crate) fn pause_after_next_request(&self, node: &Node) {
        self.clerks_to_pause.lock().insert(node.name().to_string(), node.clone());
    }

    /// Resumes a paused clerk, or cancels its pending pause.
    pub(crate) fn resume(&self, node: &Node) {
        self.clerks_to_pause.lock().remove(&*node.name());
        node.resume();
    }

    pub(crate) fn lose_replies_in_pauses(&self, are_lost: bool) {
        self.loses_replies.store(are_lost, Ordering::Relaxed);
    }

    /// Returns `true` if a controller is paused.
    pub(crate) fn has_paused(&self, controller: &str) -> bool {
        self.has_reached_pause(controller) && !self.controllers.lock()[controller].is_spared
    }

    /// Returns `true` if a controller has reached its pause point, even if shrinking has removed
    /// the pause.
    pub(crate) fn has_reached_pause(&self, controller: &str) -> bool {
        let controllers = self.controllers.lock();
        let watched = &controllers[controller];
        watched.pause_at.is_some_and(|call| watched.calls >= call)
    }

    /// Returns how many calls a controller has sent in its latest change or recovery.
    pub(crate) fn calls_of(&self, controller: &str) -> usize {
        self.controllers.lock()[controller].calls
    }

    /// Cancels a controller's pending pause.
    pub(crate) fn cancel_pause(&self, controller: &str) {
        if let Some(watched) = self.controllers.lock().get_mut(controller) {
            watched.pause_at = None;
        }
    }

    /// Waits until a controller calls a group, and returns `false` if the deadline comes first.
    pub(crate) fn await_step(&self, deadline: Instant) -> bool {
        !self.step.wait_until(&mut self.step_lock.lock(), deadline).timed_out()
    }

    /// Wakes every task that is blocked in [`await_step`](Self::await_step).
    pub(crate) fn wake_all(&self) {
        self.step.notify_all();
    }

    pub(crate) fn old_requests(&self) -> Vec<OldRequest> {
        self.old_requests.lock().clone()
    }

    /// Records an outgoing message, and decides whether to drop it. Runs in the sender's task.
    pub(crate) fn intercept(&self, message: &Outgoing<'_>) -> Decision {
        let (client, server) = match message.kind {
            MessageKind::Request => (message.from, message.to),
            MessageKind::Reply => (message.to, message.from),
        };
        if !names::is_client(client) {
            return Decision::Default;
        }
        let group = group_of(server);
        let Outgoing { kind, method, bytes, .. } = *message;
        let contact = Contact {
            at: sim::elapsed(),
            kind,
            group,
            server: names::server(names::split(server).1),
            bytes: bytes.len(),
        };
        self.journal.lock().add_contact(client, contact);
        if message.kind == MessageKind::Request {
            self.count_if_of_controller(message, group);
            let to_pause = group.and_then(|_| self.clerks_to_pause.lock().remove(client));
            if let Some(node) = to_pause {
                node.pause();
            }
        } else if self.loses_reply_to(client) {
            // A shard's track shows the fate of a group's reply with its request.
            if group.is_none() {
                self.journal
                    .lock()
                    .note_call(client, &format!("loses the reply to {method} from {server}"));
            }
            return Decision::Lost;
        }
        Decision::Default
    }

    fn loses_reply_to(&self, client: &str) -> bool {
        let is_controller = || self.controllers.lock().contains_key(client);
        let about = || format!("a reply to controller {client}, in its pause");
        self.loses_replies.load(Ordering::Relaxed)
            && is_controller()
            && self.has_paused(client)
            && self.choices.fault(Verb::DeafenClient, about)
    }

    fn count_if_of_controller(&self, request: &Outgoing<'_>, group: Option<GroupId>) {
        let mut controllers = self.controllers.lock();
        let Some(watched) = controllers.get_mut(request.from) else { return };
        watched.calls += 1;
        let call = watched.calls;
        let num = watched.num;
        let to_pause =
            (watched.pause_at == Some(call) && !watched.is_spared).then(|| watched.node.clone());
        let is_step = group.is_some() && watched.count_attempt(request.bytes) <= ATTEMPTS;
        drop(controllers); // release the lock, because the code below may yield to other tasks

        if let Some(group) = group {
            self.keep(OldRequest {
                num,
                group,
                method: request.method,
                bytes: request.bytes.into(),
                by: request.from.to_owned(),
                at: sim::elapsed(),
            });
        }
        if is_step {
            self.wake_all();
        }
        if let Some(node) = to_pause {
            let Outgoing { from, to, method, .. } = request;
            self.journal
                .lock()
                .note_call(from, &format!("is paused after sending {method} to {to}"));
            node.pause();
        }
    }

    fn keep(&self, request: OldRequest) {
        let mut old_requests = self.old_requests.lock();
        let mut recent = old_requests.iter().rev().take_while(|old| old.num == request.num);
        let is_same = |old: &OldRequest| {
            old.group == request.group && old.method == request.method && old.bytes == request.bytes
        };
        if !recent.any(is_same) {
            old_requests.push(request);
        }
    }
}

/// Returns the group of a server such as `G2.S0`, or `None` for a server of the store.
pub(crate) fn group_of(server: &str) -> Option<GroupId> {
    let (group, _) = names::split(server);
    group.strip_prefix('G')?.parse().ok().map(GroupId)
}
