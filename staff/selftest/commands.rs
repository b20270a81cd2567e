//! Tests that `cargo test PART` runs that part, on the code of its own folder. They use a toy workspace with the real
//! `tests/filters.rs`, in which a test passes if its crate says that it works.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use grade::cargo;
use grade::workspace::{self, Files};

use crate::child::{WORKSPACE, on_one_line};

const NEW_LAYOUT: &[(&str, &str)] =
    &[("RUSTC_BOOTSTRAP", "1"), ("CARGO_UNSTABLE_BUILD_DIR_NEW_LAYOUT", "true")];

const PASSES: &str = "test kvsrv_2A::works ... ok";
const FAILS: &str = "test kvsrv_2A::works ... FAILED";

/// A toy workspace, and the variables with which cargo runs in it.
struct Toy {
    folder: PathBuf,
    variables: Vec<(String, String)>,
}

impl Toy {
    /// Writes Labs 2 and 3 into a folder, in which nothing is built. `SCRATCH` in a variable is the folder above it.
    fn new(name: &str, variables: &[(&str, &str)]) -> Toy {
        let scratch = Path::new(env!("CARGO_TARGET_TMPDIR")).join("commands").join(name);
        let _ = fs::remove_dir_all(&scratch);
        let mut files = Files::new();
        let mut add = |path: &str, text: &str| files.insert(path.to_owned(), text.into());
        let package = |name: &str| format!("[package]\nname = '{name}'\nedition = '2024'\n");
        let filters = "[[test]]\nname = 'filters'\npath = '../tests/filters.rs'\nharness = false\n";

        for (name, part, tests, binary) in
            [("raft", "3A", "tests", "lab"), ("kvsrv", "2A", "kvsrv/lab", "lab2")]
        {
            add(&format!("{name}/Cargo.toml"), &(package(name) + filters));
            add(&format!("{name}/src/lib.rs"), "pub fn works() -> bool { true }");
            let lab = format!(
                "parts = [\"{part}\"]\ncrates = [\"{name}\"]\ntests = \"{tests}\"\nbinary = \"{binary}\"\n"
            );
            add(&format!("{name}/lab.toml"), &lab);

            let (up, filters) = if tests == "tests" { ("../raft", filters) } else { ("..", "") };
            let binary = format!("[[test]]\nname = '{binary}'\npath = 'main.rs'\n");
            let dependency = format!("[dev-dependencies]\n{name}.path = '{up}'\n");
            let manifest = package(&format!("{name}-lab")) + filters + &binary + &dependency;
            add(&format!("{tests}/Cargo.toml"), &manifest);
            let test = format!("#[test] fn works() {{ assert!({name}::works()) }}");
            add(&format!("{tests}/main.rs"), &format!("mod {name}_{part} {{ {test} }}"));
        }
        let members = "members = ['kvsrv/lab', 'tests']\ndefault-members = ['tests']";
        add("Cargo.toml", &format!("[workspace]\nresolver = '3'\n{members}\n"));
        for path in ["tests/filters.rs", "harness/core/run/src/settings/command_line.rs"] {
            add(path, &fs::read_to_string(Path::new(WORKSPACE).join(path)).unwrap());
        }

        let folder = scratch.join("first");
        workspace::write(&files, &folder).unwrap();
        let filled = |(name, value): &(&str, &str)| {
            ((*name).to_owned(), value.replace("SCRATCH", scratch.to_str().unwrap()))
        };
        Toy { folder, variables: variables.iter().map(filled).collect() }
    }

    /// Copies the workspace with what is built in it, and with the times of its files.
    fn copy(&self) -> Toy {
        let folder = self.folder.with_file_name("copy");
        assert!(
            Command::new("cp").arg("-a").args([&self.folder, &folder]).status().unwrap().success()
        );
        Toy { folder, variables: self.variables.clone() }
    }

    fn break_server(&self) {
        fs::write(self.folder.join("kvsrv/src/lib.rs"), "pub fn works() -> bool { false }")
            .unwrap();
    }

    /// Runs `cargo test` in a subfolder, checks whether it succeeds and that it prints some words, and returns all.
    #[track_caller]
    fn expect(&self, subfolder: &str, arguments: &str, succeeds: bool, words: &str) -> String {
        let mut cargo = Command::new(cargo::program());
        cargo.arg("test").args(arguments.split(' ')).current_dir(self.folder.join(subfolder));
        for name in ["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR", "NEXTEST"] {
            cargo.env_remove(name);
        }
        let output = cargo.envs(self.variables.iter().cloned()).output().unwrap();
        let succeeded = output.status.success();
        let printed = on_one_line(output);
        assert!(
            succeeded == succeeds && printed.contains(words),
            "{:?}: {printed}",
            self.variables
        );
        printed
    }
}

#[test]
fn a_copy_tests_its_own_code_wherever_cargo_builds() {
    for variables in [
        &[][..],
        NEW_LAYOUT,
        &[("CARGO_TARGET_DIR", "SCRATCH/shared")],
        &[("CARGO_BUILD_BUILD_DIR", "SCRATCH/shared")],
    ] {
        let first = Toy::new("copy", variables);
        first.expect("", "2A", true, PASSES);
        first.expect("", "3a", false, "did you mean `3A`?");

        let copy = first.copy();
        copy.break_server();
        copy.expect("", "2A", false, FAILS);
        // In a shared folder, the other's build is now newer than the sources.
        first.expect("", "2A", true, PASSES);
        copy.expect("", "2A", false, FAILS);

        let renamed = Toy { folder: first.folder.with_file_name("new name"), ..copy };
        fs::rename(&first.folder, &renamed.folder).unwrap();
        renamed.expect("", "2A", true, PASSES);
        assert!(!first.folder.exists());
    }
}

#[test]
fn a_part_runs_from_the_folder_of_a_students_crate() {
    let toy = Toy::new("subfolder", &[]);
    toy.expect("kvsrv/src", "2A", true, PASSES);
    toy.expect("kvsrv", "raft_3A::works", true, "test raft_3A::works ... ok");
    toy.expect("kvsrv", "5A", false, "no test has `5A` in its name");
    toy.expect("kvsrv", "a_unit_test", true, "0 passed");
    let printed = toy.expect("", "--workspace 2A", true, PASSES);
    assert_eq!(printed.matches(PASSES).count(), 1, "{printed}");
    toy.break_server();
    toy.expect("kvsrv", "2A", false, FAILS);
}

#[test]
fn a_further_lab_is_announced_once() {
    let toy = Toy::new("once", &[]);
    for filter in ["2A", "kvsrv_2A::works"] {
        let printed = toy.expect("", filter, true, PASSES);
        assert_eq!(printed.matches("/lab2-").count() - printed.matches("Executable").count(), 1);
    }
}

#[test]
fn after_a_failure_labs_that_are_not_written_are_left_out() {
    let toy = Toy::new("unwritten", &[]);
    let write = |path: &str, text: &str| fs::write(toy.folder.join(path), text).unwrap();
    fs::create_dir(toy.folder.join("tests/all")).unwrap();
    let test = "[[test]]\nname = 'filters'\npath = '../filters.rs'\nharness = false";
    write("tests/all/Cargo.toml", &format!("[package]\nname = 'all'\nedition = '2024'\n{test}"));
    let members = "members = ['kvsrv/lab', 'tests', 'tests/all']\ndefault-members = ['tests/all']";
    write("Cargo.toml", &format!("[workspace]\nresolver = '3'\n{members}"));
    toy.break_server();
    toy.expect("", "--offline", false, "test raft_3A::works ... ok");

    write("raft/src/lib.rs", "pub fn works() -> bool { todo!(\"Part 3A: work\") }");
    let printed = toy.expect("", "--offline", false, "these labs still have a `todo!`: 3A.");
    assert!(printed.contains(FAILS) && !printed.contains("raft_3A"), "{printed}");
}

#[test]
fn nothing_passes_that_has_not_run() {
    let toy = Toy::new("absent", &[]);
    let printed = toy.expect("", "2A -- --list", true, "kvsrv_2A::works: test");
    assert!(!printed.contains("passed"), "{printed}");

    // The lab is not handed out, though some sources mention it.
    fs::remove_file(toy.folder.join("kvsrv/lab.toml")).unwrap();
    for filter in ["2A", "kvsrv_2A", "kvsrv"] {
        toy.expect("", filter, false, "the parts are 3A, and");
    }
}

#[test]
fn a_further_lab_is_built_where_the_command_says() {
    let toy = Toy::new("options", &[("CARGO_TARGET_DIR", "relative")]);
    toy.expect("", "2A", true, PASSES);
    let printed = toy.expect("", "--target-dir other --release 2A", true, PASSES);
    assert!(!printed.contains("debug"), "{printed}");
    for stray in ["target", "tests/relative", "tests/other", "relative/release"] {
        assert!(!toy.folder.join(stray).exists(), "{stray}");
    }
}
