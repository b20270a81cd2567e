//! Random faults that recur until a phase of the story is over.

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
    /// The mean time from the end of one fault to the next.
    pub interval: Duration,
    /// The longest duration of a fault.
    pub length: Duration,
}

impl fmt::Display for Every {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Every { interval, length } = self;
        write!(f, "every {} ms for up to {} ms", interval.as_millis(), length.as_millis())
    }
}

/// Returns a random time with this mean.
pub fn around(mean: Duration, dice: &mut Rng) -> Duration {
    mean.mul_f64(dice.random_range(0.3..1.7))
}

/// Returns a random time of at most this length.
pub fn up_to(length: Duration, dice: &mut Rng) -> Duration {
    length.mul_f64(dice.random())
}

/// The sides of a partition.
pub struct Split {
    /// The side of each server: 0 or 1.
    pub sides: Vec<usize>,
    /// The target, if the partition was aimed at it. Then it is alone, or with a few others.
    pub cut_off: Option<ServerId>,
}

/// The share of crashes after which the server restarts immediately, while messages to it are still under way.
const IMMEDIATE_RESTARTS: f64 = 0.3;

/// Injects random faults into a group. A method that repeats a fault blocks until the phase is over, so it needs a task
/// of its own: see [`Phase::start`].
#[derive(Clone)]
pub struct Driver {
    group: Group,
    phase: Phase,
    target: Arc<dyn Fn() -> Option<ServerId> + Send + Sync>,
}

impl Driver {
    /// Creates a driver. `target` returns the server whose faults matter most at that moment, such as a leader.
    pub fn new(
        group: &Group,
        phase: &Phase,
        target: impl Fn() -> Option<ServerId> + Send + Sync + 'static,
    ) -> Driver {
        Driver { group: group.clone(), phase: phase.clone(), target: Arc::new(target) }
    }

    /// Repeats a fault. `begin` returns what ends it, or `None` if there is nothing to end.
    pub fn repeat<End: FnOnce()>(
        &self,
        every: Every,
        dice: &mut Rng,
        mut begin: impl FnMut(&mut Rng) -> Option<End>,
    ) {
        while self.phase.sleep(around(every.interval, dice)) {
            if let Some(end) = begin(dice) {
                self.phase.sleep(up_to(every.length, dice));
                end();
            }
        }
    }

    /// Returns the target with probability `aim`, and otherwise a random server.
    pub fn victim(&self, aim: f64, dice: &mut Rng) -> ServerId {
        let anybody = ServerId(dice.random_range(0..self.group.len()));
        let is_aimed = dice.random_bool(aim);
        (self.target)().filter(|_| is_aimed).unwrap_or(anybody)
    }

    /// Returns a partition that is aimed at the target with probability `aim`, and otherwise random. If it is aimed,
    /// the side of the target has at most `largest` servers, but at least the target.
    pub fn split(&self, aim: f64, largest: usize, dice: &mut Rng) -> Split {
        let all = self.group.len();
        let mut sides: Vec<usize> = (0..all).map(|_| dice.random_range(0..2)).collect();
        let cut_off = if dice.random_bool(aim) { (self.target)() } else { None };
        if let Some(target) = cut_off {
            sides.fill(0);
            let companions = dice.random_range(0..largest.max(1));
            let first = dice.random_range(0..all);
            for n in 0..companions {
                sides[(first + n) % all] = 1;
            }
            sides[target.0] = 1;
        }
        Split { sides, cut_off }
    }

    /// Keeps partitioning the group, and healing it. An aimed partition leaves the target in a minority.
    pub fn partitions(&self, every: Every, aim: f64, dice: &mut Rng) {
        let minority = self.group.len() - Quorum::of_all(self.group.len()).needed();
        self.repeat(every, dice, |dice| {
            let Split { sides, .. } = self.split(aim, minority, dice);
            self.group.partition(|server| sides[server.0]);
            Some(|| self.group.heal())
        });
    }

    /// Keeps crashing one server, and restarting it.
    pub fn crashes(&self, every: Every, aim: f64, dice: &mut Rng) {
        self.repeat(every, dice, |dice| {
            let victim = Some(self.victim(aim, dice)).filter(|victim| self.group.is_up(*victim))?;
            self.group.crash(victim);
            let restart = move || self.group.bring_up(victim);
            if dice.random_bool(IMMEDIATE_RESTARTS) {
                restart();
                return None;
            }
            Some(restart)
        });
    }
}
