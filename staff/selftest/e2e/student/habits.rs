//! Everyday Rust and Cargo habits work, or get advice.

use super::{ELECTION, my_labs, on_request_vote};

const FAMILIAR_CRATES: &str = r#"
mod habits {
    use labrt::rand::{self, RngExt as _};
    use labrt::{collections::*, sync::*};

    static GREETING: &str = "hello";

    #[derive(Debug, thiserror::Error)]
    #[error("too short")]
    struct TooShort;

    fn with_the_usual_names(rng: &mut impl ::rand::Rng) -> bool {
        let (sender, receiver) = crossbeam_channel::bounded(1);
        let shared: parking_lot::Mutex<u8> = Mutex::new(rng.random());
        labrt::thread::spawn(move || sender.send(*shared.lock()));
        crossbeam_channel::select! { recv(receiver) -> number => number.is_ok() }
    }

    pub fn try_all() -> anyhow::Result<()> {
        anyhow::ensure!(with_the_usual_names(&mut ::rand::rng()) && ::rand::random_bool(1.0));
        let timeouts = Mutex::new(HashMap::new());
        timeouts.lock().insert(1, rand::rng().random_range(300..600));
        anyhow::ensure!(rand::thread_rng().random_range(1..9) > 0, TooShort);
        std::eprintln!("{GREETING}");
        log::info!("{GREETING} from log");
        Ok(())
    }
}"#;

#[test]
#[ignore = "end to end"]
fn cargos_commands_reach_the_students_code() {
    let labs = my_labs();
    let _typo = labs.append("raft/src/state.rs", "fn broken( {");
    for command in ["check", "build", "clippy", "doc --no-deps"] {
        labs.fails(&format!("cargo {command}")).has("raft/src/state.rs");
    }
}

#[test]
#[ignore = "end to end"]
fn familiar_crates_work_and_others_get_advice() {
    let labs = my_labs();
    let _call = on_request_vote(&labs, "habits::try_all().unwrap();");
    let _module = labs.append(ELECTION, FAMILIAR_CRATES);
    let output = labs.ok("LAB_LOG=all LAB_RUNS=1 cargo test 3A::initial_election");
    output.has("hello from log").lacks("fix this first").lacks("flagged");

    let file = labs.append("raft/src/lib.rs", r#"pub fn load() { _ = std::fs::read("state"); }"#);
    let _manifests = ["Cargo.lock", "raft/Cargo.toml"].map(|file| labs.append(file, ""));
    let given = labs.read("raft/Cargo.toml");
    labs.ok(
        "cargo add --offline --package raft log anyhow bincode parking_lot crossbeam-channel rand",
    );
    assert_eq!(labs.read("raft/Cargo.toml"), given);
    labs.ok("cargo add --offline --package raft serde_json");
    let output = labs.ok("RUST_LOG=debug cargo test 3A::initial_election");
    output.has("RUST_LOG has no effect").has("Save state with the `Persister`");

    drop(file);
    let _use = labs.append("raft/src/lib.rs", "pub use serde_json::Value;");
    let _flagged = labs.append(ELECTION, "pub fn pid() -> u32 { std::process::id() }");
    let output = labs.ok("cargo test 3A");
    output.has("Points: 15 of 15").lacks("fix this first");
    output.lacks("depends on").lacks("may be harmless");
    let _bug = on_request_vote(&labs, "assert!(args.term.0 == 0);");
    let output = labs.fails("LAB_RUNS=1 cargo test 3A::initial_election");
    output.has("raft depends on `serde_json`").lacks("depends on `log`").lacks("may be harmless");
    labs.ok("cargo grade scan").has("costs no points here");
    labs.ok("git ls-files .self-study").has(".self-study");
}

#[test]
#[ignore = "end to end"]
fn real_locks_belong_in_testers_and_simulated_ones_in_solutions() {
    let labs = my_labs();
    let _lock = labs.append("Cargo.lock", "");
    let test = "LAB_RUNS=1 cargo test --offline 3A::initial_election";

    let real =
        labs.replace("raft/Cargo.toml", "parking_lot.workspace = true", "parking_lot = '0.12'");
    let used = labs.append("raft/src/lib.rs", "pub use parking_lot::Mutex;");
    let output = labs.ok(test);
    output.has("fix this first").has("`parking_lot.workspace = true`").lacks("costs no points");
    drop((real, used));

    let _tester = labs.append("tests/Cargo.toml", "parking_lot.workspace = true");
    labs.fails(test).has("the tester `labtests`").has("`parking_lot = \"0.12\"`");
}

#[test]
#[ignore = "end to end"]
fn a_backup_that_is_moved_back_is_what_gets_tested() {
    let labs = my_labs();
    let [test, sweep] = ["cargo test 3A::initial", "make sweep ONLY=3A::initial RUNS=1"];
    for (before, after) in [(test, test), (test, sweep), (sweep, test)] {
        labs.ok("cp -r raft/src backup && echo 'fn broken( {' >> backup/election.rs");
        labs.ok(&format!("{before} && mv raft/src good && mv backup raft/src"));
        labs.fails(after).has("unclosed delimiter");
        labs.ok(&format!("rm -r raft/src && mv good raft/src && touch {ELECTION}"));
    }
}

const QUICK_TEST: &str = "LAB_RUNS=1 LAB_REMEMBER=no cargo test 3A::initial_election";
const PANICS: &str = "assert_eq!(args.term.0, 0);";

#[test]
#[ignore = "end to end"]
fn an_edit_is_tested_after_the_clock_has_gone_back() {
    let labs = my_labs();
    labs.ok("cargo test --no-run && touch target/mark && sleep 0.1 && touch raft/src/*.rs");
    labs.ok(QUICK_TEST);
    // One time for all files: a source that was newer than its build would be rebuilt anyway.
    labs.ok("find . -type f -newer target/mark -exec touch -d @$((EPOCHSECONDS + 7200)) {} +");

    let _bug = on_request_vote(&labs, PANICS);
    labs.fails(QUICK_TEST).has("a server panicked");
    labs.fails(QUICK_TEST).has("a server panicked").lacks("Compiling");
}

#[test]
#[ignore = "end to end"]
fn another_copy_in_the_same_build_folder_is_never_tested() {
    let labs = my_labs();
    labs.ok("rm -rf ../copy && mkdir ../copy");
    // This format keeps the files' exact times, so the copy looks unchanged to cargo.
    labs.ok("tar --format=posix -c --exclude=./target . | tar -xC ../copy");
    let copy = labs.join("../copy");
    let shared = format!("export CARGO_TARGET_DIR='{}/target'", labs.0.display());
    let _bug = on_request_vote(&labs, PANICS);
    labs.fails(QUICK_TEST).has("a server panicked");

    // Neither command runs a test binary, which could take note of the copy.
    for build in ["cargo test --no-run", "cargo build"] {
        copy.ok(&format!("{shared} && touch {ELECTION} && {build}")).lacks("Compiling labtester");
        labs.fails(QUICK_TEST).has("a server panicked");
    }
    copy.ok(&format!("{shared} && {QUICK_TEST}"));
    labs.fails(QUICK_TEST).has("a server panicked");
}

#[test]
#[ignore = "end to end"]
fn an_editors_swap_file_rebuilds_nothing() {
    let labs = my_labs();
    labs.ok("cargo test --no-run");
    let files = ["labrt/src/.lib.rs.swp", "labrt/src/lib.rs~", "raft/src/lib.rs~"];
    let swap_files = files.map(|file| labs.edit(file, "unsaved"));
    labs.ok("cargo test --no-run").lacks("Compiling");
    drop(swap_files);
    labs.ok("cargo test --no-run").lacks("Compiling");
}
