//! Selects in real time: `crossbeam` selects among the real engine's channels, and this module checks the timers.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;

use super::arm::Arm;
use super::operation::{Held, SelectedOperation};
use super::{Select, has_passed};
use crate::channel::timer::Alarm;
use crate::time::Instant;
use crate::{dying, real};

impl<'a> Select<'a> {
    /// Blocks until an operation is ready, and selects it. Returns `None` at the deadline, or if the task is dying.
    pub(in crate::channel) fn select_real(
        &self,
        deadline: Option<Instant>,
    ) -> Option<SelectedOperation<'a>> {
        let (kills, alarm) = (real::kills(), self.set_alarm());
        loop {
            if let Some(chosen) = self.take_tick() {
                return Some(chosen);
            }
            let mut added = Vec::new();
            let chosen = real::select(&kills, Some(self.wake_up_time(deadline)), |select| {
                (*select, added) = self.channels(usize::MAX);
                if let Some(alarm) = &alarm {
                    select.recv(&alarm.rung);
                }
            });
            let Some(chosen) = chosen else {
                if dying::is_dying() || has_passed(deadline) {
                    return self.take_tick();
                }
                continue;
            };
            let Some(&index) = added.get(chosen.index()) else {
                let _rung = chosen.recv(&alarm.as_ref().expect("the only other operation").rung);
                continue;
            };
            #[expect(unsafe_code, reason = "crossbeam has one lifetime for all operations")]
            // SAFETY: the operation points only into its own channel. That is one of the arms, which outlive `'a`.
            let chosen = unsafe {
                std::mem::transmute::<
                    crossbeam_channel::SelectedOperation<'_>,
                    crossbeam_channel::SelectedOperation<'a>,
                >(chosen)
            };
            return Some(SelectedOperation { index, held: Held::Real(chosen) });
        }
    }

    pub(super) fn try_select_real(&self) -> Option<SelectedOperation<'a>> {
        self.take_tick().or_else(|| self.poll_channels(usize::MAX))
    }

    /// Blocks until an operation is ready, and returns its index without selecting it.
    pub(super) fn ready_real(&self, deadline: Option<Instant>) -> Option<usize> {
        let (kills, alarm) = (real::kills(), self.set_alarm());
        loop {
            real::checkpoint();
            let index = self.try_ready_real();
            if index.is_some() || dying::is_dying() || has_passed(deadline) {
                return index;
            }
            let (mut select, _) = self.channels(usize::MAX);
            for killed in &kills {
                select.recv(killed);
            }
            if let Some(alarm) = &alarm {
                let _rung = alarm.rung.try_recv();
                select.recv(&alarm.rung);
            }
            let _timed_out = select.ready_deadline(self.wake_up_time(deadline).to_wall());
        }
    }

    pub(super) fn try_ready_real(&self) -> Option<usize> {
        let timer = self.pick();
        let (mut select, added) = self.channels(timer.map_or(usize::MAX, |at| self.rivals(at)));
        select.try_ready().ok().map(|index| added[index]).or(timer)
    }

    /// Returns the time at which to check the timers and the deadline again. There always is one, because `crossbeam`
    /// refuses to wait forever for nothing, which `never` channels amount to.
    fn wake_up_time(&self, deadline: Option<Instant>) -> Instant {
        self.next_due(deadline).unwrap_or_else(|| Instant::now() + Duration::from_hours(1))
    }

    /// Returns an alarm that rings if one of the timers is reset, or `None` if there are no timers.
    fn set_alarm(&self) -> Option<Arc<Alarm>> {
        let mut alarm = None;
        for arm in &self.arms {
            if let Arm::Timer(ticks) = arm {
                ticks.watch(alarm.get_or_insert_with(Alarm::new));
            }
        }
        alarm
    }

    /// Selects a timer that is due, or one of its [rivals](Self::rivals). The tick is taken immediately, not when the
    /// operation completes. Otherwise another thread could reset the timer in between, and this task would block on it.
    fn take_tick(&self) -> Option<SelectedOperation<'a>> {
        loop {
            let index = self.pick()?;
            if let Some(channel) = self.poll_channels(self.rivals(index)) {
                return Some(channel);
            }
            if let Arm::Timer(ticks) = self.arms[index]
                && let Some(tick) = ticks.try_take()
            {
                return Some(SelectedOperation { index, held: Held::Tick(tick) });
            }
        }
    }

    /// Returns how many operations, from the first on, take precedence over the due timer at `index`.
    ///
    /// Without a bias, all channels do half of the time. A timer that is always due therefore cannot starve them.
    fn rivals(&self, index: usize) -> usize {
        if self.is_biased {
            index
        } else if real::with_node_rng(|rng| rng.random_bool(0.5)) {
            usize::MAX
        } else {
            0
        }
    }

    /// Selects a ready channel from among the first `count` operations, without blocking.
    ///
    /// A blocking select with an expired deadline is not equivalent. It briefly registers as a waiter, so it could pair
    /// up with another non-blocking operation on a channel of capacity 0.
    fn poll_channels(&self, count: usize) -> Option<SelectedOperation<'a>> {
        real::checkpoint();
        let (mut select, added) = self.channels(count);
        let chosen = select.try_select().ok()?;
        Some(SelectedOperation { index: added[chosen.index()], held: Held::Real(chosen) })
    }

    /// Returns a `crossbeam` select over the channels among the first `count` operations, and their indexes in `self`.
    fn channels(&self, count: usize) -> (crossbeam_channel::Select<'a>, Vec<usize>) {
        let mut select = if self.is_biased {
            crossbeam_channel::Select::new_biased()
        } else {
            crossbeam_channel::Select::new()
        };
        let mut added = Vec::new();
        for (index, arm) in self.arms.iter().enumerate().take(count) {
            match *arm {
                Arm::RealSend(end) => select.send(end),
                Arm::RealRecv(end) => select.recv(end),
                _ => continue,
            };
            added.push(index);
        }
        (select, added)
    }
}
