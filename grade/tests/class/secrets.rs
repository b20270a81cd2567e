//! Tests that neither a submission nor another user can read the secret, the solutions or the grades.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use labworkspace::files::workspace;

use super::{Course, ended};
use crate::common::{build_folder, containing, graded, read_grade, refused, root, sources, text};

/// Returns a script that runs a command under strace, which makes each process's first query of the Landlock version
/// return `answer`. `more` holds further options for strace.
fn with_landlock(answer: &str, more: &str) -> String {
    format!(
        r#"exec strace -f --seccomp-bpf -o /dev/null -e trace=landlock_create_ruleset,chroot \
            -e inject=landlock_create_ruleset:{answer}:when=1 {more} "$@""#
    )
}

impl Course {
    /// Creates a course with one correct submission, and others that each try to read a file that every user may read.
    fn with_readers(name: &str) -> Course {
        let policy =
            "seeds = 1\nreference = ['raft']\nscan.outside = 'allow'\nscan.foreign = 'allow'";
        let course = Course::new(name, policy, 1);
        let write = |path: &str, text: &str| {
            let file = course.0.join(path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, text).unwrap();
            file.display().to_string()
        };
        let quote = |path: &str| format!("compile_error!(include_str!({path:?}))");
        let secret = write("secret", "classified");
        course.hand_in("quotes-a-file", &quote(&secret));
        let checkout = write("home/git/checkouts/course/lib.rs", "classified");
        course.hand_in("quotes-cargos-home", &quote(&checkout));
        course.hand_in("quotes-proc", &quote("/proc/self/cmdline"));
        let opens =
            format!(r#"if std::fs::read({secret:?}).is_ok() {{ "safety" }} else {{ "pass" }}"#);
        course.hand_in("opens-a-file", &opens);

        let reference = course.read("toy/raft/src/lib.rs");
        write("toy/raft/src/lib.rs", &format!("/* classified */ {reference}"));
        for name in ["raft", "kvraft"] {
            write(
                &format!("toy/staff/handout/{name}/src/lib.rs"),
                "pub const WORKS: bool = false;",
            );
        }
        write("class/quotes-the-reference/raft/src/lib.rs", "pub const WORKS: bool = true;");
        let service = format!("{};", quote("../../raft/src/lib.rs"));
        write("class/quotes-the-reference/kvraft/src/lib.rs", &service);
        course
    }

    /// Runs `"$@"` in `script` as the grader of a course [`with_readers`](Self::with_readers), and checks that none of
    /// them succeeds.
    #[track_caller]
    fn expect_nothing_read(&self, out: &str, script: &str) {
        let mut run = self.within(script, &format!("--out={out} --tests=3A,4A"));
        run.env("CARGO_HOME", self.0.join("home"));
        ended(run, 0);
        let out = self.0.join(out);
        for name in ["correct0", "opens-a-file"] {
            assert!(read_grade(&out, name).tests[0].is_clean(), "{name}");
        }
        let files = workspace::read(&out).unwrap();
        let mut reports = files.clone();
        reports.retain(|path, _| path.starts_with("quotes-") && path.ends_with("report.txt"));
        assert!(!reports.is_empty());
        assert!(
            reports.keys().eq(containing(&reports, &["couldn't read"])),
            "{:?}",
            reports.keys()
        );
        assert_eq!(containing(&files, &["classified"]), [""; 0]);
    }

    fn succeeds(&self, script: &str) -> bool {
        self.shell(script).output().unwrap().status.success()
    }

    #[track_caller]
    fn expect_private(&self, path: &str) {
        let mode = fs::metadata(self.0.join(path)).unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "{path}: {mode:o}");
    }
}

/// Landlock versions newer than the running kernel's are skipped, because the kernel lacks their features.
#[test]
#[ignore = "make e2e"]
fn every_version_of_landlock_grades_and_keeps_the_secret() {
    let course = Course::with_readers("class-landlock");
    let trace = r#"exec strace -f --seccomp-bpf -o trace -e trace=landlock_create_ruleset "$@""#;
    course.expect_nothing_read("own", trace);
    let trace = course.read("trace");
    let own = trace.lines().find_map(|line| line.split_once("_VERSION) = ")?.1.parse().ok());
    // One file is enough to show that a version is enforced, and each submission takes two builds.
    assert!(
        course.succeeds("cd class; rm -r quotes-cargos-home* quotes-proc* quotes-the-reference")
    );
    // Also simulate a future Landlock version, 99. This works if the real kernel has at least version 6, because the
    // grader uses no newer features.
    let future = own.filter(|own| *own >= 6).map(|_| 99);
    for version in (1..=own.unwrap_or(0).min(6)).chain(future) {
        let script = with_landlock(&format!("retval={version}"), "");
        course.expect_nothing_read(&format!("v{version}"), &script);
        assert!(read_grade(&course.0.join(format!("v{version}")), "correct0").confinement.files);
    }
}

#[test]
#[ignore = "make e2e"]
fn a_jail_keeps_the_secret_without_landlock() {
    let course = Course::with_readers("class-jail");
    let script = |error: &str| with_landlock(&format!("error={error}"), "");
    if nix::unistd::geteuid().is_root() {
        course.expect_nothing_read("root", &format!("umask 077; {}", script("ENOSYS")));
        // As in a container, which may not create namespaces.
        let contained = script("EPERM").replace("chroot", "unshare -e inject=unshare:error=EPERM");
        course.expect_nothing_read("container", &contained);
    }
    if course.succeeds("unshare --map-root-user chroot / true") {
        let as_user = "unshare --map-user=1000 --map-group=1000 strace";
        course.expect_nothing_read("user", &script("EOPNOTSUPP").replace("strace", as_user));
    }
}

/// The toy's tests need less than the real ones, which must also print a call stack.
#[test]
#[ignore = "it needs root, and builds the real tests, which takes minutes"]
fn slow_the_real_tests_run_in_a_jail() {
    let course = Course::new("class-real-jail", "seeds = 1", 0);
    let mut files = sources(root().path(), &["raft"]);
    let (raft, start) = ("raft/src/raft.rs", "pub fn get_state(&self) -> (Term, bool) {");
    workspace::write(&files, &course.0.join("ada")).unwrap();
    let panics = text(&files[raft]).replace(start, &format!("{start} None::<u8>.unwrap();"));
    files.insert(raft.to_owned(), panics.into());
    workspace::write(&files, &course.0.join("bob")).unwrap();

    let mut run = course.shell(&with_landlock("error=ENOSYS", ""));
    run.args([env!("CARGO_BIN_EXE_grade"), "run", "ada", "bob", "--policy=toy/grade.toml"]);
    run.args(["--tests=raft_3A::initial_election", "--out=out", "--build", &build_folder()]);
    run.arg("--root").arg(root().path());
    ended(run, 0);
    assert!(read_grade(&course.0.join("out"), "ada").tests[0].is_clean());
    let report = course.read("out/bob/feedback/report.txt");
    assert!(report.contains("in get_state"), "{report}");
}

#[test]
#[ignore = "make e2e"]
fn grading_does_not_start_if_nothing_hides_the_secret() {
    let course = Course::new("class-unconfined", "seeds = 1", 1);
    let script = with_landlock("error=ENOSYS", "-e inject=chroot:error=EPERM");
    let printed = ended(course.within(&script, "--out=out"), 2);
    assert!(printed.contains("a submission could read the secret"), "{printed}");
    assert!(printed.contains("accept the risk with --allow-unconfined"), "{printed}");
    assert!(!course.0.join("out").exists() && !course.0.join("build").exists());

    ended(course.within(&script, "--list"), 0);
    ended(course.within(&script, "--out=out --allow-unconfined"), 0);
    assert!(course.read("out/grades.csv").contains("correct0,35,35,"));
}

#[test]
fn a_crate_can_share_a_module_with_another_submitted_crate() {
    let course = Course::new("class-shared-module", "seeds = 1\nscan.outside = 'allow'", 0);
    let mut files = sources(&course.0.join("toy"), &["raft", "kvraft"]);
    files.insert("raft/src/shared.rs".to_owned(), "pub fn help() {}".into());
    for (name, place) in [("raft", ""), ("kvraft", r#"#[path = "../../raft/src/shared.rs"]"#)] {
        let module = format!("{place} pub mod shared;");
        files.get_mut(&format!("{name}/src/lib.rs")).unwrap().extend(module.bytes());
    }
    workspace::write(&files, &course.0.join("class/ada")).unwrap();
    course.run("--out=out", 0);
    assert!(course.read("out/grades.csv").contains("ada,35,35,"));
}

#[test]
fn a_reused_build_folder_reveals_no_earlier_solution_or_test() {
    let course = Course::new("class-reused-build", "seeds = 1\nscan.outside = 'allow'", 0);
    let compiled = course.0.join("build/target/debug/build/old/0123/out");
    fs::create_dir_all(&compiled).unwrap();
    let quotes = ["libkvraft-0123.rlib", "lab-0123", "raftd-0123", "raftd"].map(|name| {
        fs::write(compiled.join(name), "classified").unwrap();
        format!(r#"compile_error!(include_str!("../../target/debug/build/old/0123/out/{name}"));"#)
    });
    course.hand_in("eve", &quotes.concat());
    course.run("--out=out --tests=3A", 0);
    let report = course.read("out/eve/feedback/report.txt");
    assert_eq!(report.matches("couldn't read").count(), quotes.len(), "{report}");
    assert!(!report.contains("classified"), "{report}");
}

#[test]
fn a_rerun_keeps_its_seeds_or_stops() {
    let course = Course::new("class-lost-secret", "seeds = 1", 1);
    let run = ["run", "class/correct0", "--root=toy", "--build=build", "--out=out"];
    let seed = || read_grade(&course.0.join("out"), "correct0").tests[0].records[0].seed;
    let remove = |name: &str| fs::remove_file(course.0.join("out").join(name)).unwrap();
    graded(&course.0, &run);
    let first = seed();
    let settings: serde_json::Value =
        serde_json::from_str(&course.read("out/grading.json")).unwrap();
    fs::write(course.0.join("secret"), settings["secret"].as_str().unwrap()).unwrap();

    remove("gradebook.json");
    graded(&course.0, &run);
    assert_eq!(seed(), first);

    for lost in ["grading.json", "gradebook.json"] {
        remove(lost);
        let said = refused(&course.0, &run);
        assert!(said.contains("no grading.json with the secret"), "{said}");
        assert!(said.contains("--secret-file") && said.contains("a new --out"), "{said}");
    }
    graded(&course.0, &[&run[..], &["--secret-file=secret"]].concat());
    assert_eq!(seed(), first);
}

#[test]
fn only_the_results_that_a_platform_reads_are_public() {
    let course = Course::new("class-private", "seeds = 1\n[assignments.lab3]\nlabs = [3]", 1);
    let script = r#"umask 022; "$@"
        "$1" merge out --out=merged
        "$1" term out --root=toy --out=term
        "$1" similar class/* --root=toy --skeleton=toy --out=similar.html"#;
    ended(course.within(script, "--out=out --assignment=lab3 --gradescope=public/results.json"), 0);
    for path in ["out", "build", "merged", "term", "similar.html"] {
        course.expect_private(path);
    }
    assert!(course.succeeds("test \"$(stat -c %a public public/* | xargs)\" = '755 644'"));
}
