//! An instructor hands out Lab 3, and grades a correct and a buggy Raft.

mod own_lab;
mod reports;
mod scores;

use std::sync::LazyLock;

use parking_lot::{Mutex, MutexGuard};

use testkit::{Folder, Output};

/// Grades with the one build that all tests share. Cargo rebuilds everything if the path of its home changes, so this uses
/// the default home of the ordinary user.
const GRADE: &str = r#"CARGO_HOME="$PWD/.cargo" ./grade --root staff run --build build"#;

const CLASS: &str = "class/* --tests raft_3B::fail_agree,raft_3B::backup --policy grade.toml \
    --secret e2e --out graded";

const COPY_CARGO_HOME: &str = r#"mkdir -p .cargo && usual=${CARGO_HOME:-~/.cargo} &&
    cp -au "$usual/registry" .cargo &&
    { test ! -f "$usual/config.toml" || cp "$usual/config.toml" .cargo; }"#;

/// Gives the user `nobody` this folder and a copy of the toolchain, which is usually in root's private home.
const SET_UP_USER: &str =
    r#"mkdir -p rust && cp -au "$(rustc --print sysroot)"/{bin,lib} rust && chown -R nobody ."#;

const AS_USER: &str = r#"setpriv --reuid=nobody --regid="$(id -g nobody)" --clear-groups \
    env -i HOME="$PWD" PATH="$PWD/rust/bin:/usr/bin:/bin" CARGO_NET_OFFLINE=true"#;

/// Returns the instructor's folder.
fn course() -> MutexGuard<'static, Folder> {
    static FOLDER: LazyLock<Mutex<Folder>> = LazyLock::new(|| Mutex::new(set_up()));
    FOLDER.lock()
}

/// Creates a folder with the `grade` binary, a policy, the staff's clone, and two submissions.
fn set_up() -> Folder {
    let home = Folder::scratch("instructor");
    let staff = Folder::clone_workspace("instructor/staff");
    // A few short runs do not repay the optimizer.
    staff.ok(r#"sed -i -E 's/opt-level = ("s"|[0-9])/opt-level = 0/' Cargo.toml"#);
    // With this process's settings, cargo reuses what it has built for the workspace's tests.
    let incremental =
        std::env::var("CARGO_INCREMENTAL").map(|value| format!("CARGO_INCREMENTAL={value}"));
    let build = incremental.unwrap_or_default()
        + " cargo build --workspace --bin grade --target-dir target";
    Folder::workspace().ok(&format!("{build} && cp target/debug/grade '{}'", home.0.display()));
    home.ok(COPY_CARGO_HOME);

    // Without optimization, shrinking a failure on a busy machine can exceed the default limit.
    home.write("grade.toml", "seeds = 5\nlimits.wall_seconds = 60\n");
    home.ok("rm -rf class && mkdir -p class/{correct,buggy}/raft");
    home.ok("for raft in class/*/raft; do cp -r staff/raft/src $raft; done");
    home.ok("patch -d class/buggy -p1 < staff/raft/mutants/wrong/R10-no-log-check.patch");
    home
}

/// Checks the results for [`CLASS`], and returns the feedback on the buggy Raft.
fn check_grades(home: &Folder) -> Output {
    let score = |student| {
        let grades = home.read("graded/grades.csv");
        let row = grades.lines().find(|row| row.starts_with(student)).unwrap();
        let cells: Vec<f64> = row.split(',').skip(1).take(2).flat_map(str::parse).collect();
        cells[0] / cells[1]
    };
    assert!(score("correct") >= 1.0 && score("buggy") < 1.0);
    home.ok("ls graded/buggy/feedback").has(".html").has(".replay");
    let feedback = Output(home.read("graded/buggy/feedback/report.txt"));
    feedback.has("shrunk").has("happened").lacks("hint rerun").lacks("replay is missing");
    feedback
}

#[test]
#[ignore = "end to end"]
fn a_graded_failure_is_reproduced_in_the_handout() {
    let home = course();
    home.ok(&format!("rm -rf graded && {GRADE} {CLASS}"));
    let feedback = check_grades(&home);

    home.ok("rm -rf handout");
    home.ok("make -C staff handout GRADE=../grade DIR=../handout LABS=1,2,3,4,4CD,5,6");
    // The handout was checked in the staff's build folder.
    let student =
        |command: &str| format!("cd handout && CARGO_TARGET_DIR=../staff/target {command}");
    home.fails(&student("cargo test 6A")).has("raft/src/extensions.rs:");
    home.ok("rm -r handout/raft/src && cp -r class/buggy/raft/src handout/raft");
    home.fails(&student(&feedback.field("rerun"))).has(&feedback.field("expected"));

    let replay = home.ok("ls graded/buggy/feedback/*.replay | head -1").0;
    let test = replay.rsplit('/').next().unwrap().split('-').next().unwrap().replace('.', "::");
    let replay = format!("LAB_REPLAY=../{} cargo test {test} -- --exact", replay.trim());
    let observed = home.fails(&student(&replay)).field("observed");
    feedback.has(&observed);

    let two_filters = student("cargo test -- 3A::initial_election 3A::initial_electoin");
    home.fails(&two_filters).has("did you mean `3A::initial_election`?");
}

/// Tests run in alphabetical order, so this one makes the grader's first build.
#[test]
#[ignore = "end to end"]
fn a_first_run_as_an_ordinary_user_gives_the_same_feedback() {
    let home = course();
    home.ok("rm -rf graded");
    if home.ok("id -u").0.trim() == "0" {
        home.ok(SET_UP_USER);
        let (_cargo_home, grade) = GRADE.split_once(' ').unwrap();
        // The other tests need the folder back, even if this one fails.
        home.ok(&format!("trap 'chown -R root .' EXIT; {AS_USER} {grade} {CLASS}"));
    } else {
        home.ok(&format!("{GRADE} {CLASS}"));
    }
    check_grades(&home);
}

#[test]
#[ignore = "end to end"]
fn a_panic_has_the_same_stack_in_the_feedback_as_in_a_terminal() {
    let home = course();
    let staff = home.join("staff");
    let line = "|voter| followers[&voter].match_index);";
    let bug = staff.replace(
        "raft/src/replication.rs",
        line,
        &format!("{line} self.log.entries_from(on_majority);"),
    );
    let report = staff.fails("LAB_SHRINK=no cargo test raft_3B::basic_agree").0;
    let (_, hint) = report.rsplit_once("  hint  ").unwrap();
    let stack = testkit::words(hint.split_once("  rerun  ").unwrap().0);
    assert!(stack.contains("in entries_from called from advance_commit"), "{stack}");
    home.ok("rm -rf graded panics && mkdir -p panics/raft && cp -r staff/raft/src panics/raft");
    drop(bug);

    // The readable build must leave this out, or else it would not compile.
    let _hidden = staff.edit("tests/hidden/secret.rs", "//! Secret.\n");
    let module = "// hidden: from here\n#[path = \"../hidden/secret.rs\"]\nmod secret;\n// hidden: to here\n";
    let _module = staff.append("tests/lab/main.rs", module);
    home.ok(&format!(
        "{GRADE} panics --tests raft_3B::basic_agree --policy grade.toml --secret e2e --out graded"
    ));
    Output(home.read("graded/panics/feedback/report.txt")).has(&stack);

    // A binary that contains the staff's Raft must never be readable, so it has no stack to show.
    home.ok("rm -r graded && mkdir panics/kvraft && cp -r staff/kvraft/src panics/kvraft");
    let get = "pub fn get(&mut self, key: &str) -> String {";
    home.replace("panics/kvraft/src/clerk.rs", get, &format!("{get} assert!(key.is_empty());"))
        .keep();
    home.write("reference.toml", "seeds = 1\nlimits.wall_seconds = 60\nreference = ['raft']\n");
    home.ok(&format!(
        "{GRADE} panics --tests kvraft_4A::basic --policy reference.toml --secret e2e --out graded"
    ));
    home.ok("ls graded/panics/feedback").has(".html");
    Output(home.read("graded/panics/feedback/report.txt"))
        .has("kvraft/src/clerk.rs:")
        .lacks("in get");
}

#[test]
#[ignore = "end to end"]
fn a_panic_is_explained_even_if_its_rerun_words_it_differently() {
    let home = course();
    home.ok("rm -rf graded panics");
    let handler = ") -> AppendEntriesReply {";
    for (name, bug) in [
        ("address", r#"assert!(args.term.0 == 0, "at {:p}", &args);"#),
        ("library", "let _ = std::time::Duration::ZERO - std::time::Duration::MAX;"),
    ] {
        let raft = format!("panics/{name}/raft");
        home.ok(&format!("mkdir -p {raft} && cp -r staff/raft/src {raft}"));
        home.join(&raft).replace("src/replication.rs", handler, &[handler, bug].concat()).keep();
    }
    // The exit code would be 1 if a failure did not repeat.
    home.ok(&format!(
        "{GRADE} panics/* --tests raft_3B::basic_agree --policy grade.toml --secret e2e --out graded"
    ));
    let report = |name| Output(home.read(&format!("graded/{name}/feedback/report.txt")));
    report("address").has("at 0x").has("in on_append_entries");
    report("library").has("hint raft/src/replication.rs:").has("time.rs:").lacks("target/work");
}

#[test]
#[ignore = "end to end"]
fn a_second_test_binary_runs_and_stays_private() {
    let home = course();
    let staff = home.join("staff");
    let _test = staff.edit("tests/extra.rs", "//! Extra.\n\n#[test]\nfn staff_only() {}\n");
    let _target = staff.append("tests/Cargo.toml", "[[test]]\nname = 'extra'\npath = 'extra.rs'");
    staff.ok("cargo test -p labtests staff_only").has("staff_only ... ok");
    staff.ok("git add tests && rm -rf ../second && ../grade learn ../second --labs 3");
    home.join("second").ok("cargo fmt --all --check && test ! -e tests/extra.rs");
}
