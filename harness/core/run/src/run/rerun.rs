//! The commands that repeat a run.

use std::env;

use labrecord::{Record, Shrunk, shell};
use labsupervisor::worker;

use crate::explain::failures;
use crate::kit::Refusal;
use crate::output::artefacts;
use crate::run::{TestCase, name};
use crate::settings::variables::Values;

/// Returns the variable that replays a file, as a word of a command.
pub(crate) fn replay_variable(file: &str) -> String {
    format!("LAB_REPLAY={}", shell::quoted(file))
}

impl TestCase {
    pub(crate) fn replay_command(&self, shrunk: &Shrunk, record: &Record) -> String {
        self.rerun(&replay_variable(&shrunk.replay), record, &Values::from_env())
    }

    /// Returns the command that repeats a run, with `which` and every other variable that affects the run or its verdict.
    /// It has `--exact`, because one test's name may be a prefix of another's.
    ///
    /// On the wall clock the seed determines only part of a run, so the repeated run may pass.
    pub(crate) fn rerun(&self, which: &str, record: &Record, values: &Values) -> String {
        let mut variables = values.to_repeat();
        // These two take time, and only their own failures need them. A supervisor or a hunt may have set them.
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

/// Returns the command that runs a program with a `main` of its own again.
fn this_program() -> String {
    let program = env::current_exe().unwrap_or_default();
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    let release = if is_release() { " --release" } else { "" };
    // Rustdoc gives every doctest this name, and removes it afterwards.
    if name == "rust_out" {
        "cargo test --doc".to_owned()
    } else if program.with_file_name("").ends_with("examples") {
        format!("cargo run{release} --example {name}")
    } else {
        shell::quoted(&artefacts::as_typed(&program, &artefacts::workspace()))
    }
}

/// Returns `true` if this is a release build, which checks neither overflows nor debug assertions.
fn is_release() -> bool {
    let program = env::current_exe().unwrap_or_default();
    artefacts::profile_of(&program).is_some_and(|folder| folder.ends_with("release"))
}
