//! A user's folder, and the commands that run in it.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};

use snapbox::cmd::Command;

use crate::{Output, root};

/// Long enough for a first build on a busy machine.
pub const TIMEOUT: Duration = Duration::from_mins(30);

#[derive(Clone)]
pub struct Folder(pub PathBuf);

/// Returns the user's environment, without what cargo, make or CI has set for this process.
pub fn environment() -> impl Iterator<Item = (OsString, OsString)> {
    const KEPT: [&str; 3] = ["CARGO_HOME", "CARGO_HTTP", "CARGO_NET"];
    const DROPPED: [&str; 8] =
        ["CARGO", "LAB_", "RUST_", "MAKE", "MFLAGS", "ONLY", "NO_COLOR", "LD_LIBRARY_PATH"];
    env::vars_os().filter(|(name, _)| {
        let starts_with = |prefix| name.to_string_lossy().starts_with(prefix);
        KEPT.into_iter().any(starts_with) || !DROPPED.into_iter().any(starts_with)
    })
}

impl Folder {
    /// Returns a scratch folder outside the workspace, whose cargo settings it must not inherit.
    pub fn scratch(name: &str) -> Folder {
        let top = env::var_os("E2E_DIR").expect("run these tests with `make e2e`, or set E2E_DIR");
        let folder = Folder(Path::new(&top).join(name));
        fs::create_dir_all(&folder.0).unwrap();
        folder
    }

    /// Returns the checkout under test.
    pub fn workspace() -> Folder {
        let path = env::var_os("E2E_WORKSPACE").map_or_else(|| root().path().into(), PathBuf::from);
        Folder(fs::canonicalize(path).unwrap())
    }

    /// Returns a clone of the workspace that includes uncommitted edits.
    pub fn clone_workspace(name: &str) -> Folder {
        let clone = Folder::scratch(name);
        clone.ok("find . -mindepth 1 -maxdepth 1 ! -name target -exec rm -r {} +");
        let files = "git ls-files -z --cached --others --exclude-standard";
        let pack = "tar -c --null --ignore-failed-read -T -";
        Folder::workspace().ok(&format!("{files} | {pack} | tar -xC '{}'", clone.0.display()));
        clone.ok("git init -q && git add -A");
        clone
    }

    #[must_use]
    pub fn join(&self, path: &str) -> Folder {
        Folder(self.0.join(path))
    }

    /// Runs a shell command that must succeed.
    #[track_caller]
    pub fn ok(&self, line: &str) -> Output {
        self.run(line, true)
    }

    /// Runs a shell command that must fail.
    #[track_caller]
    pub fn fails(&self, line: &str) -> Output {
        self.run(line, false)
    }

    #[track_caller]
    fn run(&self, line: &str, must_succeed: bool) -> Output {
        let bash = Command::new("bash").args(["-o", "pipefail", "-c", line]).current_dir(&self.0);
        let bash = bash.env_clear().envs(environment()).stderr_to_stdout().timeout(TIMEOUT);
        let output = bash.output().unwrap();
        let text = String::from_utf8_lossy_owned(output.stdout);
        assert!(output.status.success() == must_succeed, "`{line}`: {}\n{text}", output.status);
        Output(text)
    }

    #[track_caller]
    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).expect(file)
    }

    /// Writes a file if its contents differ, so that cargo rebuilds no more than it must.
    pub fn write(&self, file: &str, text: &str) {
        let path = self.0.join(file);
        if !fs::read_to_string(&path).is_ok_and(|old| old == text) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }

    /// Replaces the first occurrence of `old` in a file, until the result is dropped.
    #[track_caller]
    pub fn replace(&self, file: &str, old: &str, new: &str) -> Edit {
        let text = self.read(file);
        assert!(text.contains(old), "{file} lacks `{old}`");
        self.edit(file, &text.replacen(old, new, 1))
    }

    /// Appends to a file, until the result is dropped.
    pub fn append(&self, file: &str, text: &str) -> Edit {
        self.edit(file, &format!("{}{text}\n", self.read(file)))
    }

    /// Creates or overwrites a file, until the result is dropped.
    pub fn edit(&self, file: &str, text: &str) -> Edit {
        let path = self.0.join(file);
        let edit = Edit { original: fs::read(&path).ok(), path };
        self.write(file, text);
        edit
    }
}

/// Restores a file on drop, even after a failure, since the tests of a suite share one folder.
#[must_use]
pub struct Edit {
    path: PathBuf,
    original: Option<Vec<u8>>,
}

impl Edit {
    pub fn keep(self) {
        std::mem::forget(self);
    }
}

impl Drop for Edit {
    fn drop(&mut self) {
        match &self.original {
            Some(contents) => fs::write(&self.path, contents).unwrap(),
            None => fs::remove_file(&self.path).unwrap(),
        }
    }
}
