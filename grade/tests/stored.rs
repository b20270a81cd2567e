//! What the releases have left: gradings that were interrupted, submissions, and manifests. See `staff/stored`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod common;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use common::{command, read_grade, root, scratch, text};
use grade::labs::Labs;
use grade::policy::Policy;
use grade::{scan, workspace};
use serde_json::Value;

fn unpack(release: &str, name: &str) -> PathBuf {
    let folder = scratch(&format!("stored-{release}-{name}"));
    let archive = root().join(format!("staff/stored/{release}/{name}.tar.gz"));
    assert!(
        Command::new("tar")
            .arg("-xzf")
            .arg(archive)
            .current_dir(&folder)
            .status()
            .unwrap()
            .success()
    );
    folder
}

/// Returns the rows of a `grades.csv`, each by the names of the columns.
fn rows(file: &Path) -> Vec<BTreeMap<String, String>> {
    csv::Reader::from_path(file).unwrap().deserialize().map(Result::unwrap).collect()
}

#[test]
fn an_interrupted_grading_resumes_and_keeps_what_was_finished() {
    resume("fc4ec35");
}

#[test]
fn an_interrupted_grading_of_several_labs_resumes() {
    resume("9ef42a1c");
}

/// If this fails after a change of the policy's or the terms' fields, then their JSON, and so the key of each grade,
/// has changed. Leave a new field out of the JSON while it has its default value.
fn resume(release: &str) {
    let course = unpack(release, "grading");
    let out = course.join("out");
    let stored = |name: &str| -> Value {
        serde_json::from_slice(&fs::read(out.join(name).join("grade.json")).unwrap()).unwrap()
    };
    let finished = ["ada", "bob", "cyd"].map(|name| (name, stored(name)));
    let begun = read_grade(&out, "dan");
    assert!(!begun.complete);
    let feedback = workspace::read(&out.join("bob/feedback")).unwrap();

    let mut run = command(&course, &["run", "--root=toy", "--out=out", "--build=build"]);
    run.args(fs::read_dir(course.join("class")).unwrap().map(|entry| entry.unwrap().path()));
    let output = run.output().unwrap();
    let printed = text(&[output.stdout, output.stderr].concat());
    assert!(output.status.success(), "{printed}");

    for (name, before) in finished {
        assert!(
            !printed.contains(&format!("{name}: building")),
            "{name} was graded again:\n{printed}"
        );
        assert_eq!(stored(name)["seconds"], before["seconds"], "{name}");
    }
    assert_eq!(read_grade(&out, "dan").key, begun.key, "dan's tests were run again");
    assert!(feedback.keys().all(|file| out.join("bob/feedback").join(file).exists()));

    let (expected, got) =
        (rows(&course.join("expected/grades.csv")), rows(&out.join("grades.csv")));
    assert_eq!(got.len(), expected.len());
    for (expected, got) in expected.iter().zip(&got) {
        for (column, value) in expected {
            assert_eq!(got.get(column), Some(value), "{column} in {got:?}");
        }
    }
}

#[test]
fn the_released_solutions_pass_the_scan() {
    let labs = Labs::read(root()).unwrap();
    for release in ["fc4ec35", "9ef42a1c"] {
        let files = workspace::read(&unpack(release, "solution")).unwrap();
        assert!(files.contains_key("raft/src/lib.rs") && files.contains_key("kvraft/src/lib.rs"));
        assert_eq!(scan::scan_for(&files, &labs), [], "{release}");
    }
}

#[test]
fn the_released_manifests_and_policy_are_read() {
    let workspace = unpack("9ef42a1c", "manifests");
    Policy::read(&workspace.join("grade.toml")).unwrap();
    let labs = Labs::read(&workspace).unwrap();
    let names: Vec<&str> = labs.all().iter().map(|lab| &*lab.name).collect();
    assert_eq!(names, ["2", "3", "4", "4CD", "5", "6"]);
}
