//! Neither Ctrl-Z nor a test that was not selected can keep the supervisor from running its workers.

#![cfg(unix)]
#![expect(clippy::disallowed_methods, reason = "real processes and time")]

use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use std::{env, process, thread};

use labrun::Test;
use labsupervisor::describe;
use labsupervisor::process::{End, Limits, run};

use crate::child::command;

mod sample {
    use super::{AtomicBool, Command, Duration, End, Limits, Test, process, run, thread};

    #[test]
    #[ignore = "it ends its process on purpose"]
    fn a_aborts() {
        process::abort();
    }

    #[test]
    #[ignore = "it is only described"]
    fn b_has_a_scenario() {
        Test::new("3A", "b").run(|_| panic!("it must not run"));
    }

    #[test]
    #[ignore = "it ends its process on purpose"]
    fn c_exits() {
        process::exit(0);
    }

    #[test]
    #[ignore = "it is only described"]
    fn d_has_a_scenario() {
        Test::new("3A", "d").run(|_| panic!("it must not run"));
    }

    #[test]
    #[ignore = "another test suspends it"]
    fn starts_many_processes() {
        let limits = Limits { wall: Duration::MAX, print: 0, stop: &AtomicBool::new(false) };
        thread::scope(|scope| {
            for _ in 0..20 {
                scope.spawn(|| {
                    for _ in 0..10 {
                        let end = run(Command::new("true"), &limits).unwrap();
                        std::assert_matches!(end, End::Ended(status) if status.success());
                    }
                });
            }
        });
    }
}

#[test]
fn tests_are_described_although_others_end_the_process() {
    let names = ["a_aborts", "b_has_a_scenario", "c_exits", "d_has_a_scenario"];
    let names = names.map(|name| format!("tester::workers::sample::{name}"));
    for tests in [&names[..], &names[1..]] {
        let abouts = describe::scenarios(|| command(env::current_exe().unwrap()), tests).unwrap();
        assert_eq!(abouts.iter().map(|about| &about.title).collect::<Vec<_>>(), ["b", "d"]);
    }
}

#[test]
fn ctrl_z_while_a_worker_starts_does_not_hang() {
    let mut test = command(env::current_exe().unwrap());
    test.args(["workers::sample::starts_many_processes", "--ignored"]).env("NO_SUPERVISOR", "1");
    let mut supervisor = test.process_group(0).stdout(Stdio::null()).spawn().unwrap();
    // A terminal sends these to the foreground process group.
    let keys = "while kill -TSTP -- -$0; do sleep 0.002; kill -CONT -- -$0; sleep 0.002; done";
    let mut terminal = Command::new("bash");
    terminal.args(["-c", keys, &supervisor.id().to_string()]).stderr(Stdio::null());
    let mut terminal = terminal.spawn().unwrap();

    let began = Instant::now();
    while supervisor.try_wait().unwrap().is_none() && began.elapsed() < Duration::from_mins(1) {
        thread::sleep(Duration::from_millis(10));
    }
    supervisor.kill().unwrap();
    let status = supervisor.wait().unwrap();
    terminal.wait().unwrap();
    assert!(status.success(), "it hung, or failed: {status}");
}
