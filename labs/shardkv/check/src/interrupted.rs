//! Pauses a controller partway through a configuration change, and checks the service in that
//! state.

use std::time::Duration;

use labrt::time::Instant;
use labworld::LONG_OUTAGE;
use shardapi::{Config, ConfigNum, GroupId, Move, Shard};

use crate::clerks::{OldClerk, Request};
use crate::operator::Job;
use crate::premises::RECOVERED;
use crate::service::Sharded;

/// The maximum number of pause points that `at_every_call` tries. There is one pause point after each of the
/// controller's RPCs. No controller needs this many RPCs to move two shards on a reliable network.
const MOST_CALLS: usize = 60;

/// How long a group stays down during a recovery. If a controller wrongly gives up on a group, it is likely to do so
/// within this time.
const OUTAGE: Duration = Duration::from_secs(35);

/// A configuration change whose controller is paused partway through. The controller may instead have finished before
/// it reached the pause point, in which case `was_paused` returns `false`.
#[must_use = "the change must be ended"]
pub struct Interrupted {
    service: Sharded,
    /// The paused controller's call.
    pub(crate) job: Job,
    was_paused: bool,
    /// The target configuration of the change.
    pub new: Config,
    /// The shard moves that the change requires.
    pub moves: Vec<Move>,
    /// Operations that may have to wait until the change is complete.
    waiting: Vec<Request>,
}

impl Interrupted {
    /// Begins a change, and waits until its controller is paused after RPC number `call`, or has returned.
    pub fn at_call(service: &Sharded, new: &Config, call: usize) -> Interrupted {
        Interrupted::at_call_after(service, new, call, |_| {})
    }

    /// Like [`at_call`](Self::at_call), but also calls `meanwhile` as soon as the change has begun.
    pub(crate) fn at_call_after(
        service: &Sharded,
        new: &Config,
        call: usize,
        meanwhile: impl FnOnce(&Job),
    ) -> Interrupted {
        let moves = service.query().moves_to(new);
        let job = service.begin_change(&service.controller_to_interrupt(), new, Some(call));
        meanwhile(&job);
        let was_paused = job.await_pause();
        if was_paused {
            service.world.count("a controller is interrupted");
        }
        let (service, new) = (service.clone(), new.clone());
        Interrupted { service, job, was_paused, new, moves, waiting: Vec::new() }
    }

    /// Returns `true` if the controller reached its pause point, and `false` if it returned first.
    pub fn was_paused(&self) -> bool {
        self.was_paused
    }

    /// Checks that the groups involved in the change still serve reads and writes for shards that
    /// are not moving.
    pub fn expect_others_served(&self) {
        let is_involved =
            |group: GroupId| self.moves.iter().any(|step| step.from == group || step.to == group);
        let stays = |shard: Shard| self.moves.iter().all(|step| step.shard != shard);
        let others =
            Shard::all().filter(|&shard| stays(shard) && is_involved(self.new.owner(shard)));
        self.service.verify_shards(others.collect());
    }

    /// Accesses a moving shard at both its old owner and its new owner. At most one of the two groups may answer.
    ///
    /// The `clerks` have outdated configurations. If the new owner also owned the shard in the past, some clerks may
    /// still name it as the owner. Those clerks go first, and write to the new owner. The remaining clerks then contact
    /// the old owner, and alternate between reads and writes.
    pub fn challenge(&mut self, step: Move, clerks: Vec<OldClerk>) {
        let (ahead, behind): (Vec<_>, Vec<_>) =
            clerks.into_iter().partition(|old| old.config.owner(step.shard) == step.to);
        for old in ahead {
            self.let_wait(self.service.begin_write(&old.clerk, step.shard));
        }
        for (position, old) in behind.iter().enumerate() {
            let begin = if position % 2 == 0 { Sharded::begin_read } else { Sharded::begin_write };
            self.let_wait(begin(&self.service, &old.clerk, step.shard));
        }
    }

    pub(crate) fn let_wait(&mut self, request: Request) {
        request.give_a_chance();
        self.waiting.push(request);
    }

    /// Resumes the paused controller, and checks that its change is published.
    ///
    /// If another controller ran during the pause, the resumed controller may return without finishing the change. In
    /// that case, this starts a new controller to take over.
    pub fn resume(self) {
        let is_in_charge = self.service.is_in_charge(self.job.controller());
        self.job.expect_return();
        if is_in_charge {
            self.service.expect_published(self.new.num, "its only proposer has returned");
        } else {
            self.service.take_over(&self.new, false);
        }
        self.waiting.into_iter().for_each(Request::expect_end);
    }

    /// Kills the controller, and lets a new one take over.
    ///
    /// If `second_pause` is `Some(n)`, the new controller is also killed, after `n` RPCs, and a third one takes over.
    /// If `away` names a group, that group is down when the last controller begins its recovery, and restarts later.
    pub fn kill_and_recover(self, second_pause: Option<usize>, away: Option<GroupId>) {
        self.kill_and_recover_after(OUTAGE, second_pause, away);
    }

    /// Like [`kill_and_recover`](Self::kill_and_recover), with an outage of this length.
    pub(crate) fn kill_and_recover_after(
        self,
        outage: Duration,
        second_pause: Option<usize>,
        away: Option<GroupId>,
    ) {
        let has_begun = self.job.has_called_a_group();
        self.job.kill();
        if second_pause.is_some() {
            let successor =
                self.service.begin_recovery(&self.service.new_controller(), second_pause);
            successor.await_pause();
            successor.kill();
        }
        self.service.take_over_despite(away, outage, &self.new, has_begun);
        self.waiting.into_iter().for_each(Request::expect_end);
    }

    /// Lets a new controller take over while the old one stays paused, and returns the old controller's unfinished job.
    ///
    /// If the old controller had not yet saved its change in the store, the new one proposes `rival` instead. `rival`
    /// must have the same configuration number as the interrupted change.
    pub fn supersede(self, rival: &Config) -> Job {
        self.service.take_over(rival, self.job.has_called_a_group());
        self.waiting.into_iter().for_each(Request::expect_end);
        self.job
    }
}

impl Sharded {
    /// Sets whether the network drops replies to paused controllers.
    ///
    /// A controller that loses its reply has to retry when it resumes, so the group receives the
    /// same request again after everything that happened during the pause.
    pub fn lose_replies_in_pauses(&self, are_lost: bool) {
        self.wire.lose_replies_in_pauses(are_lost);
    }

    /// Moves a shard from `from` to `to` while the two groups are down in turn, each time for very long, so that the
    /// freeze, the install and the delete each meet an outage. Neither the controller nor a clerk may give up.
    ///
    /// In a service [with recovery](Self::with_recovery), the controller is killed at once, and `recover` has to wait.
    #[doc(hidden)]
    pub fn move_through_outages(&self, from: GroupId, to: GroupId) {
        let shards: Vec<Shard> = self.query().shards_of(from).take(2).collect();
        let [reader, writer] = [0, 1].map(|n| self.old_clerk(shards[n]).clerk);
        let (new, began) = (self.with_moved(&shards[..1], to), Instant::now());
        let mut controller = self.controller_to_interrupt();
        self.stop(from);
        let mut job = self.begin_change(&controller, &new, None);
        job.await_call_to_a_group();
        if self.has_recovery() {
            job.kill();
            controller = self.new_controller();
            job = self.begin_recovery(&controller, None);
        }
        let put = self.begin_write(&writer, shards[1]);
        self.world.sleep(LONG_OUTAGE);

        self.stop(to);
        self.restart(from);
        self.world.sleep(LONG_OUTAGE);
        // The shard is probably frozen, so the get is first refused for a while, and then unanswered.
        let get = self.begin_read(&reader, shards[0]);
        self.world.sleep(LONG_OUTAGE / 20);

        self.stop(from);
        self.restart(to);
        self.world.sleep(LONG_OUTAGE);

        self.restart(from);
        let has_ended = || job.has_returned() && get.has_ended() && put.has_ended();
        self.world.settle_after_outage(began, &has_ended);
        job.expect_return();
        self.put_in_charge(&controller);
        self.expect_published(new.num, "its controller has returned, after its groups were down");
        get.expect_end();
        put.expect_end();
        self.verify_shards(shards);
        self.expect_moved_data_deleted();
    }

    /// Starts a new controller after an interrupted change. Checks that some configuration with the number
    /// `proposal.num` is then published. That configuration need not be `proposal` itself.
    ///
    /// Set `has_begun` if the previous controller had already sent an RPC to a group as part of the interrupted change.
    /// The new controller's `recover` must then complete the change. If `has_begun` is `false`, `recover` may leave the
    /// number unpublished. In that case, the new controller submits `proposal`.
    pub fn take_over(&self, proposal: &Config, has_begun: bool) {
        self.take_over_despite(None, Duration::ZERO, proposal, has_begun);
    }

    fn take_over_despite(
        &self,
        away: Option<GroupId>,
        outage: Duration,
        proposal: &Config,
        has_begun: bool,
    ) {
        let was_unfinished = self.query().num < proposal.num;
        let successor = self.new_controller();
        if let Some(group) = away {
            self.stop(group);
        }
        let recovery = self.begin_recovery(&successor, None);
        let when = "recover() has returned, and an earlier controller had called a group";
        if let Some(group) = away {
            recovery.give_time(outage);
            self.restart(group);
        }
        recovery.expect_return();
        self.put_in_charge(&successor);
        if has_begun {
            self.expect_published(proposal.num, when);
            self.world.witness_if(was_unfinished, RECOVERED);
        } else if self.query_of(&successor).num < proposal.num {
            // The previous controller's put may still be in flight, and may reach the store before this proposal does.
            // Call `recover` again afterwards, to complete the previous controller's change in that case.
            self.begin_change(&successor, proposal, None).expect_return();
            self.begin_recovery(&successor, None).expect_return();
            self.expect_published(
                proposal.num,
                "change_config_to and then recover() have returned",
            );
        }
    }
}

/// The additional fault that `at_every_call` injects while a controller is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meanwhile {
    /// No additional fault is injected.
    Nothing,
    /// The leader of the shards' old owner crashes, and a new leader is elected.
    NewLeader,
    /// The tester replays the controller's requests from two changes ago. The shards move back and forth, so the
    /// replayed requests move them in the same direction as the current change does.
    OldRequests,
}

/// Moves two shards back and forth between two groups, and pauses the controller once during each change. The pause
/// comes after RPC 1 in the first change, after RPC 2 in the second, and so on. Stops when a change finishes before its
/// pause point.
///
/// The service is checked during each pause. Then `end` is called, and must complete the change.
pub fn at_every_call(service: &Sharded, meanwhile: Meanwhile, mut end: impl FnMut(Interrupted)) {
    let groups = [GroupId(1), GroupId(2)];
    service.join(groups[1]);
    let shards: Vec<Shard> = service.query().shards_of(groups[0]).take(2).collect();

    // `ahead` holds one clerk per shard. These clerks were created before the previous move. The shards move back and
    // forth, so the clerks' outdated configuration already names the next owner.
    let mut ahead: Vec<OldClerk> = Vec::new();
    for call in 1..=MOST_CALLS {
        let owner = service.query().owner(shards[0]);
        let other = if owner == groups[0] { groups[1] } else { groups[0] };
        let old_clerks =
            || -> Vec<OldClerk> { shards.iter().map(|&shard| service.old_clerk(shard)).collect() };
        let mut challengers =
            [std::mem::replace(&mut ahead, old_clerks()), old_clerks(), old_clerks()];
        let latecomer = (meanwhile == Meanwhile::NewLeader).then(|| service.old_clerk(shards[1]));

        let mut change = Interrupted::at_call(service, &service.with_moved(&shards, other), call);
        let was_paused = change.was_paused();
        match meanwhile {
            Meanwhile::Nothing => {}
            Meanwhile::NewLeader => service.await_other_leader(owner, service.crash_leader(owner)),
            Meanwhile::OldRequests => service.resend_change(ConfigNum(change.new.num.0 - 2)),
        }
        for step in change.moves.clone().into_iter().rev() {
            change.challenge(step, challengers.iter_mut().filter_map(Vec::pop).collect());
        }
        service.heal(owner);
        // Check that the groups still serve the shards that are not moving. Part 5A checks this at every pause point.
        // The later parts (those with recovery) therefore check only every fourth pause point.
        if !service.has_recovery() || call % 4 == 0 {
            change.expect_others_served();
        }
        // If the controller published the new configuration before it paused, the moved shards must already be served.
        if service.query().num == change.new.num {
            service.verify_shards(shards.clone());
        }

        end(change);
        // Whoever leads the old owner now must know that the shard has left.
        if let Some(old) = latecomer {
            service.begin_read(&old.clerk, shards[1]).expect_end();
        }
        service.verify_shards(shards.clone());
        service.expect_moved_data_deleted();
        if !was_paused {
            return;
        }
    }
    service
        .world
        .not_checked(&format!("what happens after more than {MOST_CALLS} calls of a change"));
}
