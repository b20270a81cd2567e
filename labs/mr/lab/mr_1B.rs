//! Part 1B: workers crash and stall, and their requests arrive late. The output must still be correct.
//!
//! The top of `mr_1A.rs` explains points, plans, and the steps and checks of `run`. In this part, a task may run again
//! after a fault, and a pass counts only if at least one task does.
//!
//! `fault(phase, n, when, effect)` hits the worker that starts attempt `n` of that phase. Attempts are numbered from 0
//! in the order in which they start, and retries count too. The effects are:
//!
//! - `Crash(delay)`: the worker crashes, and a new one starts after `delay`.
//! - `Loss`: the worker crashes, and is replaced only if it was the last one.
//! - `Stall(until, crash)`: the worker freezes until the event `until`. If `crash` is set, it gives a later moment at
//!   which the worker crashes.
//! - `Late(until)`: the network holds back the worker's request until the event `until`.

use std::ops::RangeInclusive;
use std::time::Duration;

use labfs::Action;
use labrt::rand::Rng;
use labrun::Test;
use labworld::World;
use rand::RngExt as _;

use crate::calls::Phase::{self, Map, Reduce};
use crate::calls::WORK_IS_SHARED;
use crate::faults::Effect::{self, Crash, Late, Loss, Stall};
use crate::faults::{Fault, Moment, TASK_IS_TAKEN_OVER, Until, When};
use crate::job::{LONG_TIMEOUT, WORKERS_EXIT, lab, run};
use crate::plan::Plan;

/// Triggers a fault while the worker is inside the application's `map` or `reduce`.
const IN_THE_CALL: When = When::At(Moment::Call);
/// Triggers a fault at the worker's next request, which normally reports that its task is finished.
const AT_THE_REPORT: When = When::At(Moment::Request);
const SOON: Duration = Duration::from_secs(1);

/// The duration, in milliseconds, of a task that is slow but still finishes before its timeout.
const SLOW: RangeInclusive<u64> = 7000..=8000;

#[track_caller]
fn lab_1b(title: &'static str, points: u32) -> Test {
    lab("1B", title).worth(points, &[WORK_IS_SHARED, TASK_IS_TAKEN_OVER])
}

fn fault(phase: Phase, task: usize, when: When, effect: Effect) -> Fault {
    Fault { phase, task, when, effect }
}

/// Runs a job that has more tasks than workers in each phase.
fn run_with(world: &World, faults: impl IntoIterator<Item = Fault>) {
    run(world, Plan { faults: faults.into_iter().collect(), ..Plan::new(world, 4, 5, 3) });
}

/// Picks a random file operation at which a fault strikes: either the next operation of a given kind, or the n-th
/// operation of any kind. The range of n varies, because solutions differ widely in how many operations a task takes.
fn any_operation(rng: &mut Rng) -> When {
    let kinds = [Action::Create, Action::Write, Action::Rename, Action::Remove, Action::Open];
    match rng.random_range(0..5) {
        0 => When::At(Moment::File(kinds[rng.random_range(0..kinds.len())])),
        size => When::Files(rng.random_range(0..[4, 8, 24, 100][size - 1])),
    }
}

/// The job finishes although workers crash and stall at random inside `map` and `reduce`.
#[test]
fn crash_worker() {
    lab_1b("workers crash and stall at random", 3).run(|world| {
        let mut rng = world.rng("faults");

        // Of the first ten attempts in each phase, about a third crash and a third stall for up to 10 s. The
        // coordinator must reassign every task that times out.
        let tasks =
            [Map, Reduce].into_iter().flat_map(|phase| (0..10).map(move |task| (phase, task)));
        let faults = tasks.filter_map(|(phase, task)| {
            let stall =
                Stall(Until::Time(Duration::from_millis(rng.random_range(0..10_000))), None);
            let effect = *[Crash(SOON), stall].get(rng.random_range(0..3))?;
            Some(fault(phase, task, IN_THE_CALL, effect))
        });
        run_with(world, faults);
    });
}

/// The job finishes even though crashed workers are not replaced. Of eight workers, only one is left at the end.
#[test]
fn the_last_worker_finishes_the_job() {
    let lab = lab_1b("workers crash, and are not replaced", 2);
    lab.run(|world| {
        // One worker is lost during the map phase. The others are lost one by one during the reduce phase. Their tasks
        // must be reassigned, but slow map tasks must not. Five idle workers ask for work at first, and only one asks
        // at the end. A coordinator therefore cannot measure its timeout by counting these requests.
        let losses = (0..7).map(|task| fault(Reduce, task, IN_THE_CALL, Loss));
        let faults = losses.chain([fault(Map, 2, IN_THE_CALL, Loss)]).collect();
        let plan = Plan { faults, map_ms: SLOW, ..Plan::new(world, 3, 4, 8) };
        run(world, Plan { demands: &[LONG_TIMEOUT], ..plan });
    });
}

/// The coordinator keeps reassigning a task, however often it fails.
#[test]
fn a_task_fails_again_and_again() {
    lab_1b("a task crashes five workers in a row", 2).run(|world| {
        // Five workers in a row crash on the last map task, and five more on the only reduce task. The coordinator must
        // reassign the task after every crash, so that the sixth attempt can finish.
        let crashes = |phase, first| {
            (first..first + 5).map(move |n| fault(phase, n, IN_THE_CALL, Crash(SOON)))
        };
        let faults = crashes(Map, 2).chain(crashes(Reduce, 0)).collect();
        run(world, Plan { faults, ..Plan::new(world, 3, 1, 2) });
    });
}

/// Two reports for the same task do not count as two finished tasks.
#[test]
fn a_task_is_reported_twice() {
    lab_1b("a task is reported twice", 2).runs_per_seed(3).run(|world| {
        let mut rng = world.rng("faults");
        let phase = if rng.random() { Map } else { Reduce };
        let until = if rng.random() { Until::TakenOver } else { Until::Time(15 * SOON) };
        // The chosen phase has two tasks. The first task's worker finishes, but its report to the coordinator is
        // delayed. The second task's worker crashes. Both tasks are reassigned, and one of the retries crashes too.
        // The delayed report then arrives. The phase must not end until both tasks are really finished.
        let mut faults = vec![fault(phase, 0, AT_THE_REPORT, Late(until))];
        faults.extend([1, 3].map(|attempt| fault(phase, attempt, IN_THE_CALL, Crash(SOON))));
        let mut plan = Plan { faults, demands: &[LONG_TIMEOUT], ..Plan::new(world, 2, 2, 5) };
        // Make the tasks slow in the phase that has no faults. Each of them must run only once, even though idle
        // workers keep asking for work.
        let other = if phase == Map { &mut plan.reduce_ms } else { &mut plan.map_ms };
        *other = SLOW;
        run(world, plan);
    });
}

/// A late report for a map task is not mistaken for the report of a reduce task.
#[test]
fn a_map_is_reported_among_the_reduces() {
    lab_1b("the report of a map arrives while reducing", 2).run(|world| {
        // One map worker reports its task as finished, but the network delays the report until the reduce phase begins.
        // The workers that run the first two reduce tasks crash. Despite the late report, the coordinator must treat
        // both reduce tasks as unfinished, and reassign them.
        let crashes = (0..2).map(|task| fault(Reduce, task, IN_THE_CALL, Crash(SOON)));
        let late = fault(
            Map,
            world.rng("faults").random_range(0..4),
            AT_THE_REPORT,
            Late(Until::Reducing),
        );
        run_with(world, crashes.chain([late]));
    });
}

/// A worker that resumes after its task was reassigned does not damage the files of other attempts.
#[test]
fn a_slow_worker_damages_nothing() {
    lab_1b("a worker goes on after its task was finished", 3).runs_per_seed(10).run(|world| {
        let mut rng = world.rng("faults");

        // In each phase, one worker stalls at a file operation. The worker resumes either when the phase is over or
        // just as its replacement writes a file. The resumed worker then crashes at a later file operation. The output
        // must be correct when the job is done, and the resumed worker must not damage the output afterwards.
        let slow = [(Map, Until::Reducing), (Reduce, Until::Done)].map(|(phase, until)| {
            let until = if rng.random_bool(0.3) { Until::RivalWrites } else { until };
            let when = if rng.random() { When::Files(0) } else { any_operation(&mut rng) };
            fault(phase, 0, when, Stall(until, Some(any_operation(&mut rng))))
        });
        // In some runs, another worker stalls just before opening a file, and resumes only when the job is done.
        // Typically, this worker has received a task but has not yet read any of the task's input.
        let unread =
            fault(Reduce, 1, When::At(Moment::File(Action::Open)), Stall(Until::Done, None));
        run_with(world, slow.into_iter().chain(rng.random_bool(0.3).then_some(unread)));
    });
}

/// A worker may crash or stall at any file operation. The files that it leaves behind must not affect the output.
#[test]
fn a_fault_at_every_file_operation() {
    lab_1b("a fault at each file operation in turn", 2).runs_per_seed(3).run(|world| {
        let mut rng = world.rng("faults");
        // In each phase, the n-th attempt crashes or stalls at its n-th file operation. Eventually an attempt needs
        // fewer than n file operations, and so finishes without a fault.
        let faults = [Map, Reduce].into_iter().flat_map(|phase| {
            let effect = if rng.random() { Crash(SOON) } else { Stall(Until::TakenOver, None) };
            (0..20).map(move |n| fault(phase, n, When::Files(n), effect))
        });
        run(world, Plan { faults: faults.collect(), ..Plan::new(world, 2, 2, 3) });
    });
}

/// The output is correct under any mix of crashes, stalls and late reports. Healthy workers' tasks are not reassigned,
/// and no worker exits early.
#[test]
fn generated_runs() {
    lab_1b("generated runs", 4).runs_per_seed(40).run(|world| {
        // Half of the runs look for races: around the time that a task times out, the tester pauses the solution's
        // threads at points where they hold no lock.
        let mut races = world.rng("races");
        if races.random() {
            return run(world, racing_timeouts(world, &mut races));
        }

        // Each of the remaining runs uses a small job with one to five random faults.
        let mut rng = world.rng("faults");
        let [maps, reduces, workers] = [1..=4, 1..=5, 1..=4].map(|range| rng.random_range(range));
        let faults =
            (0..rng.random_range(1..=5)).map(|_| any_fault(&mut rng, maps, reduces)).collect();
        let plan = Plan::new(world, maps, reduces, workers);
        run(world, Plan { faults, demands: &[LONG_TIMEOUT, WORKERS_EXIT], ..plan });
    });
}

/// Plans a job in which task timeouts race with two kinds of message: idle workers' requests, and late reports.
fn racing_timeouts(world: &World, rng: &mut Rng) -> Plan {
    let [maps, reduces, workers] = [1..=3, 1..=3, 3..=5].map(|range| rng.random_range(range));
    // Replace a crashed worker after 9.5 s, just before its task times out. A replacement that started earlier would
    // only keep asking for work, which slows the test down.
    let crash = Crash(Duration::from_millis(9500));
    let mut faults = Vec::new();
    for (phase, tasks) in [(Map, maps), (Reduce, reduces)] {
        faults.push(fault(phase, 0, AT_THE_REPORT, Late(Until::Done)));
        // The late report may make a buggy coordinator count one task as finished twice. That bug shows only while
        // another task is unfinished. So crash the workers that run other tasks. Some tasks lose several workers.
        let crashed = (1..tasks + 3).filter(|_| rng.random_bool(0.7));
        faults.extend(crashed.map(|task| fault(phase, task, IN_THE_CALL, crash)));
    }
    let plan = Plan { faults, has_pauses: true, ..Plan::new(world, maps, reduces, workers) };
    Plan { demands: &[LONG_TIMEOUT, WORKERS_EXIT], ..plan }
}

/// Picks a random fault: its effect, the moment at which it strikes, and the attempt that it hits.
fn any_fault(rng: &mut Rng, maps: usize, reduces: usize) -> Fault {
    let length = Duration::from_millis(rng.random_range(0..15_000));
    let untils =
        [Until::Time(length), Until::TakenOver, Until::RivalWrites, Until::Reducing, Until::Done];
    let until = untils[rng.random_range(0..untils.len())];
    let when = [IN_THE_CALL, AT_THE_REPORT].get(rng.random_range(0..8)).copied();
    let when = when.unwrap_or_else(|| any_operation(rng));
    let (when, effect) = match rng.random_range(0..8) {
        0 | 1 => (when, Crash(length)),
        2 => (when, Loss),
        3 | 4 => (when, Stall(until, None)),
        5 | 6 => (when, Stall(until, Some(any_operation(rng)))),
        _ => (AT_THE_REPORT, Late(until)),
    };
    let (phase, tasks) = if rng.random() { (Map, maps) } else { (Reduce, reduces) };
    fault(phase, rng.random_range(0..=tasks), when, effect)
}
