//! Tests the detection of strays. A stray is a thread started with `std::thread::spawn` whose OS name does not identify
//! its run. This test uses the threads backend, where every thread started that way is a stray on any OS.

use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use labrt::sim::{self, Backend, Config, FailureKind};
use labrt::sync::Mutex;

#[test]
fn only_the_run_that_has_started_a_stray_fails() {
    static TOGETHER: Barrier = Barrier::new(2);
    let failure = |is_guilty: bool| {
        let is_first = AtomicBool::new(true);
        let play = || {
            let is_first = is_first.swap(false, Relaxed);
            sim::run(Config { backend: Backend::Threads, ..Config::default() }, move || {
                is_first.then(|| TOGETHER.wait());
                if is_guilty {
                    drop(std::thread::spawn(|| drop(Mutex::new(()).lock())).join());
                }
                is_first.then(|| TOGETHER.wait());
            })
        };
        sim::tracing_strays(play, |outcome| outcome.result.is_err())
            .result
            .err()
            .map(|failure| failure.kind)
    };
    std::thread::scope(|scope| {
        let innocent = scope.spawn(|| failure(false));
        assert_eq!(failure(true), Some(FailureKind::ForeignThread));
        assert_eq!(innocent.join().unwrap(), None);
    });
}
