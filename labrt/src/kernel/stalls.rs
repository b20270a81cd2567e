//! Decides when a task [stalls](crate::stall), and keeps it out of the run queue meanwhile.

use std::time::Duration;

use rand::RngExt as _;

use super::nodes::NodeId;
use super::tasks::State;
use super::{Kernel, Key, Runnable, to_nanos};
use crate::rand::{Rng, Stream};
use crate::stall::{Hook, StallPoints};

/// The seed selects one of these, and one operation in that many draws a stall. A narrow race needs frequent stalls, but
/// a failure of any other kind is easier to shrink with few or none.
const ONE_IN: [Option<u32>; 4] = [None, Some(8), Some(32), Some(128)];

/// The longest stall in microseconds. The others are a half, a quarter and so on of it, down to about 30 µs.
const LONGEST: u32 = 1000;

/// A node earns one unit of stall time in this many units of time, and can save up [`LONGEST`]. Otherwise a task that
/// takes many locks would lose enough time to set off timeouts.
const SHARE: u64 = 10;

pub(crate) struct Stalls {
    pub(crate) happens: Hook,
    pub(crate) points: StallPoints,
    /// The mutexes that tasks released just before they stalled, and that no task has acquired since.
    ///
    /// These still look locked, as if the stall had come just before the unlock. A real stall at that point would also
    /// hold up events, which must not block.
    lingering: Vec<(Key, u32)>,
    seed: u64,
    one_in: u32,
    /// Indexed by node. Each has its own stream, so that omitting a stall does not move those of other nodes.
    nodes: Vec<Option<NodeStalls>>,
}

struct NodeStalls {
    rng: Rng,
    /// The virtual time at which the node will have earned all the stall time that it has spent, in nanoseconds.
    repaid_at: u64,
}

impl Stalls {
    /// Returns `None` if the seed selects no stalls.
    pub(crate) fn new(seed: u64, happens: Hook) -> Option<Box<Stalls>> {
        let one_in = ONE_IN[Stream::new(seed, "stalls").rng().random_range(0..4_u32) as usize]?;
        Some(Box::new(Stalls {
            happens,
            points: StallPoints::Preemptions,
            lingering: Vec::new(),
            seed,
            one_in,
            nodes: Vec::new(),
        }))
    }
}

impl Kernel {
    pub(crate) fn has_stall_points(&self, points: StallPoints) -> bool {
        self.stalls.as_ref().is_some_and(|stalls| stalls.points >= points)
    }

    pub(crate) fn draw_extra_stall(&mut self, points: StallPoints) -> Option<u32> {
        self.has_stall_points(points).then_some(())?;
        // These points matter only in windows of a single operation, so they get two chances.
        self.draw_stall().or_else(|| self.draw_stall())
    }

    /// Returns `true` if a free mutex looks locked; see [`Stalls::lingering`].
    pub(crate) fn lingers(&self, mutex: Key) -> bool {
        let mut lingering = self.stalls.iter().flat_map(|stalls| &stalls.lingering);
        lingering.any(|&(key, slot)| key == mutex && self.task(slot).is_stalled)
    }

    #[inline]
    pub(crate) fn stop_lingering(&mut self, mutex: Key) {
        if let Some(stalls) = &mut self.stalls {
            std::hint::cold_path();
            stalls.lingering.retain(|&(key, _)| key != mutex);
        }
    }

    /// Decides whether the running task stalls at this operation, and for how many microseconds.
    #[cold]
    #[inline(never)]
    pub(super) fn draw_stall(&mut self) -> Option<u32> {
        // The main task is the test itself, whose waits are the measure of everything else.
        self.current.filter(|&slot| self.task(slot).serial != 0)?;
        let (stalls, NodeId(id), now) = (self.stalls.as_mut()?, self.node, self.now);
        if stalls.nodes.len() <= id {
            stalls.nodes.resize_with(id + 1, || None);
        }
        let own = stalls.nodes[id].get_or_insert_with(|| {
            let node = &self.nodes[id];
            let name = format!("stalls/{}/{}", node.name, node.incarnation);
            NodeStalls { rng: Stream::new(stalls.seed, &name).rng(), repaid_at: 0 }
        });
        if own.rng.random_range(0..stalls.one_in) != 0 {
            return None;
        }

        let micros = LONGEST >> own.rng.random_range(0..6_u32);
        let time_to_earn = |micros| u64::from(micros) * 1000 * SHARE;
        let repaid_at = own.repaid_at.max(now) + time_to_earn(micros);
        if repaid_at > now + time_to_earn(LONGEST) {
            return None;
        }
        own.repaid_at = repaid_at;
        Some(micros)
    }

    /// Sets the running task aside for `length`. Returns `false` if the task has been killed.
    ///
    /// The task counts as runnable and not as waiting. So it is not blamed for holding a lock during a wait, and a stall
    /// does not hide a polling loop.
    pub(crate) fn begin_stall(&mut self, length: Duration, mutex: Option<Key>) -> bool {
        let calls = self.calls;
        let Some(slot) = self.current.filter(|&slot| self.task(slot).unwind_to.is_none()) else {
            return false;
        };
        if let Some(stalls) =
            self.stalls.as_mut().filter(|stalls| stalls.points >= StallPoints::BothSides)
        {
            stalls.lingering.retain(|&(_, other)| other != slot);
            stalls.lingering.extend(mutex.map(|mutex| (mutex, slot)));
        }
        let task = self.task_mut(slot);
        (task.state, task.calls) = (State::Ready, calls);
        (task.is_stalled, task.is_interrupted) = (true, true);
        let serial = task.serial;
        let resume = move |kernel: &mut Kernel| {
            let task = kernel.task_mut(slot);
            if task.serial == serial && std::mem::take(&mut task.is_stalled) {
                kernel.queue.push(Runnable::Task(slot));
            }
        };
        self.run_after(to_nanos(length), Box::new(move || super::with(resume)));
        true
    }
}
