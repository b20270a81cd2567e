//! Runs clerk operations, enforces their deadlines, and records the results for the other checks.

use std::time::Duration;

use kvapi::{KvClerk, Version, Versioned};
use kvcheck::KvClient;
use labrpc::{Conditions, MessageKind};
use labrt::{sim, time};
use labworld::Begun;
use labworld::choices::Verb;
use labworld::client::PATIENCE;
use shardapi::{Config, GroupId, SHARDS, Shard};

use crate::explain;
use crate::journal::{Awaited, Sighting, Visit};
use crate::keys::ShardKeys;
use crate::service::{Sharded, wait_until};

/// An idle clerk that may still have an outdated configuration cached.
pub struct OldClerk {
    /// The clerk.
    pub clerk: KvClient,
    /// The configuration that was current during the clerk's last operation.
    pub config: Config,
}

/// A handle to one clerk's operations, which run in a separate task.
#[must_use = "the operations must end"]
pub struct Request {
    service: Sharded,
    task: Begun<()>,
    began: Duration,
}

impl Request {
    /// Returns `true` if all operations have ended.
    pub fn has_ended(&self) -> bool {
        self.task.has_ended()
    }

    /// Waits until the clerk calls a group, and then long enough for the operations to finish if nothing blocks them.
    /// Does not require them to finish.
    pub fn give_a_chance(&self) {
        let millis = if self.service.world.is_reliable() { 20 } else { 300 };
        let (began, client) = (self.began, self.task.client().name());
        let has_asked = || self.service.journal.lock().has_called_a_group(client, began);
        let has_asked = wait_until(Duration::from_secs(1), || self.has_ended() || has_asked());
        self.service.world.count_moment("a clerk calls a group during a move", has_asked);
        wait_until(Duration::from_millis(millis), || self.has_ended());
    }

    /// Checks that the operations finish, unless the clerk is waiting on a call that gets no reply. That exception is
    /// needed because the clerk may call an isolated leader, and such a leader need not reply. If the isolated leader
    /// does reply, the clerk must move on to another server.
    pub fn expect_end_or_silence(&self) {
        /// A clerk counts as stuck if it has received this many replies without finishing. The limit leaves room to ask
        /// each server of a group twice.
        const REPLIES: usize = 8;
        let (began, client) = (sim::elapsed(), self.task.client().name());
        if wait_until(PATIENCE, || self.has_ended()) {
            return;
        }
        let journal = self.service.journal.lock();
        let contacts = journal.contacts_since(client, began).iter();
        let replies = contacts
            .filter(|contact| contact.kind == MessageKind::Reply && contact.group.is_some());
        if replies.count() >= REPLIES {
            let failure = explain::stuck_clerk(&journal, client, PATIENCE, |group| {
                self.service.latest_leader(group)
            });
            drop(journal);
            self.service.world.fail(failure);
        }
    }

    /// Lets the clerk of a [stalled write](Sharded::begin_stalled_write) continue.
    pub fn resume(&self) {
        self.service.wire.resume(self.task.client().node());
    }

    /// Waits for the operations to finish. Each operation may take up to [`PATIENCE`], not counting any time that it
    /// spent before this call.
    pub fn expect_end(self) {
        let Sharded { world, journal, .. } = &self.service;
        let client = self.task.client().name();
        let _checking = world.check(&format!("the operations of {client}"));
        while !self.has_ended() {
            let done = self.task.operations();
            if !wait_until(PATIENCE, || self.has_ended() || self.task.operations() > done) {
                let failure = explain::stuck_clerk(&journal.lock(), client, PATIENCE, |group| {
                    self.service.latest_leader(group)
                });
                world.fail(failure);
            }
        }
    }
}

impl Sharded {
    /// Creates a clerk on a new node. The clerk's constructor may use the service, so the first configuration must
    /// already be stored, and the groups in that configuration should be up.
    pub fn new_clerk(&self) -> KvClient {
        // Each put uses a version learned from earlier operations, so shrinking must not remove any operation.
        let client = self.world.client().unshrinkable();
        let clerk = self.construct(&client, "Clerk::new", self.solution.clerk);
        self.history.wrap(client, clerk)
    }

    /// Creates a clerk and reads a key of `shard` with it, so that it can cache the current
    /// configuration. The shard must be available.
    pub fn old_clerk(&self, shard: Shard) -> OldClerk {
        let clerk = self.new_clerk();
        self.begin_read(&clerk, shard).expect_end();
        OldClerk { clerk, config: self.journal.lock().current().clone() }
    }

    /// Calls `action` in a task on the clerk's node.
    pub fn begin(
        &self,
        clerk: &KvClient,
        action: impl FnOnce(&Sharded, &KvClient) + Send + 'static,
    ) -> Request {
        let service = self.clone();
        let own = clerk.clone();
        Request {
            service: self.clone(),
            began: sim::elapsed(),
            task: clerk.client().begin(move || action(&service, &own)),
        }
    }

    /// Like [`begin`](Self::begin), but uses the tester's own clerk and waits for `action` to
    /// finish.
    pub fn run(&self, action: impl FnOnce(&Sharded, &KvClient) + Send + 'static) {
        let known = self.own_clerk.lock().clone();
        let clerk = known.unwrap_or_else(|| self.new_clerk());
        *self.own_clerk.lock() = Some(clerk.clone());
        self.begin(&clerk, action).expect_end();
    }

    /// Begins a get of the shard's most frequently written key.
    pub fn begin_read(&self, clerk: &KvClient, shard: Shard) -> Request {
        self.begin(clerk, move |service, clerk| {
            service.get(clerk, &service.keys.of(shard).hot);
        })
    }

    /// Begins a [`write`](Self::write).
    pub fn begin_write(&self, clerk: &KvClient, shard: Shard) -> Request {
        self.begin(clerk, move |service, clerk| service.write(clerk, shard))
    }

    /// Sets whether the network drops all replies from a group to a clerk.
    pub fn set_reply_loss(&self, group: GroupId, clerk: &KvClient, are_lost: bool) {
        let what =
            format!("the replies of {group} to {} are lost for a while", clerk.client().name());
        let are_lost = are_lost && self.world.injects(Verb::DeafenClient, &what);
        let conditions = are_lost.then(|| Conditions { reply_loss: 1.0, ..Conditions::reliable() });
        for server in Sharded::servers_of(group) {
            self.world.network().set_link_conditions(&server, clerk.client().name(), conditions);
        }
    }

    /// Begins a write on a new clerk, and stalls the write. The reply to the first attempt is lost, and the clerk is
    /// paused before it can notice the loss. The clerk stays paused until [`Request::resume`] is called. The shard must
    /// be available.
    pub fn begin_stalled_write(&self, shard: Shard) -> Request {
        let OldClerk { clerk, config } = self.old_clerk(shard);
        let owner = config.owner(shard);
        self.set_reply_loss(owner, &clerk, true);
        let what =
            format!("{} is paused after its next request, for a while", clerk.client().name());
        if self.world.injects(Verb::PauseClient, &what) {
            self.wire.pause_after_next_request(clerk.client().node());
        }
        let write = self.begin(&clerk, move |service, clerk| {
            // When the write sends its request, every task on the clerk's node is paused. The scenario's task enters
            // that node briefly, to spawn this task. Give the scenario's task time to leave, so that it is not paused
            // too.
            time::sleep(Duration::from_millis(1));
            service.write(clerk, shard);
        });
        write.give_a_chance();
        self.set_reply_loss(owner, &clerk, false);
        write
    }

    /// Writes a new value to the shard's most frequently written key, and then reads that key.
    pub fn write(&self, clerk: &KvClient, shard: Shard) {
        let key = &self.keys.of(shard).hot;
        let value = format!("{}@{}", clerk.client().name(), sim::elapsed().as_micros());
        let only_value = *self.keys.only_value.lock();
        self.put(clerk, key, only_value.unwrap_or(&value));
        self.get(clerk, key);
    }

    /// Creates an additional key in this shard. The key is read when the scenario ends.
    pub(crate) fn create(&self, clerk: &KvClient, shard: Shard) {
        let mut created = self.keys.created.lock();
        let mut keys = (0..).map(|n| format!("new{}.{n}", created.len()));
        let key = keys.find(|key| Shard::of(key) == shard).expect("there is no last key");
        created.push(key.clone());
        drop(created);
        self.put(clerk, &key, "");
    }

    /// Reads a key. Fails immediately if the version is older than one that an earlier operation
    /// saw, so that the failure is reported close to its cause. Other violations are found when the
    /// full history is checked.
    pub fn get(&self, clerk: &KvClient, key: &str) -> Option<Versioned> {
        let before = self.journal.lock().latest_sighting(key).cloned();
        let (entry, visit) = self.visit(clerk, key, false, || clerk.get(key));
        let version = entry.as_ref().map_or(Version::ABSENT, |entry| entry.version);
        let sighting = Sighting { version, is_put: false, visit };
        if let Some(before) = before.filter(|before| before.version > version) {
            let failure = explain::went_back(&self.journal.lock(), key, &before, &sighting);
            failure.raise();
        }
        self.expect_served_by_owner(key, &sighting.visit, entry.as_ref());
        self.journal.lock().add_sighting(key, sighting);
        entry
    }

    /// Writes a key, at the highest version that any client has seen.
    pub fn put(&self, clerk: &KvClient, key: &str, value: &str) {
        let version = self.journal.lock().version_of(key);
        self.put_at(clerk, key, value, version);
    }

    /// Like [`put`](Self::put), but also reads the key if its new version is still unknown after the put. The next put
    /// needs that version.
    pub(crate) fn overwrite(&self, clerk: &KvClient, key: &str, value: &str) {
        let version = self.journal.lock().version_of(key);
        self.put_at(clerk, key, value, version);
        if self.journal.lock().version_of(key) == version {
            self.get(clerk, key);
        }
    }

    fn put_at(&self, clerk: &KvClient, key: &str, value: &str, version: Version) {
        let (result, visit) = self.visit(clerk, key, true, || clerk.put(key, value, version));
        let repliers = self.expect_served_by_owner(key, &visit, None);
        self.witness_put(key, &visit, result);
        // Errors are validated later, when the full history is checked.
        if result.is_ok() {
            self.expect_committed(key, &visit, &repliers);
            let sighting = Sighting { version: version.next(), is_put: true, visit };
            self.journal.lock().add_sighting(key, sighting);
        }
    }

    fn visit<T>(
        &self,
        clerk: &KvClient,
        key: &str,
        is_put: bool,
        operation: impl FnOnce() -> T,
    ) -> (T, Visit) {
        let client = clerk.client().name().to_owned();
        let from = sim::elapsed();
        let awaited = Awaited { key: key.to_owned(), is_put, since: from };
        self.journal.lock().awaited.insert(client.clone(), awaited);
        let result = operation();
        (result, Visit { client, from, to: sim::elapsed() })
    }

    /// Writes the initial keys of every shard.
    pub(crate) fn fill(&self) {
        self.run(|service, clerk| {
            for shard in Shard::all() {
                let ShardKeys { hot, cold, cold_value, tracer, tracer_value, .. } =
                    service.keys.of(shard);
                service.put(clerk, tracer, tracer_value);
                service.put(clerk, hot, "first");
                // Write the `cold` key twice, so that it reaches version 2. A faulty shard move may recreate the key at
                // version 1. If the key were still at version 1, that bug would go unnoticed.
                for value in ["first", cold_value] {
                    service.overwrite(clerk, cold, value);
                }
            }
        });
    }

    /// Checks that a new clerk can read and write every shard, and that no data is lost. The clerk has to be new,
    /// because one with a cached configuration would not notice if a shard had stayed with its old owner.
    pub fn verify(&self) {
        let clerk = self.new_clerk();
        self.begin(&clerk, |service, clerk| service.use_shards(clerk, Shard::all())).expect_end();
    }

    /// Like [`verify`](Self::verify), but only for the given shards, and with the tester's own
    /// clerk.
    pub fn verify_shards(&self, shards: Vec<Shard>) {
        self.run(|service, clerk| service.use_shards(clerk, shards));
    }

    fn use_shards(&self, clerk: &KvClient, shards: impl IntoIterator<Item = Shard>) {
        for shard in shards {
            self.get(clerk, &self.keys.of(shard).cold);
            self.write(clerk, shard);
        }
    }

    /// Reads absent keys, and issues puts with wrong versions. The results are validated when the
    /// history is checked.
    pub fn try_wrong_versions(&self) {
        self.run(|service, clerk| {
            for shard in Shard::all() {
                let absent = &service.keys.of(shard).spare;
                service.put_at(clerk, absent, "lost", Version(1));
                service.get(clerk, absent);
                service.put_at(clerk, &service.keys.of(shard).cold, "stale", Version(1));
            }
        });
    }

    /// Reads the keys that [`verify`](Self::verify) skips. These are the keys created during the run, and each shard's
    /// `tracer` key, which is written at the start and not read until the end.
    pub(crate) fn read_the_rest(&self) {
        self.run(|service, clerk| {
            let created = service.keys.created.lock().clone();
            for key in &created {
                service.get(clerk, key);
            }
            for shard in Shard::all() {
                service.get(clerk, &service.keys.of(shard).tracer);
            }
        });
    }

    /// Stops `group`, which must be in the current configuration, and checks that only its shards become unavailable.
    /// Then restarts the group, and checks that the gets that were waiting on those shards finish.
    pub fn outage(&self, group: GroupId) {
        let config = self.query();
        let readers: Vec<_> =
            config.shards_of(group).map(|shard| (shard, self.new_clerk())).collect();
        self.stop(group);
        let mut waiting = Vec::with_capacity(SHARDS);
        for (shard, reader) in &readers {
            waiting.push((*shard, self.begin_read(reader, *shard)));
        }
        self.verify_shards(Shard::all().filter(|&shard| config.owner(shard) != group).collect());

        self.world.sleep(Duration::from_secs(2));
        for (shard, get) in &waiting {
            if get.has_ended() {
                let client = get.task.client().name();
                let failure = explain::answered_in_outage(&self.journal.lock(), client, *shard);
                self.world.fail_given_the_faults(failure);
            }
        }

        self.restart(group);
        for (_, get) in waiting {
            get.expect_end();
        }
    }
}
