//! Implements `LAB_STOP`, which stops a run in the debugger that `cargo debug` starts.
//!
//! A run can stop only at a step that executes solution code. If there is no such step at the requested time, the run
//! stops at the last one *before* that time. A debugger cannot go backwards, so the seed runs twice: once to list those
//! steps, and once to stop.

mod arrival;

use std::collections::BTreeMap;
use std::sync::Arc;

use labrecord::model::{Micros, micros};
use labrecord::{Seed, Stop, Verdict, words};
use labrt::debugger::{self, Observer, Point};
use labrt::node::Node;
use labrt::sim;
use parking_lot::Mutex;

use self::arrival::Arrival;
use crate::explain::failures::RESERVED_CALL;
use crate::explain::record::is_under_test;
use crate::run::{Run, RunOptions, TestCase};

/// A simulation step in which a node executes solution code. Several labrt calls may return to the solution during one
/// step, and `point` identifies the first.
#[derive(Clone, Copy)]
struct Step {
    at: Micros,
    point: Point,
}

impl TestCase {
    /// Runs the seed, stopping in the debugger at the requested step, at every later step on that node, and on a panic.
    pub(crate) fn debug(
        &self,
        stop: &Stop,
        seed: Seed,
        options: &RunOptions,
    ) -> Result<Run, String> {
        let (run, mut all) = self.steps(seed, options);
        let stopped = RunOptions { is_stopped: true, ..options.clone() };
        // After a panic, the report suggests a `debug` command that contains the exact time of the panic. If the user
        // requested that time, stop only at the panic itself.
        let has_panicked = run.failure.is_some_and(|failure| {
            failure.verdict == Verdict::Panic && failure.title != RESERVED_CALL
        });
        if has_panicked && run.ended.map(micros) == Some(stop.at) {
            return Ok(self.watched(OnPanic::Stop, |_, _| {}).play_with_log(seed, &stopped));
        }

        let Some(steps) = all.remove(&*stop.node) else {
            let others = if all.is_empty() {
                "no other server either".to_owned()
            } else {
                words::list(all.keys())
            };
            return Err(format!(
                "the debugger cannot stop on {}: in this run, your code never takes a lock, waits or makes a call there. \
                 It can stop on {others}",
                stop.node
            ));
        };
        let times = times_from(stop, &steps);
        let (node, solution) = (stop.node.clone(), self.test.solution);
        let case = self.watched(OnPanic::Stop, move |name, Step { at, point }| {
            if **name == *node
                && times.binary_search(&at).is_ok()
                && let Some(arrival) = Arrival::after(point.place, solution)
            {
                arrival.write_scripts();
                let text = format!("stopped at {}", Stop { node: node.clone(), at });
                debugger::stop(arrival.address, &text);
            }
        });
        Ok(case.play_with_log(seed, &stopped))
    }

    /// Runs the seed without stopping. Returns the run, and a map from each node's name to the steps in which the node
    /// executed solution code.
    fn steps(&self, seed: Seed, options: &RunOptions) -> (Run, BTreeMap<Arc<str>, Vec<Step>>) {
        let all = Arc::new(Mutex::new(BTreeMap::<_, Vec<Step>>::new()));
        let seen = Arc::clone(&all);
        let case = self.watched(OnPanic::Continue, move |node, step| {
            seen.lock().entry(Arc::clone(node)).or_default().push(step);
        });
        let run = case.play(seed, &RunOptions { quiet: true, ..options.clone() });
        (run, std::mem::take(&mut all.lock()))
    }

    /// Returns a copy of this test that calls `on_step` at every step of every node.
    fn watched(
        &self,
        on_panic: OnPanic,
        on_step: impl Fn(&Arc<str>, Step) + Send + Sync + 'static,
    ) -> TestCase {
        let solution = self.test.solution;
        self.observed_by(Arc::new(Watcher { solution, on_step, on_panic, last: Mutex::default() }))
    }
}

#[derive(PartialEq, Eq)]
enum OnPanic {
    Continue,
    Stop,
}

struct Watcher<F> {
    solution: &'static [&'static str],
    on_step: F,
    on_panic: OnPanic,
    /// The node and the time of the previous step.
    last: Mutex<Option<(Arc<str>, Micros)>>,
}

impl<F: Fn(&Arc<str>, Step) + Send + Sync> Observer for Watcher<F> {
    fn point(&self, point: Point) {
        let now = (Node::current().name(), micros(sim::elapsed()));
        if is_under_test(self.solution, point.place)
            && self.last.lock().replace(now.clone()).as_ref() != Some(&now)
        {
            (self.on_step)(&now.0, Step { at: now.1, point });
        }
    }

    fn panicked(&self, message: &str) {
        if self.on_panic == OnPanic::Stop {
            let address = arrival::innermost_frame(self.solution).unwrap_or(0);
            debugger::stop_at_panic(address, &format!("stopped at a panic: {message}"));
        }
    }
}

/// Returns the times at which to stop, in order.
///
/// Reports give times to the millisecond, so look for steps in the millisecond that begins at the requested time. The
/// first such step is the first stop. If there is none, the first stop is the last step before the requested time.
fn times_from(stop: &Stop, steps: &[Step]) -> Vec<Micros> {
    let during = stop.at..stop.at.saturating_add(1000);
    // A visit is a step in which another node's task runs this node's code. Most visits are just the tester polling a
    // server's state, so skip them. Keep a visit only if it is at exactly the requested time, or if all of this node's
    // steps are visits.
    let has_tasks = steps.iter().any(|step| !step.point.is_visit);
    let counts = |step: &&Step| !step.point.is_visit || !has_tasks || step.at == stop.at;
    let mut times: Vec<Micros> = steps.iter().filter(counts).map(|step| step.at).collect();
    let first = times.iter().position(|at| during.contains(at));
    times.split_off(first.or(times.iter().rposition(|at| *at < during.start)).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use std::panic::Location;

    use super::*;

    #[test]
    fn a_debugger_stops_at_the_time_or_else_before_it() {
        let step =
            |(at, is_visit)| Step { at, point: Point { place: Location::caller(), is_visit } };
        let steps =
            [(1500, false), (3001, true), (3002, false), (3003, false), (9000, false)].map(step);
        let first = |text: &str| times_from(&text.parse().unwrap(), &steps)[0];
        assert_eq!(first("S0@0.003"), 3002);
        assert_eq!(first("S0@0.003001"), 3001);
        assert_eq!(first("S0@0.008"), 3003);
        assert_eq!((first("S0@0"), first("S0@99")), (1500, 9000));
    }
}
