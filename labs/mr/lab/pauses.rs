//! Pauses the solution's threads at points where they hold no lock, so that task timeouts race with workers' requests
//! and with late reports of finished tasks.
//!
//! There are two kinds of pause. A long pause gives idle workers time to ask for work. During a short pause, the tester
//! delivers the reports that it has been holding back, and does not pause any other thread.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use labrt::node::Node;
use labrt::place::with_slashes;
use labrt::rand::Rng;
use labrt::sim::{self, Opening, PausePoint};
use labrt::time;
use labworld::choices::ScenarioFault;
use parking_lot::Mutex;
use rand::RngExt as _;

use crate::job::Job;

/// The shortest task timeout that the lab allows.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A task counts as *overdue* this long after its first call to `map` or `reduce`. An overdue task may have timed out.
/// The value is slightly less than `TIMEOUT`, because the task was assigned a little before that call.
const OVERDUE: Duration = Duration::from_millis(9900);

/// The maximum total length of the pauses in any period of length [`TIMEOUT`]. A pause that overlaps the period counts
/// in full. This limit lets a healthy worker finish in time, no matter how many locks and channels its requests use.
const BUDGET: Duration = Duration::from_secs(5);

/// The maximum length of a long pause. It equals the longest time that an idle worker may sleep between two requests.
const LONG: Duration = Duration::from_secs(2);

/// The length of a short pause. It is enough for a worker's delayed report of a finished task to arrive and be handled.
const SHORT: Duration = Duration::from_millis(10);

/// A place in the solution where a thread is about to use a lock or a channel, and so can be paused. Threads that were
/// spawned at different source lines count as different sites.
struct Site {
    spawned_at: &'static Location<'static>,
    opening: Opening,
    visits: u32,
    /// How many times a thread has reached this site since the number of overdue (possibly timed-out) tasks last
    /// changed.
    recent_visits: u32,
}

#[derive(Clone, Copy)]
struct Pause {
    ends: Duration,
    length: Duration,
    delivers_reports: bool,
}

struct Pauses {
    rng: Rng,
    sites: Vec<Site>,
    /// The pauses that count towards the [`BUDGET`].
    recent: Vec<Pause>,
    /// The number of overdue (possibly timed-out) tasks at the previous call to `draw`.
    overdue: usize,
}

impl Pauses {
    /// Counts a visit to a `Site`, adding the site to `sites` if it is new. Returns its index in `sites`.
    fn visit(&mut self, spawned_at: &'static Location<'static>, opening: Opening) -> usize {
        let is_same = |site: &Site| (site.opening, site.spawned_at) == (opening, spawned_at);
        let position = self.sites.iter().position(is_same).unwrap_or_else(|| {
            self.sites.push(Site { spawned_at, opening, visits: 0, recent_visits: 0 });
            self.sites.len() - 1
        });
        self.sites[position].visits += 1;
        self.sites[position].recent_visits += 1;
        position
    }

    /// Decides whether to pause the running thread at this point, and for how long.
    fn draw(&mut self, point: PausePoint, overdue: usize) -> Option<Pause> {
        if std::mem::replace(&mut self.overdue, overdue) != overdue {
            self.sites.iter_mut().for_each(|site| site.recent_visits = 0);
        }
        let position = self.visit(point.spawned_at, point.site());
        let Site { opening, visits, recent_visits, .. } = self.sites[position];
        let now = sim::elapsed();
        let is_delivering = self.recent.last().is_some_and(|p| p.delivers_reports && now < p.ends);
        // Usually do not pause a thread that has just started or woken up. Every request is handled by such a thread,
        // and most requests must proceed so that they can overtake a paused thread.
        if overdue == 0 || is_delivering || opening.is_wakeup && self.rng.random_bool(0.7) {
            return None;
        }

        // Prefer to pause at rarely visited sites. Such sites are more likely to be in the code that handles a timeout.
        // Without this preference, pauses in polling loops would use up `BUDGET`.
        let delivers_reports = self.rng.random_range(0..visits) < 3 && self.rng.random_bool(0.8);
        let length = if delivers_reports {
            SHORT
        } else if self.rng.random_range(0..recent_visits) == 0 {
            self.rng.random_range(SHORT..LONG)
        } else {
            return None;
        };
        self.recent.retain(|pause| now < pause.ends + TIMEOUT);
        if self.recent.iter().map(|pause| pause.length).sum::<Duration>() + length > BUDGET {
            return None;
        }
        let pause = Pause { ends: now + length, length, delivers_reports };
        self.recent.push(pause);
        Some(pause)
    }
}

impl Job {
    /// Installs the hook that pauses the solution's threads.
    ///
    /// Pauses begin only once a map or reduce task that was given a fault is old enough to have timed out. Part 1A
    /// already tests the races that do not involve a timeout.
    pub(crate) fn pause_threads(self: &Arc<Job>) {
        *self.world.measures().environment.lock() =
            Some("threads are paused between locks; the replay file lists the pauses".to_owned());
        let rng = self.world.rng("pauses");
        let pauses = Mutex::new(Pauses { rng, sites: Vec::new(), recent: Vec::new(), overdue: 0 });
        let job = Arc::downgrade(self);
        sim::at_every_pause_point("mr/src", move |point| {
            let Some(job) = job.upgrade() else { return };
            let now = sim::elapsed();
            let is_overdue = |began: &Duration| *began + OVERDUE <= now;
            let overdue = job.faults.lock().began.partition_point(is_overdue);
            let Some(pause) = pauses.lock().draw(point, overdue) else { return };
            let what = format!("a thread of {} is paused {point}", Node::current().name());
            if !job.world.injects(ScenarioFault::HOLD_UP, &with_slashes(&what)) {
                return;
            }
            job.faults.lock().has_paused = true;
            *job.active_at.lock() += pause.length;
            if pause.delivers_reports {
                job.release(|call, _| is_overdue(&call.began));
            }
            drop(job); // a sleeping thread must not keep the job alive
            time::sleep(pause.length);
        });
    }
}
