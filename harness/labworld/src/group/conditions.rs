//! Per-link faults that drop, delay or duplicate messages, while servers stay up and connected.

use std::collections::BTreeMap;

use labdisk::ServerId;
use labrpc::{Conditions, DelayRange};
use labrt::event;
use labrt::time::{self, Duration, Instant};

use super::Group;
use crate::choices::Verb;
use crate::fault;
use crate::text::list;
use crate::topic;

/// How long a call takes to fail on a link that drops or holds back all messages. Without this delay, a caller that
/// retries immediately would be expensive to simulate.
const NOTICED: DelayRange = DelayRange::millis(20, 100);

/// A guard that overrides the network conditions on some links between servers. Dropping it
/// restores the links.
#[must_use = "dropping this restores the links"]
pub struct LinkConditions {
    group: Group,
    /// The sender and the receiver of each link.
    links: Vec<(ServerId, ServerId)>,
    /// The description of the fault, or `None` if shrinking omitted the fault.
    what: Option<What>,
}

/// The description of a link fault. Most runs are not logged, so long descriptions are formatted lazily.
enum What {
    Text(String),
    /// A fault that affects all messages on the links. The string is the verb that starts the description, such as
    /// `lose` in `lose all messages between S0 and S1`.
    AllMessages(&'static str),
}

impl What {
    /// Returns the name that identifies the fault in replay files.
    fn name(&self, links: &[(ServerId, ServerId)], group: &Group) -> String {
        match self {
            What::Text(text) => text.clone(),
            What::AllMessages(action) => {
                let each: Vec<_> = links.iter().map(|(from, to)| format!("{from}>{to}")).collect();
                format!("{action} all messages on the links {}{}", each.join(" "), group.place())
            }
        }
    }

    /// Returns the description for logs.
    fn describe(&self, links: &[(ServerId, ServerId)], group: &Group) -> String {
        match self {
            What::Text(text) => text.clone(),
            What::AllMessages(action) => {
                format!("{action} all messages {}{}", describe(links), group.place())
            }
        }
    }
}

impl Drop for LinkConditions {
    fn drop(&mut self) {
        // Do not log the end of the fault if the guard is only being dropped because the run has failed.
        if let Some(what) = self.what.as_ref().filter(|_| !std::thread::panicking()) {
            tracing::info!(target: topic::FAULT, "ended: {}", what.describe(&self.links, &self.group));
        }
        self.set(None);
    }
}

impl LinkConditions {
    fn set(&self, conditions: Option<Conditions>) {
        let group = &self.group;
        let is_fault = conditions.is_some_and(|conditions| conditions != Conditions::reliable());
        let conditions = conditions.map(|conditions| group.world().in_effect(conditions));
        for (from, to) in &self.links {
            group.shared.faulty_links[from.0].set(*to, is_fault);
            let network = group.world().network();
            network.set_link_conditions(group.name_of(*from), group.name_of(*to), conditions);
        }
    }
}

/// # Lost and late messages
impl Group {
    /// Delays every reply that `from` sends to `to` by 200 to 2199 ms.
    pub fn hold_back_replies(&self, from: ServerId, to: ServerId) -> LinkConditions {
        self.delay_replies(from, to, Conditions::reliable().late_reply_delay)
    }

    /// Delays every reply that `from` sends to `to`. A delayed reply arrives even if the link goes
    /// down in the meantime.
    pub fn delay_replies(&self, from: ServerId, to: ServerId, by: DelayRange) -> LinkConditions {
        let late = Conditions { late_reply: 1.0, late_reply_delay: by, ..Conditions::reliable() };
        let what = format!("delay the replies from {from} to {to}");
        let label = (Verb::HoldBack, fault::is_dead("HoldBackReplies"));
        self.disturb(label, &what, vec![(from, to)], late)
    }

    /// Calls `operation` with each of two keys. It must make `client` send a request, and wait for the reply.
    ///
    /// The reply to the first request takes 6 s. If the client times out and retries, that reply arrives during the
    /// second operation, before the second request has reached a server.
    #[doc(hidden)]
    pub fn reply_late_to(&self, client: &str, keys: [&str; 2], mut operation: impl FnMut(&str)) {
        const LATE: Duration = Duration::from_secs(6);
        /// Without faults, a server replies within this time.
        const WINDOW: Duration = Duration::from_millis(300);

        let is_late = self.world().injects(Verb::Reorder, &format!("a reply to {client} is late"));
        let mut run = |key, conditions| {
            for server in self.servers().filter(|_| is_late) {
                let network = self.world().network().clone();
                let (server, client) = (self.name_of(server).to_owned(), client.to_owned());
                let set = move |conditions| {
                    network.set_link_conditions(&server, &client, conditions);
                    network.set_link_conditions(&client, &server, conditions);
                };
                set(Some(conditions));
                event::after(WINDOW, move || set(None));
            }
            operation(key);
        };
        let (usual, began) = (Conditions::reliable(), Instant::now());
        let [late, slow] = [LATE, 2 * WINDOW].map(|delay| DelayRange { min: delay, max: delay });
        run(keys[0], Conditions { late_reply: 1.0, late_reply_delay: late, ..usual });
        time::sleep_until(began + LATE - WINDOW / 10);
        run(keys[1], Conditions { extra_request_delay: slow, ..usual });
        time::sleep(WINDOW);
    }

    /// Delays every request that `from` sends to `to`. Requests may be reordered, and callers keep
    /// waiting during the delay.
    pub fn delay_requests(&self, from: ServerId, to: ServerId, by: DelayRange) -> LinkConditions {
        let late = Conditions { extra_request_delay: by, ..Conditions::reliable() };
        let what = format!("delay the requests from {from} to {to}");
        let label = (Verb::HoldBack, fault::is_dead("DelayRequests"));
        self.disturb(label, &what, vec![(from, to)], late)
    }

    /// Drops every reply that `from` sends to `to`.
    pub fn lose_replies(&self, from: ServerId, to: ServerId) -> LinkConditions {
        let lost = Conditions { reply_loss: 1.0, ..Conditions::reliable() };
        let what = format!("lose the replies from {from} to {to}");
        let label = (Verb::LoseReplies, fault::is_dead("LoseReplies"));
        self.disturb(label, &what, vec![(from, to)], lost)
    }

    /// Drops every request that other servers send to `server`. It can still send messages and
    /// receive replies.
    pub fn lose_requests_to(&self, server: ServerId) -> LinkConditions {
        self.deafen_to(
            server,
            "requests",
            Conditions { request_loss: 1.0, ..Conditions::reliable() },
        )
    }

    /// Drops every request that these servers send within the group. They still reply to incoming
    /// requests.
    pub fn lose_requests_of(&self, servers: &[ServerId]) -> LinkConditions {
        let lost = Conditions { request_loss: 1.0, ..Conditions::reliable() };
        let links = servers.iter().flat_map(|from| self.servers().map(move |to| (*from, to)));
        let what = format!("lose all requests from {}", list(servers));
        self.disturb((Verb::Deafen, fault::is_dead("Deafen")), &what, links.collect(), lost)
    }

    /// Drops every message sent on the given `(sender, receiver)` links. Unlike a partition, this
    /// does not affect messages already in flight.
    pub fn lose_messages_on(&self, links: Vec<(ServerId, ServerId)>) -> LinkConditions {
        let lost = Conditions {
            delay: NOTICED,
            request_loss: 1.0,
            reply_loss: 1.0,
            ..Conditions::reliable()
        };
        let label = (Verb::Deafen, fault::is_dead("Deafen"));
        self.disturb_as(label, What::AllMessages("lose"), links, lost)
    }

    /// Like [`lose_messages_on`](Self::lose_messages_on), but delays the messages instead of dropping them.
    #[doc(hidden)]
    pub fn hold_back_messages_on(
        &self,
        links: Vec<(ServerId, ServerId)>,
        by: DelayRange,
    ) -> LinkConditions {
        let late = Conditions {
            delay: NOTICED,
            late_request: 1.0,
            late_request_delay: by,
            late_reply: 1.0,
            late_reply_delay: by,
            ..Conditions::reliable()
        };
        let what = What::AllMessages("delay");
        self.disturb_as((Verb::HoldBack, fault::is_dead("HoldBackReplies")), what, links, late)
    }

    /// Duplicates every request on these links. `after` is the delay between the original and the copy.
    #[doc(hidden)]
    pub fn repeat_requests_on(
        &self,
        links: Vec<(ServerId, ServerId)>,
        after: DelayRange,
    ) -> LinkConditions {
        let twice = Conditions { duplicate: 1.0, duplicate_delay: after, ..Conditions::reliable() };
        let what = format!("repeat all requests {}", describe(&links));
        self.disturb((Verb::HoldBack, fault::is_dead("Duplicates")), &what, links, twice)
    }

    /// Drops every request and reply that other servers send to `server`. Its outgoing messages
    /// still arrive.
    pub fn deafen(&self, server: ServerId) -> LinkConditions {
        let deaf = Conditions { request_loss: 1.0, reply_loss: 1.0, ..Conditions::reliable() };
        self.deafen_to(server, "messages", deaf)
    }

    fn deafen_to(&self, server: ServerId, kind: &str, lost: Conditions) -> LinkConditions {
        let links = self.all_but(&[server]).into_iter().map(|other| (other, server)).collect();
        let label = (Verb::Deafen, fault::is_dead("Deafen"));
        self.disturb(label, &format!("lose all {kind} to {server}"), links, lost)
    }

    fn disturb(
        &self,
        label: (Verb, bool),
        what: &str,
        links: Vec<(ServerId, ServerId)>,
        conditions: Conditions,
    ) -> LinkConditions {
        self.disturb_as(label, What::Text(format!("{what}{}", self.place())), links, conditions)
    }

    /// Returns the suffix ` in NAME`, which names this group in a fault's description. It is empty for an unnamed
    /// group.
    fn place(&self) -> String {
        if self.name().is_empty() { String::new() } else { format!(" in {}", self.name()) }
    }

    fn disturb_as(
        &self,
        (verb, is_dead): (Verb, bool),
        what: What,
        links: Vec<(ServerId, ServerId)>,
        conditions: Conditions,
    ) -> LinkConditions {
        let happens = self.world().choices().fault(verb, || what.name(&links, self));
        if happens {
            tracing::info!(target: topic::FAULT, "{}", what.describe(&links, self));
        }
        let disturbed =
            LinkConditions { group: self.clone(), links, what: happens.then_some(what) };
        disturbed.set((happens && !is_dead).then_some(conditions));
        disturbed
    }

    /// Makes the links among these servers reliable, regardless of the network-wide conditions.
    pub fn make_reliable_among(&self, servers: &[ServerId]) -> LinkConditions {
        let links = servers.iter().flat_map(|from| servers.iter().map(move |to| (*from, *to)));
        let (links, what) = (links.collect(), What::Text("reliable links of a majority".into()));
        let reliable = LinkConditions { group: self.clone(), links, what: Some(what) };
        reliable.set(Some(Conditions::reliable()));
        reliable
    }
}

/// Describes links as in `between S0 and S1`, or `from S0 to S1 and S2, and from S1 and S2 to S0`.
pub(super) fn describe(links: &[(ServerId, ServerId)]) -> String {
    let mut receivers = BTreeMap::<ServerId, Vec<ServerId>>::new();
    for (from, to) in links {
        receivers.entry(*from).or_default().push(*to);
    }
    let all: Vec<ServerId> = receivers.keys().copied().collect();
    let reaches_all =
        |(from, to): (&ServerId, &Vec<ServerId>)| all.iter().filter(|other| *other != from).eq(to);
    if receivers.iter().all(reaches_all) {
        return format!("between {}", list(&all));
    }
    let mut senders = BTreeMap::<Vec<ServerId>, Vec<ServerId>>::new();
    for (from, to) in receivers {
        senders.entry(to).or_default().push(from);
    }
    let parts = senders.iter().map(|(to, from)| format!("from {} to {}", list(from), list(to)));
    parts.collect::<Vec<_>>().join(", and ")
}
