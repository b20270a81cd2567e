//! Generates Lab 5 runs from a seed. Each run interrupts configuration changes at arbitrary points, and combines those
//! interruptions with all the other faults.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use labrt::node::Node;
use labrt::rand::Rng;
use labrt::sim::{self, PausePoint};
use labtester::kv::Incarnations;
use labworld::World;
use labworld::choices::Verb;
use parking_lot::Mutex;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use shardapi::{Config, GroupId, SHARDS, Shard};

use crate::clerks::OldClerk;
use crate::interrupted::Interrupted;
use crate::operator::Job;
use crate::service::{Setting, Sharded, Store};
use crate::solution::Solution;
use crate::wire::group_of;

/// The number of configuration changes that each run interrupts.
const CHANGES: usize = 5;

/// The number of keys that are added to a shard to make it large. This exceeds most limits that a solution might put on
/// the number of keys in one batch.
const MANY_KEYS: usize = 130;

/// The groups in a run. There are only three, so that shards often return to a previous owner.
const GROUPS: [GroupId; 3] = [GroupId(1), GroupId(2), GroupId(3)];

/// How long a group stays down while a controller recovers an interrupted change. Clerks wait during the outage, and
/// their waiting is expensive to simulate. Longer outages are therefore left to a scripted test.
const OUTAGE: Duration = Duration::from_secs(3);

/// The maximum time for which a task is paused at one pause point. It is long enough for a shard to move,
/// but too short for a call to time out.
const LONGEST_PAUSE: Duration = Duration::from_millis(40);

/// The probability of a pause after an unlock. It is low, so that the budget lasts until the end of a change.
const PAUSES: f64 = 0.25;

/// The same for a task of a controller, which takes far fewer steps.
const CONTROLLER_PAUSES: f64 = 0.5;

/// The same for a task that has just started or woken up, as every handler has.
const WAKEUP_PAUSES: f64 = 0.02;

/// The period over which pauses are budgeted. A server's tasks are paused for at most a tenth of each period, so that a
/// solution does not miss deadlines just because it locks often.
const PAUSE_PERIOD: Duration = Duration::from_secs(5);

/// The probability that a group joins before any key exists.
const EMPTY_SHARDS: f64 = 0.8;

/// The probability that all clerks write the same value, so that a put changes only the version.
const EQUAL_VALUES: f64 = 0.3;

// The following constants give the probability that a configuration change includes each hazard. One hazard can mask
// another, so each is left out of many changes.

/// The probability that a moving shard gets [`MANY_KEYS`] extra keys. It is low because each key takes a write.
const LARGE_SHARD: f64 = 0.12;
/// The probability that a write to a moving shard loses its reply, and is retried only after the move.
const STALLED_WRITE: f64 = 0.8;
/// The probability that the network delays many messages during a configuration change. The delays begin a few RPCs
/// before the controller is interrupted. This applies only to runs whose network is otherwise reliable.
const LATE_MESSAGES: f64 = 0.4;
/// The probability that a group's leader is isolated while the controller runs. That leader cannot commit the
/// controller's requests, and is replaced. This applies only to configuration changes without delayed messages.
const DOOMED_LEADER: f64 = 0.4;
/// The probability that a paused controller loses the reply to its last call.
const LOST_REPLY: f64 = 0.3;
/// The probability that a proposal also assigns a few shards to random groups. One group may then both send and receive
/// shards in the same change.
const ANY_OWNERS: f64 = 0.3;
/// The probability that a joining group replaces an existing one.
const REPLACEMENT: f64 = 0.6;
/// The probability that a controller in 5C is interrupted within its first three calls. Those calls decide which
/// proposal wins a configuration number.
const EARLY_INTERRUPTION: f64 = 0.4;
/// The probability that the faults target the moving shard's old owner rather than its new owner.
const SOURCE_IS_HIT: f64 = 0.6;
/// The probability that, while the change is paused, a clerk accesses shards that are not moving.
const OTHERS_ARE_USED: f64 = 0.3;
/// The probability that a follower misses the end of the change, and then becomes its group's leader. The group is the
/// same one that the change's other faults target.
const FOLLOWER_AWAY: f64 = 0.25;
/// The probability that a whole group is down when a new controller takes over. The group is the same one that the
/// change's other faults target. This applies only in part 5B, and never in a change that has `FOLLOWER_AWAY`.
const GROUP_AWAY: f64 = 0.15;

/// What happens to an interrupted controller in each part of the lab.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// The interrupted controller resumes and finishes its change (part 5A).
    Resumed,
    /// The interrupted controller is killed, and another one takes over (part 5B).
    Killed,
    /// Usually, a new controller takes over while the interrupted one stays paused. The interrupted controller resumes
    /// later, possibly after further configuration changes (part 5C).
    Superseded,
}

/// Runs one generated scenario, in which interrupted controllers are treated according to `fate`.
pub fn run(world: &World, solution: &'static Solution, fate: Fate) {
    let mut rng = world.rng("generated run");
    let network = if rng.random_bool(0.2) { Setting::UNRELIABLE } else { Setting::RELIABLE };
    let setting = Setting {
        store: if rng.random_bool(0.25) { Store::Replicated } else { Store::Single },
        doubtful_puts: rng.random(),
        max_raft_state: [None, Some(500), Some(1000), Some(4000)][rng.random_range(0..4)],
        ..network
    };
    let mut service = Sharded::without_keys(world, solution, setting);
    if fate != Fate::Resumed {
        service = service.with_recovery();
    }
    if rng.random_bool(EQUAL_VALUES) {
        *service.keys.only_value.lock() = ["", "equal"].choose(&mut rng).copied();
    }
    let mut scenario =
        Scenario { service, rng, fate, old_clerks: Vec::new(), superseded: Vec::new() };
    if scenario.rng.random_bool(EMPTY_SHARDS) {
        scenario.move_empty_shards();
    }
    scenario.service.fill();
    pause_tasks(&scenario.service);
    let writers = scenario.service.start_writers(SHARDS);

    for _ in 0..CHANGES {
        scenario.change();
        scenario.aftermath();
    }
    for job in scenario.superseded {
        job.expect_return();
    }
    writers.stop();
    scenario.service.expect_moved_data_deleted();
    scenario.service.finish();
    let incarnations =
        if scenario.rng.random_bool(0.3) { Incarnations::Short } else { Incarnations::Long };
    scenario.service.expect_compaction(Shard(scenario.rng.random_range(0..SHARDS)), incarnations);
}

/// Injects random pauses into the tasks of controllers and servers.
#[doc(hidden)]
pub fn pause_tasks(service: &Sharded) {
    let what =
        "from now on, the tasks of controllers and servers are held up at their pause points";
    if !service.world.injects(Verb::HoldUp, what) {
        return;
    }
    let (mut rng, journal) = (service.world.rng("pauses"), Arc::clone(&service.journal));
    let mut spent = BTreeMap::<_, Duration>::new();
    let length = Mutex::new(move |point: PausePoint| {
        let node = Node::current().name();
        let probability = match group_of(&node) {
            _ if point.site().is_wakeup => WAKEUP_PAUSES,
            Some(_) => PAUSES,
            None => CONTROLLER_PAUSES,
        };
        // Never pause clerks: a writer's put is timed to race with a shard being frozen, and a pause would spoil that
        // timing.
        if !rng.random_bool(probability) || journal.lock().awaited.contains_key(&*node) {
            return None;
        }
        let length = rng.random_range(Duration::ZERO..LONGEST_PAUSE);
        let period = sim::elapsed().as_secs() / PAUSE_PERIOD.as_secs();
        // Each task of a controller has its own budget. Otherwise, a task that polls would use up all of it.
        let task = group_of(&node).is_none().then_some(point.task);
        let spent = spent.entry((node, task, period)).or_default();
        *spent += length;
        (*spent <= PAUSE_PERIOD / 10).then_some(length)
    });
    sim::at_every_pause_point("shardkv/src", move |point| {
        let Some(length) = length.lock()(point) else { return };
        labrt::time::sleep(length);
    });
}

struct Scenario {
    service: Sharded,
    rng: Rng,
    fate: Fate,
    /// Idle clerks, which last saw various earlier configurations.
    old_clerks: Vec<OldClerk>,
    /// The unfinished jobs of controllers that were replaced while they were paused.
    superseded: Vec<Job>,
}

impl Scenario {
    /// Lets a group join while all shards are empty. Partway through the change, each moving shard gets its first put.
    fn move_empty_shards(&mut self) {
        let service = self.service.clone();
        service.start_group(GROUPS[1]);
        service.leader_of(GROUPS[1]);
        let (old, new) = (service.query(), service.with_joined(GROUPS[1]));
        let moves = old.moves_to(&new);
        let clerks: Vec<_> = moves.iter().map(|step| service.old_clerk(step.shard)).collect();

        // The first three calls record the change. Favour early pauses, since a solution may move all shards at once.
        let calls = if self.rng.random() { 4 } else { 3 * moves.len() };
        let mut change = Interrupted::at_call(&service, &new, 3 + self.rng.random_range(1..=calls));
        for (step, old) in moves.iter().zip(clerks) {
            change.let_wait(service.begin_write(&old.clerk, step.shard));
        }
        self.end(change, &old, None);
        for step in moves {
            service.begin_read(&service.new_clerk(), step.shard).expect_end();
        }
    }

    /// Performs one configuration change, and injects faults partway through.
    fn change(&mut self) {
        let old = self.service.query();
        let new = self.propose(&old);
        let moves = old.moves_to(&new);
        let step = *moves.choose(&mut self.rng).expect("every proposal moves a shard");
        for _ in 0..4 {
            self.old_clerks.push(self.service.old_clerk(step.shard));
        }

        if self.rng.random_bool(LARGE_SHARD) {
            self.service.run(move |service, clerk| {
                (0..MANY_KEYS).for_each(|_| service.create(clerk, step.shard));
            });
        }
        let stalled = self
            .rng
            .random_bool(STALLED_WRITE)
            .then(|| self.service.begin_stalled_write(step.shard));

        // Estimate how many calls the change takes: about three per shard, plus a few to read the configuration, record
        // the change, publish it and find leaders.
        let calls = 3 * moves.len() + 7;
        let is_early = self.fate == Fate::Superseded && self.rng.random_bool(EARLY_INTERRUPTION);
        let call = self.rng.random_range(1..=if is_early { 3 } else { calls });
        let victim = if self.rng.random_bool(SOURCE_IS_HIT) { step.from } else { step.to };
        let mut change = self.interrupt(&new, call, victim);
        self.strike(victim);

        let mut challengers = self.old_clerks.split_off(self.old_clerks.len() - 2);
        challengers.extend(self.take_clerk_that_expects(step.shard, step.to));
        change.challenge(step, challengers);
        self.service.heal(victim);
        if self.rng.random_bool(OTHERS_ARE_USED) {
            change.expect_others_served();
        }
        if self.fate == Fate::Superseded {
            self.exchange_sleepers();
        }
        if self.rng.random_bool(FOLLOWER_AWAY) {
            self.service.clone().without_followers(&[victim], || self.end(change, &old, None));
            self.service.expect_moved_data_deleted();
        } else {
            let away = self.rng.random_bool(GROUP_AWAY).then_some(victim);
            self.end(change, &old, away);
        }
        if let Some(write) = stalled {
            write.resume();
            write.expect_end();
        }
    }

    /// Starts a configuration change, and pauses the controller after RPC number `call`. Meanwhile, the group `victim`
    /// may get a new leader, and messages may be delayed.
    fn interrupt(&mut self, new: &Config, call: usize, victim: GroupId) -> Interrupted {
        let Scenario { service, rng, .. } = self;
        service.lose_replies_in_pauses(rng.random_bool(LOST_REPLY));
        Interrupted::at_call_after(service, new, call, |job| {
            if rng.random_bool(LATE_MESSAGES) && !service.setting.loses_messages {
                job.await_calls(call.saturating_sub(rng.random_range(1..8)));
                service.delay_messages(victim, rng);
                for group in GROUPS.into_iter().filter(|group| service.is_up(*group)) {
                    service.leader_of(group);
                }
            } else if rng.random_bool(DOOMED_LEADER) {
                service.await_other_leader(victim, service.isolate_leader(victim));
                service.heal(victim);
            }
        })
    }

    /// Resumes a random subset of the controllers that were paused during earlier configuration changes. Then it may
    /// start another controller, and pause that one inside `recover`.
    ///
    /// This is called while the current change is paused.
    fn exchange_sleepers(&mut self) {
        for sleeper in std::mem::take(&mut self.superseded) {
            if self.rng.random() {
                sleeper.expect_return();
            } else {
                self.superseded.push(sleeper);
            }
        }
        if self.rng.random_bool(0.8) {
            // Favour early pauses, because the first reads determine what `recover` does.
            let most = [1, 2, 12][self.rng.random_range(0..3)];
            let call = Some(self.rng.random_range(1..=most));
            let sleeper = self.service.begin_recovery(&self.service.new_controller(), call);
            sleeper.await_pause();
            self.superseded.push(sleeper);
        }
    }

    /// Returns a random configuration that follows `old` and moves at least one shard. If a group joins, this also
    /// starts the group's servers.
    fn propose(&mut self, old: &Config) -> Config {
        loop {
            let group = *GROUPS.choose(&mut self.rng).expect("there are groups");
            let mut new = if !old.groups.contains_key(&group) {
                self.service.start_group(group);
                let joined = self.service.with_joined(group);
                if self.rng.random_bool(REPLACEMENT) {
                    Config { num: joined.num, ..joined.leave(self.member_of(old)) }
                } else {
                    joined
                }
            } else if old.groups.len() > 1 && self.rng.random_bool(0.25) {
                self.service.with_left(group)
            } else {
                let shards = self.shards_for(group, old);
                self.service.with_moved(&shards, group)
            };
            if self.rng.random_bool(ANY_OWNERS) {
                for shard in Shard::all().sample(&mut self.rng, 4) {
                    new.owners[shard.0] = self.member_of(&new);
                }
            }
            if !old.moves_to(&new).is_empty() {
                return new;
            }
        }
    }

    fn member_of(&mut self, config: &Config) -> GroupId {
        *config.groups.keys().choose(&mut self.rng).expect("there is a group")
    }

    /// Picks up to three shards that `group` does not own, preferring those that it has owned
    /// before.
    fn shards_for(&mut self, group: GroupId, config: &Config) -> Vec<Shard> {
        let foreign = || Shard::all().filter(|&shard| config.owner(shard) != group);
        let count = self.rng.random_range(1..=3);
        let journal = self.service.journal.lock();
        let has_had = |&shard: &Shard| {
            journal.journeys(shard).iter().any(|journey| journey.step.from == group)
        };
        let returning = foreign().filter(has_had).sample(&mut self.rng, count);
        if returning.is_empty() { foreign().sample(&mut self.rng, count) } else { returning }
    }

    /// Injects a random fault, or sometimes none. Call [`Sharded::heal`] to end it.
    fn strike(&mut self, group: GroupId) {
        let service = &self.service;
        match self.rng.random_range(0..8) {
            0 | 1 => {
                service.restart(group);
                service.leader_of(group);
            }
            2 | 3 => service.await_other_leader(group, service.crash_leader(group)),
            4 => service.await_other_leader(group, service.isolate_leader(group)),
            5 => service.restart_store(),
            6 => self.resend(),
            _ => {}
        }
    }

    /// Finishes an interrupted configuration change. `self.fate` determines whether its controller is resumed, killed
    /// or superseded. If the controller is killed, the group `away` is down for part of its successor's recovery.
    fn end(&mut self, change: Interrupted, old: &Config, away: Option<GroupId>) {
        match self.fate {
            Fate::Resumed => {
                self.resume_without_a_leader(&change);
                change.resume();
            }
            Fate::Killed => {
                let second_pause = self.rng.random_bool(0.4).then(|| self.rng.random_range(1..12));
                change.kill_and_recover_after(OUTAGE, second_pause, away);
            }
            Fate::Superseded if self.rng.random_bool(0.3) => change.resume(),
            Fate::Superseded => {
                // The new controller may propose `rival` only if the interrupted change is still unpublished.
                // Otherwise `rival` is never proposed, so pass the published configuration as a placeholder.
                let is_open = self.service.query().num == old.num;
                let rival = if is_open { self.propose(old) } else { change.new.clone() };
                self.superseded.push(change.supersede(&rival));
            }
        }
    }

    /// Lets the paused controller go on while a group of its change elects a leader. The old leader may still accept
    /// requests, but cannot commit them.
    fn resume_without_a_leader(&mut self, change: &Interrupted) {
        let Scenario { service, rng, .. } = self;
        let step = change.moves.last().expect("every proposal moves a shard");
        let group = if rng.random() { step.from } else { step.to };
        let cluster = service.group(group);
        if !change.was_paused() || cluster.connected().len() < cluster.len() {
            return;
        }
        if group == step.from {
            return service.restart(group);
        }
        let old = service.isolate_leader(group);
        change.job.resume();
        service.await_other_leader(group, old);
        service.heal(group);
    }

    /// Exposes the groups to leftovers from earlier changes (old requests, superseded controllers
    /// and outdated clerks), and checks that these do no harm.
    fn aftermath(&mut self) {
        let config = self.service.query();
        for group in GROUPS {
            if self.service.is_up(group) && !config.groups.contains_key(&group) {
                self.service.stop(group);
            }
        }

        // Restart a group from a snapshot. With only that snapshot, the group must still recognize old requests.
        if self.rng.random_bool(0.3) {
            let group = self.member_of(&config);
            self.service.force_snapshot(group);
            self.service.restart(group);
        }
        if self.rng.random_bool(0.7) {
            self.resend();
        }
        if !self.superseded.is_empty() && self.rng.random_bool(0.6) {
            let position = self.rng.random_range(0..self.superseded.len());
            self.superseded.remove(position).expect_return();
            self.service.query();
        }

        // Sometimes make a change that moves no shards.
        if self.rng.random_bool(0.15) {
            self.service.change_to(&self.service.with_moved(&[], GroupId::FIRST));
        }

        // Access a shard through an outdated clerk, whose configuration still names an earlier owner of the shard.
        let old = self.old_clerks.remove(self.rng.random_range(0..self.old_clerks.len()));
        if let Some(step) = old.config.moves_to(&config).choose(&mut self.rng) {
            let begin = if self.rng.random() { Sharded::begin_read } else { Sharded::begin_write };
            begin(&self.service, &old.clerk, step.shard).expect_end();
        }
        self.service.verify();
    }

    fn resend(&mut self) {
        if let Some(method) = self.service.methods_of_controllers().choose(&mut self.rng) {
            self.service.resend_old_requests(method, 8);
        }
    }

    fn take_clerk_that_expects(&mut self, shard: Shard, at: GroupId) -> Option<OldClerk> {
        let position = self.old_clerks.iter().position(|old| old.config.owner(shard) == at)?;
        Some(self.old_clerks.remove(position))
    }
}
