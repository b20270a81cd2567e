//! Part 1B: workers crash and stall, and their requests are late. The output must be right all the same.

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

const IN_THE_CALL: When = When::At(Moment::Call);
const AT_THE_REPORT: When = When::At(Moment::Request);
const SOON: Duration = Duration::from_secs(1);

/// Milliseconds for a task that is slow, but ends before its timeout.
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

/// Returns any file operation: one of the first, one of a kind, or one of many, since designs differ in their number.
fn any_operation(dice: &mut Rng) -> When {
    let kinds = [Action::Create, Action::Write, Action::Rename, Action::Remove, Action::Open];
    match dice.random_range(0..5) {
        0 => When::At(Moment::File(kinds[dice.random_range(0..kinds.len())])),
        size => When::Files(dice.random_range(0..[4, 8, 24, 100][size - 1])),
    }
}

#[test]
fn crash_worker() {
    lab_1b("workers crash and stall at random", 3).run(|world| {
        let mut dice = world.dice("faults");
        let tasks =
            [Map, Reduce].into_iter().flat_map(|phase| (0..10).map(move |task| (phase, task)));
        let faults = tasks.filter_map(|(phase, task)| {
            let stall =
                Stall(Until::Time(Duration::from_millis(dice.random_range(0..10_000))), None);
            let effect = *[Crash(SOON), stall].get(dice.random_range(0..3))?;
            Some(fault(phase, task, IN_THE_CALL, effect))
        });
        run_with(world, faults);
    });
}

#[test]
fn the_last_worker_finishes_the_job() {
    let lab = lab_1b("workers crash, and are not replaced", 2);
    lab.run(|world| {
        // No count of requests can stand for the timeout: first five idle workers ask, and in the end one.
        let losses = (0..7).map(|task| fault(Reduce, task, IN_THE_CALL, Loss));
        let faults = losses.chain([fault(Map, 2, IN_THE_CALL, Loss)]).collect();
        let plan = Plan { faults, map_ms: SLOW, ..Plan::new(world, 3, 4, 8) };
        run(world, Plan { demands: &[LONG_TIMEOUT], ..plan });
    });
}

#[test]
fn a_task_fails_again_and_again() {
    lab_1b("a task crashes five workers in a row", 2).run(|world| {
        let crashes = |phase, first| {
            (first..first + 5).map(move |n| fault(phase, n, IN_THE_CALL, Crash(SOON)))
        };
        let faults = crashes(Map, 2).chain(crashes(Reduce, 0)).collect();
        run(world, Plan { faults, ..Plan::new(world, 3, 1, 2) });
    });
}

#[test]
fn a_task_is_reported_twice() {
    lab_1b("a task is reported twice", 2).runs_per_seed(3).run(|world| {
        let mut dice = world.dice("faults");
        let phase = if dice.random() { Map } else { Reduce };
        let until = if dice.random() { Until::TakenOver } else { Until::Time(15 * SOON) };
        // Both tasks are handed out again. The second takes longer, or fails once more.
        let mut faults = vec![fault(phase, 0, AT_THE_REPORT, Late(until))];
        faults.extend([1, 3].map(|task| fault(phase, task, IN_THE_CALL, Crash(SOON))));
        let mut plan = Plan { faults, demands: &[LONG_TIMEOUT], ..Plan::new(world, 2, 2, 5) };
        // The tasks of the other phase are slow, and must run once although idle workers keep asking.
        let other = if phase == Map { &mut plan.reduce_ms } else { &mut plan.map_ms };
        *other = SLOW;
        run(world, plan);
    });
}

#[test]
fn a_map_is_reported_among_the_reduces() {
    lab_1b("the report of a map arrives while reducing", 2).run(|world| {
        let crashes = (0..2).map(|task| fault(Reduce, task, IN_THE_CALL, Crash(SOON)));
        let late = fault(
            Map,
            world.dice("faults").random_range(0..4),
            AT_THE_REPORT,
            Late(Until::Reducing),
        );
        run_with(world, crashes.chain([late]));
    });
}

#[test]
fn a_slow_worker_damages_nothing() {
    lab_1b("a worker goes on after its task was finished", 3).runs_per_seed(10).run(|world| {
        let mut dice = world.dice("faults");
        let slow = [(Map, Until::Reducing), (Reduce, Until::Done)].map(|(phase, until)| {
            let until = if dice.random_bool(0.3) { Until::RivalWrites } else { until };
            let when = if dice.random() { When::Files(0) } else { any_operation(&mut dice) };
            fault(phase, 0, when, Stall(until, Some(any_operation(&mut dice))))
        });
        // This one has been given its next task, and has read none of it.
        let unread =
            fault(Reduce, 1, When::At(Moment::File(Action::Open)), Stall(Until::Done, None));
        run_with(world, slow.into_iter().chain(dice.random_bool(0.3).then_some(unread)));
    });
}

#[test]
fn a_fault_at_every_file_operation() {
    lab_1b("a fault at each file operation in turn", 2).runs_per_seed(3).run(|world| {
        let mut dice = world.dice("faults");
        // Each attempt gets one operation further, until one gets through.
        let faults = [Map, Reduce].into_iter().flat_map(|phase| {
            let effect = if dice.random() { Crash(SOON) } else { Stall(Until::TakenOver, None) };
            (0..20).map(move |n| fault(phase, n, When::Files(n), effect))
        });
        run(world, Plan { faults: faults.collect(), ..Plan::new(world, 2, 2, 3) });
    });
}

#[test]
fn generated_runs() {
    lab_1b("generated runs", 4).runs_per_seed(40).run(|world| {
        let mut races = world.dice("races");
        if races.random() {
            return run(world, racing_timeouts(world, &mut races));
        }
        let mut dice = world.dice("faults");
        let [maps, reduces, workers] = [1..=4, 1..=5, 1..=4].map(|range| dice.random_range(range));
        let faults =
            (0..dice.random_range(1..=5)).map(|_| any_fault(&mut dice, maps, reduces)).collect();
        let plan = Plan::new(world, maps, reduces, workers);
        run(world, Plan { faults, demands: &[LONG_TIMEOUT, WORKERS_EXIT], ..plan });
    });
}

/// Plans a job whose timeouts race with the requests of idle workers and with late reports.
fn racing_timeouts(world: &World, rng: &mut Rng) -> Plan {
    let [maps, reduces, workers] = [1..=3, 1..=3, 3..=5].map(|range| rng.random_range(range));
    // A replacement starts shortly before the timeout. Until then, its requests would only cost time.
    let crash = Crash(Duration::from_millis(9500));
    let mut faults = Vec::new();
    for (phase, tasks) in [(Map, maps), (Reduce, reduces)] {
        faults.push(fault(phase, 0, AT_THE_REPORT, Late(Until::Done)));
        // A miscounted task shows only while another is unfinished, so others fail too, and some fail again.
        let crashed = (1..tasks + 3).filter(|_| rng.random_bool(0.7));
        faults.extend(crashed.map(|task| fault(phase, task, IN_THE_CALL, crash)));
    }
    let plan = Plan { faults, has_pauses: true, ..Plan::new(world, maps, reduces, workers) };
    Plan { demands: &[LONG_TIMEOUT, WORKERS_EXIT], ..plan }
}

fn any_fault(dice: &mut Rng, maps: usize, reduces: usize) -> Fault {
    let length = Duration::from_millis(dice.random_range(0..15_000));
    let untils =
        [Until::Time(length), Until::TakenOver, Until::RivalWrites, Until::Reducing, Until::Done];
    let until = untils[dice.random_range(0..untils.len())];
    let when = [IN_THE_CALL, AT_THE_REPORT].get(dice.random_range(0..8)).copied();
    let when = when.unwrap_or_else(|| any_operation(dice));
    let (when, effect) = match dice.random_range(0..8) {
        0 | 1 => (when, Crash(length)),
        2 => (when, Loss),
        3 | 4 => (when, Stall(until, None)),
        5 | 6 => (when, Stall(until, Some(any_operation(dice)))),
        _ => (AT_THE_REPORT, Late(until)),
    };
    let (phase, tasks) = if dice.random() { (Map, maps) } else { (Reduce, reduces) };
    fault(phase, dice.random_range(0..=tasks), when, effect)
}
