//! A submission: the Rust files of `raft/src` and `kvraft/src`, and nothing else.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use walkdir::WalkDir;

use crate::archive;
use crate::workspace::{self, Files, LAB_CRATES};

#[derive(Debug, Clone, Default)]
pub struct Submission {
    /// `raft/src/lib.rs` and so on.
    pub files: Files,
    /// Other files that were handed in: path, and why it is ignored.
    pub ignored: BTreeMap<String, String>,
}

/// Largest total size of the files, in bytes.
pub const MAX_BYTES: usize = 1 << 20;

impl Submission {
    /// Reads a folder, such as a whole workspace, or an archive that `grade submit` packed. It must have a
    /// `raft/src/lib.rs`, and its sources must not exceed [`MAX_BYTES`] in total.
    pub fn read(path: &Path) -> Result<Submission> {
        let mut submission = Submission::default();
        if path.is_file() {
            let packed = fs::read(path).with_context(|| path.display().to_string())?;
            for (path, contents) in archive::unpack(&packed)? {
                submission.take(path, contents);
            }
        } else {
            for lab in LAB_CRATES {
                let source = format!("{lab}/src");
                // A link could lead to the grader's own files, whichever part of the path it is.
                if let Some(link) =
                    [lab, &source].into_iter().find(|part| path.join(part).is_symlink())
                {
                    submission.ignored.insert(link.to_owned(), "a symbolic link".to_owned());
                } else if path.join(&source).exists() {
                    submission.collect(path, &source)?;
                }
            }
        }
        ensure!(submission.has("raft"), "there is no raft/src/lib.rs in it");
        let bytes: usize = submission.files.values().map(Vec::len).sum();
        ensure!(bytes <= MAX_BYTES, "its sources have {bytes} bytes; the limit is {MAX_BYTES}");
        Ok(submission)
    }

    fn take(&mut self, path: String, contents: Vec<u8>) {
        let is_theirs = LAB_CRATES.iter().any(|lab| workspace::is_source_of(lab, &path));
        if is_theirs && is_plain(&path) && has_extension(&path, "rs") {
            self.files.insert(path, contents);
        } else {
            self.ignored.insert(path, "not a Rust source of the labs".to_owned());
        }
    }

    pub fn has(&self, lab: &str) -> bool {
        self.files.contains_key(&format!("{lab}/src/lib.rs"))
    }

    fn collect(&mut self, root: &Path, source: &str) -> Result<()> {
        for entry in WalkDir::new(root.join(source)) {
            let entry = entry?;
            let path = entry.path().strip_prefix(root)?.to_string_lossy().into_owned();
            if entry.file_type().is_dir() {
                continue;
            }
            if !entry.file_type().is_file() {
                self.ignored.insert(path, "not a regular file".to_owned());
            } else if entry.metadata()?.len() > MAX_BYTES as u64 {
                bail!("{path} is larger than {MAX_BYTES} bytes");
            } else {
                self.take(path, fs::read(entry.path())?);
            }
        }
        Ok(())
    }
}

/// Returns true if a path can be written on every system, and cannot collide with that of another Rust file. Hidden
/// files are not plain: `tar` on macOS adds a `._lib.rs`, which is not Rust.
fn is_plain(path: &str) -> bool {
    let is_folder = |name: &str| !name.is_empty() && !name.contains('.');
    path.len() <= 255
        && path.rsplit('/').skip(1).all(is_folder)
        && path.chars().all(|c| c.is_ascii_alphanumeric() || "/_-.".contains(c))
        && !path.contains("..")
        && !path.contains("/.")
}

pub(crate) fn has_extension(path: &str, extension: &str) -> bool {
    Path::new(path).extension().is_some_and(|found| found == extension)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::fixtures::files;

    fn paths(submission: &Submission) -> Vec<&str> {
        submission.files.keys().map(String::as_str).collect()
    }

    #[test]
    fn paths_that_collide_or_cannot_be_written_are_ignored() {
        let mut submission = Submission::default();
        for name in ["log/mod", "lib.rs/x", "./lib", "/lib", "._lib", &"x".repeat(300)] {
            submission.take(format!("raft/src/{name}.rs"), Vec::new());
        }
        assert_eq!(paths(&submission), ["raft/src/log/mod.rs"]);
    }

    #[test]
    fn only_rust_sources_are_taken_and_links_are_not_followed() {
        let folder = std::env::temp_dir().join(format!("grade-test-{}", std::process::id()));
        let work = files([
            ("raft/src/lib.rs", "mod log;"),
            ("raft/src/log.rs", ""),
            ("raft/src/notes.txt", ""),
            ("raft/build.rs", ""),
            ("tests/lab/main.rs", ""),
        ]);
        workspace::write(&work, &folder).unwrap();
        let submission = Submission::read(&folder).unwrap();
        assert_eq!(paths(&submission), ["raft/src/lib.rs", "raft/src/log.rs"]);
        assert_eq!(submission.ignored.keys().collect::<Vec<_>>(), ["raft/src/notes.txt"]);
        assert!(submission.has("raft") && !submission.has("kvraft"));

        let file = folder.join("ada.tar.gz");
        let packed = archive::pack(&work).unwrap();
        assert!(archive::unpack(&packed[..packed.len() / 2]).is_err());
        fs::write(&file, packed).unwrap();
        let unpacked = Submission::read(&file).unwrap();
        assert_eq!(unpacked.files, submission.files);
        assert!(unpacked.ignored.contains_key("tests/lab/main.rs"));

        let staff = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        symlink("/etc/passwd", folder.join("raft/src/passwd.rs")).unwrap();
        symlink("/etc", folder.join("raft/src/etc")).unwrap();
        symlink(staff.join("kvraft"), folder.join("kvraft")).unwrap();
        let submission = Submission::read(&folder).unwrap();
        assert_eq!(paths(&submission), ["raft/src/lib.rs", "raft/src/log.rs"]);
        assert_eq!(submission.ignored["raft/src/passwd.rs"], "not a regular file");
        assert_eq!(submission.ignored["raft/src/etc"], "not a regular file");
        assert_eq!(submission.ignored["kvraft"], "a symbolic link");

        fs::remove_dir_all(folder.join("raft")).unwrap();
        symlink(staff.join("raft"), folder.join("raft")).unwrap();
        let error = Submission::read(&folder).unwrap_err().to_string();
        assert_eq!(error, "there is no raft/src/lib.rs in it");
        fs::remove_dir_all(folder).unwrap();
    }
}
