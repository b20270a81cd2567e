//! Forces and inspects snapshots, mainly to check that a group deletes the shards that it gives
//! away.

use std::time::Duration;

use labdisk::harness::Disk as _;
use labrt::sim;
use labtester::kv::Incarnations;
use labworld::ServerId;
use labworld::task::poll;
use shardapi::{GroupId, Shard};

use crate::explain;
use crate::keys::random_text;
use crate::service::Sharded;

/// To force a snapshot, the tester writes values of `max_raft_state / WRITES_PER_LIMIT` bytes each.
const WRITES_PER_LIMIT: usize = 2;

/// The maximum amount of data to write when forcing one snapshot, as a multiple of `max_raft_state`. Part 4D allows the
/// log to grow to eight times `max_raft_state`.
const MOST_LIMITS: usize = 10;

/// How long to wait for idle servers to take a snapshot. A solution may check its log size only
/// periodically, and part 4D allows a second for that.
const IDLE: Duration = Duration::from_secs(2);

/// How many times the tester searches a group's snapshots for a moved shard before failing the run. The attempts are a
/// second apart, because a controller may delete shards in a background task.
const ATTEMPTS: usize = 3;

/// Replaces `ATTEMPTS` if only some servers in the group still have the moved shard. Those servers may be lagging
/// followers, so they get more time.
const ATTEMPTS_FOR_SOME: usize = 8;

/// The longest wait for a reconnected follower to catch up. Its return may cause an election first.
const TO_CATCH_UP: Duration = Duration::from_secs(2);

impl Sharded {
    /// Writes to a group until each of its connected servers has saved a new snapshot, and returns `true` if they all
    /// did. The group must be up, and must have a shard that is not moving.
    ///
    /// Returns `false` without trying if the group owns no shard, or if snapshots are disabled.
    pub fn force_snapshot(&self, group: GroupId) -> bool {
        let Some(limit) = self.setting.max_raft_state else { return false };
        let shard = {
            let journal = self.journal.lock();
            journal.current().shards_of(group).min_by_key(|&shard| journal.is_moving(shard))
        };
        let Some(shard) = shard else { return false };
        let cluster = self.group(group);
        let servers = cluster.reachable();
        let counts = || -> Vec<u64> {
            servers.iter().map(|server| cluster.persister(*server).snapshots()).collect()
        };
        let before = counts();
        let have_saved = || counts().iter().zip(&before).all(|(now, before)| now > before);

        let mut rng = self.world.rng(&format!("ballast at {:?}", sim::elapsed()));
        for _ in 0..WRITES_PER_LIMIT * MOST_LIMITS {
            let ballast = random_text(&mut rng, limit / WRITES_PER_LIMIT);
            self.run(move |service, clerk| {
                let key = &service.keys.of(shard).hot;
                service.put(clerk, key, &ballast);
                service.get(clerk, key);
            });
            if have_saved() {
                return true;
            }
        }
        poll(IDLE, IDLE / 20, have_saved);
        have_saved()
    }

    /// Runs `scenario` while one follower in each of `groups` is disconnected. `scenario` must complete every
    /// configuration change that it starts.
    ///
    /// Afterwards, each follower is reconnected and catches up, from a snapshot if snapshots are enabled. The tester
    /// then tries to make that follower the leader, because only a leader reveals its state to clients.
    pub fn without_followers(&self, groups: &[GroupId], scenario: impl FnOnce()) {
        let mut away = Vec::new();
        for &group in groups {
            self.disconnect_follower(group);
            let cluster = self.group(group);
            away.extend(
                cluster
                    .servers()
                    .find(|server| !cluster.is_connected(*server))
                    .map(|server| (group, server)),
            );
        }
        scenario();
        for &group in groups {
            self.force_snapshot(group);
            self.heal(group);
        }
        for (group, follower) in away {
            let cluster = self.group(group);
            let is_level = || {
                let checker = cluster.checker();
                checker.ask(|history| {
                    history.applied.progress(follower) >= Some(history.applied.highest())
                })
            };
            poll(TO_CATCH_UP, IDLE / 100, is_level);
            let leads = self.depose_in_favour_of(group, follower);
            self.world.count_moment("a follower that missed a move leads", leads);
            self.leader_of(group);
        }
    }

    /// Finds the group that owns `shard`, and checks that it keeps taking snapshots. Call this only after all faults
    /// have ended.
    pub(crate) fn expect_compaction(&self, shard: Shard, incarnations: Incarnations) {
        let owner = self.journal.lock().current().owner(shard);
        self.group(owner).expect_compaction(incarnations, &mut || {
            self.leader_of(owner);
            self.run(move |service, clerk| {
                service.overwrite(clerk, &service.keys.of(shard).hot, "");
            });
        });
    }

    /// Checks that every group in the current configuration has deleted the shards that it gave away. Call this only
    /// after all configuration changes are complete.
    ///
    /// The check searches new snapshots for marker values that the tester wrote to the shards. If the snapshot encoding
    /// transforms those values, the check finds nothing and passes. It therefore never fails a correct server. The
    /// `delete_basic` test compares snapshot sizes instead.
    pub fn expect_moved_data_deleted(&self) {
        let config = self.query();
        for &group in config.groups.keys() {
            self.expect_deleted_at(group);
        }
    }

    fn expect_deleted_at(&self, group: GroupId) {
        let given_away: Vec<Shard> = {
            let journal = self.journal.lock();
            let has_owned = |shard| {
                journal.published.iter().any(|published| published.config.owner(shard) == group)
            };
            Shard::all()
                .filter(|&shard| has_owned(shard) && journal.current().owner(shard) != group)
                .collect()
        };
        if given_away.is_empty() {
            return;
        }
        for attempt in 1.. {
            if !self.force_snapshot(group) {
                return;
            }
            let kept = given_away.iter().map(|&shard| (shard, self.keepers(group, shard)));
            let kept = kept.filter(|(_, keepers)| !keepers.is_empty());
            let Some((shard, keepers)) = kept.max_by_key(|(_, keepers)| keepers.len()) else {
                return;
            };
            let is_everywhere = keepers.len() == self.group(group).len();
            if attempt >= if is_everywhere { ATTEMPTS } else { ATTEMPTS_FOR_SOME } {
                let key = &self.keys.of(shard).tracer;
                let some = (!is_everywhere).then_some(&*keepers);
                let failure = explain::not_deleted(&self.journal.lock(), group, key, some);
                self.world.fail(failure);
            }
            self.world.sleep(Duration::from_secs(1));
        }
    }

    /// Returns the names of the group's servers whose snapshots still hold the shard's data. This is detected by
    /// searching each snapshot for `tracer_value`, a marker that was written to the shard at the start.
    fn keepers(&self, group: GroupId, shard: Shard) -> Vec<String> {
        let (tracer, cluster) = (&self.keys.of(shard).tracer_value, self.group(group));
        let keeps = |server: &ServerId| {
            String::from_utf8_lossy(&cluster.persister(*server).read_snapshot()).contains(tracer)
        };
        cluster.servers().filter(keeps).map(|server| cluster.name_of(server).to_owned()).collect()
    }

    /// Makes a group take new snapshots, and returns the size of the smallest one, in bytes.
    pub fn snapshot_size(&self, group: GroupId) -> usize {
        // Force two snapshots, because the first may have been started before this call.
        for _ in 0..2 {
            if !self.force_snapshot(group) {
                self.world.fail(explain::no_snapshot(group, MOST_LIMITS));
            }
        }
        let disks = self.group(group).persisters();
        disks.iter().map(|disk| disk.snapshot_size()).min().expect("a group has servers")
    }

    /// Writes a random value of `length` bytes to a new key in every shard.
    pub fn add_large_values(&self, length: usize) {
        let mut rng = self.world.rng("large values");
        self.run(move |service, clerk| {
            for shard in Shard::all() {
                let key = &service.keys.of(shard).spare;
                service.put(clerk, key, &random_text(&mut rng, length));
                // A solution may store each client's last operation on a shard. Follow up with a
                // small write, so that the large value is not stored twice.
                service.write(clerk, shard);
            }
        });
    }
}
