//! Tracks a cluster's state from the events that its servers report, and checks those events against the safety rules.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use labhost::{Event, Status};
use labstress::real::Link;
use labtester::report::{Failure, Verdict};
use nix::sys::signal::Signal::{self, SIGABRT, SIGBUS, SIGILL, SIGSEGV, SIGXCPU, SIGXFSZ};
use serde::Serialize;

/// The cluster state, shared between threads.
///
/// This needs an unfair mutex, so it cannot use `parking_lot`. A fair mutex hands the lock directly to a sleeping
/// thread. On a busy machine, that thread may take milliseconds to wake up, so calls time out. Each retry then adds
/// another proxy thread to the lock's queue, and the cluster never recovers.
#[derive(Clone)]
pub(crate) struct Shared(Arc<Mutex<State>>);

impl Shared {
    pub(crate) fn new(state: State) -> Shared {
        Shared(Arc::new(Mutex::new(state)))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The cluster's state, which is sent to the live page as JSON.
#[derive(Default, Serialize)]
pub(crate) struct State {
    pub(crate) servers: Vec<Server>,
    /// The links, indexed by sender and then by receiver.
    pub(crate) links: Vec<Vec<Traffic>>,
    /// The servers that are cut off from all others. This is kept apart from `links`, so that a server can rejoin
    /// without ending any other fault.
    pub(crate) isolated: BTreeSet<usize>,
    /// The first failure that was detected, if any.
    #[serde(skip)]
    pub(crate) failure: Option<Failure>,
    /// The leader of each term.
    #[serde(skip)]
    pub(crate) leaders: BTreeMap<u64, usize>,
    /// For each index, the first server that applied it, and the CRC of the command.
    #[serde(skip)]
    pub(crate) applied: BTreeMap<u64, (usize, u32)>,
}

#[derive(Clone, Default, Serialize)]
pub(crate) struct Server {
    /// The addresses on which the server listens for peers and for clients, in that order; `None` while it is down.
    pub(crate) addresses: Option<(SocketAddr, SocketAddr)>,
    pub(crate) paused: bool,
    pub(crate) status: Status,
    /// The last status that any of the server's processes reported. A process can end before it reports one.
    pub(crate) last_status: Status,
    /// How the server's process exited, if it is down and the cluster did not end it.
    pub(crate) exit: Option<String>,
}

#[derive(Clone, Default, Serialize)]
pub(crate) struct Traffic {
    pub(crate) link: Link,
    /// For each RPC method, the number of calls that the sender's latest process has started, and the number finished.
    pub(crate) calls: BTreeMap<String, (u64, u64)>,
    /// The number of processes that the sender has had.
    #[serde(skip)]
    pub(crate) incarnation: u64,
}

impl State {
    pub(crate) fn new(size: usize) -> State {
        let links = vec![vec![Traffic::default(); size]; size];
        State { servers: vec![Server::default(); size], links, ..State::default() }
    }

    pub(crate) fn link(&self, from: usize, to: usize) -> Link {
        let is_isolated = self.isolated.contains(&from) || self.isolated.contains(&to);
        if is_isolated { Link::Cut } else { self.links[from][to].link }
    }

    /// Forgets how a server's last process ended, and its calls. A proxy holds those until their receiver answers.
    pub(crate) fn restart(&mut self, server: usize) {
        self.servers[server].exit = None;
        for traffic in &mut self.links[server] {
            traffic.calls.clear();
            traffic.incarnation += 1;
        }
    }

    /// Records a failure if a server died from a signal that indicates a bug in its own code.
    pub(crate) fn ended(&mut self, status: ExitStatus, description: &str) {
        let signal = status.signal().and_then(|signal| Signal::try_from(signal).ok());
        if matches!(signal, Some(SIGABRT | SIGBUS | SIGILL | SIGSEGV | SIGXCPU | SIGXFSZ)) {
            let hint = match signal {
                Some(SIGXCPU) => "for a busy loop: the server exceeded its CPU time limit",
                Some(SIGXFSZ) => "what the server keeps writing: a file reached its size limit",
                _ => "",
            };
            let failure = Failure::new(Verdict::Panic, "a server aborted")
                .expected("a server runs until it is killed")
                .observed(description)
                .hint(hint);
            self.failure.get_or_insert(failure);
        }
    }

    pub(crate) fn hear(&mut self, me: usize, event: Event) {
        let failure = match event {
            Event::Ready(servers, clients) => {
                self.servers[me].addresses = Some((servers, clients));
                return;
            }
            Event::Status(status) => {
                let Status { term, leads, .. } = status;
                self.servers[me].last_status = status.clone();
                self.servers[me].status = status;
                if !leads || *self.leaders.entry(term).or_insert(me) == me {
                    return;
                }
                Failure::safety("two leaders in one term")
                    .expected("at most one leader in each term (Raft 5.2, Election Safety)")
                    .observed(format!("S{} and S{me} both led T{term}", self.leaders[&term]))
            }
            Event::Applied(index, crc) => {
                let (first, expected) = *self.applied.entry(index).or_insert((me, crc));
                if crc == expected {
                    return;
                }
                Failure::safety("different commands were applied at one index")
                    .expected("all servers apply the same commands (Raft 5.4.3)")
                    .observed(format!(
                        "at i{index}, S{me} applied a different command than S{first}"
                    ))
            }
            Event::Panicked(message) => Failure::new(Verdict::Panic, "a server panicked")
                .expected("no panic")
                .observed(format!("S{me}: {message}"))
                .hint("the source location in the panic message"),
        };
        self.failure.get_or_insert(failure);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_that_contradict_each_other_fail() {
        let fails = |first, second| {
            let mut state = State::new(2);
            state.hear(0, first);
            state.hear(1, second);
            state.failure.is_some()
        };
        let leads = |term| Event::Status(Status { term, leads: true, ..Status::default() });
        assert!(fails(leads(1), leads(1)));
        assert!(!fails(leads(1), leads(2)));
        assert!(fails(Event::Applied(1, 7), Event::Applied(1, 8)));
        assert!(!fails(Event::Applied(1, 7), Event::Applied(1, 7)));
    }
}
