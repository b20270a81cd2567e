//! Helpers for the project's own tests that start processes: folders, commands and their output.

#![expect(missing_docs, reason = "only tests use this crate")]
#![expect(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    reason = "a helper that fails fails its test"
)]

mod folder;
mod output;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fs};

use labbase::Root;

pub use self::folder::{Edit, Folder, TIMEOUT, environment};
pub use self::output::{Output, printed, report, text, unwrapped, words};

/// Returns the root of this checkout.
pub fn root() -> &'static Root {
    static ROOT: LazyLock<Root> = LazyLock::new(|| {
        Root::new(Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap())
    });
    &ROOT
}

/// Returns the folder of a release's fixtures.
pub fn stored(release: &str) -> PathBuf {
    root().join("staff/stored").join(release)
}

/// Returns the releases that have this fixture, in alphabetical order.
pub fn releases_with(fixture: &str) -> Vec<String> {
    let folders = fs::read_dir(stored("")).unwrap().map(Result::unwrap);
    let releases = folders.filter(|folder| folder.path().join(fixture).exists());
    let mut names: Vec<_> =
        releases.map(|folder| folder.file_name().into_string().unwrap()).collect();
    assert!(!names.is_empty(), "no release has {fixture}");
    names.sort();
    names
}

/// Creates an empty folder with this name in the target folder. Cargo names that only while it compiles a test.
#[macro_export]
macro_rules! scratch {
    ($name:expr) => {
        $crate::emptied(::std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join($name))
    };
}

/// Creates a folder, or removes its contents.
pub fn emptied(folder: PathBuf) -> PathBuf {
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Returns a command that inherits none of the `LAB_` variables of this process, nor the short timeout that its supervisor
/// would retry. It remembers no seeds, because many tests fail on purpose.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_remove("SUPERVISOR_PATIENCE_MS");
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("LAB_")) {
        command.env_remove(name);
    }
    command.env("LAB_REMEMBER", "no");
    command
}
