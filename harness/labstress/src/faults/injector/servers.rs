//! Server faults: crashes, pauses, stalled services and clock drift.

use labrt::node::Node;
use labrt::rand::Rng;
use labrt::time::{self, Duration};
use labtester::choices::Verb;
use labtester::coverage::Situation;
use labtester::fault;
use labtester::topic;
use labworld::token::Hold;
use raftapi::ServerId;

use super::FaultInjector;
use crate::faults::environment::Every;

impl FaultInjector {
    pub(super) fn drift(&self, server: ServerId) {
        let rate = self.shared.environment.clocks[server.0];
        if (rate - 1.0).abs() > f64::EPSILON
            && let Some(running) = self.cluster.running(server)
            && !fault::is_dead("Drift")
        {
            if self.cluster.choices().fault(Verb::Drift, || format!("{server} at {rate:.2}")) {
                running.node.set_clock_rate(rate);
            } else {
                self.shared.accurate.set(server, true);
            }
        }
    }

    pub(super) fn crash(&self, every: Every, rng: &mut Rng) {
        self.driver.repeat(every, rng, |rng| {
            let victim = self.driver.victim(self.shared.environment.crash_leader, rng);
            {
                let _turn = self.shared.turn.lock();
                if !self.cluster.is_up(victim) {
                    return None;
                }
                if let Some(running) = self.cluster.running(victim) {
                    running.node.resume(); // a paused server would not notice the kill
                }
                self.shared.coverage.met(Situation::CrashesAnyTime);
                self.cluster.crash(victim);
            }
            Some(move || {
                let _turn = self.shared.turn.lock();
                self.cluster.bring_up(victim);
            })
        });
    }

    pub(super) fn pause(&self, every: Every, rng: &mut Rng) {
        self.driver.repeat(every, rng, |rng| {
            let victim = self.driver.victim(0.5, rng);
            if !self.cluster.choices().fault(Verb::Pause, || victim.to_string()) {
                return None;
            }
            // Wait until the tester has no call in progress on this server. Pausing the server during a call to
            // `start()` would violate the rule that `start()` returns immediately.
            while !self.close(victim) {
                time::sleep(Duration::from_micros(500));
            }
            let node = {
                let _turn = self.shared.turn.lock();
                self.cluster
                    .running(victim)
                    .map(|running| running.node.clone())
                    .filter(Node::is_alive)
            };
            let open = move || self.shared.gates.lock()[victim.0].is_closed = false;
            let Some(node) = node else {
                open();
                return None;
            };
            tracing::info!(target: topic::FAULT, "{victim} is paused");
            self.cluster.recorder().paused(victim);
            if !fault::is_dead("Pause") {
                node.pause();
            }
            let since = self.shared.effects.last_event();
            Some(move || {
                self.shared.effects.count_pause(Situation::Pauses, since, victim);
                tracing::info!(target: topic::FAULT, "{victim} resumes");
                self.cluster.recorder().resumed(victim);
                node.resume();
                open();
            })
        });
    }

    /// Closes a server's gate, so that the tester stops calling it. Returns `false`, and leaves the gate open, if a
    /// call is in progress.
    fn close(&self, server: ServerId) -> bool {
        let gate = &mut self.shared.gates.lock()[server.0];
        gate.is_closed = !gate.calls.is_held();
        gate.is_closed
    }

    /// Stalls a server's service until the returned guard is dropped. This works both for the tester's service (Lab 3)
    /// and for the student's (Lab 4). Returns `None` if the fault is omitted from this run.
    pub(crate) fn hold_service(&self, server: ServerId) -> Option<Hold> {
        let happens =
            self.cluster.choices().fault(Verb::Stall, || format!("the service of {server}"));
        if !happens || fault::is_dead("HoldService") {
            return None;
        }
        tracing::info!(target: topic::FAULT, "the service of {server} stalls");
        Some(self.shared.holds[server.0].hold())
    }

    pub(super) fn stall(&self, every: Every, rng: &mut Rng) {
        self.driver.repeat(every, rng, |rng| {
            let victim = self.driver.victim(0.3, rng);
            let stall = self.cluster.stall_service(victim);
            Some(move || {
                self.shared.coverage.record(Situation::Stalls, u64::from(stall.kept_it_waiting()));
                drop(stall);
            })
        });
    }
}
