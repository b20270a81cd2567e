//! An instructor adds a lab, starting from the template.

use serde_json::Value;

use super::{GRADE, course};
use testkit::{Edit, Folder, Output};

/// Lab 7 in the staff's clone, which is removed on drop.
pub(super) struct Counter {
    staff: Folder,
    _manifests: [Edit; 2],
}

impl Counter {
    pub(super) fn new(home: &Folder) -> Counter {
        let staff = home.join("staff");
        staff.ok("cp -r staff/lab-template counter && git add -A");
        let members =
            staff.replace("Cargo.toml", "members = [", "members = ['counter', 'counter/lab',");
        Counter { _manifests: [members, staff.append("Cargo.lock", "")], staff }
    }

    pub(super) fn forget_to_save(&self) {
        self.staff.ok("sed -i 's/disk.save(.*/let _ = SnapshotWrite::Keep;/' counter/src/lib.rs");
    }
}

impl Drop for Counter {
    fn drop(&mut self) {
        self.staff.ok("rm -r counter && git add -A");
    }
}

/// Grades a copy of the staff's own solution. In the whole clone, the stored archives might be other versions of the work.
fn grade_lab_7(home: &Folder) -> Output {
    home.join("staff").ok("cargo metadata --format-version 1 > /dev/null"); // updates the lock file
    home.ok("rm -rf graded7 own7 && mkdir own7 && cp -r staff/counter own7");
    home.ok(&format!("{GRADE} own7 --labs 7 --out graded7"))
}

#[test]
#[ignore = "end to end"]
fn the_template_is_tested_and_handed_out() {
    let home = course();
    let lab = Counter::new(&home);
    lab.staff.ok("cargo test 7A").has("Points: 10 of 10 in 7A");
    lab.staff.ok("cargo clippy -p counter -p counter-lab --all-targets --no-deps -- -D warnings");
    lab.staff.ok("rm -rf ../lab7 && make handout GRADE=../grade LABS=7 DIR=../lab7");
    home.fails(r"grep -r 'zh/src/counter\|kvraft_4' lab7/{README.md,book}");
    lab.forget_to_save();
    lab.staff.fails("cargo test 7A").has("Points: 4 of 10 in 7A");
}

#[test]
#[ignore = "end to end"]
fn a_lab_without_the_simulated_std_is_neither_handed_out_nor_graded() {
    let home = course();
    let lab = Counter::new(&home);
    lab.staff.replace("counter/Cargo.toml", "std.workspace = true", "").keep();
    home.ok("rm -rf lab7 graded7 own7 && mkdir own7 && cp -r staff/counter own7");
    for output in [
        lab.staff.fails("make handout GRADE=../grade LABS=7 DIR=../lab7"),
        home.fails(&format!("{GRADE} own7 --labs 7 --out graded7")),
    ] {
        output.has("in counter/Cargo.toml").has("std.workspace = true");
    }
    home.ok("test ! -e lab7/Cargo.toml && test ! -e graded7/grades.csv");
}

#[test]
#[ignore = "end to end"]
fn a_replay_that_fails_in_the_sandbox_is_reported() {
    let home = course();
    let lab = Counter::new(&home);
    lab.forget_to_save();
    let broken = r#"fn main() -> std::process::ExitCode {
        if std::env::var_os("LAB_SEED").is_some() { eprintln!("a broken main"); return 3.into(); }
        labmain::main()
    }"#;
    lab.staff.replace("counter/lab/main.rs", "use labmain::main;", broken).keep();
    grade_lab_7(&home).has("a replay is missing");
    home.ok("cat graded7/*/feedback/report.txt").has("4 of 10 points").has("a broken main");
}

const FAILS_IN_A_BATCH: &str = r#"
#[test]
fn batch() {
    let test = lab("7A", "a batch").worth(1, &[ANSWERS_TWICE]).enumerated_cases(1);
    test.run_as("counter_7A::batch".to_owned(), |world, seed| {
        scenario(world, false);
        if seed.case().is_some() {
            Failure::safety("a later run fails").always().raise();
        }
    });
}"#;

#[test]
#[ignore = "end to end"]
fn a_failure_in_a_later_run_of_a_seed_gets_its_replay() {
    let home = course();
    let lab = Counter::new(&home);
    lab.staff.append("counter/lab/counter_7A.rs", FAILS_IN_A_BATCH).keep();
    grade_lab_7(&home);
    home.ok("ls graded7/*/feedback").has(".html");
    let replay = "LAB_REPLAY=$(ls ../graded7/*/feedback/*.replay) cargo test 7A::batch";
    lab.staff.fails(replay).has("a later run fails");
}

const ORDINARY_TESTS: &str = r#"
#[test]
fn plain_passes() { println!("some output"); }

#[test]
fn plain_fails() { panic!("\x1b[31mred\x1b[0m ]]> <&"); }
"#;

#[test]
#[ignore = "end to end"]
fn scripts_get_libtests_formats() {
    let home = course();
    let lab = Counter::new(&home);
    lab.staff.append("counter/lab/main.rs", ORDINARY_TESTS).keep();
    let test = |options| format!("cargo test -p counter-lab -- {options} 2> /dev/null");
    let second_last = |Output(json)| -> Value {
        serde_json::from_str(json.lines().nth_back(1).unwrap()).expect(&json)
    };

    let passed = second_last(lab.staff.ok(&test("plain_passes --format json --show-output")));
    assert_eq!(passed["stdout"], "some output\n");
    let listed = second_last(lab.staff.ok(&test("plain_passes --list --format json")));
    assert!(listed["event"] == "discovered" && listed["source_path"] == "counter/lab/main.rs");
    let xml = lab.staff.fails(&test("plain --format junit")).0;
    let junit = roxmltree::Document::parse(&xml).expect(&xml);
    assert!(
        junit.descendants().filter_map(|node| node.text()).any(|text| text.contains("red ]]> <&"))
    );
}

#[test]
#[ignore = "end to end"]
fn a_test_from_another_crates_macro_is_not_lost() {
    let home = course();
    let lab = Counter::new(&home);
    let table =
        "#[test_case::test_case(3)]\nfn in_a_table(servers: u8) { assert_eq!(servers, 5); }";
    lab.staff.append("counter/lab/main.rs", table).keep();
    // A later version enables more features of the harness's `syn`, which rebuilds everything.
    lab.staff.ok("cargo add --package counter-lab --dev test-case{,-core,-macros}@=3.3.1");
    for filter in ["", "in_a_table"] {
        let output = lab.staff.fails(&format!("cargo test -p counter-lab {filter}"));
        output.has("`in_a_table` cannot run").has("#[test]");
    }
    lab.staff.ok("cargo test -p counter-lab 7A");
}
