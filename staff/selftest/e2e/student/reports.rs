//! Whole failure reports at 80 columns, so that any change to them shows up in review, and their short forms.
//!
//! All bugs share one build, and the variable `BUG` selects one. To update the snapshots, run
//! `SNAPSHOTS=overwrite make e2e-users ONLY=reports`, and check that each report still points at its bug.

use std::ffi::OsStr;
use std::panic::catch_unwind;
use std::path::Path;

use snapbox::{Data, assert_data_eq};

use super::{CHATTY_HANDLER, ON_REQUEST_VOTE, last_screen, my_labs, on_request_vote, whole_report};
use crate::repository;
use crate::terminal::Terminal;
use testkit::{Folder, Output};

struct Bug {
    /// Also the name of its snapshot.
    name: &'static str,
    /// The arguments of `cargo test`.
    test: &'static str,
    /// A file in `raft/src`.
    file: &'static str,
    after: &'static str,
    /// The code to insert, in which `BUG` is true if this bug is selected.
    insert: &'static str,
}

const BUGS: [Bug; 15] = [
    Bug {
        name: "vote-ignores-log",
        test: "raft_3B::rejoin",
        file: "election.rs",
        after: "args.last_log >= self.log.last_entry()",
        insert: "|| BUG && args.term == self.current_term && self.voted_for.is_none()",
    },
    Bug {
        name: "log-is-not-restored",
        test: "raft_3C::persist_1 LAB_VIEW=no",
        file: "persist.rs",
        after: "self.log = Log::new(last_included, entries);",
        insert: "if BUG { self.log = Log::default(); }",
    },
    Bug {
        name: "conflict-is-not-truncated",
        test: "raft_3B::rejoin LAB_VIEW=no",
        file: "log.rs",
        after: "Some(own) if own.term == entry.term",
        // The original run prints other indexes than the shrunk one.
        insert: r#"|| BUG && { println!("keeps {index}"); true }"#,
    },
    Bug {
        name: "rejection-is-ignored",
        test: "raft_3B::backup",
        file: "replication.rs",
        after: "prev.index <= follower.match_index",
        insert: "|| BUG",
    },
    Bug {
        name: "peer-is-skipped",
        test: "raft_3B::basic_agree",
        file: "raft.rs",
        after: "for call in self.event(State::on_timer) {",
        insert: "if BUG && call.to.0 == 2 && matches!(call.request, Request::Append(_)) { continue; }",
    },
    Bug {
        name: "timer-exits",
        test: "raft_3A::re_election",
        file: "raft.rs",
        after: "state.timer_deadline = state.deadline();",
        insert: "if BUG && !state.is_leader() && state.leader().is_some() { return; }",
    },
    Bug {
        name: "log-is-not-compacted",
        test: "raft_3D::snapshot_basic",
        file: "raft.rs",
        after: "index: LogIndex, snapshot: Vec<u8>) {",
        insert: "if BUG { return; }",
    },
    Bug {
        name: "lock-is-taken-twice",
        test: "raft_3B::basic_agree",
        file: "raft.rs",
        after: "let command = Bytes::from(command);",
        insert: "let _guard = BUG.then(|| self.shared.state.lock());",
    },
    Bug {
        name: "channel-is-full",
        test: "raft_3B::basic_agree",
        file: "raft.rs",
        after: "let command = Bytes::from(command);",
        insert: "if BUG { let ((work, _queue), (done, end)) = (labrt::channel::bounded(1), labrt::channel::bounded(1)); \
            labrt::thread::spawn(move || (work.send(1), work.send(2), done.send(()))); \
            let _ = end.recv(); }",
    },
    Bug {
        name: "panic-in-helper",
        test: "raft_3B::basic_agree",
        file: "replication.rs",
        after: "let on_majority = stored[stored.len() - self.quorum()];",
        insert: "if BUG && self.log.entries_from(on_majority).is_empty() { return; }",
    },
    Bug {
        name: "panic-in-drop",
        test: "raft_3A::initial_election",
        file: "log.rs",
        after: "use labgob::Bytes;",
        insert: r#"impl Drop for Log { fn drop(&mut self) { assert!(!BUG, "entries are left"); } }"#,
    },
    Bug {
        name: "second-panic",
        test: "raft_3A::initial_election",
        file: "election.rs",
        after: ON_REQUEST_VOTE,
        insert: r#"struct Reply; impl Drop for Reply { fn drop(&mut self) { panic!("no reply"); } } if BUG { let _reply = Reply; assert_eq!(args.term.0, 0, "the real bug"); }"#,
    },
    Bug {
        name: "stack-overflow",
        test: "raft_3A::initial_election",
        file: "election.rs",
        after: ON_REQUEST_VOTE,
        insert: "if BUG { self.on_request_vote(args, now); }",
    },
    Bug {
        name: "huge-allocation",
        test: "raft_3A::initial_election",
        file: "election.rs",
        after: ON_REQUEST_VOTE,
        insert: "if BUG { self.peers.reserve_exact(1 << 40); }",
    },
    Bug {
        name: "once-lock",
        test: "raft_3A::initial_election",
        file: "election.rs",
        after: ON_REQUEST_VOTE,
        insert: "if BUG { std::sync::OnceLock::<u8>::new().wait(); }",
    },
];

const SWITCH: &str =
    r#"fn has_bug(name: &str) -> bool { std::env::var("BUG").is_ok_and(|bug| bug == name) }"#;

/// Returns the report of a bug, with `[..]` for what depends on the machine or on the tests' line numbers.
fn report(labs: &Folder, Bug { name, test, .. }: &Bug) -> String {
    let screen = Terminal::open(labs).run(&format!("BUG={name} cargo test -- --exact {test}"), 101);
    let whole = whole_report(labs, &screen);
    check_short_report(&last_screen(&screen), &whole);
    let lines = whole.0.lines().map(str::trim_end).skip_while(|line| !line.starts_with("---- "));

    let mut report = String::new();
    for line in lines.filter(|line| !line.contains("times the CPU")) {
        match line.split_once(':').filter(|_| line.starts_with("  test  ")) {
            Some((file, _)) => report.extend([file, ":[..]\n"]),
            None => report.extend([line, "\n"]),
        }
    }
    assert!(report.contains("  rerun  "), "{name} has no report:\n{}", screen.0);
    check_files(labs, &report);
    check_files(labs, &screen.field("more"));
    check_commands(labs, name, &report);
    report
}

/// Checks that the last screen has the report from its title on, and that each line is in the whole report too.
fn check_short_report(screen: &str, whole: &Output) {
    let (_, conclusion) = whole.0.rsplit_once("\n\n").unwrap();
    let title = conclusion.lines().next().unwrap();
    let (_, short) = screen.rsplit_once(&format!("{title}\n")).unwrap();
    let (short, _) = short.split_once("  more       ").unwrap();
    // The fields come last, and are laid out differently.
    for line in short.lines().take_while(|line| !line.starts_with("  fields ")) {
        whole.has(&testkit::words(line[labrecord::LABELS..].trim_end_matches(" ...")));
    }
}

/// Checks that every file that a text names is in the folder, with its line or section.
fn check_files(labs: &Folder, text: &str) {
    for word in text.split(|c: char| c.is_whitespace() || "=(),;`".contains(c)) {
        let (file, within) = word.split_once([':', '#']).unwrap_or((word, ""));
        if !file.contains('/') || Path::new(file).extension().is_none_or(OsStr::is_empty) {
            continue;
        }
        let contents = labs.read(file);
        if word.contains('#') {
            assert!(
                contents.lines().filter_map(anchor).any(|anchor| anchor == within),
                "no {word}"
            );
        } else if let Ok(line) = within.trim_end_matches(':').parse() {
            assert!(contents.lines().count() >= line, "no {word}");
        }
    }
}

/// Returns the anchor that mdBook gives a heading.
fn anchor(line: &str) -> Option<String> {
    let title = line.strip_prefix('#')?.trim_start_matches('#').trim().to_lowercase();
    Some(title.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "").replace(' ', "-"))
}

/// Checks that the last command of a report reproduces its failure, and that the other tests that it names exist.
fn check_commands(labs: &Folder, bug: &str, report: &str) {
    let report = Output(report.to_owned());
    let label = if report.count("LAB_REPLAY=") > 0 { "replay" } else { "rerun" };
    let again = labs.fails(&format!("BUG={bug} LAB_SHRINK=no LAB_WHEN=no {}", report.field(label)));
    again.has(&report.field("observed"));
    for quoted in
        testkit::words(&report.0).split('`').filter(|text| text.starts_with("cargo test "))
    {
        labs.ok(&format!("{quoted} -- --list")).has(": test");
    }
}

#[test]
#[ignore = "end to end"]
fn the_advice_of_every_lab_cites_pages_of_its_folder() {
    let _builds_the_setup_tool = my_labs();
    // A second clone, because a clone remembers its lab folder.
    let clone = Folder::clone_workspace("student/second");
    clone.ok("../raftlab/target/learn/debug/learn ../all-labs --labs 1,2,3,4,4CD,5,6");
    let labs = Folder::scratch("student/all-labs");
    let advice = labs.read("harness/labrecord/src/advice/symptoms.tsv");
    for section in advice.lines().skip(1).filter_map(|line| line.split('\t').nth(2)) {
        check_files(&labs, &format!("book/en/src/debugging/symptoms.md#{section}"));
    }
    check_files(&labs, &labs.read("harness/labrecord/src/advice/no_state.tsv"));
    let cited = r"grep -rhv '^ *//' harness/labrun*/src | grep -oE '[A-Za-z/]+\.md'";
    check_files(&labs, &labs.ok(cited).0);
}

#[test]
#[ignore = "end to end"]
fn reports_match_their_snapshots() {
    let labs = my_labs();
    let files = ["election.rs", "log.rs", "persist.rs", "raft.rs", "replication.rs"];
    let _originals = files.map(|file| labs.append(&format!("raft/src/{file}"), ""));
    let _switch = labs.append("raft/src/lib.rs", SWITCH);
    labs.replace("raft/src/replication.rs", CHATTY_HANDLER, ") -> AppendEntriesReply {").keep();
    for Bug { name, file, after, insert, .. } in BUGS {
        assert!(files.contains(&file), "{file} would not be restored");
        let code = insert.replace("BUG", &format!("crate::has_bug({name:?})"));
        labs.replace(&format!("raft/src/{file}"), after, &format!("{after} {code}")).keep();
    }
    labs.ok("cargo test --no-run");

    let mut changed = Vec::new();
    for bug in &BUGS {
        let file = repository(&format!("staff/selftest/e2e/snapshots/reports/{}.txt", bug.name));
        let labs = &*labs;
        // One run shows every difference.
        let compare =
            || assert_data_eq!(report(labs, bug), Data::read_from(file.as_ref(), None).raw());
        if catch_unwind(compare).is_err() {
            changed.push(bug.name);
        }
    }
    assert!(changed.is_empty(), "these reports have changed: {changed:?}");
}

#[test]
#[ignore = "end to end"]
fn a_task_that_ends_by_design_does_not_displace_the_real_hint() {
    let labs = my_labs();
    let timer = r#"shared.spawn("timer""#;
    let task = r#"shared.spawn("announce", |shared| while !shared.state.lock().is_leader() {
        labrt::thread::sleep(std::time::Duration::from_millis(20));
    });"#;
    let _task = labs.replace("raft/src/raft.rs", timer, &format!("{task} {timer}"));
    let is_old = "prev.index <= follower.match_index";
    let _bug = labs.replace("raft/src/replication.rs", is_old, &format!("{is_old} || true"));
    let report = labs.fails("LAB_RUNS=1 LAB_SHRINK=no LAB_WHEN=no cargo test raft_3B::backup");
    report.has("the task 'announce'").has("hint check what a follower says").lacks("earlier on S");
}

#[test]
#[ignore = "end to end"]
fn a_harmless_exit_does_not_hide_a_missing_step() {
    let labs = my_labs();
    let timer = r#"shared.spawn("timer""#;
    let task = r#"shared.spawn("warm-up", |_| labrt::thread::sleep(std::time::Duration::from_millis(1000)));"#;
    let _task = labs.replace("raft/src/raft.rs", timer, &format!("{task} {timer}"));
    let deliver = "let deliver = state.has_committed()";
    let _bug = labs.replace(
        "raft/src/raft.rs",
        deliver,
        &format!("{deliver} && (state.is_leader() || state.view().commit_index.0 < 2)"),
    );
    let report = labs.fails("LAB_SHRINK=no LAB_WHEN=no cargo test raft_3B::basic_agree");
    report.has("the task 'warm-up'").has("hint check what applies entries");
    assert!(!report.field("debug").contains("@1.000"), "{}", report.0);
}

#[test]
#[ignore = "end to end"]
fn the_debugger_stops_in_the_task_that_exits() {
    let labs = my_labs();
    let each = "for message in messages {";
    let exit = "if matches!(message, raftapi::ApplyMsg::Command { index, .. } if index.0 == 2) { return; }";
    let _bug = labs.replace("raft/src/raft.rs", each, &format!("{each} {exit}"));
    let report = labs.fails("LAB_SHRINK=no LAB_WHEN=no cargo test raft_3B::basic_agree");
    report.has("earlier on S").has("the task 'applier'").lacks("hint check");
    let debug = report.field("debug").replace("cargo debug", "cargo debug --ex backtrace");
    labs.ok(&debug).has("run_applier");
}

/// Panics from the second election on. The optimizer may merge the two calls into one that has no line.
const MERGED_CALLS: &str = "if args.term.0 == 2 {
    std::hint::black_box(1_u8);
    self.log.entries_from(self.commit_index);
} else if args.term.0 > 2 {
    std::hint::black_box(2_u16);
    self.log.entries_from(self.commit_index);
}";

/// Handles a reply as the skeleton does.
const SKELETONS_CALL: &str = "if let Request::Vote(args) = request {
    if let Ok(reply) = end.call(args) {
        self.event(|state, now| state.on_vote_reply(to, args.term, &reply, now));
    }
    return;
}
let replied = match request {";

#[test]
#[ignore = "end to end"]
fn a_librarys_panic_is_reported_in_its_caller_even_without_a_line() {
    // The optimizer merges the two panics.
    let subtractions = "let ms = std::time::Duration::from_millis;
        let first = ms(self.current_term.0) - ms(args.term.0);
        let second = ms(args.term.0) - ms(7);
        std::hint::black_box((first, second));";
    let labs = my_labs();
    let _bug = on_request_vote(&labs, subtractions);
    labs.fails("cargo test raft_3A::initial_election -- LAB_SHRINK=no")
        .has("hint raft/src/election.rs in on_request_vote (line optimized out)");
}

#[test]
#[ignore = "end to end"]
fn a_debugger_stops_at_a_panic_and_after_a_reply_is_assigned() {
    let labs = my_labs();
    let _bug = on_request_vote(&labs, MERGED_CALLS);
    let _call = labs.replace("raft/src/raft.rs", "let replied = match request {", SKELETONS_CALL);
    let run = "raft_3A::re_election LAB_SEED=0x8dd5454f";
    let report = labs.fails(&format!("cargo test -- --exact {run} LAB_SHRINK=no LAB_WHEN=no"));
    report.has("in entries_from called from on_request_vote at raft/src/election.rs");
    let debug = report.field("debug").replace("cargo debug", "cargo debug --ex 'info args'");
    labs.ok(&debug).has("stopped at a panic: the entry is after the snapshot").has("first = ");

    // S2 receives its first vote then.
    let stopped = labs.ok(&format!("cargo debug --ex 'print reply' S2@0.506 {run}"));
    stopped.has("state.on_vote_reply(").has("Term (1), vote_granted: true}");
}
