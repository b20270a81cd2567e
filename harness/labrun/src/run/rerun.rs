//! Builds the shell commands that reproduce a run.

use std::env;
use std::sync::LazyLock;

use labrecord::{RunRecord, Shrunk, shell};
use labsupervisor::variables::Values;
use labsupervisor::worker;

use crate::explain::failures;
use crate::kit::Refusal;
use crate::output::artefacts;
use crate::run::{TestCase, name};

/// Returns the `LAB_REPLAY` assignment for a file, quoted for the shell.
pub(crate) fn replay_variable(file: &str) -> String {
    format!("LAB_REPLAY={}", shell::quoted(file))
}

impl TestCase {
    pub(crate) fn replay_command(&self, shrunk: &Shrunk, record: &RunRecord) -> String {
        self.rerun(&replay_variable(&shrunk.replay), record, &Values::from_env())
    }

    /// Returns the command that reproduces a run. `which` is the assignment that selects the run, such as `LAB_SEED=1`.
    /// The command also sets every other variable that affects the run or its verdict. It passes `--exact`, because one
    /// test's name may be a prefix of another's.
    ///
    /// Under `LAB_CLOCK=real`, the seed determines only part of a run, so the rerun may pass.
    pub(crate) fn rerun(&self, which: &str, record: &RunRecord, values: &Values) -> String {
        let mut variables = values.to_repeat();
        // The determinism check and the specification check are slow, so enable one only if it detected this failure.
        // The failure's signature shows which check did. The environment is not a reliable guide, because a supervisor
        // or a hunt can enable a check without setting the check's variable.
        let is_compared = record.signature.as_deref() == Some(failures::NONDETERMINISTIC);
        if is_compared {
            variables.push_str("LAB_CHECK=determinism ");
        }
        if record.signature.as_deref() == Some(Refusal::TITLE) {
            variables.push_str("LAB_SPEC=yes ");
        }
        if name::is_in_main() {
            return format!("{variables}{which} {}", this_program());
        }
        let release = if is_release() { " --release" } else { "" };
        let ignored = match (self.test.ignored, worker::may_be_ignored()) {
            (true, _) => " --ignored",
            (false, true) => " --include-ignored",
            (false, false) => "",
        };
        let name = &self.name;
        format!("{variables}{which} cargo test{release} {name} -- --exact{ignored}")
    }
}

/// Returns the command that reruns the current program, for programs with their own `main`.
fn this_program() -> String {
    let program = env::current_exe().unwrap_or_default();
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    let release = if is_release() { " --release" } else { "" };
    // Rustdoc names every doctest binary `rust_out`. It deletes the binary after the test, so go through cargo.
    if name == "rust_out" {
        "cargo test --doc".to_owned()
    } else if program.with_file_name("").ends_with("examples") {
        format!("cargo run{release} --example {name}")
    } else {
        shell::quoted(&artefacts::as_typed(&program, artefacts::workspace().path()))
    }
}

/// Returns `true` if this is a release build, which checks neither overflows nor debug assertions.
fn is_release() -> bool {
    // Each seed needs this for its `rerun` command, and it takes several system calls.
    static IS_RELEASE: LazyLock<bool> = LazyLock::new(|| {
        let program = env::current_exe().unwrap_or_default();
        artefacts::profile_of(&program).is_some_and(|folder| folder.ends_with("release"))
    });
    *IS_RELEASE
}
