//! Exposes races between applying entries and taking a snapshot.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use labrt::time::Duration;
use labworld::Gaps;
use raftapi::harness::Disk as _;
use rand::RngExt as _;

use crate::kv::{Begun, KvCluster};

impl KvCluster {
    /// Lets entries overtake the tasks that take snapshots, and then restarts all servers. A snapshot whose state and index
    /// were read at different moments loses or repeats an append.
    #[doc(hidden)]
    pub fn restart_after_pauses(&self) {
        for round in 0..5 {
            self.disturb();
            let (is_on, mut rng) =
                (Arc::new(AtomicBool::new(true)), self.rng(&format!("pauses {round}")));
            let is_pausing = Arc::clone(&is_on);
            let length = move || {
                let pauses = is_pausing.load(Relaxed) && rng.random_bool(0.3);
                pauses.then(|| Duration::from_millis(rng.random_range(0..40)))
            };
            self.world().hold_up(
                "the tasks of services and clerks",
                Gaps::PausePoints("kvraft/src"),
                Box::new(length),
            );
            let writers = ["a", "b", "c", "d"].map(|key| {
                let is_on = Arc::clone(&is_on);
                self.client().begin(move |client| {
                    for n in (0..).take_while(|_| is_on.load(Relaxed)) {
                        client.append(key, &format!("{n:.<40}"));
                    }
                    client.get(key);
                })
            });
            let snapshots =
                || self.servers().map(|server| self.persister(server).snapshots()).sum::<u64>();
            let goal = snapshots() + self.len() as u64;
            let is_due = || snapshots() >= goal;
            self.world().await_moment(
                "paused services take snapshots",
                Duration::from_secs(10),
                &is_due,
            );
            is_on.store(false, Relaxed);
            self.restart_all();
            self.settle();
            writers.into_iter().for_each(Begun::wait);
        }
        labrt::sim::remove_pause_hook();
    }
}
