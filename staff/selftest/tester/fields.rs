//! Tests of the servers' own fields, in a report and in the timeline.

#![expect(clippy::redundant_closure, reason = "`fails` finds its test by the name of the closure")]

use std::sync::Arc;
use std::time::Duration;
use std::{env, fmt, fs, hint};

use labrecord::model::{Field, FieldChange};
use labrpc::{Conditions, Service};
use labrt::sync::Mutex;
use labrt::time::Instant;
use labrun::Test;
use labrunner::{Lab, RAFT, start_cluster};
use labsystem::SYSTEM;
use labtester::cluster::{Boot, ServiceKind, Setup};
use labtester::system::{RaftServer, System};
use labtester::{Cluster, Failure};
use labworld::World;
use raftapi::{EntryId, LogIndex, NotLeader, RaftView, Term};
use testkit::printed;

use super::ms;
use crate::child::{again, fails, root};

/// Selects what the `Debug` of [`Printer`] does.
const DEBUG: &str = "SELFTEST_DEBUG";

/// If set, `view` and `get_state` wait for another task, as if they asked an event loop.
const ASKS: &str = "SELFTEST_ASKS";

/// The reference, with some fields of its own.
struct Printer {
    raft: Arc<dyn RaftServer>,
    own: Mutex<Own>,
}

#[derive(Debug, Default)]
struct Own {
    commands: usize,
    last_command: Option<Instant>,
}

#[expect(clippy::missing_fields_in_debug, clippy::recursive_format_impl, reason = "under test")]
impl fmt::Debug for Printer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut with_ballast = |bytes| {
            f.debug_struct("Printer")
                .field("own", &self.own)
                .field("ballast", &vec![200_u8; bytes])
                .finish()
        };
        match &*env::var(DEBUG).unwrap_or_default() {
            "large" => with_ballast(100_000),
            "huge" => with_ballast(10 << 20),
            "handle" => f.write_str("Raft { me: 1, inbox: Sender { .. } }"),
            "locks" => self.own.lock().fmt(f),
            "pretty" => write!(f, "{:#?}", self.own),
            "panics" => panic!("in Debug"),
            "recurses" => write!(f, "{self:?}").and_then(|()| f.write_str(".")),
            "writes" => loop {
                _ = f.write_str(&"x".repeat(1000));
            },
            "spins" => loop {
                hint::spin_loop();
            },
            "sleeps" => {
                labrt::time::sleep(ms(1));
                self.own.fmt(f)
            }
            "crawls" => {
                #[expect(clippy::disallowed_methods, reason = "the mistake under test")]
                std::thread::sleep(ms(100));
                self.own.fmt(f)
            }
            _ => self.own.fmt(f),
        }
    }
}

fn ask_the_loop() {
    if env::var_os(ASKS).is_some() {
        labrt::thread::spawn(|| ()).join().unwrap();
    }
}

impl RaftServer for Printer {
    fn service(&self) -> Service {
        self.raft.service()
    }

    fn get_state(&self) -> (Term, bool) {
        ask_the_loop();
        self.raft.get_state()
    }

    fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        let id = self.raft.start(command)?;
        let mut own = self.own.lock();
        own.commands += 1;
        own.last_command = Some(Instant::now());
        Ok(id)
    }

    fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        self.raft.snapshot(index, snapshot);
    }

    fn view(&self) -> Option<RaftView> {
        ask_the_loop();
        self.raft.view()
    }

    fn describe(&self, out: &mut dyn fmt::Write) {
        match &*env::var(DEBUG).unwrap_or_default() {
            "missing" => labtester::describe!(&self.raft, out),
            "reference" => self.raft.describe(out),
            _ => labtester::describe!(self, out),
        }
    }

    fn kill(&self) {
        self.raft.kill();
    }
}

const PRINTERS: System = System {
    raft: |peers, me, disk, apply| {
        Arc::new(Printer { raft: (SYSTEM.raft)(peers, me, disk, apply), own: Mutex::default() })
    },
    ..SYSTEM
};

const LAB: Lab = Lab::new(PRINTERS, "self", "printers");

/// Gives the leader a command after its clock has jumped ahead, and blames it a second later.
fn blame_the_leader(cluster: &Cluster) {
    let leader = cluster.expect_one_leader();
    let node = cluster.running(leader).unwrap().node.clone();
    node.set_clock_rate(1.5);
    node.skip_wait(ms(40));
    cluster.sleep(ms(300));
    cluster.propose(leader).unwrap();
    let at = labrecord::model::seconds(labrecord::model::micros(labrt::sim::elapsed()));
    cluster.sleep(Duration::from_secs(1));
    Failure::safety("something").servers([leader]).observed(format!("proposed at {at}")).raise()
}

/// Returns the text that follows a label, up to the next label.
fn section<'a>(report: &'a str, label: &str) -> Vec<&'a str> {
    let mut lines = report.lines().skip_while(|line| !line.starts_with(&format!("  {label} ")));
    let first = lines.next();
    let rest = lines.take_while(|line| line.starts_with("   "));
    first.into_iter().chain(rest).map(|line| line[labrecord::LABELS..].trim()).collect()
}

fn page_of(report: &str) -> timeline::Run {
    let page = fs::read_to_string(root().join(section(report, "timeline")[0])).unwrap();
    timeline::run_of_file(&page).unwrap()
}

#[test]
fn a_field_is_dated_and_an_instant_is_in_the_time_of_the_timeline() {
    for debug in ["derived", "locks", "pretty"] {
        let report = printed(fails(LAB, &[(DEBUG, debug)], |cluster| blame_the_leader(cluster)));
        let at = section(&report, "observed")[0].strip_prefix("proposed at ").unwrap();
        let expected = format!("{at} T1  commands=1 last_command=Some(Instant({at}))");
        assert_eq!(section(&report, "fields")[1..], [expected], "{report}");
        assert_eq!(
            page_of(&report).fields.iter().filter(|field| field.name == "commands").count(),
            3
        );
    }
}

#[test]
fn a_term_that_cannot_be_read_is_left_out() {
    let report = printed(fails(LAB, &[(ASKS, "yes")], |cluster| blame_the_leader(cluster)));
    assert!(section(&report, "fields")[1].contains(" s  commands=1"), "{report}");
}

#[test]
fn only_a_raft_with_neither_a_view_nor_fields_is_sent_to_the_book() {
    const PAGE: &str = "raft/book/en/event-loops.md";
    let asks = (ASKS, "yes");
    for (variables, is_sent) in [
        (&[asks, (DEBUG, "handle")][..], true),
        (&[asks, (DEBUG, "missing")], true),
        (&[asks, (DEBUG, "sleeps")], true),
        (&[asks, (DEBUG, "derived")], false),
        (&[(DEBUG, "missing")], false),
        (&[(DEBUG, "missing"), ("LAB_VIEW", "no")], false),
    ] {
        let report = printed(fails(LAB, variables, |cluster| blame_the_leader(cluster)));
        let line = format!("none, and no usable view. To get both, see {PAGE}");
        assert_eq!(section(&report, "fields") == [line], is_sent, "{variables:?}: {report}");
        assert_eq!(report.matches(PAGE).count(), usize::from(is_sent), "{report}");
        let note = page_of(&report).fields_note.unwrap_or_default();
        assert_eq!(note.ends_with(PAGE), is_sent, "{variables:?}: {note}");
    }
}

#[test]
#[ignore = "it fails on purpose"]
fn graded_and_blamed() {
    const RUNS: labworld::Premise = labworld::Premise::new("the scenario runs", "nothing");
    LAB.worth(1, &[RUNS]).ignored().run(blame_the_leader);
}

#[cfg(target_os = "linux")]
#[test]
fn the_short_report_sends_such_a_raft_to_the_book_too() {
    let program = env::current_exe().unwrap().display().to_string();
    let test = format!("stty cols 80 rows 24; '{program}' fields::graded_and_blamed --ignored");
    let mut terminal = crate::child::command("script");
    terminal.args(["-eqc", &test, "/dev/null"]).envs([(ASKS, "yes"), (DEBUG, "missing")]);
    let report = printed(crate::child::run(terminal.env("NO_COLOR", "1")));
    assert!(report.contains("  more  ") && report.contains("event-loops.md"), "{report}");
}

fn without_state<S: FnOnce()>(run: S) -> std::process::Output {
    again::<S>(&[(ASKS, "yes"), (DEBUG, "missing")], run)
}

#[test]
fn a_services_report_does_not_cite_the_page_on_event_loops() {
    let scenario = |world: &World| {
        let (conditions, service) =
            (Conditions::reliable(), ServiceKind::Tester { snapshots: false });
        let setup = Setup { system: PRINTERS, servers: 3, conditions, service };
        blame_the_leader(&start_cluster(world, "", &setup, Boot::of(&setup)));
    };
    let test = Test::new("self", "a service").solution(&["raft", "kvraft"]).kit(&RAFT);
    let report = printed(without_state(|| test.run(scenario)));
    assert!(report.contains("  timeline ") && !report.contains("event-loops.md"), "{report}");
}

#[test]
fn a_large_state_is_dated_by_an_interval() {
    let report = printed(fails(LAB, &[(DEBUG, "large")], |cluster| blame_the_leader(cluster)));
    let at = section(&report, "observed")[0].strip_prefix("proposed at ").unwrap();
    let line = section(&report, "fields").into_iter().find(|line| line.contains("own.commands=1"));
    let (from, to) = line.and_then(|line| line.split_once('-')).expect(&report);
    assert!(from <= at && at <= to, "{report}");
}

#[test]
fn the_fields_of_the_reference_fit_in_eight_lines() {
    let report = printed(fails(LAB, &[(DEBUG, "reference")], |cluster| blame_the_leader(cluster)));
    let lines = section(&report, "fields");
    assert!((2..=8).contains(&lines.len()), "{report}");
    assert!(
        lines.concat().contains(".match_index=i1") && !lines.concat().contains("persister"),
        "{report}"
    );
}

#[test]
fn a_bad_debug_changes_only_the_timelines_note() {
    let outcome = |debug| {
        let scratch = tempfile::tempdir().unwrap();
        let records = scratch.path().join("records.jsonl");
        let variables = [(DEBUG, debug), ("LAB_RECORDS", records.to_str().unwrap())];
        let printed = printed(fails(LAB, &variables, |cluster| blame_the_leader(cluster)));
        let report = printed[printed.find("\n---- ").unwrap()..].to_owned();
        let record: labrun::Record =
            serde_json::from_str(&fs::read_to_string(records).unwrap()).unwrap();
        (page_of(&report), report, record.trace, record.verdict)
    };
    let mut missing = outcome("missing");
    let note = missing.0.fields_note.take().unwrap();
    assert!(note.contains("prints nothing") && note.ends_with("#your-own-fields"), "{note}");
    assert!(missing.0.fields.is_empty() && section(&missing.1, "fields").is_empty());
    // On a slow machine, a long text reaches the time limit first. A stack overflow leaves no note.
    for (debug, causes) in [
        ("huge", &["16 MiB", "too long"][..]),
        ("panics", &["panics"]),
        ("recurses", &[""]),
        ("writes", &["16 MiB", "too long"]),
        ("spins", &["too long"]),
        ("sleeps", &["waits"]),
        ("crawls", &["too long"]),
    ] {
        let mut bad = outcome(debug);
        let note = bad.0.fields_note.take().unwrap_or_default();
        assert!(causes.iter().any(|cause| note.contains(cause)), "{debug}: {note}");
        assert_eq!(bad.1, missing.1, "{debug}");
        assert!(bad == missing, "{debug}");
    }
}

#[test]
fn a_passing_run_is_not_sampled() {
    let mut command = crate::child::GRADED.command();
    command.args(["raft_3A::initial_election", "--exact", "--nocapture"]);
    let output =
        command.envs([("LAB_TRACE", "always"), ("LAB_SEED", "0xf1e1d5")]).output().unwrap();
    assert_eq!(page_of(&printed(output)).fields, []);
}

/// Returns the server on a report's `debug` line.
fn debugged(report: &str) -> &str {
    let command = section(report, "debug")[0].strip_prefix("cargo debug ").unwrap();
    command.split('@').next().unwrap()
}

#[test]
fn a_lagging_follower_is_shown_as_its_leader_sees_it() {
    for view in ["yes", "no"] {
        let variables = [(DEBUG, "reference"), ("LAB_VIEW", view), ("COLUMNS", "80")];
        let report = printed(fails(LAB.servers(5), &variables, |cluster| {
            let leader = cluster.expect_one_leader();
            let [cut_off, follower] = [1, 4].map(|n| cluster.after(leader, n));
            cluster.disconnect(cut_off);
            cluster.expect_agreement_of(4);
            let _pause = cluster.pause(follower);
            let index = cluster.expect_agreement_of(3);
            Failure::liveness("behind")
                .servers([leader, follower, cut_off])
                .index(index)
                .observed(format!("{leader} {follower}"))
                .raise()
        }));
        let (leader, follower) = section(&report, "observed")[0].split_once(' ').unwrap();
        let fields = section(&report, "fields");
        assert!(fields[0].starts_with(&format!("of {leader} at")) && fields.len() <= 8, "{report}");
        assert!(fields.concat().contains(&format!("[{follower}].match_index=i1")), "{report}");
        assert!(fields.concat().contains(" commit_index=i2"), "{report}");
        assert_eq!(debugged(&report), leader);
    }
}

#[test]
fn an_entry_that_is_not_applied_concerns_the_commit_index() {
    let mut fields: Vec<_> = (1..20).map(|n| (format!("timer_{n}"), n * 1000)).collect();
    fields.push(("commit_index".to_owned(), 500_000));
    assert!(!summary(&fields, &[]).contains("commit_index="));
    assert!(summary(&fields, &["commit_index"]).contains("commit_index="));
}

#[test]
fn a_failure_that_points_at_nobody_has_fields_only_in_its_timeline() {
    let report = printed(fails(LAB, &[(DEBUG, "reference")], |cluster| {
        cluster.expect_agreement_of(3);
        Failure::safety("something").raise()
    }));
    assert!(section(&report, "fields").is_empty(), "{report}");
    assert!(!page_of(&report).fields.is_empty());
}

/// Returns the summary of S0 at one second. Each field changes from 0 to 1, at a time in microseconds.
fn summary(changes: &[(String, u64)], keys: &[&str]) -> String {
    let change =
        |at, value: &str| FieldChange { after: at, at, term: None, value: Some(value.into()) };
    let field = |(name, at): &(String, u64)| Field {
        node: "S0".to_owned(),
        name: name.clone(),
        changes: vec![change(0, "0"), change(*at, "1")],
    };
    let fields: Vec<_> = changes.iter().map(field).collect();
    let keys: Vec<_> = keys.iter().map(ToString::to_string).collect();
    labrecord::fields::summary(&fields, &"S0@1".parse().unwrap(), &keys).unwrap().whole
}

#[test]
fn the_item_that_a_failure_concerns_comes_before_its_siblings_and_sizes() {
    let mut fields: Vec<_> = (1..20).map(|n| (format!("saved.part_{n}_size"), n * 1000)).collect();
    for n in 1..20 {
        fields.push((format!("role.peers[{n}].matched"), (20 + n) * 1000));
        fields.push((format!("service.values[\"k{n}\"]"), (40 + n) * 1000));
    }
    let text = summary(&fields, &["17", "k18"]);
    assert!(text.contains("[17].matched=") && text.contains(r#"["k18"]="#), "{text}");
    assert!(!text.contains("_size"), "{text}");

    fields.extend((20..40).map(|n| (format!("role.peers[{n}].matched"), 999_900 + n)));
    fields.push(("commit_index".to_owned(), 1_000_000));
    let text = summary(&fields, &[]);
    assert!(text.contains("[39].matched=") && text.contains("commit_index="), "{text}");
}
