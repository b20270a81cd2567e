//! Clients that write to every shard in the background.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kvcheck::KvClient;
use labrt::time::{self, Instant};
use rand::RngExt;
use rand::seq::IteratorRandom;
use shardapi::{SHARDS, Shard};

use crate::clerks::Request;
use crate::service::Sharded;

/// The longest gap between a writer's writes while its shards are not moving and its groups are up.
const IDLE: Duration = Duration::from_secs(8);

/// About the time that a call takes on a reliable network.
const ROUND_TRIP: Duration = Duration::from_micros(1200);

/// Clients that write and read until they are stopped.
///
/// To move a shard, a group first freezes it with a log entry. A put is likely to expose a bug only if it is close to
/// that entry in the log. To save time, the writers are mostly idle until a controller calls a group. At that point,
/// each writer with a moving shard sends a put that races with the controller's call.
#[must_use = "writers must be stopped"]
pub struct Writers {
    service: Sharded,
    is_stopped: Arc<AtomicBool>,
    tasks: Vec<Request>,
}

impl Sharded {
    /// Starts `count` background writers, and divides the shards among them. If there are more writers than shards,
    /// some writers share a key.
    pub fn start_writers(&self, count: usize) -> Writers {
        let is_stopped = Arc::new(AtomicBool::new(false));
        let mut tasks = Vec::new();
        for writer in 0..count {
            let shards: Vec<Shard> = (writer % SHARDS..SHARDS).step_by(count).map(Shard).collect();
            let is_stopped = Arc::clone(&is_stopped);
            tasks.push(self.begin(&self.new_clerk(), move |service, clerk| {
                service.keep_writing(clerk, &shards, &is_stopped);
            }));
        }
        Writers { service: self.clone(), is_stopped, tasks }
    }

    fn keep_writing(&self, clerk: &KvClient, shards: &[Shard], is_stopped: &AtomicBool) {
        let mut rng = self.world.rng(&format!("writer {}", clerk.client().name()));
        let mut idle_until = Instant::now();
        while !is_stopped.load(Ordering::Relaxed) {
            let shard = if self.wire.await_step(idle_until) {
                let journal = self.journal.lock();
                shards.iter().copied().filter(|&shard| journal.is_moving(shard)).choose(&mut rng)
            } else {
                idle_until = Instant::now() + IDLE / 2;
                let is_up = |&shard: &Shard| self.is_up(self.journal.lock().current().owner(shard));
                shards.iter().copied().filter(is_up).choose(&mut rng)
            };
            let Some(shard) = shard else { continue };

            // Aim for the put to enter the log just before or just after the controller's request.
            time::sleep(rng.random_range(Duration::ZERO..ROUND_TRIP / 2));
            if rng.random_bool(0.1) {
                self.create(clerk, shard);
            } else {
                self.write(clerk, shard);
            }
            idle_until = Instant::now() + rng.random_range(Duration::ZERO..IDLE);
        }
    }
}

impl Writers {
    /// Stops the writers, and waits for their last operations to finish. Every shard must be
    /// available.
    pub fn stop(self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.service.wire.wake_all();
        for task in self.tasks {
            task.expect_end();
        }
    }
}
