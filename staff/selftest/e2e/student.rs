//! A self-learner works through Lab 3.

mod environment;
mod filters;
mod habits;
mod reports;
mod simulated_std;

use std::sync::LazyLock;

use parking_lot::{Mutex, MutexGuard};
use snapbox::{assert_data_eq, file};

use crate::repository;
use crate::terminal::{CTRL_C, Terminal};
use testkit::{Edit, Folder, Output};

const ELECTION: &str = "raft/src/election.rs";

/// The line on which the solution's RequestVote handler begins.
const ON_REQUEST_VOTE: &str = ") -> RequestVoteReply {";

/// The start of the AppendEntries handler, with the output that a student adds while debugging.
const CHATTY_HANDLER: &str = r#") -> AppendEntriesReply {
        println!("got AppendEntries in term {:>60}", args.term.0);
        log::debug!(target: "raft::install_snapshot_handler", "a log line");
        log::debug!(target: "heartbeat_received", "a long topic");"#;

/// Returns the learner's folder, with a correct Raft in it.
fn my_labs() -> MutexGuard<'static, Folder> {
    static FOLDER: LazyLock<Mutex<Folder>> = LazyLock::new(|| {
        let clone = Folder::clone_workspace("student/raftlab");
        Terminal::open(&clone).run("make learn DIR=../my-labs LABS=3", 0).has("my-labs: Lab 3");
        let labs = Folder::scratch("student/my-labs");
        install_solution(&labs);
        Mutex::new(labs)
    });
    FOLDER.lock()
}

/// Installs a released solution, whose text never changes.
fn install_solution(labs: &Folder) {
    let archive = repository("staff/stored/fc4ec35/solution.tar.gz");
    labs.ok(&format!("rm -r raft/src && tar -xzmf '{archive}' raft/src"));
    labs.replace("raft/src/replication.rs", ") -> AppendEntriesReply {", CHATTY_HANDLER).keep();
}

/// Adds statements to the start of the RequestVote handler.
fn on_request_vote(labs: &Folder, code: &str) -> Edit {
    labs.replace(ELECTION, ON_REQUEST_VOTE, &format!("{ON_REQUEST_VOTE}\n{code}"))
}

/// Returns what a terminal with 24 rows shows.
fn last_screen(Output(text): &Output) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    lines[lines.len().saturating_sub(24)..].join("\n") + "\n"
}

/// Returns the whole report that the short one on this screen leads to.
fn whole_report(labs: &Folder, screen: &Output) -> Output {
    Output(labs.read(screen.field("more").split(' ').next().unwrap()))
}

#[test]
#[ignore = "end to end"]
fn a_new_folder_says_what_to_write() {
    let labs = my_labs();
    let skeleton = labs.ok("git ls-files raft/src").0;
    let restore = |file| labs.edit(file, &labs.ok(&format!("git show HEAD:{file}")).0);
    let _skeleton: Vec<Edit> = skeleton.lines().map(restore).collect();

    let mut terminal = Terminal::open(&labs);
    let screen = terminal.run("cargo test 3A", 101);
    assert_data_eq!(last_screen(&screen), file!["snapshots/first-run.txt"]);
    labs.join("raft/src").fails("cargo test 3A").has("part 3A is not written yet");

    labs.ok("cargo tree -p labtests").has("labtester").lacks("linearize");
    let own = "fn _own(c: &labtester::Cluster) { c.expect_no_indispensable_server(|_, _| {}) }";
    let _own = labs.edit("tests/lab/main.rs", &(labs.read("tests/lab/main.rs") + own));

    let libraries = "ls -l --full-time target/debug/build/lab{rt,run,scan,supervisor}/*/out/*.rlib";
    let built = labs.ok(libraries).0;
    terminal.run("make points", 0).has("next: write part 3A");
    terminal.run("make sweep PART=3A RUNS=1", 2).has("not written yet");
    assert_eq!(labs.ok(libraries).0, built, "the tools must share the build of the tests");
}

#[test]
#[ignore = "end to end"]
fn a_report_leads_to_a_rerun_a_timeline_and_a_debugger() {
    let labs = my_labs();
    let _bug = on_request_vote(&labs, "self.voted_for = None;");
    let mut terminal = Terminal::open(&labs);
    let screen = terminal.run("cargo test 3A", 101);
    Output(last_screen(&screen)).has("two leaders in one term expected").has("Points:");
    let report = whole_report(&labs, &screen);
    report.has("two leaders in one term").has("shrunk").lacks("does not repeat");

    terminal.run(&screen.field("rerun"), 101).has("two leaders in one term");
    let replayed = whole_report(&labs, &terminal.run(&report.field("replay"), 101));
    assert_eq!(replayed.field("observed"), report.field("observed"), "a report describes one run");
    assert!(labs.read(&report.field("timeline")).contains("</html>"));
    let debug = report.field("debug").replace("cargo debug", "cargo debug --ex bt");
    labs.ok(&debug).has("stopped at S").has("raft/src/");
}

#[test]
#[ignore = "end to end"]
fn watching_reports_a_bug_as_soon_as_it_is_saved() {
    let labs = my_labs();
    let mut terminal = Terminal::open(&labs);
    terminal.start("make watch PART=3A");
    terminal.wait_for("runs passed").has("Points: 15 of 15 in 3A");
    let bug = on_request_vote(&labs, "self.voted_for = None;");
    terminal.wait_for("Save a file to test 3A again").has("two leaders in one term");
    let edit = on_request_vote(&labs, "let _still_wrong = ();");
    terminal.wait_for("running 1 test test raft_3A::").has("Testing raft_3A::");
    drop((edit, bug));
    terminal.wait_for("runs passed").lacks("two leaders in one term");
    terminal.press(CTRL_C);
    terminal.wait_for("]$");
}

#[test]
#[ignore = "end to end"]
fn finished_work_passes_and_is_submitted() {
    let labs = my_labs();
    let mut terminal = Terminal::open(&labs);
    terminal.run("cargo test 3A", 0).has("make sweep PART=3A").has("Points: 15 of 15 in 3A");
    terminal.run("make sweep PART=3A RUNS=1", 0).has("Every run passed").lacks("pass rate");
    labs.ok("make sweep ONLY=3A RUNS=1").has("Every run passed").lacks("pass rate");
    terminal
        .run("make points", 0)
        .has("Lab 3 100 of 100")
        .has("3B microseconds to commit a command");
    terminal.run("make submit", 0).has("submission.tar.gz");
    let submitted = labs.ok(&format!("tar -xzOf submission.tar.gz {ELECTION}"));
    assert_eq!(submitted.0, labs.read(ELECTION));
}

#[test]
#[ignore = "end to end"]
fn an_update_keeps_the_work_and_shows_what_changed() {
    let labs = my_labs();
    // A second clone and folder, which need no build, leave those of the other tests as they are.
    Folder::scratch("student").ok("rm -rf update");
    let clone = Folder::clone_workspace("student/update/raftlab");
    let build = labs.0.join("../raftlab/target");
    clone.ok(&format!("cp -a '{}' . && make learn LABS=3", build.display()));
    let updated = clone.join("../my-labs");
    install_solution(&updated);

    let _upstream = clone.replace("raft/skeleton/election.rs", "RngExt as _", "RngExt");
    let output = clone.ok("make learn LABS=4");
    output.has("held raft/src").has("upstream.diff");
    assert!(updated.read("upstream.diff").contains("+use rand::RngExt;"));
    updated.ok("cargo tree -p labtests").has("linearize");
    clone.ok("make learn LABS=1,2,4CD,5,6");
    assert_eq!(updated.read(ELECTION), labs.read(ELECTION));
    assert!(updated.read("shardkv/src/lib.rs").contains("mod "));
}
