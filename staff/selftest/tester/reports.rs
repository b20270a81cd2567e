//! Tests of the output: reports of failures, lines for passes, records.

use labrecord::finding::{Finding, Source};
use labrun::{Passes, Record, Seed};
use labtester::{Failure, Verdict};
use serde_json::{Value, json};

/// Further lines of a part are aligned below its first line.
#[test]
fn a_report_has_a_line_for_each_part() {
    let failure = Failure::safety("two leaders in one term")
        .expected("at most one leader in each term (Raft 5.2, Election Safety)")
        .observed("S1 led T7 at 1.840 s\nS4 leads T7 at 1.911 s\n")
        .hint("what your server saves before it answers RequestVote (Figure 2)");
    let report = failure.report("LAB_SEED=0x5eed cargo test raft_3A::re_election".into());
    let expected = "\
two leaders in one term
  expected   at most one leader in each term (Raft 5.2, Election Safety)
  observed   S1 led T7 at 1.840 s
             S4 leads T7 at 1.911 s
  hint       check what your server saves before it answers RequestVote (Figure 2)
  rerun      LAB_SEED=0x5eed cargo test raft_3A::re_election";
    assert_eq!(report.to_string(), expected);
}

#[test]
fn a_hint_quotes_only_new_evidence_and_after_a_question_in_a_new_sentence() {
    for (rule, evidence, hint) in [
        ("locks", "a lock is held", "check locks"),
        ("locks", "S1 waits", "check locks; the run shows: S1 waits"),
        ("locks. Is one held?", "S1 waits", "check locks. Is one held? The run shows: S1 waits"),
    ] {
        let mut record: labrecord::RunRecord = serde_json::from_value(record()).unwrap();
        let failure = Failure::liveness("slow").observed("a lock is held\nthe run was stopped");
        record.report = Some(failure.report(String::new()));
        record.conclude([Finding::shown(Source::Lock, rule, evidence.to_owned())]);
        assert_eq!(record.report.as_ref().unwrap().hint, hint);
    }
}

#[test]
fn a_pass_is_one_line_with_means() {
    let first: Record = serde_json::from_value(record()).unwrap();
    let second = Record { virtual_seconds: 11.0, servers: 7, rpcs: 103, ..first.clone() };
    let mut passes = Passes::default();
    passes.add(first);
    passes.add(second);
    let line = passes.line();
    let expected = "Test (3A): initial election                                    \
                    ... Passed --  10.5  5    102      2000     7   2 seeds\n";
    assert_eq!(line, expected);
    let header = "Results (mean per seed)                                                   \
                  seconds peers RPCs     bytes  cmds\n";
    assert_eq!(passes.header().unwrap(), header);

    // Each test has its own process, so this affects no other.
    labrecord::set_width(100);
    assert_eq!(passes.line(), expected.replace("           ... Passed --", "Passed"));
    assert_eq!(passes.header().unwrap(), header.replacen(&" ".repeat(18), "", 1));

    let title = "one election for each lost leadership, and no more".to_owned();
    let mut long = Passes::default();
    long.add(Record { title, ..serde_json::from_value(record()).unwrap() });
    let line = long.line();
    let (title, result) = line.trim_end().split_once('\n').unwrap();
    assert!(title.ends_with("and no more") && result.len() == 100, "{line}");
}

#[test]
fn a_record_survives_json() {
    let read: Record = serde_json::from_value(record()).unwrap();
    assert_eq!((read.seed, read.verdict), (Seed(u64::MAX), Verdict::Pass));
    assert_eq!(serde_json::to_value(&read).unwrap(), record());
}

fn record() -> Value {
    json!({
        "test": "raft_3A::initial_election", "part": "3A", "title": "initial election", "points": 5,
        "seed": "0xffffffffffffffff", "verdict": "pass", "signature": null, "report": null,
        "virtual_seconds": 10.0, "wall_seconds": 0.01, "servers": 3, "rpcs": 100, "bytes": 2000,
        "commands": 7, "switches": 9, "trace": "0", "warnings": [], "artefacts": {},
        "environment": "3 servers", "coverage": { "leaders": 2, "stalls": 0 },
    })
}

#[test]
fn only_whole_parts_on_their_default_seeds_get_a_score() {
    for (arguments, last_line) in [
        ("3A", "Points: 15 of 15 in 3A"),
        ("3A LAB_RUNS=1", "No score: ran 3A on 1 of 10 seeds"),
        ("3A LAB_SEED=1 LAB_VIEW=no", "No score: ran 3A on seed 0x1, with LAB_VIEW=no"),
        ("3A::initial_election", "No score: ran 1 of the 11 tests of 3A"),
        (
            "3A::initial_election LAB_RUNS=1 --force-run-in-process",
            "The tests run so far on 1 of 10 seeds earn 2 of 2 in 3A",
        ),
    ] {
        let mut tests = crate::child::GRADED.command();
        tests.args(arguments.split(' ')).env("LAB_REMEMBER", "no");
        let printed = String::from_utf8(tests.output().unwrap().stderr).unwrap();
        assert_eq!(printed.lines().last(), Some(last_line), "{printed}");
    }
}

#[test]
fn cpu_time_is_recorded_but_only_graded_tests_warn_of_it() {
    for (test, warns) in [("3A::re_election", true), ("a_large_snapshot_over", false)] {
        let file = testkit::scratch!("cpu").join("records.jsonl");
        let mut tests = crate::child::GRADED.command();
        tests.args([test, "LAB_RUNS=1"]).env("LAB_RECORDS", &file).output().unwrap();
        let record: Record = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        assert!(record.cpu.is_some(), "{test}");

        let mut slow = Passes::default();
        slow.add(Record { cpu: Some((900_000, 100_000)), ..record });
        assert_eq!(slow.effort().is_some(), warns, "{test}");
    }
}

#[test]
fn a_batch_records_the_cluster_size_of_its_first_run() {
    let servers = |timelines: Option<&str>| {
        let file = testkit::scratch!("batch-servers").join("records.jsonl");
        let mut tests = crate::child::GRADED.command();
        tests.args(["3A::generated_runs", "LAB_RUNS=1"]).args(timelines);
        tests.env("LAB_RECORDS", &file).output().unwrap();
        serde_json::from_slice::<Record>(&std::fs::read(file).unwrap()).unwrap().servers
    };
    // With a timeline, the record describes only the first run.
    assert_eq!(servers(None), servers(Some("LAB_TRACE=always")));
}
