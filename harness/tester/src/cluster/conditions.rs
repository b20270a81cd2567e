//! Faults that leave links up and servers alive: messages lost or late, deaf servers, stalled services.

use std::sync::atomic::Ordering;

use labrpc::{Conditions, DelayRange};
use raftapi::ServerId;

use super::{Cluster, ServiceKind};
use crate::choices::Verb;
use crate::fault::{self, Fault};
use crate::stall::{Stall, Stalls};
use crate::text::list;
use crate::topic;

/// Conditions of some links between servers, which end when this is dropped.
#[must_use = "dropping this restores the links"]
pub struct LinkConditions {
    cluster: Cluster,
    /// The sender and the receiver of each link.
    links: Vec<(ServerId, ServerId)>,
    what: String,
}

impl Drop for LinkConditions {
    fn drop(&mut self) {
        tracing::info!(target: topic::FAULT, "ended: {}", self.what);
        self.set(None);
    }
}

impl LinkConditions {
    fn set(&self, conditions: Option<Conditions>) {
        let shared = &self.cluster.shared;
        let conditions = conditions.map(|conditions| self.cluster.with_lab_conditions(conditions));
        for (from, to) in &self.links {
            shared.network.set_link_conditions(&from.to_string(), &to.to_string(), conditions);
        }
    }
}

impl Cluster {
    /// Changes the conditions of the network. In Lab 3, long delays on dead links are added.
    pub fn set_conditions(&self, conditions: Conditions) {
        tracing::info!(target: topic::FAULT, "the network changes");
        self.set_conditions_unseen(conditions);
    }

    /// Returns `false` while messages may be lost or late on the whole network.
    pub(crate) fn is_reliable(&self) -> bool {
        self.shared.is_reliable.load(Ordering::Relaxed)
    }

    pub(super) fn set_conditions_unseen(&self, mut conditions: Conditions) {
        let hard = conditions != Conditions::reliable();
        self.shared.is_reliable.store(!hard, Ordering::Relaxed);
        if hard && !self.choices().fault(Verb::Conditions, || "of the network".to_owned()) {
            conditions = Conditions::reliable();
        }
        self.shared.network.set_conditions(self.with_lab_conditions(conditions));
    }

    /// Makes calls over a dead link take a long time to fail, in Lab 3. This exposes servers that call their peers
    /// one after the other. Clerks may do that, so it does not apply in Lab 4.
    fn with_lab_conditions(&self, conditions: Conditions) -> Conditions {
        let is_lab_3 = matches!(self.setup().service, ServiceKind::Tester { .. });
        let hangs = is_lab_3 && !self.shared.fails_calls_quickly.load(Ordering::Relaxed);
        fault::that_work(if hangs { conditions.with_long_delays() } else { conditions })
    }

    /// Like [`set_conditions`](Self::set_conditions), but from now on calls over a dead link fail within a tenth of a
    /// second. For stories that would otherwise be unfair to a server that waits for one call before it makes the next.
    pub fn set_conditions_without_long_delays(&self, conditions: Conditions) {
        self.shared.fails_calls_quickly.store(true, Ordering::Relaxed);
        self.set_conditions(conditions);
    }

    /// Delays every reply of `from` to `to` by 200 to 2199 ms.
    pub fn hold_back_replies(&self, from: ServerId, to: ServerId) -> LinkConditions {
        self.delay_replies(from, to, Conditions::reliable().late_reply_delay)
    }

    /// Delays every reply of `from` to `to`, whatever happens to the link before it arrives.
    pub fn delay_replies(&self, from: ServerId, to: ServerId, by: DelayRange) -> LinkConditions {
        let late = Conditions { late_reply: 1.0, late_reply_delay: by, ..Conditions::reliable() };
        let what = format!("replies of {from} to {to}");
        self.disturb((Verb::HoldBack, Fault::HoldBackReplies), &what, vec![(from, to)], late)
    }

    /// Delays every request of `from` to `to`. Requests overtake each other, and their callers wait.
    pub fn delay_requests(&self, from: ServerId, to: ServerId, by: DelayRange) -> LinkConditions {
        let late = Conditions { extra_request_delay: by, ..Conditions::reliable() };
        let what = format!("requests of {from} to {to}");
        self.disturb((Verb::HoldBack, Fault::DelayRequests), &what, vec![(from, to)], late)
    }

    /// Loses every reply of `from` to `to`.
    pub fn lose_replies(&self, from: ServerId, to: ServerId) -> LinkConditions {
        let lost = Conditions { reply_loss: 1.0, ..Conditions::reliable() };
        let what = format!("replies of {from} to {to}");
        self.disturb((Verb::LoseReplies, Fault::LoseReplies), &what, vec![(from, to)], lost)
    }

    /// Loses every request to this server. It still receives replies, and what it sends arrives.
    pub fn lose_requests_to(&self, server: ServerId) -> LinkConditions {
        self.deafen_to(server, Conditions { request_loss: 1.0, ..Conditions::reliable() })
    }

    /// Loses every request of these servers. They still answer others.
    pub fn lose_requests_of(&self, servers: &[ServerId]) -> LinkConditions {
        let lost = Conditions { request_loss: 1.0, ..Conditions::reliable() };
        let links = servers.iter().flat_map(|from| self.servers().map(move |to| (*from, to)));
        let what = format!("everyone to requests of {}", list(servers));
        self.disturb((Verb::Deafen, Fault::Deafen), &what, links.collect(), lost)
    }

    /// Loses every message that is sent on these links, each given by its sender and its receiver. Unlike in a partition,
    /// messages that are already under way still arrive.
    pub fn lose_messages_on(&self, links: Vec<(ServerId, ServerId)>) -> LinkConditions {
        // Callers learn of a loss after this delay, so those that retry immediately stay cheap.
        let delay = DelayRange::millis(20, 100);
        let lost =
            Conditions { delay, request_loss: 1.0, reply_loss: 1.0, ..Conditions::reliable() };
        let names: Vec<String> = links.iter().map(|(from, to)| format!("{from}>{to}")).collect();
        self.disturb(
            (Verb::Deafen, Fault::Deafen),
            &format!("the links {}", names.join(" ")),
            links,
            lost,
        )
    }

    /// Loses every message to this server. What it sends arrives.
    pub fn deafen(&self, server: ServerId) -> LinkConditions {
        let deaf = Conditions { request_loss: 1.0, reply_loss: 1.0, ..Conditions::reliable() };
        self.deafen_to(server, deaf)
    }

    fn deafen_to(&self, server: ServerId, lost: Conditions) -> LinkConditions {
        let links = self.all_but(&[server]).into_iter().map(|other| (other, server)).collect();
        self.disturb((Verb::Deafen, Fault::Deafen), &server.to_string(), links, lost)
    }

    fn disturb(
        &self,
        (verb, fault): (Verb, Fault),
        what: &str,
        links: Vec<(ServerId, ServerId)>,
        conditions: Conditions,
    ) -> LinkConditions {
        let happens = self.choices().fault(verb, || what.to_owned());
        let what = format!("{verb} {what}");
        if happens {
            tracing::info!(target: topic::FAULT, "{what}");
        }
        let disturbed = LinkConditions { cluster: self.clone(), links, what };
        disturbed.set(Some(conditions).filter(|_| happens && !fault.is_dead()));
        disturbed
    }

    /// Makes the links among these servers reliable, whatever the conditions of the network are.
    pub(crate) fn make_reliable_among(&self, servers: &[ServerId]) -> LinkConditions {
        let links = servers.iter().flat_map(|from| servers.iter().map(move |to| (*from, *to)));
        let (links, what) = (links.collect(), "reliable links of a majority".to_owned());
        let reliable = LinkConditions { cluster: self.clone(), links, what };
        reliable.set(Some(Conditions::reliable()));
        reliable
    }

    /// Keeps this server's service from receiving anything from its apply channel.
    pub fn stall_service(&self, server: ServerId) -> Stall {
        let happens = self.choices().fault(Verb::Stall, || format!("the service of {server}"));
        if happens {
            tracing::info!(target: topic::FAULT, "the service of {server} stalls");
        }
        Stalls::begin(&self.shared.stalls, server, happens && !Fault::Stall.is_dead())
    }
}
