//! Tests of the timeline's recorder: it does not change a run, and it misses nothing.

use std::fs::File;
use std::process::Output;

use labrun::Record;
use labsystem::lab;
use timeline::Run;
use timeline::model::{EventKind, Fate, Role};
use timeline::why::Postmortem;

use crate::child::{self, GRADED, root};

/// Runs one graded test, or one of this binary. Returns its output, its record, and its timeline if there is one.
fn recorded(test: &str, variables: &[(&str, &str)]) -> (Output, Record, Option<Run>) {
    // Runs of the same graded test write and remove the same page, and each test here has its own process.
    let turn = File::create(concat!(env!("CARGO_TARGET_TMPDIR"), "/recorder.lock")).unwrap();
    turn.lock().unwrap();
    let scratch = tempfile::tempdir().unwrap();
    let records = scratch.path().join("records.jsonl");
    let mut command = if test.starts_with("recorder::") {
        child::command(std::env::current_exe().unwrap())
    } else {
        GRADED.command()
    };
    command.args([test, "--exact", "--include-ignored", "--nocapture"]);
    command.env("LAB_RUNS", "1").env("LAB_RECORDS", &records).envs(variables.iter().copied());
    let output = command.output().unwrap();
    let lines = std::fs::read_to_string(&records).unwrap();
    let record: Record = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    // The path is relative to the workspace.
    let page = record.artefacts.get("timeline").map(|path| root().join(path));
    let run =
        page.map(|page| timeline::run_of_file(&std::fs::read_to_string(page).unwrap()).unwrap());
    (output, record, run)
}

/// A recorded run takes the same steps, with crashes, an unreliable network, snapshots, and the service of Lab 4.
#[test]
#[ignore = "make e2e"]
fn a_recorded_run_is_the_same_run() {
    for (test, not_drawn) in [
        ("raft_3A::many_elections", "never"),
        ("raft_3C::figure_8_unreliable", "never"),
        ("raft_3D::snapshot_install_un_crash", "failures"),
        ("kvraft_4B::snapshot_size", "failures"),
    ] {
        let (_, unrecorded, nothing) = recorded(test, &[("LAB_TRACE", not_drawn)]);
        assert_eq!(nothing, None);
        let (_, record, run) =
            recorded(test, &[("LAB_TRACE", "always"), ("LAB_BACKEND", "threads")]);
        let run = run.unwrap();
        assert_eq!(record.trace, unrecorded.trace, "{test}");
        assert_eq!(run.trace, unrecorded.trace, "{test}");
        assert_eq!(run.calls.len() as u64, record.rpcs, "{test}");
        assert_eq!(run.verdict, None, "{test}");
    }
}

/// No violations are found in a correct server, whatever faults there are, with its view, without the log in it, and
/// without a view.
#[test]
#[ignore = "make e2e"]
fn nothing_is_found_in_a_right_server() {
    for test in [
        "raft_3A::many_elections",
        "raft_3B::backup",
        "raft_3B::concurrent_starts",
        "raft_3C::figure_8",
        "raft_3C::unreliable_churn",
        "raft_3D::snapshot_all_crash",
        "raft_3D::snapshot_install_un_crash",
        "kvraft_4A::persist_partition_unreliable",
        "kvraft_4B::snapshot_unreliable_recover",
    ] {
        let (_, _, run) = recorded(test, &[("LAB_TRACE", "always")]);
        assert_eq!(Postmortem::of(&run.unwrap()).findings, [], "{test}");
        for view in ["no-log", "no"] {
            let (_, _, run) = recorded(test, &[("LAB_TRACE", "always"), ("LAB_VIEW", view)]);
            let run = run.unwrap();
            assert_eq!(Postmortem::of(&run).findings, [], "{test}, LAB_VIEW={view}");
            let hides_log = view == "no" || !test.contains("3A");
            assert_eq!(run.derived.len(), if hides_log { run.servers } else { 0 }, "{test}");
        }
    }
}

#[test]
fn roles_and_terms_are_derived_from_messages() {
    let leaders = |view: &str| {
        let variables = [("LAB_TRACE", "always"), ("LAB_VIEW", view)];
        let run = recorded("raft_3A::many_elections", &variables).2.unwrap();
        let mut terms = vec![0; run.servers];
        let mut leaders = std::collections::BTreeSet::new();
        for event in &run.events {
            if let (EventKind::State(change), Some(server)) = (&event.what, event.server) {
                terms[server] = change.term.unwrap_or(terms[server]);
                if change.role == Some(Role::Leader) {
                    leaders.insert((terms[server], server));
                }
            }
        }
        leaders
    };
    assert_eq!(leaders("no"), leaders("yes"));
}

/// Loses a majority on purpose. Run by the test below.
#[test]
#[ignore = "it fails on purpose"]
fn fails_on_purpose() {
    lab("3B", "fails on purpose").servers(3).unreliable().ignored().run(|cluster| {
        cluster.expect_agreement_of(3);
        let leader = cluster.expect_one_leader();
        cluster.crash(leader);
        cluster.restart(leader);
        cluster.connect(leader);
        cluster.expect_agreement_of(3);
        let leader = cluster.expect_one_leader();
        for step in 1..3 {
            cluster.disconnect(cluster.after(leader, step));
        }
        cluster.expect_prompt_agreement_of(1);
    });
}

#[test]
fn a_failure_is_drawn_and_its_path_printed() {
    let (output, record, run) = recorded("recorder::fails_on_purpose", &[]);
    let run = run.unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains(&format!("timeline   {}", record.artefacts["timeline"])), "{printed}");

    let verdict = run.verdict.as_ref().unwrap();
    let report = record.report.as_ref().unwrap();
    assert_eq!((&verdict.title, &verdict.rerun), (&report.title, &report.rerun));
    assert_eq!(run.trace, record.trace);
    assert!(verdict.at <= run.end && verdict.at + 1_000 > run.end, "{} {}", verdict.at, run.end);
    assert_eq!(run.checks.iter().filter(|check| !check.ok).count(), 1, "{:?}", run.checks);

    let count = |wanted: fn(&EventKind) -> bool| {
        run.events.iter().filter(|event| wanted(&event.what)).count()
    };
    assert_eq!(count(|what| matches!(what, EventKind::Crashed)), 1);
    assert_eq!(count(|what| matches!(what, EventKind::Started)), 4);
    assert!(count(|what| matches!(what, EventKind::Applied { .. })) >= 6);
    assert!(count(|what| matches!(what, EventKind::State(_))) > 10);
    assert!(count(|what| matches!(what, EventKind::Log { .. })) > 10);
    // All saves were read.
    assert_eq!(count(|what| matches!(what, EventKind::Saved { disk: None, .. })), 0);
    assert!(run.calls.iter().any(|call| call.request.fate == Fate::Lost));
    assert!(run.calls.iter().any(|call| call.request.fate == Fate::NoPath));
    assert!(run.calls.iter().all(|call| call.request.content.is_some()));
    assert_eq!(Postmortem::of(&run).findings, []);
}
