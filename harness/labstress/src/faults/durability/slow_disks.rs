//! Makes every save slow, and probes the disks whenever the cluster first relies on one: when a leader is elected, and
//! when an entry is applied.
//!
//! No step here is about a particular mistake. One server at a time has by far the slowest disk, so whatever counts too
//! early counts while that server is still saving. Its saves last about a heartbeat interval, so a second request reaches
//! it during a save in any design that has heartbeats.

use std::cmp::Reverse;
use std::sync::Arc;

use labrpc::NetEventKind;
use labrt::rand::{Stream, stream};
use labrt::time::{self, Duration};
use labrt::{sim, thread};
use labtester::choices::ScenarioFault;
use labtester::coverage::Coverage;
use labtester::task::poll;
use labtester::text::span;
use labtester::{Cluster, Purpose, marks};
use labworld::token::Token;
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{LogIndex, ServerId};
use rand::RngExt as _;

use super::{AppliedEntry, Outage, try_majority, try_votes_after};

/// The longest save on the slowest disk. The shortest takes half as long.
const SLOWEST_SAVE: Duration = Duration::from_millis(160);

/// The longest save on the other disks.
const SLOW_SAVE: Duration = Duration::from_millis(10);

/// How long to wait for a leader. Slowness is no failure, so the check is then skipped.
const PATIENCE: Duration = Duration::from_secs(4);

/// The longest period of slow saves. A correct server may get more work than it can do, and answer nothing until then.
const LONGEST_PERIOD: Duration = Duration::from_secs(6);

/// How long a leader gets commands, and the longest pause between two of them.
const LOAD: Duration = Duration::from_millis(450);
const COMMAND_GAP: Duration = Duration::from_millis(60);

/// How often the disks are examined for an entry that they have lost again.
const STEP: Duration = Duration::from_millis(5);

/// The most probes for one period of load. Without a limit, a solution that stores commands in an unrecognizable form would
/// be probed at every save.
const PROBES: usize = 2;

/// A period in which every save of every server is slow. It checks only safety, and no deadline applies.
pub struct SlowDisks<'a> {
    cluster: &'a Cluster,
    saves: Arc<Mutex<Saves>>,
}

#[derive(Default)]
struct Saves {
    slowest: Slowest,
    /// The servers that have begun a save since `slowest` was set, in that order.
    savers: Vec<ServerId>,
    /// The saves in progress, each with the time when it began.
    unfinished: Vec<(ServerId, Duration)>,
}

#[derive(Default, Clone, Copy, PartialEq)]
enum Slowest {
    #[default]
    None,
    Server(ServerId),
    /// The server that begins to save after this many others.
    Saver(usize),
}

impl Saves {
    /// Begins a save, and returns how long it takes. `fraction` is a random number below 1.
    fn begin(&mut self, server: ServerId, fraction: f64) -> Duration {
        if !self.savers.contains(&server) {
            if self.slowest == Slowest::Saver(self.savers.len()) {
                self.slowest = Slowest::Server(server);
            }
            self.savers.push(server);
        }
        self.unfinished.push((server, sim::elapsed()));
        if self.slowest == Slowest::Server(server) {
            SLOWEST_SAVE.mul_f64(f64::midpoint(1.0, fraction))
        } else {
            SLOW_SAVE.mul_f64(fraction)
        }
    }

    fn outage(&self, cluster: &Cluster) -> Option<Outage> {
        Some(Outage { unfinished: self.unfinished.clone(), ..Outage::now(cluster)? })
    }
}

impl SlowDisks<'_> {
    /// Makes every save slow while `steps` runs, and then waits for the last slow save to end. Does nothing on the wall
    /// clock.
    ///
    /// `steps` must not crash a server, which could then forget a term that it has reported.
    pub fn during(cluster: &Cluster, steps: impl FnOnce(&SlowDisks<'_>)) {
        if !sim::active() {
            return;
        }
        let _relaxed = cluster.relax_deadlines();
        let what = format!("every save is slow, and takes up to {}", span(SLOWEST_SAVE));
        let token = Token::default();
        let slow = cluster.world().injects(ScenarioFault::HOLD_UP, &what).then(|| token.hold());
        let disks = SlowDisks { cluster, saves: Arc::default() };
        for server in cluster.servers() {
            disks.slow_down(server, stream(&format!("slow disks/{server}")), token.clone());
        }
        let earlier = disks.highest_applied();
        steps(&disks);
        if disks.highest_applied() == earlier {
            cluster.not_checked("saves on slow disks: no command was committed in time");
        }
        drop(slow);
        cluster.sleep(2 * SLOWEST_SAVE);
    }

    fn slow_down(&self, server: ServerId, lengths: Stream, is_slow: Token) {
        let (saves, end) = (Arc::clone(&self.saves), sim::elapsed() + LONGEST_PERIOD);
        self.cluster.persister(server).before_save(move |disk| {
            if is_slow.is_held() && sim::elapsed() < end {
                // Two saves may overlap, and must then be able to end in either order.
                let number = disk.saves() << 8 | saves.lock().unfinished.len() as u64;
                let length = saves.lock().begin(server, lengths.at(number).random());
                let save = (server, sim::elapsed());
                time::sleep(length);
                saves.lock().unfinished.retain(|other| *other != save);
            }
        });
    }

    fn highest_applied(&self) -> LogIndex {
        self.cluster.checker().ask(|history| history.applied.highest())
    }

    fn set_slowest(&self, slowest: Slowest) {
        let mut saves = self.saves.lock();
        saves.slowest = slowest;
        saves.savers.clear();
    }

    /// Waits for the servers of a bare `majority` to elect a leader, and returns it. Checks that no other server could have
    /// won its term, had all servers crashed when it first acted as leader.
    ///
    /// Those servers must have just restarted. The slowest is the one that begins to save after `savers_ahead` others:
    /// normally 0 is the candidate, and 1 is a voter.
    pub fn check_an_election(
        &self,
        majority: &[ServerId],
        savers_ahead: usize,
    ) -> Option<ServerId> {
        let cluster = self.cluster;
        self.set_slowest(Slowest::Saver(savers_ahead));

        // `get_state` may wait for the very save that is missing, so the messages date the election.
        let first_heartbeat = Arc::new(Mutex::new(None));
        let (seen, saves) = (Arc::downgrade(&first_heartbeat), Arc::clone(&self.saves));
        let watched = cluster.downgrade();
        cluster.observe_messages(move |event| {
            let (Some(seen), Some(cluster)) = (seen.upgrade(), watched.upgrade()) else { return };
            match (event.kind, cluster.purpose(event.method)) {
                (NetEventKind::RequestSent, Purpose::Append) => {
                    let outage = || (event.from.to_owned(), saves.lock().outage(&cluster));
                    seen.lock().get_or_insert_with(outage);
                }
                // That heartbeat may be of an earlier term than the leader that the tester notices next.
                (NetEventKind::RequestSent, Purpose::Vote) => *seen.lock() = None,
                _ => {}
            }
        });
        let mut elected = None;
        poll(PATIENCE, STEP, || {
            let leads = |&server| Some((server, cluster.look(server).filter(|state| state.1)?.0));
            elected = majority.iter().find_map(leads);
            elected.is_some()
        });
        let (leader, term) = elected?;
        if cluster.newest_term() > term {
            return Some(leader);
        }

        let heartbeat = first_heartbeat.lock().take();
        let outage = match heartbeat {
            Some((sender, outage)) if sender == cluster.name_of(leader) => outage,
            _ => self.saves.lock().outage(cluster),
        };
        let slowest = self.saves.lock().slowest;
        let slowest = if let Slowest::Server(server) = slowest { server } else { leader };
        // The first of them campaigns, and the one with the longest log is the likeliest to win.
        let mut restarted = cluster.all_but(majority);
        restarted.sort_by_key(|&server| Reverse(cluster.persister(server).raft_state_size()));
        restarted.push(slowest);
        try_votes_after(cluster, &Coverage::of(&[]), &restarted, outage);
        Some(leader)
    }

    /// Gives `leader` commands for a while, without waiting for them. Checks that a majority of the disks has each entry
    /// from the moment when it is first applied.
    pub fn check_commits(&self, leader: ServerId, slowest: ServerId) {
        let cluster = self.cluster;
        self.set_slowest(Slowest::Server(slowest));

        // `start` may wait for the disk, so another thread calls it.
        let (client, end) = (cluster.clone(), sim::elapsed() + LOAD);
        let mut rng = cluster.rng(&format!("slow disks/commands at {end:?}"));
        let client = thread::spawn(move || {
            while sim::elapsed() < end {
                client.start(leader, &client.command_of(16));
                time::sleep(COMMAND_GAP.mul_f64(rng.random()));
            }
        });

        let highest = || self.highest_applied();
        let saves = || cluster.servers().map(|id| cluster.persister(id).saves()).sum::<u64>();
        let (first, mut examined, mut probes) = (highest(), (highest(), saves()), 0);
        while sim::elapsed() < end + SLOWEST_SAVE && probes < PROBES {
            let is_new = cluster.applied_within(examined.0.next(), 1, STEP);
            let now = (highest(), saves());
            if std::mem::replace(&mut examined, now) != now && now.0 > first {
                probes += usize::from(self.examine(slowest, is_new));
            }
        }
        drop(client.join());
    }

    /// Probes the disks if a majority of them seems to lack the last applied entry. Returns `true` if it did.
    fn examine(&self, slowest: ServerId, is_new: bool) -> bool {
        let cluster = self.cluster;
        let Some(entry) = cluster.checker().ask(AppliedEntry::last) else { return false };
        let Some(outage) = self.saves.lock().outage(cluster) else { return false };
        let mut lacking: Vec<ServerId> = cluster.servers().collect();
        lacking.retain(|server| {
            let (state, snapshot) = &outage.disks[server.0];
            // No snapshot can include an entry that has only just been applied.
            !marks::contains(state, &entry.command) && (is_new || snapshot.is_empty())
        });
        // In an unrecognizable form, every disk seems to lack it. The likeliest to do so go first.
        lacking.sort_by_key(|&server| (cluster.is_connected(server), server != slowest));
        let is_suspect = cluster.is_majority(&lacking);
        if is_suspect {
            let (coverage, seed) = (Coverage::of(&[]), entry.id.index.0);
            try_majority(cluster, &coverage, &entry, &lacking, seed, Some(outage));
        }
        is_suspect
    }
}
