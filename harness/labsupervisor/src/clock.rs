//! Measures wall time and CPU time, excluding periods in which this process was suspended (for example by Ctrl-Z), so
//! that a suspension does not cause a timeout.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

pub use crate::system::cpu_time;

/// The wall-time limit for running one seed. Grading does not use this limit. It is a last resort, because a worker
/// normally detects a stuck task within seconds.
pub const LONGEST_SEED: Duration = Duration::from_mins(5);

/// An interval between two readings of the clock counts as at most this long. A supervisor reads the clock many times
/// per second, so a longer interval means that the process was suspended.
const LONGEST_GAP: Duration = Duration::from_secs(1);

struct Clock {
    last_read: Instant,
    total: Duration,
}

impl Clock {
    fn advance_to(&mut self, now: Instant) -> Duration {
        self.total += (now - self.last_read).min(LONGEST_GAP);
        self.last_read = now;
        self.total
    }
}

/// Measures wall time, excluding suspensions. It is only accurate while some stopwatch is polled regularly, as happens
/// while this process supervises a worker.
#[derive(Debug, Clone, Copy)]
pub struct Stopwatch(Duration);

impl Stopwatch {
    pub fn start() -> Stopwatch {
        Stopwatch(now())
    }

    pub fn elapsed(self) -> Duration {
        now().saturating_sub(self.0)
    }
}

fn now() -> Duration {
    static CLOCK: LazyLock<Mutex<Clock>> =
        LazyLock::new(|| Mutex::new(Clock { last_read: Instant::now(), total: Duration::ZERO }));
    CLOCK.lock().advance_to(Instant::now())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspension_counts_as_one_second() {
        let start = Instant::now();
        let mut clock = Clock { last_read: start, total: Duration::ZERO };
        let readings = [20, 600_020, 600_040]
            .map(|ms| clock.advance_to(start + Duration::from_millis(ms)).as_millis());
        assert_eq!(readings, [20, 1020, 1040]);
    }
}
