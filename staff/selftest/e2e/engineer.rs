//! An engineer uses `raftlab` from an outside crate, next to a logger and ordinary tests.

use std::sync::LazyLock;

use parking_lot::{Mutex, MutexGuard};

use crate::code_blocks;
use testkit::Folder;

fn readme(language: &str) -> String {
    code_blocks(&Folder::workspace().read("harness/raftlab/README.md"), language).remove(0)
}

/// Returns a crate with the README's manifest.
fn project() -> MutexGuard<'static, Folder> {
    static FOLDER: LazyLock<Mutex<Folder>> = LazyLock::new(|| {
        let (project, workspace) = (Folder::scratch("engineer"), Folder::workspace());
        let source = format!("path = '{}/harness/raftlab'", workspace.0.display());
        let manifest = readme("toml").replace(r#"git = "https://example.org/raftlab""#, &source);
        project.write(
            "Cargo.toml",
            &format!("[package]\nname = 'mine'\nedition = '2024'\n{manifest}"),
        );
        project.write("Cargo.lock", &workspace.read("Cargo.lock"));
        project.write("tests/host.rs", include_str!("fixtures/host.rs"));
        project.ok("cargo add log@0.4 && cargo add env_logger@0.11 --no-default-features");
        project.ok("cargo test --no-run");
        Mutex::new(project)
    });
    FOLDER.lock()
}

#[test]
#[ignore = "end to end"]
fn the_readmes_test_finds_its_bug() {
    let project = project();
    let _test = project.edit("tests/backup.rs", &readme("rust"));
    let report = project.fails("cargo test --test backup");
    for quote in readme("text").lines().flat_map(|line| line.split("...")) {
        report.has(&quote.split_whitespace().collect::<Vec<_>>().join(" "));
    }
    project.fails(&report.field("rerun")).has("an addition is lost");
    let _fix = project.replace("tests/backup.rs", "; // the bug", "?; // the bug");
    project.ok("cargo test --test backup").has("100 seeds");
}

#[test]
#[ignore = "end to end"]
fn the_global_logger_belongs_to_the_program() {
    let project = project();
    let output = project.ok("RUST_LOG=info cargo test logger:: -- --test-threads=1 --nocapture");
    output.has("3 passed").has("INFO host::logger] a line from a scenario");
    let on_request = "LAB_LOG=all CLICOLOR_FORCE=1 cargo test logger::c_";
    project.ok(on_request).has("== a line from a scenario");
}

#[test]
#[ignore = "end to end"]
fn a_slow_reader_changes_no_verdict() {
    let output =
        project().ok("LAB_RUNS=20 cargo test prints_and_passes -- --nocapture | (sleep 9; cat)");
    assert_eq!(output.count("a run begins"), 20);
}

#[test]
#[ignore = "end to end"]
fn a_failing_test_runs_its_setup_once() {
    let project = project();
    let report = project.fails("rm -f setups && cargo test counts_setups");
    report.has("shrunk").has("timeline").has("LAB_ISOLATE=yes");
    assert_eq!(project.read("setups"), "x");
}

#[test]
#[ignore = "end to end"]
fn an_isolated_failing_run_is_printed_once() {
    let project = project();
    let report = project.fails("LAB_ISOLATE=yes cargo test prints_and_fails");
    assert_eq!(report.has("shrunk").count("a run begins"), 1);
    assert!(project.read(&report.field("timeline")).contains("</html>"));
    let replay = format!("LAB_ISOLATE=yes {}", report.field("replay"));
    assert_eq!(project.fails(&replay).count("a run begins"), 1);
}

#[test]
#[ignore = "end to end"]
fn a_failing_test_still_cleans_up() {
    project().fails("LAB_ISOLATE=yes cargo test cleans_up").has("shrunk");
    project().ok("ls").lacks("scratch-");
}

#[test]
#[ignore = "end to end"]
fn a_test_whose_setup_cannot_run_twice_is_still_explained() {
    project()
        .fails("rm -f once && LAB_ISOLATE=yes cargo test sets_up_once")
        .has("shrunk")
        .has("timeline");
}
