//! Checks that solutions get the simulated crates, and testers the real ones.

use std::fs;
use std::path::Path;

use labbase::Root;
use labrecord::About;
use labscan::course::{Course, SELF_STUDY};
use labscan::rubric::Rubric;
use labscan::simulated::check_testers;
use labscan::{Warning, manifest, warning};

fn check(root: &Path) -> Warning {
    let labs = manifest::read_all(&Root::new(root)).unwrap();
    let course = Course { root: Root::new(root), labs, rubric: Rubric::default() };
    let (test, lab, title) = Default::default();
    warning(
        &course,
        &course.labs[0],
        &[About { test, lab, part: "1A".into(), title, points: 1 }],
        None,
    )
}

#[test]
fn only_a_tester_with_simulated_threads_locks_or_channels_is_stopped() {
    let check = |helper_uses: &str| {
        let packages = [
            ("a-lab", "a\", \"a-check\", \"labmain\", \"labrt-rand\", \"parking_lot"),
            ("a-check", helper_uses),
            ("labmain", "labrt"),
            ("labrt", "labrt-std"),
            ("a", "labmain\", \"labrt-parking_lot\", \"labrt-std\", \"part-of-a"),
            ("part-of-a", "labrt-crossbeam-channel"),
        ];
        let entry = |(name, used)| {
            format!(
                "[[package]]\nname = \"{name}\"\nversion = \"1\"\ndependencies = [\"{used}\"]\n"
            )
        };
        check_testers(&packages.map(entry).concat(), &["a"])
    };
    assert_eq!(check("crossbeam-channel"), Ok(()));
    let said = check("labrt-parking_lot").unwrap_err();
    assert!(said.contains("`a-check`") && said.contains("`parking_lot = \"0.12\"`"), "{said}");
    assert!(check("labrt-crossbeam-channel").is_err());
    let said = check("labrt-std").unwrap_err();
    assert!(
        said.contains("`a-check` has `std.workspace = true`") && said.contains("remove"),
        "{said}"
    );
}

#[test]
fn a_crate_that_escapes_the_simulation_must_be_fixed_first_if_it_is_used() {
    let scratch = tempfile::tempdir().unwrap();
    let root = scratch.path();
    fs::create_dir_all(root.join("a/src")).unwrap();
    let lab = "name = '1'\ntitle = ''\ntests = ''\nbinary = ''\nparts = ['1A']\ncrates = ['a']";
    fs::write(root.join("a/lab.toml"), lab).unwrap();
    let shared = "[workspace.dependencies]\nparking_lot.path = 'simulated'\nrand = '0.10'";
    fs::write(root.join("Cargo.toml"), shared).unwrap();

    let handout = "package.metadata.graded-dependencies = ['parking_lot', 'rand']";
    for (recorded, is_learner) in [(handout, false), ("", false), (handout, true)] {
        if is_learner {
            fs::write(root.join(SELF_STUDY), "").unwrap();
        }
        let warning_for = |entry: &str, code: &str| {
            let manifest = format!("{recorded}\ndependencies.{entry}");
            fs::write(root.join("a/Cargo.toml"), manifest).unwrap();
            fs::write(root.join("a/src/lib.rs"), code).unwrap();
            check(root)
        };
        let lock = "use parking_lot::Mutex;";
        let draw = "#[cfg(unix)] fn f() { println!(\"{}\", fastrand::bool()) }";
        for (entry, code, advice) in [
            ("parking_lot = '0.12'", lock, "`parking_lot.workspace = true`"),
            ("rand.workspace = true", "fn f() { rand::rng(); }", "the top Cargo.toml"),
            ("locks.package = 'parking_lot'", "use locks::Mutex;", "simulated locks"),
            ("fastrand = '2'", draw, "`rand::rng()`"),
        ] {
            let Warning { text, notes, forbidden, .. } = warning_for(entry, code);
            assert!(text.contains("fix this first") && text.contains(advice), "{entry}: {text}");
            assert!(forbidden.unwrap().ends_with("escapes the simulation"));
            assert_eq!(notes, "");
        }
        let is_graded_elsewhere = !is_learner && !recorded.is_empty();
        let forfeits = warning_for("fastrand = '2'", "use fastrand::Rng;").forfeits;
        assert_eq!(forfeits.len(), usize::from(is_graded_elsewhere));
        // Grading builds this with the simulated crate.
        assert!(warning_for("parking_lot = '0.12'", lock).forfeits.is_empty());
        assert!(!warning_for("parking_lot.workspace = true", lock).has_findings);
        assert!(!warning_for("parking_lot = '0.12'", "").has_findings);
        let in_tests = warning_for("fastrand = '2'", "#[test] fn f() { fastrand::bool(); }");
        assert_eq!(in_tests.forbidden, None);
        assert_eq!(in_tests.text.is_empty(), !is_graded_elsewhere);
    }
}

#[test]
fn what_grading_has_under_another_spelling_is_not_reported() {
    let scratch = tempfile::tempdir().unwrap();
    let root = scratch.path();
    fs::create_dir(root.join("a")).unwrap();
    let shared = "[workspace.dependencies]
        crossbeam_channel = { package = 'labrt-crossbeam-channel', path = 'c' }
        rand = { package = 'labrt-rand', path = 'r' }
        bincode.features = ['serde']
        serde.features = ['rc']";
    fs::write(root.join("Cargo.toml"), shared).unwrap();
    let own =
        "package.metadata.graded-dependencies = ['bincode', 'crossbeam-channel', 'rand', 'serde']
        [dependencies]
        bincode = { version = '2', features = ['serde'] }
        crossbeam_channel.workspace = true
        rand = { workspace = true, features = ['thread_rng'] }
        serde = { workspace = true, features = ['rc', 'unstable'] }";
    fs::write(root.join("a/Cargo.toml"), own).unwrap();
    let added = labscan::dependencies::added(&Root::new(root), &["a"]);
    assert_eq!(Vec::from_iter(added.iter().map(|added| &added.name)), ["serde/unstable"]);
}
