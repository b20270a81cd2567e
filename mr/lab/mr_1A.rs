//! Part 1A: no faults. Every job checks the output, and that no task runs twice. Only `early_exit` fails a worker that exits early.

use std::sync::Arc;

use mrapi::{Indexer, WordCount};
use rand::RngExt as _;

use crate::calls::{MAPS_OVERLAP, REDUCES_OVERLAP, WORK_IS_SHARED};
use crate::job::{LONG_TIMEOUT, WORKERS_EXIT, lab, run};
use crate::plan::Plan;

#[test]
fn word_count() {
    let lab = lab("1A", "word count").worth(3, &[WORK_IS_SHARED]);
    lab.run(|world| run(world, Plan { app: Arc::new(WordCount), ..Plan::new(world, 8, 10, 3) }));
}

#[test]
fn indexer() {
    let lab = lab("1A", "inverted index").worth(2, &[WORK_IS_SHARED]);
    lab.run(|world| run(world, Plan { app: Arc::new(Indexer), ..Plan::new(world, 8, 10, 2) }));
}

#[test]
fn map_parallel() {
    let lab = lab("1A", "maps run in parallel").worth(2, &[MAPS_OVERLAP]);
    lab.run(|world| run(world, Plan { map_ms: 3000..=4000, ..Plan::new(world, 6, 3, 2) }));
}

#[test]
fn reduce_parallel() {
    let lab = lab("1A", "reduces run in parallel").worth(2, &[REDUCES_OVERLAP]);
    lab.run(|world| run(world, Plan { reduce_ms: 3000..=4000, ..Plan::new(world, 4, 6, 2) }));
}

#[test]
fn job_count() {
    lab("1A", "slow tasks run once").worth(3, &[WORK_IS_SHARED]).run(|world| {
        let plan = Plan { demands: &[LONG_TIMEOUT], ..Plan::new(world, 9, 9, 4) };
        run(world, Plan { map_ms: 2000..=8000, reduce_ms: 5000..=8000, ..plan });
    });
}

#[test]
fn early_exit() {
    let lab = lab("1A", "nobody exits early").worth(3, &[WORK_IS_SHARED]);
    lab.run(|world| {
        let plan = Plan { demands: &[WORKERS_EXIT], ..Plan::new(world, 4, 2, 4) };
        run(world, Plan { reduce_ms: 6000..=8000, ..plan });
    });
}

#[test]
fn unusual_inputs() {
    lab("1A", "many tasks, empty files, odd keys").worth(1, &[WORK_IS_SHARED]).run(|world| {
        let mut plan = Plan::new(world, 13, 13, 2);
        plan.inputs[0].1.clear();
        plan.inputs[1].1 += " - two_words a,b:c";
        plan.inputs[2].1 += " two_words two two_ _two";
        run(world, plan);
        crate::paths::expect_whole_name();
    });
}

#[test]
fn generated_runs() {
    lab("1A", "generated runs").worth(4, &[WORK_IS_SHARED]).runs_per_seed(12).run(|world| {
        let mut dice = world.dice("plan");
        // Beyond ten, one number is the beginning of another.
        let [maps, reduces] = [(); 2].map(|()| [1, 2, 3, 5, 12][dice.random_range(0..5)]);
        // With tasks of one length, requests arrive together.
        let [map_ms, reduce_ms] = [(); 2]
            .map(|()| [0..=0, 1000..=1000, 0..=4000, 6000..=8000][dice.random_range(0..4)].clone());
        // A handler that releases its lock and takes it again is interrupted in between.
        labrt::sim::at_gaps("mr/src", |_| labrt::time::sleep(std::time::Duration::from_millis(1)));
        let plan = Plan::new(world, maps, reduces, dice.random_range(1..=6));
        run(world, Plan { map_ms, reduce_ms, demands: &[LONG_TIMEOUT], ..plan });
    });
}
