//! Starts the service under test (the configuration store and the groups), and injects faults into
//! its servers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kvapi::KvClerk;
use kvcheck::KvClient;
use labrpc::{Conditions, Service};
use labrt::{sim, time};
use labtester::Cluster;
use labtester::cluster::{Boot, BootService, ServiceKind, Setup};
use labworld::{Client, Env, Running, ServerId, World};
use parking_lot::Mutex;
use shardapi::{Config, GroupId};

use crate::charge::Controllers;
use crate::journal::{Event, EventKind, Journal};
use crate::keys::Keys;
use crate::race::Holds;
use crate::solution::Solution;
use crate::wire::Wire;
use crate::{explain, picture};

/// The unreliable network used by the tests that have no MIT counterpart. As in the Go tests, one
/// message in ten is lost, and requests take up to 26 ms. In addition, one request in fifty arrives
/// up to 5 s late.
///
/// The network does not duplicate messages, so a clerk can be sure that a rejected request had no effect. Old
/// controller requests are replayed by the tester rather than the network: see [`Sharded::resend_old_requests`].
pub const UNRELIABLE: Conditions = Conditions::unreliable().with_late_requests(0.02);

/// The number of servers in a group, and in the replicated store.
const SERVERS: usize = 3;

/// The name of the group that stores the configurations.
pub(crate) const STORE: &str = "store";

/// The network, store and snapshot settings for a run.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Setting {
    /// `true` if the network is [`UNRELIABLE`].
    pub loses_messages: bool,
    /// The service that stores the configurations.
    pub store: Store,
    /// `true` if half of the controllers' puts to the store return `Maybe`, whether or not they took effect.
    pub doubtful_puts: bool,
    /// The size limit for each server's Raft state in bytes, or `None` to disable snapshots.
    pub max_raft_state: Option<usize>,
}

impl Setting {
    /// A reliable network, the single-server store, and a snapshot after every few dozen operations.
    pub const RELIABLE: Setting = Setting {
        loses_messages: false,
        store: Store::Single,
        doubtful_puts: false,
        max_raft_state: Some(1000),
    };

    /// Like [`RELIABLE`](Self::RELIABLE), but on the [`UNRELIABLE`] network.
    pub const UNRELIABLE: Setting = Setting { loses_messages: true, ..Setting::RELIABLE };
}

/// The service that stores the configurations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Store {
    /// A single key/value server from Lab 2, which never crashes.
    Single,
    /// Three replicated key/value servers from part 4D.
    Replicated,
}

/// The sharded service under test: its configuration store, groups, controllers and clients. Clones
/// are handles to the same service.
///
/// A typical scenario calls [`start`](Self::start), changes the configuration with methods such as
/// [`join`](Self::join) and [`leave`](Self::leave), and ends with [`finish`](Self::finish).
///
/// Each blocking method enforces its own deadline, and must be called only when the groups that it
/// needs are up.
#[derive(Clone)]
pub struct Sharded {
    pub(crate) world: World,
    pub(crate) solution: &'static Solution,
    pub(crate) setting: Setting,
    pub(crate) journal: Arc<Mutex<Journal>>,
    pub(crate) wire: Arc<Wire>,
    pub(crate) history: kvcheck::Clients,
    pub(crate) keys: Arc<Keys>,
    pub(crate) controllers: Arc<Controllers>,
    pub(crate) holds: Arc<Holds>,
    /// The clerk that the tester uses for its routine reads and writes, or `None` until it is first needed.
    pub(crate) own_clerk: Arc<Mutex<Option<KvClient>>>,
    /// The node that replays old controller requests.
    pub(crate) echo: Client,
    groups: Arc<Mutex<Groups>>,
    /// The servers of the configuration store, or `None` if the run uses the single-server store.
    replicated_store: Option<Cluster>,
}

#[derive(Default)]
struct Groups {
    started: BTreeMap<GroupId, Cluster>,
    stopped: BTreeSet<GroupId>,
}

struct SingleStore(Service);

impl Running for SingleStore {
    fn service(&self) -> Service {
        self.0.clone()
    }
}

impl Sharded {
    /// Starts the store and the first group, stores the first configuration, and writes a few keys in every shard.
    pub fn start(world: &World, solution: &'static Solution, setting: Setting) -> Sharded {
        let service = Sharded::without_keys(world, solution, setting);
        service.fill();
        service
    }

    /// Like [`start`](Self::start), but only as strict as MIT's tests: it uses the single-server
    /// store and the given network, and accepts `Maybe` for any put whose version does not match.
    pub fn start_as_mit(
        world: &World,
        solution: &'static Solution,
        network: Conditions,
        max_raft_state: Option<usize>,
    ) -> Sharded {
        world.begin_with(network);
        let setting = Setting { max_raft_state, ..Setting::RELIABLE };
        let service = Sharded::start(world, solution, setting);
        service.history.accept_any_maybe();
        service
    }

    /// Like [`start`](Self::start), but all shards are empty.
    pub(crate) fn without_keys(
        world: &World,
        solution: &'static Solution,
        setting: Setting,
    ) -> Sharded {
        let service = Sharded::without_groups(world, solution, setting);
        service.start_group(GroupId::FIRST);
        service.init_config(&Config::first(Sharded::servers_of(GroupId::FIRST)));
        service
    }

    /// Starts only the configuration store, which is empty.
    pub fn without_groups(world: &World, solution: &'static Solution, setting: Setting) -> Sharded {
        // Suspend the deadlines that `World` sets for client operations. Whether an operation can finish depends on the
        // state of its shard, which `World` does not know. The methods of `Sharded` enforce their own deadlines.
        world.disturb();
        world.tolerate_flaws();
        if setting.loses_messages {
            world.begin_with(UNRELIABLE);
        }

        let replicated_store = match setting.store {
            Store::Single => {
                let boot =
                    |_: Env| Arc::new(SingleStore((solution.single_store)())) as Arc<dyn Running>;
                world.start_group(STORE, 1, boot);
                None
            }
            Store::Replicated => {
                // Configurations are large, so the store gets its own Raft state limit.
                let limit = setting.max_raft_state.map(|_| 4000);
                let boot = move |env| (solution.replicated_store)(env, limit);
                Some(start_cluster(world, STORE, solution, limit, Arc::new(boot)))
            }
        };

        let journal = Arc::new(Mutex::new(Journal::default()));
        let wire = Arc::new(Wire::new(Arc::clone(&journal), Arc::clone(world.choices())));
        let interceptor = Arc::clone(&wire);
        world.network().intercept(move |message| interceptor.intercept(message));

        let history = kvcheck::Clients::new(world);
        let for_reports = Arc::clone(&journal);
        history.amend_with(move |failure, history, mistake| {
            explain::violation(&for_reports.lock(), failure, history, mistake)
        });
        let for_picture = Arc::clone(&journal);
        let echo = world.client();
        let resender = echo.name().to_owned();
        world.record(move |run| picture::draw(&for_picture.lock(), &resender, run));
        let ended = world.clone();
        world.at_end(move || count_late_messages(&ended));

        Sharded {
            world: world.clone(),
            solution,
            setting,
            journal,
            wire,
            history,
            keys: Arc::new(Keys::new(world)),
            controllers: Arc::default(),
            holds: Arc::default(),
            own_clerk: Arc::default(),
            echo,
            groups: Arc::default(),
            replicated_store,
        }
    }

    /// Ends a scenario. Checks that no key was lost, and that the service does not depend on any single server. The
    /// full history is checked afterwards.
    ///
    /// Call this only when every configuration change is complete, and all groups in the configuration are up.
    pub fn finish(&self) {
        self.verify();
        self.read_the_rest();
        self.expect_no_indispensable_server();
    }

    /// Returns the names of a group's servers.
    pub fn servers_of(group: GroupId) -> Vec<String> {
        (0..SERVERS).map(|server| format!("{group}.S{server}")).collect()
    }

    /// Starts a new group, or restarts a stopped one. Does nothing if the group is already up.
    pub fn start_group(&self, group: GroupId) {
        if self.groups.lock().started.contains_key(&group) {
            if !self.is_up(group) {
                self.restart(group);
            }
            return;
        }
        let solution = self.solution;
        let limit = self.setting.max_raft_state;
        let boot = move |env| (solution.server)(env, group, limit);
        let cluster =
            start_cluster(&self.world, &group.to_string(), solution, limit, Arc::new(boot));
        self.groups.lock().started.insert(group, cluster);
    }

    /// Returns the servers of a group that has been started.
    pub fn group(&self, group: GroupId) -> Cluster {
        self.groups.lock().started[&group].clone()
    }

    /// Returns `true` if a group has been started, and is not stopped.
    pub fn is_up(&self, group: GroupId) -> bool {
        let groups = self.groups.lock();
        groups.started.contains_key(&group) && !groups.stopped.contains(&group)
    }

    /// Crashes all servers of a group.
    pub fn stop(&self, group: GroupId) {
        self.groups.lock().stopped.insert(group);

        let cluster = self.group(group);
        for server in cluster.servers() {
            cluster.crash(server);
        }
    }

    /// Restarts all servers of a group from their disks. Servers that are still running are crashed first.
    pub fn restart(&self, group: GroupId) {
        self.groups.lock().stopped.remove(&group);
        self.note(EventKind::Restarted, group);
        let cluster = self.group(group);
        if cluster.persisters().iter().all(|disk| disk.snapshot_size() > 0) {
            self.journal.lock().restored.insert(group);
        }
        restart_all(&cluster);
    }

    /// Crashes a group's leader without restarting it, and returns its ID.
    pub fn crash_leader(&self, group: GroupId) -> ServerId {
        let leader = self.leader_of(group);
        self.note(EventKind::LeaderLost, group);
        self.group(group).crash(leader);
        leader
    }

    /// Cuts a group's leader off from its followers until [`heal`](Self::heal) is called, and returns its ID. Clients
    /// can still reach it.
    pub fn isolate_leader(&self, group: GroupId) -> ServerId {
        let leader = self.leader_of(group);
        self.note(EventKind::LeaderLost, group);
        self.group(group).split_off(&[leader]);
        leader
    }

    /// Cuts a follower of a group off from all servers and clients, until [`heal`](Self::heal).
    pub fn disconnect_follower(&self, group: GroupId) {
        let cluster = self.group(group);
        self.leader_of(group);
        // Pick a server that knows it is not the leader. A deposed leader may still have blocked calls. If that server
        // were disconnected, the calls could stay blocked until the server learns of the new leader.
        let follows = |server: &ServerId| cluster.look(*server).is_some_and(|(_, leads)| !leads);
        if let Some(follower) = cluster.servers().find(follows) {
            cluster.disconnect(follower);
        }
    }

    /// Tries to make `server` the leader of `group`, by dropping the other servers' requests for a while. Meanwhile,
    /// any calls that the old leader has accepted stay blocked. Returns whether `server` leads.
    pub(crate) fn depose_in_favour_of(&self, group: GroupId, server: ServerId) -> bool {
        let cluster = self.group(group);
        let _mute = cluster.lose_requests_of(&cluster.all_but(&[server]));
        let leads = wait_until(Duration::from_secs(2), || cluster.leads(server));
        self.world.measures().count("chosen-leaders", u64::from(leads));
        leads
    }

    /// Heals a group's partitions, and restarts and reconnects its servers.
    pub fn heal(&self, group: GroupId) {
        let cluster = self.group(group);
        cluster.heal();
        for server in cluster.servers() {
            if !cluster.is_up(server) {
                cluster.restart(server);
            }
            if !cluster.is_connected(server) {
                cluster.connect(server);
            }
        }
    }

    /// Waits up to 3 s for a group to have a leader other than `old`. A timeout does not fail the run.
    pub fn await_other_leader(&self, group: GroupId, old: ServerId) {
        let cluster = self.group(group);
        let has_other = || cluster.leader_now().is_some_and(|(_, leader)| leader != old);
        self.world.count_moment(
            "a group replaces its leader",
            wait_until(Duration::from_secs(3), has_other),
        );
    }

    /// Restarts all servers of the replicated store. Does nothing if the run uses the single-server store.
    pub fn restart_store(&self) {
        if let Some(store) = &self.replicated_store {
            restart_all(store);
        }
    }

    /// Returns a group's latest known leader. Calling this method takes no simulation step.
    pub(crate) fn latest_leader(&self, group: GroupId) -> Option<ServerId> {
        let cluster = self.groups.lock().started.get(&group)?.clone();
        cluster
            .checker()
            .ask(|history| history.elections.leaders().pop())
            .map(|(_, leader, _)| leader)
    }

    /// Waits until a group has a leader, and returns it.
    pub(crate) fn leader_of(&self, group: GroupId) -> ServerId {
        let cluster = self.group(group);
        wait_until(Duration::from_secs(5), || cluster.leader_now().is_some());
        cluster.leader_now().map_or_else(|| cluster.expect_one_leader(), |(_, leader)| leader)
    }

    /// Creates a clerk that talks to the configuration store. The clerk sends its requests from `client`'s node.
    pub(crate) fn store_clerk(&self, client: &Client) -> Arc<dyn KvClerk> {
        let end = |server| client.end(&format!("{STORE}.S{server}"));
        match self.setting.store {
            Store::Single => (self.solution.single_store_clerk)(end(0)),
            Store::Replicated => {
                (self.solution.replicated_store_clerk)((0..SERVERS).map(end).collect())
            }
        }
    }

    fn note(&self, kind: EventKind, group: GroupId) {
        self.journal.lock().events.push(Event { at: sim::elapsed(), kind, group });
    }
}

/// Adds the numbers of late requests and late replies to the run's measurements. The groups share one network, so their
/// clusters do not report these numbers themselves.
fn count_late_messages(world: &World) {
    let stats = world.network().stats();
    world.measures().count("late-requests", stats.late_requests);
    world.measures().count("late-replies", stats.late_replies);
}

fn start_cluster(
    world: &World,
    name: &str,
    solution: &Solution,
    max_raft_state: Option<usize>,
    boot: Arc<BootService>,
) -> Cluster {
    let setup = Setup {
        system: solution.raft,
        servers: SERVERS,
        conditions: Conditions::reliable(), // leaves the world's network conditions unchanged
        service: ServiceKind::Kv { max_raft_state },
    };
    labrunner::start_cluster(world, name, &setup, Boot::Service(boot))
}

/// Crashes all servers before restarting any, so that only persistent state survives.
fn restart_all(cluster: &Cluster) {
    for server in cluster.servers() {
        cluster.crash(server);
    }
    for server in cluster.servers() {
        cluster.reboot(server);
    }
}

/// Polls a condition for up to `limit`, and returns whether it holds. The polling interval grows
/// with the time waited.
pub(crate) fn wait_until(limit: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let began = sim::elapsed();
    while !holds() {
        let waited = sim::elapsed().saturating_sub(began);
        if waited >= limit {
            return false;
        }
        time::sleep((waited / 8).clamp(Duration::from_micros(500), Duration::from_millis(50)));
    }
    true
}
