//! Selects among simulated channels and timers.

use std::sync::Arc;

use super::arm::Arm;
use super::operation::{Begun, Held, SelectedOperation};
use super::{Select, has_passed};
use crate::channel::os_threads::{in_turn, needs_turn, park, wake_one};
use crate::channel::waiter::{Claim, Side};
use crate::kernel::Key;
use crate::mode::is_real_time;
use crate::node::LiveTask;
use crate::task::Woken;
use crate::time::Instant;

impl<'a> Select<'a> {
    /// Blocks until an operation is ready, and selects it. Returns `None` at the deadline, or if the task is dying.
    #[track_caller]
    pub(super) fn choose(&self, deadline: Option<Instant>) -> Option<SelectedOperation<'a>> {
        if needs_turn() {
            return in_turn(|| self.choose(deadline));
        }
        let mut late = false;
        loop {
            if let Some(chosen) = self.try_choose() {
                return Some(chosen);
            }
            if late {
                return None;
            }
            let mut keys = self.wait_keys();
            let waiting = Waiting::new(self, &mut keys);
            let woken = park(LiveTask::SELECT, &keys, self.next_due(deadline));
            if let Some((index, claim)) = waiting.claimed() {
                return self.commit(index, Some(claim));
            }
            match woken {
                Woken::Notified => {}
                Woken::TimedOut => late = has_passed(deadline),
                Woken::Refused => return None,
            }
        }
    }

    /// Selects an operation that is ready, without blocking.
    pub(super) fn try_choose(&self) -> Option<SelectedOperation<'a>> {
        if needs_turn() {
            return in_turn(|| self.try_choose());
        }
        loop {
            let index = self.pick()?;
            let claim = self.arms[index].rendezvous().and_then(|(channel, side)| {
                Some(Claim::new()).filter(|claim| channel.begin(side, claim))
            });
            if let Some(chosen) = self.commit(index, claim) {
                return Some(chosen);
            }
        }
    }

    /// Blocks until an operation is ready, and returns its index without selecting it.
    #[track_caller]
    pub(super) fn watch(&self, deadline: Option<Instant>) -> Option<usize> {
        if needs_turn() {
            return in_turn(|| self.watch(deadline));
        }
        let mut late = false;
        loop {
            if let Some(index) = self.pick() {
                self.pass_on_wake_ups(None);
                return Some(index);
            }
            if late {
                return None;
            }
            let mut keys = self.wait_keys();
            for (channel, side) in self.arms.iter().filter_map(|arm| arm.rendezvous()) {
                keys.push(channel.watch(side));
            }
            match park(LiveTask::SELECT, &keys, self.next_due(deadline)) {
                Woken::Notified => {}
                Woken::TimedOut => late = has_passed(deadline),
                Woken::Refused => return None,
            }
        }
    }

    fn wait_keys(&self) -> Vec<Key> {
        let mut keys = Vec::with_capacity(self.arms.len());
        keys.extend(self.arms.iter().filter_map(|arm| arm.wait_key()));
        keys
    }

    /// Selects the ready operation at `index`. `claim` identifies its rendezvous, if it has begun one.
    ///
    /// In real time, other threads run before the caller completes the operation, so even a message or a tick must be
    /// reserved. Returns `None` if another thread was faster.
    fn commit(&self, index: usize, claim: Option<Arc<Claim>>) -> Option<SelectedOperation<'a>> {
        self.pass_on_wake_ups(Some(index));
        let held = match (self.arms[index], claim) {
            (Arm::Rendezvous(channel, side), Some(claim)) => {
                Held::Partner(Begun { channel, side, claim })
            }
            (Arm::Queue(queue, side), _)
                if is_real_time() || side == Side::Sending && queue.capacity().is_some() =>
            {
                Held::Slot(queue.reserve(side)?)
            }
            (Arm::Timer(ticks), _) if is_real_time() => Held::Tick(ticks.try_take()?),
            _ => Held::Nothing,
        };
        Some(SelectedOperation { index, held })
    }

    /// Wakes one waiting task for each queue operation that is ready, except for the `selected` one.
    ///
    /// This task may have consumed the wake-up for such an operation, and other tasks on that channel would then keep
    /// waiting.
    #[inline]
    fn pass_on_wake_ups(&self, selected: Option<usize>) {
        for (index, arm) in self.arms.iter().enumerate() {
            if Some(index) != selected
                && let Arm::Queue(queue, side) = *arm
                && queue.is_ready(side)
            {
                wake_one(queue.key(side));
            }
        }
    }
}

/// A guard that keeps a `select!` registered with its channels of capacity 0.
struct Waiting<'s, 'a> {
    arms: &'s [Arm<'a>],
    claim: Option<Arc<Claim>>,
}

impl<'s, 'a> Waiting<'s, 'a> {
    /// Registers the arms with their channels, if those channels have capacity 0. A task at the other end of a channel
    /// can then claim the arm as its partner.
    ///
    /// All registered arms share one `Claim`. The claim's key is added to `keys`, so that this task wakes up when an
    /// arm is claimed.
    fn new(select: &'s Select<'a>, keys: &mut Vec<Key>) -> Self {
        let mut claim = None;
        for (index, arm) in select.arms.iter().enumerate() {
            if let Some((channel, side)) = arm.rendezvous() {
                let claim = claim.get_or_insert_with(|| Claim::of_select(select.is_biased));
                channel.register(side, claim, index);
            }
        }
        keys.extend(claim.as_deref().map(Claim::key));
        Waiting { arms: &select.arms, claim }
    }

    /// Returns the operation that another task claimed during the wait, if any. That task is at the other end of the
    /// channel, and the caller must complete the operation.
    fn claimed(mut self) -> Option<(usize, Arc<Claim>)> {
        let index = self.claim.as_ref()?.claimed()?;
        let claim = self.claim.take()?;
        unregister(self.arms, &claim, Some(index));
        Some((index, claim))
    }
}

impl Drop for Waiting<'_, '_> {
    fn drop(&mut self) {
        if let Some(claim) = &self.claim {
            unregister(self.arms, claim, None);
        }
    }
}

fn unregister(arms: &[Arm<'_>], claim: &Arc<Claim>, arm: Option<usize>) {
    for (channel, side) in arms.iter().filter_map(|arm| arm.rendezvous()) {
        channel.unregister(side, claim, arm);
    }
}
