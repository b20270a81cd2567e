//! Injects random faults repeatedly during a phase of a scenario.

use std::fmt;
use std::sync::Arc;

use labdisk::ServerId;
use labrecord::Quorum;
use labrt::rand::Rng;
use labrt::time::Duration;
use rand::RngExt as _;

use super::Group;
use crate::fault::Phase;

/// How often a fault happens, and how long it lasts.
#[derive(Debug, Clone, Copy)]
pub struct Every {
    /// The mean time from the end of one fault to the start of the next.
    pub interval: Duration,
    /// The maximum duration of each fault.
    pub length: Duration,
}

impl fmt::Display for Every {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Every { interval, length } = self;
        write!(f, "every {} ms for up to {} ms", interval.as_millis(), length.as_millis())
    }
}

/// Returns a random duration between 0.3 and 1.7 times `mean`.
pub fn around(mean: Duration, rng: &mut Rng) -> Duration {
    mean.mul_f64(rng.random_range(0.3..1.7))
}

/// Returns a random duration of at most `length`.
pub fn up_to(length: Duration, rng: &mut Rng) -> Duration {
    length.mul_f64(rng.random())
}

/// A partition of a group into two sides.
pub struct Split {
    /// The side that each server is on (0 or 1), indexed by server id.
    pub sides: Vec<usize>,
    /// The driver's target server, if this partition deliberately cuts it off. A few other servers may be on the
    /// target's side. `None` if the sides were chosen at random.
    pub cut_off: Option<ServerId>,
}

/// The fraction of crashes after which the server restarts immediately, while messages to it are still in flight.
const IMMEDIATE_RESTARTS: f64 = 0.3;

/// Injects random faults into a group.
///
/// The methods that repeat a fault block until the phase ends, so run each in a separate task with
/// [`Phase::start`].
#[derive(Clone)]
pub struct Driver {
    group: Group,
    phase: Phase,
    target: Arc<dyn Fn() -> Option<ServerId> + Send + Sync>,
}

impl Driver {
    /// Creates a driver. `target` returns the server that faults should currently focus on, such as
    /// the leader.
    pub fn new(
        group: &Group,
        phase: &Phase,
        target: impl Fn() -> Option<ServerId> + Send + Sync + 'static,
    ) -> Driver {
        Driver { group: group.clone(), phase: phase.clone(), target: Arc::new(target) }
    }

    /// Repeats a fault until the phase ends. `begin` injects the fault and returns a closure that
    /// undoes it, or `None` if there is nothing to undo.
    pub fn repeat<End: FnOnce()>(
        &self,
        every: Every,
        rng: &mut Rng,
        mut begin: impl FnMut(&mut Rng) -> Option<End>,
    ) {
        while self.phase.sleep(around(every.interval, rng)) {
            if let Some(end) = begin(rng) {
                self.phase.sleep(up_to(every.length, rng));
                end();
            }
        }
    }

    /// Chooses a server for a fault: the driver's target with probability `aim`, and otherwise a random server.
    pub fn victim(&self, aim: f64, rng: &mut Rng) -> ServerId {
        let anybody = ServerId(rng.random_range(0..self.group.len()));
        let is_aimed = rng.random_bool(aim);
        (self.target)().filter(|_| is_aimed).unwrap_or(anybody)
    }

    /// Chooses a partition. With probability `aim`, the partition cuts off the driver's target server. Otherwise, the
    /// sides are random.
    ///
    /// If the target is cut off, its side has at most `largest` servers. If `largest` is 0, the target is alone.
    pub fn split(&self, aim: f64, largest: usize, rng: &mut Rng) -> Split {
        let all = self.group.len();
        let mut sides: Vec<usize> = (0..all).map(|_| rng.random_range(0..2)).collect();
        let cut_off = if rng.random_bool(aim) { (self.target)() } else { None };
        if let Some(target) = cut_off {
            sides.fill(0);
            let companions = rng.random_range(0..largest.max(1));
            let first = rng.random_range(0..all);
            for n in 0..companions {
                sides[(first + n) % all] = 1;
            }
            sides[target.0] = 1;
        }
        Split { sides, cut_off }
    }

    /// Repeatedly partitions and heals the group. With probability `aim`, a partition deliberately puts the driver's
    /// target server in a minority.
    pub fn partitions(&self, every: Every, aim: f64, rng: &mut Rng) {
        let minority = self.group.len() - Quorum::of_all(self.group.len()).needed();
        self.repeat(every, rng, |rng| {
            let Split { sides, .. } = self.split(aim, minority, rng);
            self.group.partition(|server| sides[server.0]);
            Some(|| self.group.heal())
        });
    }

    /// Repeatedly crashes and restarts one server, chosen each time by [`victim`](Self::victim).
    pub fn crashes(&self, every: Every, aim: f64, rng: &mut Rng) {
        self.repeat(every, rng, |rng| {
            let victim = Some(self.victim(aim, rng)).filter(|victim| self.group.is_up(*victim))?;
            self.group.crash(victim);
            let restart = move || self.group.bring_up(victim);
            if rng.random_bool(IMMEDIATE_RESTARTS) {
                restart();
                return None;
            }
            Some(restart)
        });
    }
}
