//! Checks that `points`, `submit` and the grader give the same score under a course's policy.

use std::fs;
use std::path::Path;

use super::labs::WORKS;
use super::supplied::{hand_out, write};
use crate::common::{command, graded, read_grade, refused, text};

/// The source of a fake `raft` crate for the toy lab. It fails `raft_3B::agrees` on every seed, and passes the other
/// tests.
const RAFT: &str = r#"pub const WORKS: bool = true;
pub fn verdict(test: &str, _: u64) -> &str { if test.ends_with("agrees") { "safety" } else { "pass" } }
"#;

const SHARED: &str = "pub static mut SHARED: u8 = 0;\n";

/// Runs `points` and returns its output, with each run of whitespace collapsed to a single space.
fn points(tree: &Path) -> String {
    graded(tree, &["points"]).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Grades a student's whole folder, and returns the feedback.
fn feedback(tree: &Path) -> String {
    let folder = tree.parent().unwrap();
    let output = command(folder, &["run", "ada", "--root=toy", "--out=out"]).output().unwrap();
    assert!(!text(&output.stdout).contains("secret lines"));
    assert!(read_grade(&folder.join("out"), "ada").complete);
    fs::read_to_string(folder.join("out/ada/feedback/report.txt")).unwrap()
}

#[test]
#[ignore = "make e2e"]
fn every_policy_gives_the_same_score_at_home() {
    let unsafe_code = "#[allow(unsafe_code)] pub unsafe fn unused() {}";
    for (policy, in_raft, in_kvraft, score, exit_code) in [
        ("parts.3B.points = 7\nparts.torture.points = 2", "", "", "20.5 of 24", 0),
        ("tests.'raft_3B::agrees'.points = 0\nparts.3A.points = 0", "", "", "20 of 20", 0),
        ("labs = [4]", "", "", "10 of 10", 0),
        ("", "", SHARED, "15 of 35", 1),
        ("", SHARED, "", "0 of 35", 1),
        ("reference = ['raft']", SHARED, "", "10 of 35", 1),
        ("scan.static = 'flag'", SHARED, "", "25 of 35", 0),
        ("scan.unsafe = 'allow'", "", unsafe_code, "15 of 35", 1),
    ] {
        let (tree, _) = hand_out("same-score", &format!("seeds = 1\nreplays = 0\n{policy}"));
        write(&tree, "raft", &format!("{RAFT}{in_raft}"));
        write(&tree, "kvraft", &format!("{WORKS}{in_kvraft}"));

        let said = points(&tree);
        assert!(said.contains(&format!("total {score} ")), "{policy}: {said}");
        assert_eq!(said.contains("Grading gives no points"), exit_code == 1, "{policy}: {said}");
        let report = feedback(&tree);
        assert!(report.contains(&format!(" {score} points")), "{policy}: {report}");

        let output = command(&tree, &["submit"]).output().unwrap();
        let said = text(&output.stdout);
        assert!(said.contains(&format!(" {score} in ")), "{policy}: {said}");
        assert_eq!(output.status.code(), Some(exit_code), "{policy}: {said}");
    }
}

#[test]
#[ignore = "make e2e"]
fn an_added_dependency_costs_points_only_if_the_code_needs_it() {
    let (tree, _) = hand_out("added-crate", "seeds = 1");
    let library = tree.join("extra");
    fs::create_dir_all(library.join("src")).unwrap();
    fs::write(library.join("Cargo.toml"), "[package]\nname = 'extra'\nedition = '2024'").unwrap();
    write(&tree, "extra", "pub struct Thing;");
    let manifest = tree.join("raft/Cargo.toml");
    let added = fs::read_to_string(&manifest).unwrap() + "[dependencies.extra]\npath = '../extra'";
    fs::write(manifest, added).unwrap();

    for (code, score) in [
        ("", "total 15 of"),
        // This import is conditional, so only the compiler can tell whether the code needs the crate `extra`.
        ("#[cfg(debug_assertions)] pub use extra::Thing;", "total 0 of"),
        ("pub use extra::Thing;", "total 0 of"),
    ] {
        write(&tree, "raft", &format!("{RAFT}{code}"));
        let said = points(&tree);
        assert!(said.contains(score) && said.contains("`extra` is unavailable"), "{code}: {said}");
        assert!(said.contains("Grading ignores your edits to raft/Cargo.toml"), "{said}");
    }
    assert!(refused(&tree, &["submit"]).contains("uses the crate `extra`"));
    let report = feedback(&tree);
    assert!(
        report.contains("the crate `extra` is unavailable") && !report.contains("cargo add"),
        "{report}"
    );
}
