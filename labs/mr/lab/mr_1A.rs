//! Part 1A: MapReduce without faults.
//!
//! `worth(points, conditions)` gives a test's points and its coverage conditions: events that must occur for a pass to
//! count, such as two workers sharing the work. If a run misses one, the test is rerun with other random choices, and
//! fails only if the reruns miss it too. This part's conditions are listed in `calls.rs`.
//!
//! Each test describes a job with `Plan::new(world, maps, reduces, workers)`; `map_ms` and `reduce_ms` set how long its
//! tasks take. `run` then performs the same steps for every test:
//!
//! - It starts the coordinator and the workers. No task may run twice.
//! - It polls `done`. As soon as that returns `true` or a worker exits, the output must match a sequential run, and it
//!   must stay correct from then on.
//! - It stops the coordinator 5 s after `done`, and waits for the workers to exit.
//!
//! Two requirements fail a test only if its plan lists them in `demands`, and are warnings elsewhere: `LONG_TIMEOUT` (a
//! slow task gets 10 s before it is reassigned) and `WORKERS_EXIT` (workers exit after the job, and not before).

use std::sync::Arc;

use mrapi::{Indexer, WordCount};
use rand::RngExt as _;

use crate::calls::{MAPS_OVERLAP, REDUCES_OVERLAP, WORK_IS_SHARED};
use crate::job::{LONG_TIMEOUT, WORKERS_EXIT, lab, run};
use crate::plan::Plan;

/// Three workers count the words in eight files, and produce the same output as a sequential run.
#[test]
fn word_count() {
    let lab = lab("1A", "word count").worth(3, &[WORK_IS_SHARED]);
    lab.run(|world| run(world, Plan { app: Arc::new(WordCount), ..Plan::new(world, 8, 10, 3) }));
}

/// The coordinator and workers can also build an inverted index. This application's output depends on the names of the
/// input files.
#[test]
fn indexer() {
    let lab = lab("1A", "inverted index").worth(2, &[WORK_IS_SHARED]);
    lab.run(|world| run(world, Plan { app: Arc::new(Indexer), ..Plan::new(world, 8, 10, 2) }));
}

/// The coordinator hands out a map task while another is still running.
#[test]
fn map_parallel() {
    let lab = lab("1A", "maps run in parallel").worth(2, &[MAPS_OVERLAP]);

    // Map tasks take 3 to 4 s. At some point, both workers must be inside `map` at once.
    lab.run(|world| run(world, Plan { map_ms: 3000..=4000, ..Plan::new(world, 6, 3, 2) }));
}

/// The coordinator hands out a reduce task while another is still running.
#[test]
fn reduce_parallel() {
    let lab = lab("1A", "reduces run in parallel").worth(2, &[REDUCES_OVERLAP]);

    // Reduce tasks take 3 to 4 s. At some point, both workers must be inside `reduce` at once.
    lab.run(|world| run(world, Plan { reduce_ms: 3000..=4000, ..Plan::new(world, 4, 6, 2) }));
}

/// A task that is merely slow runs only once.
#[test]
fn job_count() {
    lab("1A", "slow tasks run once").worth(3, &[WORK_IS_SHARED]).run(|world| {
        // Tasks take up to 8 s, which is within the 10 s timeout. Idle workers must not be given a running task.
        let plan = Plan { demands: &[LONG_TIMEOUT], ..Plan::new(world, 9, 9, 4) };
        run(world, Plan { map_ms: 2000..=8000, reduce_ms: 5000..=8000, ..plan });
    });
}

/// Until the output is complete, `done` returns `false` and every worker keeps running. Afterwards, all workers exit.
#[test]
fn early_exit() {
    let lab = lab("1A", "nobody exits early").worth(3, &[WORK_IS_SHARED]);
    lab.run(|world| {
        // Four workers share two slow reduce tasks. The two idle ones must wait, although no task is left to assign.
        let plan = Plan { demands: &[WORKERS_EXIT], ..Plan::new(world, 4, 2, 4) };
        run(world, Plan { reduce_ms: 6000..=8000, ..plan });
    });
}

/// The output is correct for a job that has two-digit task numbers, an empty input, and unusual keys and values.
#[test]
fn unusual_inputs() {
    lab("1A", "many tasks, empty files, odd keys").worth(1, &[WORK_IS_SHARED]).run(|world| {
        let mut plan = Plan::new(world, 13, 13, 2);

        // The first input is empty. The application turns `-` into an empty key. It turns `_` into a space inside a
        // key, and gives that key a value with spaces and quotes. All of these must survive the intermediate files.
        plan.inputs[0].1.clear();
        plan.inputs[1].1 += " - two_words a,b:c";
        plan.inputs[2].1 += " two_words two two_ _two";
        run(world, plan);

        // Run a separate job whose input file is in a directory. `map` must receive the file's full path.
        crate::paths::expect_whole_name();
    });
}

/// The output is correct and each task runs once, for random task counts, task lengths and numbers of workers.
#[test]
fn generated_runs() {
    lab("1A", "generated runs").worth(4, &[WORK_IS_SHARED]).runs_per_seed(12).run(|world| {
        let mut rng = world.rng("plan");
        // With twelve tasks, one task number is a prefix of another (1 and 11), so file names are easy to confuse.
        let [maps, reduces] = [(); 2].map(|()| [1, 2, 3, 5, 12][rng.random_range(0..5)]);
        // The first two ranges give all tasks the same duration, which makes the workers' requests arrive together.
        let [map_ms, reduce_ms] = [(); 2]
            .map(|()| [0..=0, 1000..=1000, 0..=4000, 6000..=8000][rng.random_range(0..4)].clone());
        // Pause every thread at each of its pause points, so that other requests run in between.
        labrt::sim::at_every_pause_point("mr/src", |_| {
            labrt::time::sleep(std::time::Duration::from_millis(1));
        });
        let plan = Plan::new(world, maps, reduces, rng.random_range(1..=6));
        // Sometimes, three workers wait for one slow map task. That wait must not count against their next task.
        let plan = if rng.random_bool(0.15) {
            Plan { map_ms: 6000..=8000, reduce_ms: 6000..=8000, ..Plan::new(world, 1, 2, 4) }
        } else {
            Plan { map_ms, reduce_ms, ..plan }
        };
        run(world, Plan { demands: &[LONG_TIMEOUT], ..plan });
    });
}
