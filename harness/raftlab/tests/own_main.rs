//! A scenario in a program with its own `main`, such as an example or a bench, simply runs in that process.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

fn main() {
    static RUNS: AtomicU64 = AtomicU64::new(0);
    // Nextest asks for a list first, and a filter is for other programs.
    if std::env::args().len() == 1 {
        raftlab::test::scenario("a story in main").run(|_| _ = RUNS.fetch_add(1, Relaxed));
        assert!(RUNS.load(Relaxed) > 0);
    }
}
