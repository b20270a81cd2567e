//! Crashes servers at the moments that are most likely to expose persistence bugs:
//!
//! - Just after a server's reply is delivered. Anything that the reply promised or acknowledged must be on disk by
//!   then.
//! - Just after a save, before the server does anything else. Every individual save must leave the disk in a state that
//!   the server can restart from.
//! - Just before a save. No message that the server has sent may depend on that save.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labdisk::ServerId;
use labdisk::harness::Disk as _;
use labrpc::{NetEvent, NetEventKind};
use labrt::channel::{self, Sender};
use labrt::node::Node;
use labrt::rand::{Stream, stream};
use labrt::time::Duration;
use labrt::{event, sim};
use rand::RngExt as _;

use super::Group;
use crate::choices::Verb;
use crate::names::server;
use crate::token::{Hold, Token};
use crate::{World, fault, task};

const LOST_SAVE: &str = "a server crashed just before a save, so the save was lost, but not the messages that it had \
    already sent";

/// While this guard exists, servers are crashed at critical moments. See [`Group::crash_after_replies_to`] and
/// [`Group::crash_at_saves`].
#[must_use = "dropping this stops the crashes"]
pub struct Nemesis {
    _active: Hold,
}

impl World {
    /// Makes [`Group::crash_at_saves`] crash servers on both sides of a save, for the rest of the run. A server that
    /// crashes at a save then restarts even if it is disconnected.
    #[doc(hidden)]
    pub fn crash_strictly_at_saves(&self) {
        self.shared.is_strict_at_saves.store(true, Ordering::Relaxed);
    }
}

/// # Crashes at critical moments
impl Group {
    /// Crashes a server, with the given probability, just after one of its replies is delivered.
    /// The server restarts and reconnects immediately.
    ///
    /// A reply can trigger a crash only if the predicate `strikes` accepts it. The label `what` describes the matching
    /// requests. The label is also used to name the random stream that decides when to crash.
    pub fn crash_after_replies_to(
        &self,
        what: &str,
        probability: f64,
        strikes: impl Fn(&NetEvent<'_>) -> bool + Send + Sync + 'static,
    ) -> Nemesis {
        let active = Token::default();
        let nemesis = Nemesis { _active: active.hold() };
        let victims = self.start_restarter(|group, victim| {
            if group.is_reachable(victim) && !fault::is_dead("CrashAfterReplies") {
                group.restart_as(victim, Verb::Strike);
                group.connect(victim);
            }
        });
        let fate = stream(&format!("test/crash after {what}"));
        self.strike_after_replies(victims, fate, probability, move |reply| {
            active.is_held() && strikes(reply)
        });
        nemesis
    }

    /// Crashes a server, with the given probability, when it saves. The server restarts and reconnects immediately.
    ///
    /// In a test made with `raftlab::test::scenario`, half of the crashes come [before](Self::crash_before_saves) the
    /// save and half [after](Self::crash_after_saves) it. In other tests, such as the labs', all come after it.
    ///
    /// A server that was disconnected stays so. Outside such a `scenario`, it also stays down.
    pub fn crash_at_saves(&self, probability: f64) -> Nemesis {
        if !self.world().shared.is_strict_at_saves.load(Ordering::Relaxed) {
            return self.crash_after_saves(probability);
        }
        let (active, half) = (Token::default(), probability / 2.0);
        let nemesis = Nemesis { _active: active.hold() };
        let victims = self.start_restarter(Group::recover);
        self.strike_before_saves(&active, &victims, half, Some(LOST_SAVE));
        // Only the saves that survive the first draw get to the second.
        self.strike_after_saves(&active, &victims, half / (1.0 - half));
        nemesis
    }

    /// Crashes a server, with the given probability, just after it saves and before it can do
    /// anything else. The server restarts and reconnects immediately.
    pub fn crash_after_saves(&self, probability: f64) -> Nemesis {
        let active = Token::default();
        let nemesis = Nemesis { _active: active.hold() };
        self.strike_after_saves(&active, &self.start_restarter(Group::recover), probability);
        nemesis
    }

    /// Crashes a server, with the given probability, just before it saves. The save is lost, but messages that the
    /// server has already sent can still arrive, which exposes a server that sends before it saves. The server restarts
    /// and reconnects immediately.
    pub fn crash_before_saves(&self, probability: f64) -> Nemesis {
        let active = Token::default();
        let nemesis = Nemesis { _active: active.hold() };
        self.strike_before_saves(&active, &self.start_restarter(Group::recover), probability, None);
        nemesis
    }

    fn strike_after_saves(&self, active: &Token, victims: &Sender<ServerId>, probability: f64) {
        for server in self.servers() {
            let (active, victims) = (active.clone(), victims.clone());
            let choices = Arc::clone(self.world().choices());
            let name = self.name_of(server).to_owned();
            let fate = stream(&format!("test/crash {name} at saves"));
            self.persister(server).on_save(move |disk| {
                if active.is_held()
                    && !fault::is_dead("CrashAtSaves")
                    && fate.at(disk.saves()).random_bool(probability)
                    && choices.fault(Verb::Strike, || format!("{name}, at a save"))
                {
                    let victims = victims.clone();
                    crash_here(move |_| {
                        let _ = victims.send(server);
                    });
                }
            });
        }
    }

    /// If a run fails after such a crash, its report includes `note`.
    fn strike_before_saves(
        &self,
        active: &Token,
        victims: &Sender<ServerId>,
        probability: f64,
        note: Option<&'static str>,
    ) {
        for server in self.servers() {
            let (active, victims) = (active.clone(), victims.clone());
            let choices = Arc::clone(self.world().choices());
            let measures = Arc::clone(self.world().measures());
            let name = self.name_of(server).to_owned();
            let fate = stream(&format!("test/crash {name} before saves"));
            let disk = self.persister(server);
            // The disk does not count a lost save, so by its count every retry would crash too.
            let attempts = AtomicU64::new(disk.saves());
            disk.before_save(move |_| {
                if active.is_held()
                    && !fault::is_dead("CrashBeforeSaves")
                    && fate.at(attempts.fetch_add(1, Ordering::Relaxed)).random_bool(probability)
                    && choices.fault(Verb::Strike, || format!("{name}, before a save"))
                {
                    if let Some(note) = note {
                        measures.note_on_failure(note);
                    }
                    let victims = victims.clone();
                    crash_here(move |_| _ = victims.send(server));
                }
            });
        }
    }

    /// Selects servers to crash. When a reply is delivered and the predicate `strikes` accepts it, the replying
    /// server's id is sent on the `victims` channel, with the given probability.
    #[doc(hidden)]
    pub fn strike_after_replies(
        &self,
        victims: Sender<ServerId>,
        fate: Stream,
        probability: f64,
        strikes: impl Fn(&NetEvent<'_>) -> bool + Send + Sync + 'static,
    ) {
        self.observe_messages(move |event| {
            if event.kind == NetEventKind::ReplyDelivered
                && strikes(event)
                && fate.at(event.call).random_bool(probability)
                && let Some(victim) = server(event.to)
            {
                let _ = victims.send(victim);
            }
        });
    }

    /// Spawns a task that restarts servers, and returns a channel on which to send it server ids. For each id, the task
    /// calls `restart`.
    fn start_restarter(&self, restart: fn(&Group, ServerId)) -> Sender<ServerId> {
        let (victims, next_victim) = channel::unbounded::<ServerId>();
        let group = self.clone();
        task::start("nemesis", move || {
            for victim in next_victim {
                restart(&group, victim);
            }
        });
        victims
    }

    /// Restarts a server that has crashed at a save, and reconnects it if it was connected.
    fn recover(&self, victim: ServerId) {
        let mut was_connected = self.is_reachable(victim);
        if self.world().shared.is_strict_at_saves.load(Ordering::Relaxed) {
            // If it crashed in its constructor, the task that started it may connect it before this one gets its turn.
            let has_restarted = self.revive_if(victim, || {
                was_connected = self.is_reachable(victim);
                self.shared.incarnations.has_died(victim)
            });
            if has_restarted && was_connected {
                self.connect(victim);
            }
        } else if was_connected {
            // The labs and old replay files depend on a disconnected server staying down.
            self.revive(victim);
            self.connect(victim);
        }
    }

    /// The callback `then` runs right after the crash. Its argument is `false` if another fault killed the server's
    /// node first.
    #[doc(hidden)]
    pub fn crash_now(&self, server: ServerId, then: impl FnOnce(bool) + Send + 'static) {
        let Some(Some(node)) = sim::observe(|| self.node_if_up(server)) else {
            return;
        };
        if fault::is_dead("CrashNow") {
            return;
        }
        node.pause(); // freeze the server until it is killed below
        event::after(Duration::ZERO, move || {
            let was_alive = node.is_alive();
            node.kill();
            then(was_alive);
        });
    }
}

/// Crashes the calling task's server at the point of the call. The callback `then` runs immediately afterwards, and its
/// argument says whether the server crashed. The server always crashes, unless `make dead-faults` has disabled this
/// fault.
pub fn crash_here(then: impl FnOnce(bool) + Send + 'static) {
    let node = Node::current();
    let crashed = node.clone();
    event::after(Duration::ZERO, move || then(!crashed.is_alive()));
    if !fault::is_dead("CrashHere") {
        node.kill();
    }
}
