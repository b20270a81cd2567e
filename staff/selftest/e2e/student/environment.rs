//! The environment never changes a verdict or loses output.

use std::thread;
use std::time::Duration;

use super::{my_labs, on_request_vote};
use crate::terminal::{CTRL_C, CTRL_Z, Terminal};

/// A test that runs for several seconds.
const LONG_TEST: &str = "LAB_RUNS=100 cargo test 3B::backup";

#[test]
#[ignore = "end to end"]
fn a_slow_reader_gets_every_line() {
    let labs = my_labs();
    labs.ok("cargo test --no-run");
    for (options, line) in
        [("LAB_LOG=all LAB_TRACE=always LAB_RUNS=1", " rpc "), ("--nocapture", "got App")]
    {
        let test = format!("LAB_RUNS=8 cargo test 3B::backup -- {options} 2>&1");
        let (quick, slow) = (labs.ok(&test), labs.ok(&format!("{test} | (sleep 9; cat)")));
        assert!(quick.0.len() > 200_000, "too little output to fill a pipe");
        assert_eq!(slow.count(line), quick.count(line), "{options}");
    }
}

#[test]
#[ignore = "end to end"]
fn a_closed_pipe_costs_no_points() {
    my_labs().ok("cargo test 3A -- --nocapture | head -1").has("Points: 15 of 15");
}

#[test]
#[ignore = "end to end"]
fn each_seeds_output_has_a_heading() {
    let output = my_labs().ok("cargo test 3A::initial_election -- --nocapture");
    assert_eq!(output.count("---- raft_3A::initial_election, seed 0x"), 10);
}

#[test]
#[ignore = "end to end"]
fn ctrl_z_suspends_the_workers_too() {
    let labs = my_labs();
    let mut terminal = Terminal::open(&labs);
    terminal.start(LONG_TEST);
    let worker = terminal.worker();
    terminal.press(CTRL_Z);
    terminal.wait_for("]$");
    thread::sleep(Duration::from_secs(4));
    labs.ok(&format!("ps -o state= {worker}")).has("T");
    terminal.run("fg", 0).has("100 seeds");
}

#[test]
#[ignore = "end to end"]
fn ctrl_c_keeps_the_prompt_out_of_the_summary() {
    let labs = my_labs();
    let mut terminal = Terminal::open(&labs);
    terminal.start(LONG_TEST);
    terminal.worker();
    terminal.press(CTRL_C);
    terminal.wait_for("Press Enter for a new prompt").has("[130]$ test result: FAILED");

    let mut terminal = Terminal::open(&labs);
    terminal.start(&format!("{LONG_TEST} | tee /dev/null"));
    terminal.worker();
    terminal.press(CTRL_C);
    terminal.wait_for("Press Enter for a new prompt");
}

#[test]
#[ignore = "end to end"]
fn rebuilding_does_not_change_a_running_test() {
    let labs = my_labs();
    let commands = ["LAB_RUNS=30 cargo test 3A", "cargo sweep 3A --runs 30"];
    let mut terminals = commands.map(|command| {
        let mut terminal = Terminal::open(&labs);
        terminal.start(command);
        terminal.worker();
        // Otherwise it would finish before the build does.
        terminal.press(CTRL_Z);
        terminal.wait_for("]$");
        terminal
    });
    let _bug = on_request_vote(&labs, "assert_eq!(args.term.0, 0);");
    labs.fails("cargo test 3A::initial_election").has("a server panicked");
    for terminal in &mut terminals {
        terminal.run("fg", 0);
    }
}

#[test]
#[ignore = "end to end"]
fn log_lines_are_selected_by_module_or_level() {
    let labs = my_labs();
    let mut terminal = Terminal::open(&labs);
    for topic in ["all", "raft", "debug", "raft=debug"] {
        let test = format!("LAB_RUNS=1 LAB_LOG={topic} cargo test 3A::initial_election");
        terminal.run(&test, 0).has(" install | ").has("a log line");
    }
    labs.ok("LAB_LOG=heartbeat_received cargo test 3A::initial_election")
        .has("a long topic [heartbeat_received]");
    labs.ok("LAB_LOG=raft=info cargo test 3A::initial_election").lacks("a log line");
    labs.ok("LAB_RUNS=3 LAB_LOG=all cargo test 3B::backup 2>&1 | tail").lacks("CPU");
}

#[test]
#[ignore = "end to end"]
fn side_effects_of_log_calls_change_no_verdict() {
    let labs = my_labs();
    let code =
        r#"let m = labrt::sync::Mutex::new(0); let _held = m.lock(); log::trace!("{}", m.lock());"#;
    let _deadlock = on_request_vote(&labs, code);
    labs.ok("cargo test 3A::initial_election");
    labs.ok("LAB_LOG=all cargo test 3A::initial_election")
        .has("runs differently without LAB_LOG")
        .has("deadlock")
        .has("raft/src/election.rs:");
}

#[test]
#[ignore = "end to end"]
fn a_directed_run_is_explained_although_a_log_line_changes_it() {
    let labs = my_labs();
    let _bug =
        on_request_vote(&labs, r#"self.voted_for = None; tracing::debug!("{}", self.peers[99]);"#);
    // The first case after the election races.
    labs.fails(
        "LAB_SHRINK=no LAB_WHEN=no LAB_SEED=0x1200000001 cargo test raft_3A::generated_runs",
    )
    .has("the timeline lacks your log lines")
    .has("stepped/rules/votes.rs:")
    .has("the pivot is S")
    .has("check when a vote is granted");
}

#[test]
#[ignore = "end to end"]
fn harness_errors_name_their_cause() {
    let labs = my_labs();
    let test = "cargo test 3A::initial_election --";
    labs.fails(&format!("{test} LAB_RECORDS=no/file")).has("no/file").has("Harness error");
    labs.fails(&format!("{test} --logfile no/file")).has("cannot write no/file");
    labs.fails(&format!("{test} > /dev/full")).has("cannot write the test output");
    labs.ok(&format!("{test} LAB_LOG_FILE=/dev/full")).has("LAB_LOG_FILE is incomplete");

    let mut terminal = Terminal::open(&labs);
    terminal.start(&format!("RUST_TEST_THREADS=1 {LONG_TEST}"));
    labs.ok(&format!("sleep 0.2; kill -KILL {}", terminal.worker()));
    terminal
        .wait_for("[101]$")
        .has("SIGKILL")
        .has("No score: a test has no verdict")
        .lacks("check for code");
}

#[test]
#[ignore = "end to end"]
fn one_test_runs_its_seeds_in_parallel() {
    let labs = my_labs();
    let mut terminal = Terminal::open(&labs);
    terminal.start(&format!("{LONG_TEST} -- --test-threads 4"));
    let worker = terminal.worker();
    let busy = format!("ps -L -o state= {worker} | grep -c R");
    labs.ok(&format!("until (($({busy}) >= 4)); do kill -0 {worker} || exit; done"));

    let parallel = terminal.wait_for("[0]$");
    let serial =
        labs.ok(&format!("{LONG_TEST} -- --test-threads 1 2>&1 | grep -o Passed.* | xargs"));
    parallel.has(serial.0.trim());
}

#[test]
#[ignore = "end to end"]
fn parallel_seeds_do_not_hide_a_flaky_failure() {
    let labs = my_labs();
    let test = "cargo test 3A::initial_election -- --test-threads 4";
    let fails_once =
        "static CALLS: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
        assert_ne!(CALLS.fetch_add(1, std::sync::atomic::Ordering::Relaxed), 5);";
    let bug = on_request_vote(&labs, fails_once);
    labs.fails(test).has("a server panicked");
    drop(bug);

    // Without a static, these seeds run in parallel. One of them fails, and passes when it is rerun.
    let flaky = r#"#[test] fn flaky() { labsystem::lab("mine", "flaky").run(|_| {
        let is_chosen = labrt::rand::seed() == labrunner::Seed::derived("flaky", 5).0;
        assert!(!is_chosen || std::fs::create_dir("/MARK").is_err());
    }); }"#;
    let mark = labs.0.join("target/has-failed").display().to_string();
    let _test = labs.append("tests/lab/main.rs", &flaky.replace("/MARK", &mark));
    for threads in [1, 4] {
        let test = format!("rm -rf '{mark}' && cargo test flaky -- --test-threads {threads}");
        labs.fails(&test).has("this failure does not repeat");
    }
}

#[test]
#[ignore = "end to end"]
fn seeds_that_share_a_static_pass_on_any_number_of_cores() {
    let labs = my_labs();
    let shares = r#"#[test] fn shares() { labsystem::lab("mine", "shares").run(|cluster| {
        static SEED: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
        SEED.store(labrt::rand::seed(), std::sync::atomic::Ordering::SeqCst);
        cluster.sleep(std::time::Duration::from_secs(30));
        assert_eq!(SEED.load(std::sync::atomic::Ordering::SeqCst), labrt::rand::seed());
    }); }"#;
    let _test = labs.append("tests/lab/main.rs", shares);
    labs.ok("cargo test shares -- --test-threads 4").has("10 seeds");
}

#[test]
#[ignore = "end to end"]
fn a_plain_test_that_crashes_does_not_stop_the_selected_ones() {
    let labs = my_labs();
    let _mode = labs.edit("grade/rubric.toml", "graded = 'mit'\nlimits.cpu_seconds = 0\n");
    let _test = labs.append("tests/lab/raft_3A.rs", "#[test] fn mine() { std::process::abort() }");
    // A learner has no grader whose limit could be exceeded.
    labs.ok("cargo test 3A::re_election").has("No score: ran 1 of").lacks("Grading fails");
    labs.ok("cargo sweep 3A::re_election --runs 1").has("Every run passed");
}

#[test]
#[ignore = "end to end"]
fn a_terminal_that_stops_background_writers_still_gets_the_log() {
    let labs = my_labs();
    let test = "stty tostop; LAB_RUNS=1 LAB_LOG=test cargo test 3A::re_election -- --nocapture";
    Terminal::open(&labs).run(test, 0).has("1 passed");
}

#[test]
#[ignore = "end to end"]
fn an_editors_debugger_hits_breakpoints() {
    let labs = my_labs();
    let built = labs.ok("cargo test --no-run 2>&1 | grep -o 'target/debug/[^)]*'").0;
    let gdb = "gdb --batch -ex 'break election.rs:on_request_vote' -ex run --args";
    let arguments = "raft_3A::initial_election --exact --nocapture";
    labs.ok(&format!("{gdb} {} {arguments}", built.trim())).has("hit Breakpoint 1");
}

#[test]
#[ignore = "end to end"]
fn a_users_cargo_settings_merge_with_ours() {
    let labs = my_labs();
    let settings = "target.x86_64-pc-windows-gnu.rustflags = ['-Clink-arg=-s']";
    let _settings = labs.edit("../.cargo/config.toml", settings);
    labs.ok("cargo test 3A::initial_election");
}

#[test]
#[ignore = "end to end"]
fn the_log_lines_of_a_polling_loop_are_not_recorded() {
    let labs = my_labs();
    let code = r#"while labrt::time::Instant::now().elapsed().is_zero() { tracing::debug!("{:9999}", 0); }"#;
    let _bug = on_request_vote(&labs, code);
    labs.fails("LAB_RUNS=1 cargo test 3A::initial_election")
        .has("a task runs without waiting")
        .has("the most frequent calls")
        .lacks("your log lines");
}
