//! Delays snapshot requests. This simulates a large snapshot, which is so slow to send that later messages overtake it.

use std::sync::Arc;

use labrpc::{Decision, MessageKind};
use labrt::time::Duration;
use labtester::choices::Verb;
use labtester::purpose::Purpose;
use parking_lot::Mutex;
use rand::RngExt as _;

use super::FaultInjector;

impl FaultInjector {
    pub(super) fn slow_the_snapshots(&self) {
        if self.shared.environment.slow_snapshots == 0.0 {
            return;
        }
        let (cluster, shared) = (self.cluster.downgrade(), Arc::clone(&self.shared));
        let rng = Mutex::new(self.cluster.rng("torture/slow snapshots"));
        self.cluster.network().intercept(move |message| {
            let about = || format!("a snapshot of {} for {}", message.from, message.to);
            if message.kind == MessageKind::Request
                && !shared.is_over()
                && let Some(cluster) = cluster.upgrade()
                && cluster.purpose(message.method) == Purpose::Snapshot
                && rng.lock().random_bool(shared.environment.slow_snapshots)
                && cluster.choices().fault(Verb::HoldBack, about)
            {
                return Decision::Late(Duration::from_millis(rng.lock().random_range(0..600)));
            }
            Decision::Default
        });
    }
}
