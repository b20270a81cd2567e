//! Uses cargo to build and run other test binaries, with the same build options as this one.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, io, thread};

use labbase::Root;
use labscan::manifest::Lab;
use labsupervisor::arguments::{self, Arguments};
use serde::Deserialize;

use crate::exit::io_error;

/// The environment variable that a test binary sets when it forwards its filters to another binary. The variable tells
/// the second binary not to forward the filters again.
pub(crate) const PASSED_ON: &str = "FILTERS_PASSED_ON";

/// The value of [`PASSED_ON`] for a binary that is only asked to list its tests.
const LISTING: &str = "listing";

/// The environment variable that names the file for [`hand_over_failure`].
const FAILURE_FILE: &str = "FILTERS_FAILURE_FILE";

/// A test binary in the workspace.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Program {
    /// The directory of the binary's package, relative to the workspace root.
    pub(super) folder: String,
    /// The cargo option that selects the binary: `--lib` or `--test=NAME`.
    pub(super) target: String,
}

pub(super) fn has_started_this_program_for_the_user() -> bool {
    env::var_os("CARGO").is_some() && env::var_os(PASSED_ON).is_none()
}

pub(super) fn is_only_listing() -> bool {
    env::var_os(PASSED_ON).is_some_and(|value| value == LISTING)
}

/// Spawns a thread that sets `stop` when the parent test binary exits. The parent is the binary that forwarded its test
/// filters to this one, and its exit closes this process's standard input. Does nothing if there is no such parent.
pub(crate) fn stop_with_the_first_program(stop: &Arc<AtomicBool>) {
    if env::var_os(PASSED_ON).is_some() {
        let stop = Arc::clone(stop);
        thread::spawn(move || {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            stop.store(true, Ordering::Relaxed);
        });
    }
}

/// Tells the parent test binary that tests have failed, by creating a file. Returns `false` if there is no such parent,
/// or if the file cannot be created.
///
/// Otherwise the parent fails, and this binary should exit successfully. If both failed, each one's cargo would print a
/// different command to rerun the tests.
pub(crate) fn hand_over_failure() -> bool {
    env::var_os(PASSED_ON).is_some()
        && env::var_os(FAILURE_FILE).is_some_and(|file| File::create(file).is_ok())
}

impl Program {
    pub(super) fn of_lab(lab: &Lab) -> Program {
        Program { folder: lab.tests.clone(), target: format!("--test={}", lab.binary) }
    }

    /// Builds the binary and runs it with this process's arguments. Returns `true` if its tests pass.
    pub(super) fn run(&self, root: &Root) -> io::Result<bool> {
        let mut cargo = cargo_test(&root.join(&self.folder))?;
        let (stdin, _open_while_this_lives) = io::pipe()?;
        cargo.stdin(stdin).args([&self.target, "--"]).args(arguments::words());
        let failure = env::current_exe()?.with_extension(format!("failed-{}", process::id()));
        // An interrupted process with the same ID may have left one behind.
        let _ = fs::remove_file(&failure);
        cargo.env(FAILURE_FILE, &failure);
        let status = cargo.status().map_err(|error| io_error("run", "cargo".as_ref(), &error))?;
        let has_failed = failure.exists();
        let _ = fs::remove_file(&failure);
        Ok(status.success() && !has_failed)
    }

    /// Returns the names of the binary's tests, ignoring the filters.
    pub(super) fn list(&self, root: &Root, arguments: &Arguments) -> io::Result<Vec<String>> {
        list(cargo_test(&root.join(&self.folder))?.arg(&self.target), arguments)
    }
}

/// Returns `true` if `filter` matches any test or doctest of the package in the folder `package`.
pub(super) fn package_has(filter: &str, package: &Path, arguments: &Arguments) -> bool {
    let tests = cargo_test(package).and_then(|mut cargo| list(&mut cargo, arguments));
    tests.is_ok_and(|tests| tests.iter().any(|test| arguments.matches(filter, test)))
}

/// Returns the folder of every package in the workspace.
pub(super) fn members(root: &Root) -> io::Result<Vec<PathBuf>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    #[derive(Deserialize)]
    struct Package {
        manifest_path: PathBuf,
    }

    let arguments = ["metadata", "--no-deps", "--format-version=1"];
    let output = cargo().current_dir(root.path()).args(arguments).output()?;
    let metadata: Metadata = serde_json::from_slice(&output.stdout)?;
    Ok(metadata
        .packages
        .iter()
        .filter_map(|package| package.manifest_path.parent())
        .map(Path::to_owned)
        .collect())
}

fn cargo() -> Command {
    Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

fn list(cargo: &mut Command, arguments: &Arguments) -> io::Result<Vec<String>> {
    cargo.env(PASSED_ON, LISTING).args(["--", "--list", "--format=terse"]);
    let output = cargo.args(arguments.has("ignored").then_some("--ignored")).output()?;
    if !output.status.success() {
        let cause = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("cannot list the tests:\n{cause}")));
    }
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
}

/// Returns a `cargo test` command for a package, using the same profile and target directory as this binary.
fn cargo_test(package: &Path) -> io::Result<Command> {
    let mut cargo = cargo();
    cargo.current_dir(labrun::workspace().path()).env(PASSED_ON, "yes");
    cargo.args(["test", "--manifest-path"]).arg(package.join("Cargo.toml"));
    let program = env::current_exe()?;
    if let Some((profile, target)) =
        labrun::profile_folder(&program).zip(labrun::target_folder(&program))
    {
        if !profile.ends_with("debug") {
            cargo.arg("--profile").args(profile.file_name());
        }
        if profile.parent() != Some(target) {
            cargo.args(["--target", labrt::sim::TARGET]);
        }
        cargo.arg("--target-dir").arg(target);
    }
    // Cargo set these variables for this binary. Passing them on would rerun any build script that reads them.
    for (name, _) in env::vars_os() {
        let name = name.to_string_lossy();
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST") {
            cargo.env_remove(&*name);
        }
    }
    Ok(cargo)
}
