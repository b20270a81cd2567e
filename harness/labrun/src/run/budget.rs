//! Enforces a run's limits on steps, message bytes and memory. None of these limits depends on the machine's speed.
//!
//! The limits are not meant to grade a design. They stop a run in which something grows without bound, and report what
//! is growing. The number of tasks is limited separately, by labrt.

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use labrecord::TOO_MUCH_MEMORY;
use labrecord::model::Resource;
use labrt::budget::{self, Ruling, Share, Usage};
use labrt::place::{Owner, file_line, owner};
use labrt::sim;
use labrt::time::Duration;
use labsupervisor::worker;
use labworld::text::at;
use labworld::{Failure, Measures};
use parking_lot::Mutex;

use crate::run::habits::Habits;
use crate::test::Test;

/// The number of steps allowed per second of virtual time. The reference solution uses a fifth of this in its busiest
/// test.
const STEPS_PER_SECOND: u64 = 100_000;

/// The number of extra steps allowed per client operation. A cluster of seven correct servers uses a fifth of this.
const STEPS_PER_OPERATION: u64 = 500;

/// The number of extra steps allowed while a run is in progress, on top of `STEPS_PER_SECOND` and
/// `STEPS_PER_OPERATION`. The check at the end of the run does not include this margin.
const STEPS_IN_ADVANCE: u64 = 1_000_000;

/// The default outside a lab, where the limit only ends a runaway. A hundred clients that make 3,000 calls each need 1.2 million.
const STEPS_OUTSIDE_LABS: u64 = 2_000_000;

/// The limit on the total size of a run's messages, in bytes. A correct server that eagerly resends 1 MB commands can
/// use a tenth of this.
const TRAFFIC: u64 = 32 << 30;

/// The heap limit in bytes, including the tester's allocations. It is half of a graded process's memory limit.
const MEMORY: u64 = 512 << 20;

/// The maximum heap growth between two of labrt's periodic resource checks, in bytes. A task that exceeds it is stopped
/// in the middle of its step.
const SURGE: u64 = 384 << 20;

/// When a run is this many steps from its limit, the harness starts to count each task's steps. The counts let the
/// failure report name the busiest tasks.
const TALLIED: u64 = 20_000;

const TOO_MANY_STEPS: &str = "too many steps";
const TOO_MUCH_TRAFFIC: &str = "too much traffic";

/// The adjustments to the standard resource limits for one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Budget {
    /// A tighter step limit, or `None` if only the standard limit applies. The tighter limit is used when this run is a
    /// variation of an earlier run, so that its expected length is known.
    pub(crate) steps: Option<u64>,
    /// `true` if the harness stores every step or event of the run. The memory limit is then doubled, so that the
    /// stored data does not count against the servers.
    pub(crate) is_observed: bool,
    /// The number of steps that the run has from its start.
    pub(crate) advance: u64,
    pub(crate) is_lab: bool,
}

pub(crate) fn steps_in_advance(test: &Test) -> u64 {
    test.max_steps.unwrap_or(if test.is_lab() { STEPS_IN_ADVANCE } else { STEPS_OUTSIDE_LABS })
}

impl Budget {
    /// Makes the current run fail if it exceeds this budget. labrt periodically reports the run's resource usage, and
    /// each such *audit* is also passed on to `habits`.
    pub(crate) fn enforce(self, measures: Arc<Measures>, habits: Arc<Mutex<Habits>>) {
        *habits.lock() = Habits::default();
        let room = if self.is_observed { 2 } else { 1 };
        let memory = MEMORY * room;
        let auditor = move |usage: Usage, shares: &[Share]| {
            worker::make_room_for(usage.tasks);
            let earned = steps_for(usage.elapsed, &measures).saturating_add(self.advance);
            let steps = earned.min(self.steps.unwrap_or(u64::MAX));
            let traffic = measures.bytes.load(Relaxed);
            let is_memory = usage.memory > memory;
            let failure = if is_memory {
                too_much_memory(usage, shares)
            } else if usage.steps > steps {
                too_many_steps(self, usage, shares, &measures)
            } else if traffic > TRAFFIC {
                too_much_traffic(usage, shares, &measures)
            } else {
                let is_near = usage.steps + TALLIED > earned
                    || traffic > TRAFFIC / 8 * 7
                    || usage.memory > MEMORY / 2;
                let is_sampled = habits.lock().audit(usage, shares, is_near);
                return if is_near || is_sampled { Ruling::Tally } else { Ruling::Continue };
            };
            Ruling::Fail(Box::new(Exceeded { failure, is_memory }))
        };
        budget::audit(SURGE * room, Box::new(auditor));
    }
}

/// The payload with which a run fails at one of these limits.
pub(super) struct Exceeded {
    pub(super) failure: Failure,
    pub(super) is_memory: bool,
}

fn steps_for(elapsed: Duration, measures: &Measures) -> u64 {
    let seconds = (elapsed + measures.skipped_time()).as_secs() + 1;
    STEPS_PER_SECOND * seconds + STEPS_PER_OPERATION * measures.operations.load(Relaxed)
}

/// Returns a failure if a completed run had far too many task switches for its duration. A switch takes only one
/// microsecond of virtual time, so such a high rate means that a loop is polling, or that tasks keep each other busy.
pub(crate) fn too_busy(report: &sim::Summary, measures: &Measures) -> Option<Failure> {
    let operations = measures.operations.load(Relaxed);
    let seconds = report.virtual_time.as_secs() + 1;
    let switches = report.switches;
    (switches > steps_for(report.virtual_time, measures)).then(|| {
        Failure::budget("too many task switches")
            .expected(format!(
                "fewer than {STEPS_PER_SECOND} task switches per second, plus {STEPS_PER_OPERATION} per client \
                 operation"
            ))
            .observed(format!("{switches} switches in {seconds} s with {operations} operations"))
    })
}

fn too_many_steps(budget: Budget, usage: Usage, shares: &[Share], measures: &Measures) -> Failure {
    const RAISE: &str =
        ". If they have that much work, raise the limit: `scenario(..).max_steps(n)`";
    let (Usage { elapsed, steps, tasks, .. }, Budget { advance, is_lab, .. }) = (usage, budget);
    let requests = measures.rpcs.load(Relaxed);
    Failure::budget(TOO_MANY_STEPS)
        .resource(Resource::Requests)
        .expected(format!(
            "at most {advance} task switches, plus {STEPS_PER_SECOND} per second and \
             {STEPS_PER_OPERATION} per client operation"
        ))
        .observed(format!(
            "{}: {steps} switches and {requests} requests so far, and {tasks} tasks are alive{}",
            at(elapsed),
            busiest(shares)
        ))
        .hint(format!("what keeps these tasks busy{}", if is_lab { "" } else { RAISE }))
}

fn too_much_traffic(usage: Usage, shares: &[Share], measures: &Measures) -> Failure {
    let requests = measures.rpcs.load(Relaxed);
    Failure::budget(TOO_MUCH_TRAFFIC)
        .resource(Resource::Bytes)
        .expected(format!("a run sends at most {} MiB of messages", TRAFFIC >> 20))
        .observed(format!(
            "{}, the limit was exceeded after {requests} calls{}",
            at(usage.elapsed),
            busiest(shares)
        ))
        .hint("what these tasks keep resending")
}

fn too_much_memory(usage: Usage, shares: &[Share]) -> Failure {
    let mebibytes = |share: &Share| u64::try_from(share.memory >> 20).unwrap_or(0);
    let largest = list("recent memory growth, by task", shares, mebibytes, "MiB");
    Failure::budget(TOO_MUCH_MEMORY)
        .expected(format!(
            "servers, clients and the tester together use at most {} MiB",
            MEMORY >> 20
        ))
        .observed(format!("{}, they exceeded the limit{largest}", at(usage.elapsed)))
        .hint("what keeps growing")
}

fn busiest(shares: &[Share]) -> String {
    let all: u64 = shares.iter().map(|share| share.steps).sum();
    list("recent task switches, by task", shares, |share| 100 * share.steps / all, "%")
}

/// Groups tasks by the source line that spawned them, and lists the three groups with the largest `amount`.
fn list(heading: &str, shares: &[Share], amount: impl Fn(&Share) -> u64, unit: &str) -> String {
    let mut shares: Vec<&Share> = shares.iter().filter(|share| amount(share) > 0).collect();
    shares.sort_by_key(|share| Reverse(amount(share)));

    let mut text = if shares.is_empty() { String::new() } else { format!("; {heading}:") };
    for share in shares.into_iter().take(3) {
        let (amount, spawned) = (amount(share), file_line(share.spawned_at));
        let tasks = if owner(&spawned) == Owner::Simulator {
            "started by the simulator, as RPC handlers are"
        } else {
            &format!("spawned at {spawned}")
        };
        let _ = write!(text, "\n  {amount} {unit}: {tasks} ({} alive)", share.alive);
        if let Some(place) =
            share.waited_at.map(file_line).filter(|at| owner(at) != Owner::Simulator)
        {
            let _ = write!(text, ", last waited at {place}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_time_pays_for_the_steps_that_it_causes() {
        let report = sim::Summary { switches: 2 * STEPS_PER_SECOND, ..sim::Summary::default() };
        let measures = Measures::default();
        assert!(too_busy(&report, &measures).is_some());
        measures.add_skipped_time(Duration::from_secs(1));
        assert!(too_busy(&report, &measures).is_none());
    }
}
