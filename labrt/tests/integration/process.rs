//! Behaviour that can only be observed from another process: how a process ends, and what it prints.

use std::process::Command;
use std::time::Duration;

use labrt::node::Node;
use labrt::sim::{Config, run};
use labrt::{thread, time};

#[test]
#[ignore = "it overflows its stack; run by the test below"]
fn overflows() {
    fn deep(n: u64) -> u64 {
        if n == 0 { 0 } else { std::hint::black_box(deep(std::hint::black_box(n) - 1)) + 1 }
    }
    let config = Config { name: "raft_3A::deep".to_owned(), ..Config::with_seed(0x5eed) };
    let _outcome = run(config, || {
        time::sleep(Duration::from_millis(20));
        let task = thread::Builder::new().name("deep".into());
        let node = Node::new("S5");
        let _joined = node.run(|| task.spawn(|| deep(u64::MAX))).map(|task| task.map(|t| t.join()));
    });
}

#[test]
fn the_task_whose_stack_overflows_is_named() {
    let text = errors_of("process::overflows");
    let expected = "[0.020003s] task #1 'deep' (S5, spawned at labrt/tests/integration/process.rs:";
    assert!(text.contains(expected), "{text}");
    assert!(text.contains(") overflowed its 256 KiB stack: check for infinite"), "{text}");
    assert!(text.contains("Aborting raft_3A::deep (seed 0x5eed)."), "{text}");
}

/// Runs an ignored test of this file, which must fail, and returns what it prints to stderr.
fn errors_of(test: &str) -> String {
    let this = std::env::current_exe().expect("a test knows its own path");
    let output = Command::new(this)
        .args(["--ignored", "--exact", test, "--nocapture"])
        .output()
        .expect("the test can run itself");
    assert!(!output.status.success());
    String::from_utf8_lossy_owned(output.stderr)
}
