//! Runs the commands from the job files in `grade/clusters` unchanged, as if on a cluster node with no network access.

use std::fs;

use super::{Course, ended};
use crate::common::root;

fn job_file(name: &str) -> String {
    fs::read_to_string(root().join("grade/clusters").join(name)).unwrap()
}

impl Course {
    /// Creates a course with two students, one of whose submissions needs manual review.
    ///
    /// The course's tests depend on a crate that `grade` itself does not need. That crate can be downloaded only while
    /// the `prepare` script runs.
    fn offline(name: &str, prepare: &str) -> Course {
        let course = Course::new(name, "seeds = 1", 1);
        course.hand_in("unlucky", r#""tester""#);
        let script = r#"
            package() { mkdir -p "$1/src"; printf '[package]\nname = "%s"\nedition = "2024"\n' "${1#*/}" > "$1/Cargo.toml"; }
            package remote; touch remote/src/lib.rs
            git init -q remote; git -C remote add .; git -C remote -c user.name=A -c user.email=a@example.org commit -qm a
            echo "remote.git = 'file://$PWD/remote'" >> toy/tests/Cargo.toml
            package toy/grade; echo "$MAIN" > toy/grade/src/main.rs
            sed 's/"tests"]/"tests", "grade"]/' toy/Cargo.toml > manifest; mv manifest toy/Cargo.toml
            (cd toy; CARGO_HOME=../author cargo generate-lockfile)
            mv class submissions; mkdir class; ln -s ../submissions class; echo s3cret | tee secret > class/secret"#;
        // The toy workspace's `grade` binary just forwards its arguments to the real `grade`.
        let main = format!(
            "use std::os::unix::process::CommandExt as _;
            fn main() {{ panic!(\"{{}}\", std::process::Command::new({:?}).args(std::env::args().skip(1)).exec()) }}",
            env!("CARGO_BIN_EXE_grade")
        );
        let mut shell = course.shell(script);
        shell.env("MAIN", main).env_remove("CARGO_NET_OFFLINE");
        ended(shell, 0);
        course.on_node(&format!("{prepare}; rm -rf ../remote"), 0);
        course
    }

    /// Runs a script in the workspace, using a separate `CARGO_HOME` that starts out empty. Checks the exit code and
    /// returns the output.
    #[track_caller]
    fn on_node(&self, script: &str, code: i32) -> String {
        let mut shell = self.shell(&format!("cd toy; {script}"));
        shell.env("CARGO_HOME", self.0.join("home"));
        shell.env_remove("CARGO_TARGET_DIR").env_remove("CARGO_NET_OFFLINE");
        ended(shell, code)
    }

    #[track_caller]
    fn expect_merged(&self, shards: &str) {
        let printed =
            self.on_node(&format!("target/debug/grade merge {shards} --out ../graded"), 1);
        assert!(printed.contains("needs staff, the grader failed (1): unlucky"), "{printed}");
        assert!(self.read("graded/correct0/feedback/report.txt").contains("35 of 35"));
    }
}

#[test]
#[ignore = "make e2e"]
fn slurm_needs_no_network() {
    let preparation = |name| {
        let line =
            job_file(name).lines().find(|line| line.starts_with("#   cargo")).map(String::from);
        line.unwrap()[1..].to_owned()
    };
    assert_eq!(preparation("slurm.sh"), preparation("slurm-class.sh"));
    let course = Course::offline("class-slurm-offline", &preparation("slurm.sh"));
    let job = |id: u32, file: &str, arguments: &str, code| {
        let array =
            format!("SLURM_ARRAY_TASK_ID={id} SLURM_ARRAY_TASK_MIN=1 SLURM_ARRAY_TASK_COUNT=2");
        let file = root().join("grade/clusters").join(file);
        course.on_node(
            &format!("{array} TMPDIR=$PWD/.. bash '{}' {arguments}", file.display()),
            code,
        );
    };
    job(1, "slurm-class.sh", "../submissions/* --secret-file ../secret", 0);
    job(2, "slurm-class.sh", "../submissions/* --secret-file ../secret", 1);
    course.expect_merged("target/shards/*");
    job(1, "slurm.sh", "elects", 0);
    assert!(course.0.join("toy/target/sweep-1.json").exists());
}

/// Each pod must exit with 0, because Kubernetes restarts a pod that fails and eventually fails the whole Job.
#[test]
#[ignore = "make e2e"]
fn kubernetes_needs_no_network_and_completes_if_a_submission_needs_staff() {
    let image = job_file("Dockerfile");
    let steps: Vec<&str> = image.lines().filter_map(|line| line.strip_prefix("RUN ")).collect();
    let course = Course::offline("class-kubernetes", &steps.join("; "));
    let pod = |index: u32, file: &str| {
        let manifest = job_file(file);
        let lines = manifest.lines().skip_while(|line| line.trim() != "- >-").skip(1);
        let command: String = lines.take_while(|line| line.trim() != "resources:").collect();
        // The manifest mounts its volumes under `/`. In this test, they are folders next to the workspace.
        let command = command.replace(" /", " ../");
        course.on_node(
            &format!("export JOB_COMPLETION_INDEX={index} GRADE_SHARD_COUNT=2; {command}"),
            0,
        );
    };
    pod(0, "kubernetes-class.yaml");
    pod(1, "kubernetes-class.yaml");
    course.expect_merged("../class/shards/*");
    fs::create_dir(course.0.join("results")).unwrap();
    pod(0, "kubernetes.yaml");
    assert!(course.0.join("results/sweep-0.json").exists());
}
