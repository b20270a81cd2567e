//! Offers the choices of one run, and carries out those that are forced.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher as _};
use std::sync::Arc;

use labgob::Bytes;
use labrpc::{Decision, MessageKind, NetEvent, NetEventKind, Outgoing};
use labrt::channel::{self, Sender};
use labrt::collections::FixedHasher;
use labrt::sim;
use labrt::time::{self, Duration};
use labtester::cluster::{Cluster, WeakCluster};
use labtester::forced::{Choice, LATE, Point, Trigger};
use labtester::inspect::Observation;
use labtester::nemesis::{self, server};
use labtester::service::Hooks;
use labtester::task;
use labtester::topic;
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, FollowerView, LogIndex, Persister, RaftView, RoleView, ServerId};

/// The cluster is quiet if nothing new has happened for this long.
const QUIET: Duration = Duration::from_millis(250);

/// How long to wait for quiet. Recovery is checked at the end of the story.
const PATIENCE: Duration = Duration::from_secs(8);

/// A deaf server that has not campaigned receives requests again after this time.
const DEAF: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub(super) struct Explorer {
    cluster: WeakCluster,
    now: Arc<Mutex<Now>>,
    /// The servers that have crashed, and whether each restarts immediately.
    crashed: Sender<(ServerId, Choice)>,
}

/// The current state of the run. Its lock is held only briefly, and never while a task waits.
#[derive(Default)]
struct Now {
    over: bool,
    points: u32,
    /// When something new last happened.
    news: Duration,
    /// The last message of each kind on each link, as a hash.
    last: BTreeMap<(ServerId, ServerId, MessageKind, &'static str), u64>,
    /// New requests on each link to which no reply has been sent yet.
    unanswered: BTreeSet<(ServerId, ServerId, &'static str)>,
    /// The hash of the message that is being sent, if it is new.
    leaving: Option<u64>,
    /// The hashes of new messages in flight, by the numbers of their calls.
    flying: BTreeMap<u64, u64>,
    down: Option<ServerId>,
    /// The number of commands that the story has given.
    given: u32,
    servers: Vec<Server>,
}

#[derive(Clone, Default)]
struct Server {
    /// A hash of its disk.
    disk: u64,
    /// How many times its disk has changed.
    changes: u64,
    /// Since when it has been deaf, if it is.
    deaf: Option<Duration>,
    /// A hash of its last view.
    shown: u64,
    /// The last entry that it has applied since its start.
    applied: EntryId,
    leads: bool,
}

impl Explorer {
    /// Creates an explorer, which offers choices from now on.
    pub(super) fn begin(cluster: &Cluster) -> Explorer {
        let (crashed, next) = channel::unbounded();
        let now = Now { servers: vec![Server::default(); cluster.len()], ..Now::default() };
        let explorer =
            Explorer { cluster: cluster.downgrade(), now: Arc::new(Mutex::new(now)), crashed };
        let (acting, on) = (explorer.clone(), cluster.clone());
        task::start("search", move || {
            for (victim, choice) in next {
                acting.follow_up(&on, victim, choice);
            }
        });
        let judge = explorer.clone();
        cluster.network().intercept(move |message| judge.sends(message));
        let watcher = explorer.clone();
        cluster.network().observe(move |event| watcher.sees(event));
        for server in cluster.servers() {
            let saver = explorer.clone();
            cluster.persister(server).on_save(move |disk| saver.saves(server, disk));
        }
        cluster.set_hooks(Box::new(explorer.clone()));
        explorer
    }

    /// Stops offering choices, and lets all servers receive again.
    pub(super) fn end(&self) {
        let mut now = self.now.lock();
        now.over = true;
        now.servers.iter_mut().for_each(|server| server.deaf = None);
    }

    pub(super) fn gives(&self) {
        self.now.lock().given += 1;
    }

    /// Waits, at most [`PATIENCE`], until there is a leader and nothing new happens.
    pub(super) fn quiet(&self, cluster: &Cluster) {
        const LOOK: Duration = Duration::from_millis(50);
        let deadline = sim::elapsed() + PATIENCE;
        while sim::elapsed() < deadline {
            time::sleep(LOOK);
            let is_quiet = {
                let now = self.now.lock();
                now.news + QUIET <= sim::elapsed()
                    && now.servers.iter().all(|server| server.deaf.is_none())
            };
            if is_quiet && cluster.leader_now().is_some() {
                return;
            }
        }
    }

    pub(super) fn bring_back(&self, cluster: &Cluster) {
        let down = self.now.lock().down.take();
        if let Some(server) = down {
            cluster.revive(server);
            cluster.connect(server);
        }
    }

    /// Restarts a server that has crashed, or leaves it down and restarts the one that was down before.
    fn follow_up(&self, cluster: &Cluster, victim: ServerId, choice: Choice) {
        if choice == Choice::Restart {
            cluster.revive(victim);
            cluster.connect(victim);
            return;
        }
        cluster.crash(victim);
        self.bring_back(cluster);
        self.now.lock().down = Some(victim);
    }

    /// Decides what happens to a message that is about to leave. Offers a choice if the message is new.
    fn sends(&self, message: &Outgoing<'_>) -> Decision {
        let Outgoing { kind, method, bytes, .. } = *message;
        let (Some(from), Some(to)) = (server(message.from), server(message.to)) else {
            return Decision::Default;
        };
        let hash = hash_of(bytes);
        let campaigns = kind == MessageKind::Request && method == "Raft.RequestVote";
        let (news, is_deaf) = {
            let mut now = self.now.lock();
            now.leaving = None;
            if now.over {
                return Decision::Default;
            }
            if campaigns {
                now.servers[from.0].deaf = None;
            }
            let at = sim::elapsed();
            now.servers[to.0].deaf.take_if(|since| *since + DEAF < at);
            let differs = now.last.insert((from, to, kind, method), hash) != Some(hash);
            let news = match kind {
                MessageKind::Request => {
                    if differs {
                        now.unanswered.insert((from, to, method));
                    }
                    differs
                }
                MessageKind::Reply => now.unanswered.remove(&(to, from, method)) || differs,
            };
            let is_deaf = kind == MessageKind::Request && now.servers[to.0].deaf.is_some();
            (news && now.down != Some(to), is_deaf)
        };
        if is_deaf {
            return Decision::Lost;
        }
        if !news {
            return Decision::Default;
        }
        let chosen = self.offer(Trigger::Message { kind, method, from, to });
        let mut now = self.now.lock();
        now.leaving = Some(hash);
        match chosen {
            Some(Choice::Lose) => Decision::Lost,
            Some(Choice::Delay) => Decision::Late(LATE),
            Some(Choice::Deafen) => {
                now.servers[to.0].deaf = Some(sim::elapsed());
                Decision::Lost
            }
            _ => Decision::Default,
        }
    }

    /// Keeps track of new messages in flight, and offers a choice when a new reply has arrived.
    fn sees(&self, event: &NetEvent<'_>) {
        let was_new = {
            let mut now = self.now.lock();
            match event.kind {
                NetEventKind::RequestDuplicated
                | NetEventKind::RequestLate
                | NetEventKind::ReplyLate => return,
                NetEventKind::RequestSent | NetEventKind::ReplySent => {
                    if let Some(hash) = now.leaving.take() {
                        now.flying.insert(event.call, hash);
                    }
                    return;
                }
                _ => now.flying.remove(&event.call).is_some(),
            }
        };
        if event.kind == NetEventKind::ReplyDelivered
            && was_new
            && let (Some(caller), Some(replier)) = (server(event.from), server(event.to))
        {
            let what = Trigger::Answered { server: replier, caller, method: event.method };
            if let Some(choice) = self.offer(what) {
                self.crash_now(replier, choice);
            }
        }
    }

    /// Offers a choice if a server has changed its disk. Runs in the task that saves.
    fn saves(&self, server: ServerId, disk: &Persister) {
        let hash = hash_of(&disk.read_raft_state()) ^ hash_of(&disk.read_snapshot()).rotate_left(1);
        let times = {
            let server = &mut self.now.lock().servers[server.0];
            if server.disk == hash {
                return;
            }
            server.disk = hash;
            server.changes += 1;
            server.changes
        };
        if let Some(choice) = self.offer(Trigger::Saved { server, times }) {
            self.crash_here(server, choice);
        }
    }

    /// Offers the choices at this point, and returns the forced one, if any.
    fn offer(&self, what: Trigger) -> Option<Choice> {
        let cluster = self.cluster.upgrade()?;
        let views = cluster.servers().map(|server| cluster.observe(server)).collect::<Vec<_>>();
        let mut now = self.now.lock();
        if now.over {
            return None;
        }
        for (server, seen) in now.servers.iter_mut().zip(views) {
            let Some(Observation { state, view, .. }) = seen else { continue };
            server.leads = state.1;
            server.shown = hash_of(&(state, view.as_ref().map(contents)));
        }
        let at = sim::elapsed();
        now.points += 1;
        now.news = at;
        let to_leader = matches!(what, Trigger::Message { to, .. } if now.servers[to.0].leads);
        let choices = what.choices(to_leader);
        let chosen = cluster.choices().forced(now.points).filter(|choice| choices.contains(choice));
        let state = now.state(what);
        drop(now);
        let point = Point { at, what, choices, chosen, state };
        if chosen.is_some() {
            tracing::info!(target: topic::FAULT, "{point}");
        }
        cluster.choices().met(point);
        chosen
    }

    /// Crashes the server that the running task belongs to, at this line.
    fn crash_here(&self, victim: ServerId, choice: Choice) {
        self.forget(victim);
        let crashed = self.crashed.clone();
        nemesis::crash_here(move |_| {
            let _ = crashed.send((victim, choice));
        });
    }

    /// Crashes a server at this instant, whichever task is running.
    fn crash_now(&self, victim: ServerId, choice: Choice) {
        let Some(cluster) = self.cluster.upgrade() else { return };
        let explorer = self.clone();
        cluster.crash_now(victim, move |_| {
            explorer.forget(victim);
            let _ = explorer.crashed.send((victim, choice));
        });
    }

    fn forget(&self, victim: ServerId) {
        let server = &mut self.now.lock().servers[victim.0];
        *server = Server { disk: server.disk, changes: server.changes, ..Server::default() };
    }
}

impl Hooks for Explorer {
    fn on_apply(&self, server: ServerId, id: EntryId, _command: &Bytes) {
        self.now.lock().servers[server.0].applied = id;
        if let Some(choice) = self.offer(Trigger::Applied { server, id }) {
            self.crash_here(server, choice);
        }
    }

    fn takes_snapshot_at(&self, _server: ServerId, _index: LogIndex) -> bool {
        false
    }
}

impl Now {
    /// Returns a hash of everything that can be observed of the cluster, and of the event at which a choice
    /// is offered.
    fn state(&self, what: Trigger) -> u64 {
        let of_server =
            |server: &Server| (server.disk, server.shown, server.applied, server.deaf.is_some());
        let servers: Vec<_> = self.servers.iter().map(of_server).collect();
        let mut flying: Vec<u64> = self.flying.values().copied().collect();
        flying.sort_unstable();
        let (what, content) = match what {
            Trigger::Message { kind, method, from, to } => {
                (what, self.last.get(&(from, to, kind, method)))
            }
            Trigger::Saved { server, .. } => (Trigger::Saved { server, times: 0 }, None),
            Trigger::Answered { .. } | Trigger::Applied { .. } => (what, None),
        };
        hash_of(&(servers, flying, self.down, self.given, what, content))
    }
}

fn contents(view: &RaftView) -> impl Hash {
    let role = match view.role {
        RoleView::Follower { leader } => (0, leader),
        RoleView::Candidate => (1, None),
        RoleView::Leader => (2, None),
    };
    let follower = |f: &FollowerView| (f.server, f.next_index, f.match_index);
    let followers: Vec<_> = view.followers.iter().map(follower).collect();
    let log = (view.last_included, &view.entries, view.commit_index, view.last_applied);
    (role, view.voted_for, log, followers)
}

fn hash_of(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = FixedHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}
