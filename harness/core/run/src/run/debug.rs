//! `LAB_STOP`: hands a run over to the debugger that `cargo debug` has started.
//!
//! The run is made twice. The first time lists the steps in which the solution's code runs, so that the second can stop
//! *before* a time at which none does. A debugger cannot go back.

use std::backtrace::Backtrace;
use std::collections::BTreeMap;
use std::fs;
use std::panic::Location;
use std::path::Path;
use std::sync::Arc;

use labrecord::model::{Micros, micros};
use labrecord::{Seed, Stop, words};
use labrt::debugger::{self, Point};
use labrt::node::Node;
use labrt::{place, sim};
use parking_lot::Mutex;

use crate::explain::record::is_under_test;
use crate::run::{Run, RunOptions, TestCase};

/// The first point of a node in a step of the run.
#[derive(Clone, Copy)]
struct Step {
    at: Micros,
    point: Point,
}

impl TestCase {
    /// Makes a run in which a debugger can stop at this step, and at each later one of the same node.
    pub(crate) fn debug(
        &self,
        stop: &Stop,
        seed: Seed,
        options: &RunOptions,
    ) -> Result<Run, String> {
        let mut all = self.steps(seed, options);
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
        let addresses = Mutex::new(BTreeMap::new());
        let case = self.watched(move |name, Step { at, point: Point { place, .. } }| {
            if **name == *node && times.binary_search(&at).is_ok() {
                // A backtrace takes milliseconds.
                let mut addresses = addresses.lock();
                let found =
                    addresses.entry(place).or_insert_with(|| return_address(solution, place));
                if let Some((address, closure)) = found {
                    let text = format!("stopped at {}", Stop { node: node.clone(), at });
                    // No lldb is waiting if the folder does not exist.
                    let _ = fs::write(
                        Path::new(Stop::SCRIPTS).join(Stop::LLDB_FILE),
                        lldb_breakpoint(*address, closure),
                    );
                    debugger::stop_and_enter(*address, &text, closure);
                }
            }
        });
        Ok(case.run_alone(seed, &RunOptions { is_stopped: true, ..options.clone() }))
    }

    /// Returns the steps of each node.
    fn steps(&self, seed: Seed, options: &RunOptions) -> BTreeMap<Arc<str>, Vec<Step>> {
        let all = Arc::new(Mutex::new(BTreeMap::<_, Vec<Step>>::new()));
        let seen = Arc::clone(&all);
        let case = self
            .watched(move |node, step| seen.lock().entry(Arc::clone(node)).or_default().push(step));
        case.play(seed, &RunOptions { quiet: true, ..options.clone() });
        std::mem::take(&mut all.lock())
    }

    /// Returns this test, with a call of `watch` for each step of each node.
    fn watched(&self, watch: impl Fn(&Arc<str>, Step) + Send + Sync + 'static) -> TestCase {
        let (story, solution) = (Arc::clone(&self.story), self.test.solution);
        let last = Mutex::new(None);
        let hook = Arc::new(move |point: Point| {
            let now = (Node::current().name(), micros(sim::elapsed()));
            if is_under_test(solution, point.place)
                && last.lock().replace(now.clone()).as_ref() != Some(&now)
            {
                watch(&now.0, Step { at: now.1, point });
            }
        });
        let story = Arc::new(move |world: &_, seed| {
            debugger::at_points(hook.clone());
            story(world, seed);
        });
        TestCase { story, ..self.clone() }
    }
}

/// Returns the times of the steps to stop at. They begin within a millisecond, which is the precision of reports, or else
/// with the last step before the stop.
fn times_from(stop: &Stop, steps: &[Step]) -> Vec<Micros> {
    let during = stop.at..stop.at.saturating_add(1000);
    // Most visits are the tester's, which asks for the state of a server again and again.
    let has_tasks = steps.iter().any(|step| !step.point.is_visit);
    let counts = |step: &&Step| !step.point.is_visit || !has_tasks || step.at == stop.at;
    let mut times: Vec<Micros> = steps.iter().filter(counts).map(|step| step.at).collect();
    let first = times.iter().position(|at| during.contains(at));
    times.split_off(first.or(times.iter().rposition(|at| *at < during.start)).unwrap_or(0))
}

/// Returns the address at which this thread will be back in the solution. With it, a debugger needs no scripting
/// language to find that frame.
///
/// That may be a helper which takes a lock and then calls a closure. The second value is then the line of that closure,
/// and else empty.
fn return_address(solution: &[&str], place: &Location<'_>) -> Option<(usize, String)> {
    // Each frame has two lines: `7: 0x55d0c0 - function`, and `at file:line:column`.
    let frames = place::with_slashes(&format!("{:#}", Backtrace::force_capture()));
    let file = place::with_slashes(place.file());
    let is_own = |at: &str| {
        at.contains(&file) || solution.iter().any(|name| at.contains(&format!("/{name}/src/")))
    };
    let mut own = frames.lines().zip(frames.lines().skip(1)).filter(|(_, at)| is_own(at));
    let address = own.next()?.0.split_whitespace().find_map(|it| it.strip_prefix("0x"))?;
    let closure = own.next().and_then(|(_, at)| closure_at(at.trim().strip_prefix("at ")?));
    Some((usize::from_str_radix(address, 16).ok()?, closure.unwrap_or_default()))
}

/// Returns the command with which lldb gets into the solution. Without Python, its scripts cannot read a line from memory.
fn lldb_breakpoint(address: usize, closure: &str) -> String {
    match closure.trim_start_matches("./") {
        "" => format!("breakpoint set --one-shot true --address {address:#x}\n"),
        line => format!(
            "breakpoint set --joint-specifier \"{line}\" --breakpoint-name closure \
             -C 'breakpoint delete closure' -C step\n"
        ),
    }
}

/// Returns `file:line` if the call at this `file:line:column` has a closure as its first argument.
fn closure_at(call: &str) -> Option<String> {
    let (place, column) = call.rsplit_once(':')?;
    let (file, line) = place.rsplit_once(':')?;
    let source = fs::read_to_string(file).ok()?;
    let line = source.lines().nth(line.parse::<usize>().ok()?.checked_sub(1)?)?;
    let (_, arguments) = line.get(column.parse().ok()?..)?.split_once('(')?;
    arguments.trim_start_matches("move ").starts_with('|').then(|| place.to_owned())
}

#[cfg(test)]
mod tests {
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
