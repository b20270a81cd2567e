//! Crashes at the worst moments (Raft Figure 2, "Persistent state").
//!
//! - Right after a server's reply has arrived. The vote that it granted, or the entry that it acknowledged, must
//!   be on the disk by then.
//! - Right after a save, before the server does anything else. Every single save must leave a state on the disk
//!   that the server can start from.

use std::sync::{Arc, Weak};

use labrpc::{NetEvent, NetEventKind};
use labrt::channel::{self, Sender};
use labrt::node::Node;
use labrt::rand::{Stream, stream};
use labrt::time::Duration;
use labrt::{event, sim};
use raftapi::ServerId;
use raftapi::harness::Disk as _;
use rand::RngExt as _;

use crate::choices::Verb;
use crate::cluster::Cluster;
use crate::fault::Fault;
use crate::task;

/// Crashes servers until it is dropped. The code that crashes them has a [`Weak`] reference to the contents.
#[must_use = "it ends when it is dropped"]
pub struct Nemesis(Arc<()>);

fn is_active(nemesis: &Weak<()>) -> bool {
    nemesis.strong_count() > 0
}

impl Cluster {
    /// Crashes servers with this probability just after they have answered a request of this method. They restart
    /// immediately, and are connected again. A name of the hand-out stands for any method with the same
    /// [purpose](crate::purpose).
    pub fn crash_after_replies(&self, method: &'static str, probability: f64) -> Nemesis {
        let (nemesis, victims) = self.nemesis(|cluster, victim| {
            if !Fault::CrashAfterReplies.is_dead() {
                cluster.restart_by(victim, Verb::Strike);
            }
        });
        let active = Arc::downgrade(&nemesis.0);
        let fate = stream(&format!("test/crash after {method}"));
        let cluster = self.downgrade();
        self.strike_after_replies(victims, fate, probability, move |reply| {
            let Some(cluster) = cluster.upgrade().filter(|_| is_active(&active)) else {
                return false;
            };
            let by_purpose = cluster.purpose(reply.method).usual_name();
            by_purpose.unwrap_or(reply.method) == method
        });
        nemesis
    }

    /// Crashes servers with this probability just after they have saved something, before they do anything else.
    /// They restart immediately, and are connected again.
    pub fn crash_at_saves(&self, probability: f64) -> Nemesis {
        let (nemesis, victims) = self.nemesis(Cluster::revive);
        for server in self.servers() {
            let (active, victims) = (Arc::downgrade(&nemesis.0), victims.clone());
            let choices = Arc::clone(self.choices());
            let fate = stream(&format!("test/crash {server} at saves"));
            self.persister(server).on_save(move |disk| {
                if is_active(&active)
                    && !Fault::CrashAtSaves.is_dead()
                    && fate.at(disk.saves()).random_bool(probability)
                    && choices.fault(Verb::Strike, || format!("{server}, at a save"))
                {
                    let victims = victims.clone();
                    crash_here(move |_| {
                        let _ = victims.send(server);
                    });
                }
            });
        }
        nemesis
    }

    /// Sends a server to `victims` with this probability when its reply has just been delivered, if `strikes` returns
    /// `true` for the reply.
    pub(crate) fn strike_after_replies(
        &self,
        victims: Sender<ServerId>,
        fate: Stream,
        probability: f64,
        strikes: impl Fn(&NetEvent<'_>) -> bool + Send + Sync + 'static,
    ) {
        self.network().observe(move |event| {
            if event.kind == NetEventKind::ReplyDelivered
                && strikes(event)
                && fate.at(event.call).random_bool(probability)
                && let Some(victim) = server(event.to)
            {
                let _ = victims.send(victim);
            }
        });
    }

    /// Creates a nemesis that calls `restart` for every server that is sent to it.
    fn nemesis(&self, restart: fn(&Cluster, ServerId)) -> (Nemesis, Sender<ServerId>) {
        let (victims, next_victim) = channel::unbounded::<ServerId>();
        let cluster = self.clone();
        task::start("nemesis", move || {
            for victim in next_victim {
                if cluster.is_reachable(victim) {
                    restart(&cluster, victim);
                    cluster.connect(victim);
                }
            }
        });
        (Nemesis(Arc::new(())), victims)
    }

    /// Crashes a server at this instant, from code that must not wait. Calls `then` immediately afterwards,
    /// with `false` if another fault has already crashed the server.
    pub fn crash_now(&self, server: ServerId, then: impl FnOnce(bool) + Send + 'static) {
        let Some(Some(node)) = sim::observe(|| Some(self.running(server)?.node.clone())) else {
            return;
        };
        if Fault::CrashNow.is_dead() {
            return;
        }
        node.pause(); // so that it does nothing more
        event::after(Duration::ZERO, move || {
            let was_alive = node.is_alive();
            node.kill();
            then(was_alive);
        });
    }
}

/// Crashes the server to which the running task belongs, at this line. Calls `then` immediately afterwards,
/// with `true` if the server did crash.
pub fn crash_here(then: impl FnOnce(bool) + Send + 'static) {
    let node = Node::current();
    let crashed = node.clone();
    event::after(Duration::ZERO, move || then(!crashed.is_alive()));
    if !Fault::CrashHere.is_dead() {
        node.kill();
    }
}

/// Returns the server with this name, such as `S3`.
#[inline]
pub fn server(name: &str) -> Option<ServerId> {
    #[cold]
    fn parse(name: &str) -> Option<ServerId> {
        name[1..].parse().ok().map(ServerId)
    }
    match name.as_bytes() {
        [b'S', digit @ b'0'..=b'9'] => Some(ServerId(usize::from(digit - b'0'))),
        [b'S', ..] => parse(name),
        _ => None,
    }
}
