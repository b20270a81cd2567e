//! Tests of a failure, end to end: its report, the command that repeats it, and places that are not written yet.

use std::time::Duration;

use labrun::unwritten::todos;
use labsystem::lab;
use labtester::Failure;
use rand::RngExt as _;

use crate::child::{GRADED, INSIDE, command, fails, report, run};

#[test]
fn what_is_not_written_yet_is_reported_as_work_to_do() {
    let output = fails(lab("self", "a place to fill in"), &[], |_| {
        todo!("Part 9Z: let pigs fly (Figure 99)")
    });
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let (_, report) = printed.rsplit_once("\n\n").unwrap();
    let lines: Vec<&str> = report.lines().collect();
    assert!(lines[4].starts_with("  start with cargo test "), "{report}");
    assert_eq!(lines[0], "part 9Z is not written yet");
    assert_eq!(lines[1], "  expected   to be written: let pigs fly (Figure 99)");
    assert!(lines[3].starts_with("  hint       staff/selftest/tester/failing.rs:"), "{report}");
    let printed = [output.stdout, output.stderr].concat();
    assert!(!String::from_utf8_lossy(&printed).contains("panicked"), "{report}");
}

#[test]
fn what_is_still_to_do_is_found_in_the_sources() {
    let source = "\
fn vote() {
    todo!(\"Part 3A: vote\")
}
// todo!(\"Part 3A: commented out\")
fn more() {
    todo!(
        \"Part 3B: more, and longer\"
    )
}
fn other() {
    todo!()
}
";
    assert_eq!(todos(source), [(2, "3A", "vote"), (6, "3B", "more, and longer")]);
}

/// A lock held across a call fails a test with [`no_locked_calls`](labrunner::Lab::no_locked_calls), and both lines of
/// code are named.
#[test]
fn a_lock_held_across_a_call_is_reported() {
    let output = fails(lab("self", "a lock").no_locked_calls(), &[], |_| {
        let mutex = labrt::sync::Mutex::new(());
        let (reply, wait) = labrt::oneshot::channel();
        labrt::event::after(Duration::from_millis(1), move || reply.send(()));
        let _guard = mutex.lock();
        wait.wait().unwrap();
    });
    let report = report(&output);
    assert!(report.starts_with("a lock is held across a call\n"), "{report}");
    assert_eq!(report.matches("staff/selftest/tester/failing.rs:").count(), 2, "{report}");
}

/// Holds a lock across a call that takes a second, and then fails.
fn fails_after_a_locked_call(is_wanted: bool) {
    let mutex = std::sync::Arc::new(labrt::sync::Mutex::new(()));
    let (reply, wait) = labrt::oneshot::channel();
    labrt::event::after(Duration::from_secs(1), move || reply.send(()));
    let _guard = mutex.lock();
    if is_wanted {
        let mutex = mutex.clone();
        labrt::thread::spawn(move || drop(mutex.lock()));
    }
    wait.wait().unwrap();
    Failure::liveness("no agreement").hint("everything").raise();
}

#[test]
fn a_lock_that_no_other_task_wants_is_not_blamed() {
    let output = fails(lab("self", "a lock"), &[], |_| fails_after_a_locked_call(false));
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("  hint       check everything\n"), "{printed}");
    assert!(!printed.contains("the lock taken at"), "{printed}");
}

#[test]
fn a_lock_that_has_blocked_a_task_is_blamed() {
    let report = report(&fails(lab("self", "a lock"), &[], |_| fails_after_a_locked_call(true)));
    assert!(report.contains("hint       check which locks"), "{report}");
    assert!(!report.contains("check everything"), "the lock outranks the check's guess:\n{report}");
    assert_eq!(report.matches("staff/selftest/tester/failing.rs:").count(), 3, "{report}");
}

#[test]
fn rerun_has_the_variables_that_matter() {
    let variables = [("LAB_VIEW", "no"), ("LAB_SCHEDULE", "pos"), ("LAB_RUNS", "3")];
    let output = fails(lab("self", "a failure"), &variables, |_| Failure::safety("a rule").raise());
    let report = report(&output);
    assert!(
        report.contains("  rerun      LAB_SHRINK=no LAB_SCHEDULE=pos LAB_VIEW=no LAB_SEED=0x"),
        "{report}"
    );
}

/// The command on a report's last line causes the same failure at the same virtual time, which depends on the seed.
#[test]
fn the_last_line_of_a_report_repeats_it() {
    let output = fails(lab("self", "a failure"), &[], |cluster| {
        let leader = cluster.expect_one_leader();
        cluster.sleep(Duration::from_micros(cluster.rng("when").random_range(0..1_000_000)));
        for n in 1..3 {
            cluster.disconnect(cluster.after(leader, n));
        }
        cluster.expect_agreement_of(3);
    });
    let first = report(&output);
    let lines: Vec<&str> = first.lines().collect();
    assert_eq!(lines[0], "no agreement");

    let again = first.split_once("\n  rerun").unwrap().1.trim();
    assert!(again.starts_with("LAB_SHRINK=no LAB_SEED=0x"), "{again}");
    let mut shell = command("sh");
    // All packages: cargo would build the tester again for this one alone, with fewer features of other crates.
    shell.arg("-c").arg(again.replacen("cargo test", "cargo test --workspace --test selftest", 1));
    shell.current_dir(env!("CARGO_MANIFEST_DIR")).env(INSIDE, "yes");
    assert_eq!(first, report(&run(&mut shell)));
}

/// A test that expects a supervisor fails if standard input is not a socket.
#[test]
fn a_supervisor_that_is_not_there_is_an_error() {
    let test = ["raft_3A::initial_election", "--exact"];
    let output = run(GRADED.command().args(test).env("LAB_SUPERVISOR", "stdin"));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(printed.contains("LAB_SUPERVISOR=stdin: cannot read the job: "), "{printed}");
}
