//! Checks that a score from `points` or `submit` belongs to the bytes and the seeds that were tested.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use grade::files::archive;
use labrecord::Seed;
use labstudent::testing::cargo;
use labsupervisor::remembered::Remembered;
use labworkspace::files::workspace::{self, PRISTINE};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use walkdir::WalkDir;

use super::labs::{FAILS, ILL_TYPED, WORKS};
use super::supplied::{packed, write};
use crate::common::{command, graded, refused, text, toy};

const TEST: &str = "raft_3A::elects";
const FULL: &str = "Points: 5 of 5 in 3A";

/// Turns a workspace into a handout.
pub(super) fn with_pristine_copy(tree: PathBuf) -> PathBuf {
    let pristine = archive::pack(&workspace::read(&tree).unwrap()).unwrap();
    fs::create_dir_all(tree.join("grade")).unwrap();
    fs::write(tree.join(PRISTINE), pristine).unwrap();
    tree
}

/// Writes a Raft that fails [`TEST`] if `condition`, a Rust expression, holds for `seed`.
fn fail_if(tree: &Path, condition: &str) {
    let verdict = format!(r#"if test == "{TEST}" && {condition} {{ "safety" }} else {{ "pass" }}"#);
    let function = format!("pub fn verdict(test: &str, seed: u64) -> &str {{ {verdict} }}");
    write(tree, "raft", &format!("{WORKS}{function}"));
}

fn remembered(tree: &Path) -> Vec<String> {
    let names = workspace::read(&tree.join("target/lab/remembered")).unwrap().into_keys();
    names.filter_map(|name| Some(name.strip_prefix("raft_3A.elects-")?.to_owned())).collect()
}

#[test]
fn submit_fails_what_cargo_test_fails() {
    let tree = with_pristine_copy(toy("last-default-seed"));
    let last = Seed::derived(TEST, 9);
    fail_if(&tree, &format!("seed == {last}"));
    let said = graded(&tree, &["submit"]);
    assert!(said.contains("Points: 0 of 5 in 3A"), "{said}");
    assert!(said.contains(&format!("rerun: LAB_SEED={last}")), "{said}");
    assert_eq!(remembered(&tree), [last.to_string()]);
}

#[test]
fn a_fresh_seed_that_fails_keeps_being_run() {
    let tree = with_pristine_copy(toy("fresh-seed"));
    // Default seeds have only 32 bits.
    fail_if(&tree, "seed >> 32 != 0");
    assert!(graded(&tree, &["submit"]).contains("Points: 0 of 5 in 3A"));
    let [seed] = remembered(&tree).try_into().unwrap();

    fail_if(&tree, &format!("seed == {seed}"));
    assert!(graded(&tree, &["submit"]).contains("Points: 0 of 5 in 3A"));
    let said = graded(&tree, &["points"]);
    let lab = said.lines().next().unwrap();
    assert!(lab.contains("3A  5/5") && lab.ends_with("0; a remembered seed fails"), "{said}");
    assert!(said.contains("`cargo test`; a remembered seed fails\n"), "{said}");
    assert!(said.contains(&format!("part 3A fail; start with {TEST}")), "{said}");

    let mut points = command(&tree, &["points"]);
    points.env("LAB_REMEMBER", "no").env("LAB_RUNS", "1");
    let said = text(&points.output().unwrap().stdout);
    assert!(said.contains("ignores LAB_RUNS.\n") && !said.contains("remembered"), "{said}");

    write(&tree, "raft", WORKS);
    for (name, full) in [("submit", FULL), ("points", "3A  5/5")] {
        let said = graded(&tree, &[name]);
        assert!(said.contains(full) && !said.contains("seed fails"), "{said}");
        assert!(
            said.contains("seeds run: 1. To forget them, delete target/lab/remembered."),
            "{said}"
        );
    }
    fail_if(&tree, &format!("seed == {seed}"));
    assert!(graded(&tree, &["points"]).contains("a remembered seed fails"));
}

#[test]
fn the_commands_share_their_seeds_wherever_cargo_builds() {
    for setting in ["build-dir", "target-dir"] {
        let tree = toy(&format!("configured-{setting}"));
        fs::create_dir_all(tree.join(".cargo")).unwrap();
        fs::write(tree.join(".cargo/config.toml"), format!("build.{setting} = 'target/other'"))
            .unwrap();
        let tree = with_pristine_copy(tree);
        let rare = Seed::derived(TEST, 11);
        fail_if(&tree, &format!("seed == {rare}"));
        let sweep = command(&tree, &["sweep", TEST, "--runs", "12"]).output().unwrap();
        assert_eq!(sweep.status.code(), Some(1), "{}", text(&sweep.stderr));

        // A lab's test binary looks for them above its own folder.
        let folder = tree.join("target/other");
        assert_eq!(Remembered::new(&folder.join("lab"), []).seeds(TEST), [rare]);
        assert!(folder.join("debug/build").exists() || folder.join("debug/deps").exists());
        assert!(graded(&tree, &["points"]).contains("a remembered seed fails"));
        assert!(graded(&tree, &["submit"]).contains("Points: 0 of 5 in 3A"));
    }
}

/// A handout that is nondeterministic: a file decides the verdict of [`TEST`]. Another file counts its runs.
struct Flaky(PathBuf);

impl Flaky {
    fn new(name: &str) -> Flaky {
        let tree = with_pristine_copy(toy(name));
        let function = format!(
            r#"fn flaky(test: &str) -> &str {{
                if test != "{TEST}" {{ return "pass"; }}
                let tree = std::path::Path::new(r"{}");
                let tally = std::fs::File::options().append(true).open(tree.join("tally"));
                std::io::Write::write(&mut tally.unwrap(), b".").unwrap();
                let verdict = std::fs::read_to_string(tree.join("verdict")).unwrap();
                if verdict == "killed" {{
                    process::Command::new("sh").args(["-c", "kill -9 $PPID"]).status().unwrap();
                }}
                verdict.leak()
            }}"#,
            tree.display()
        );
        // The scan would reject this code in a solution.
        let main = tree.join("tests/lab/main.rs");
        let code = fs::read_to_string(&main).unwrap();
        fs::write(main, code.replace("verdict(test.0, number)", "flaky(test.0)") + &function)
            .unwrap();
        Flaky(tree)
    }

    /// Runs `points` while the test would get `verdict`. Returns how often the test ran, and whether it earned its points.
    fn points(&self, verdict: &str) -> (usize, bool) {
        let said = self.output(verdict, "yes");
        (self.runs(), said.contains("3A  5/5"))
    }

    fn output(&self, verdict: &str, remember: &str) -> String {
        fs::write(self.0.join("tally"), "").unwrap();
        fs::write(self.0.join("verdict"), verdict).unwrap();
        let output = command(&self.0, &["points"]).env("LAB_REMEMBER", remember).output().unwrap();
        assert_eq!(output.status.success(), verdict != "killed", "{}", text(&output.stderr));
        text(&output.stdout)
    }

    fn runs(&self) -> usize {
        fs::read(self.0.join("tally")).unwrap().len()
    }
}

#[test]
fn repeating_points_never_raises_a_score() {
    let flaky = Flaky::new("reused-failures");
    assert_eq!(flaky.points("safety"), (1, false));
    assert_eq!(flaky.points("pass"), (0, false));
    // The student clears the list.
    fs::remove_dir_all(flaky.0.join("target/lab/remembered")).unwrap();
    assert_eq!(flaky.points("pass"), (0, false));
    assert!(flaky.output("pass", "yes").contains(&format!("start with {TEST}")));

    // An edit starts afresh. A pass is tested again once another command has seen the test fail.
    let main = flaky.0.join("tests/lab/main.rs");
    fs::write(&main, fs::read_to_string(&main).unwrap().replace("a toy", "a new toy")).unwrap();
    assert_eq!([flaky.points("pass"), flaky.points("pass")], [(10, true), (0, true)]);
    fs::create_dir_all(flaky.0.join("target/lab/remembered")).unwrap();
    fs::write(flaky.0.join("target/lab/remembered/raft_3A.elects-0x7"), "").unwrap();
    assert_eq!([flaky.points("safety"), flaky.points("pass")], [(1, false), (0, false)]);
}

#[test]
fn points_says_what_it_reuses_and_can_do_without() {
    let flaky = Flaky::new("reused-passes");
    // A killed run is no result.
    assert_eq!(
        flaky.output("killed", "yes"),
        "No score: a test has no verdict. Run the tests again.\n"
    );
    assert_eq!(flaky.points("pass"), (10, true));
    let said = flaky.output("pass", "yes");
    assert!(said.contains("Reused the results of") && said.contains("target/points."), "{said}");

    let said = flaky.output("safety", "no");
    assert!(said.contains("3A  0/5") && !said.contains("Reused"), "{said}");
    assert_eq!(flaky.points("pass"), (0, true));

    let folder = flaky.0.join("target/points");
    fs::write(folder.join("3.json"), "damaged").unwrap();
    assert_eq!([flaky.points("pass"), flaky.points("pass")], [(10, true), (0, true)]);

    // Results that cannot be stored are still shown.
    fs::remove_dir_all(&folder).unwrap();
    fs::write(&folder, "").unwrap();
    let said = flaky.output("pass", "yes");
    assert!(said.contains("3A  5/5") && !said.contains("Reused"), "{said}");
}

#[test]
fn a_restored_backup_is_built() {
    let tree = with_pristine_copy(toy("restored"));
    let (library, backup) = (tree.join("raft/src/lib.rs"), tree.join("backup"));
    fs::write(&backup, ILL_TYPED).unwrap();
    assert!(graded(&tree, &["points"]).contains("3A  5/5"));
    assert!(graded(&tree, &["submit"]).contains(FULL));

    let modified = || fs::metadata(&library).unwrap().modified().unwrap();
    let before = modified();
    graded(&tree, &["points"]);
    assert_eq!(modified(), before, "nothing has changed, so nothing is rebuilt");

    let packed = fs::read(tree.join("submission.tar.gz")).unwrap();
    fs::rename(&backup, &library).unwrap();
    let said = refused(&tree, &["submit"]);
    assert!(said.contains("does not compile") && said.contains("from an earlier run"), "{said}");
    assert_eq!(fs::read(tree.join("submission.tar.gz")).unwrap(), packed);
    assert!(graded(&tree, &["points"]).contains("Lab 3   does not compile"));

    // `points` sees the same file twice, but cargo has built another in between.
    write(&tree, "raft", FAILS);
    graded(&tree, &["points"]);
    fs::rename(&library, &backup).unwrap();
    write(&tree, "raft", WORKS);
    cargo::run(&tree, &["test", "--no-run", "--target-dir=target"], &[]).unwrap();
    fs::rename(&backup, &library).unwrap();
    assert!(graded(&tree, &["points"]).contains("3A  0/5"));
}

#[test]
fn an_edit_is_built_after_the_clock_has_gone_back() {
    for (name, full, none) in
        [("points", "3A  5/5", "3A  0/5"), ("submit", FULL, "Points: 0 of 5 in 3A")]
    {
        let tree = with_pristine_copy(toy(&format!("clock-{name}")));
        assert!(graded(&tree, &[name]).contains(full));
        for entry in WalkDir::new(tree.join("target")) {
            let file = fs::File::open(entry.unwrap().path()).unwrap();
            let time = file.metadata().unwrap().modified().unwrap();
            file.set_modified(time + Duration::from_hours(2)).unwrap();
        }
        write(&tree, "raft", FAILS);
        let said = graded(&tree, &[name]);
        assert!(said.contains(none), "{said}");
        write(&tree, "raft", WORKS);
        let said = graded(&tree, &[name]);
        assert!(said.contains(full), "{said}");
    }
}

#[test]
fn an_edit_during_the_build_is_neither_tested_nor_packed() {
    let tree = toy("edited-meanwhile");
    let library = tree.join("raft/src/lib.rs");
    let edit =
        format!("fn main() {{ std::fs::write(r\"{}\", {WORKS:?}).unwrap() }}", library.display());
    fs::write(tree.join("raft/build.rs"), edit).unwrap();
    let tree = with_pristine_copy(tree);
    write(&tree, "raft", FAILS);

    assert!(graded(&tree, &["submit"]).contains("Points: 0 of 5 in 3A"));
    assert_eq!(packed(&tree)["raft/src/lib.rs"], FAILS.as_bytes());
    assert_eq!(fs::read_to_string(library).unwrap(), WORKS);
}

#[test]
fn points_says_if_the_sources_changed_while_it_ran() {
    const CHANGED: &str = "The sources changed during this run";
    let tree = toy("edited-during-points");
    let edit = format!(
        "fn main() {{ std::fs::write(r\"{}\", \"\").unwrap() }}",
        tree.join("raft/src/new.rs").display()
    );
    fs::write(tree.join("raft/build.rs"), edit).unwrap();
    assert!(graded(&tree, &["points"]).contains(CHANGED));
    // Saving the same contents again is no change.
    assert!(!graded(&tree, &["points"]).contains(CHANGED));
}

#[test]
fn ctrl_c_keeps_the_archive() {
    let tree = with_pristine_copy(toy("interrupted"));
    fail_if(&tree, "loop {}");
    let mut submit = command(&tree, &["submit"]);
    let mut child = submit.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut phases = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(phases.any(|line| line.starts_with("running tests")));
    kill(Pid::from_raw(i32::try_from(child.id()).unwrap()), Signal::SIGINT).unwrap();

    let output = child.wait_with_output().unwrap();
    let said = text(&output.stdout);
    assert!(said.contains("submission.tar.gz is complete") && !said.contains("Points"), "{said}");
    assert_eq!(output.status.code(), Some(130));
    assert_eq!(packed(&tree)["raft/src/lib.rs"], fs::read(tree.join("raft/src/lib.rs")).unwrap());
}
