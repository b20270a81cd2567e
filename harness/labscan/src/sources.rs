//! Notices changes to the labs' sources by their contents, and makes cargo notice them too.
//!
//! Cargo rebuilds only files that are newer than its last build. It would keep testing the previous code after a backup
//! is restored with `mv`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, FileTimes};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{io, process};

use labbase::{Root, rust_files};

use crate::manifest::Lab;

/// A checksum of each source file and manifest of some labs, as they were at one moment.
#[derive(Debug, PartialEq, Eq)]
pub struct Sources(BTreeMap<PathBuf, String>);

impl Sources {
    /// Reads the files of the labs' crates, including their supplied versions, and of their tests.
    pub fn read<'a>(root: &Root, labs: impl IntoIterator<Item = &'a Lab>) -> Sources {
        let mut files = BTreeSet::from([root.join("Cargo.toml")]);
        for lab in labs {
            let (crates, tests) =
                (lab.crates.iter().map(|name| root.join(name)), root.join(&lab.tests));
            let folders =
                crates.clone().flat_map(|folder| [folder.join("src"), folder.join("supplied")]);
            files.extend(folders.chain([tests.clone()]).flat_map(|folder| rust_files(&folder)));
            files.extend(crates.chain([tests]).map(|package| package.join("Cargo.toml")));
        }
        let with_checksum = |file: PathBuf| {
            let hasher = BuildHasherDefault::<DefaultHasher>::new();
            let checksum =
                hasher.hash_one((file.strip_prefix(root.path()).ok(), fs::read(&file).ok()?));
            Some((file, format!("{checksum}\n")))
        };
        // An unreadable file is no source. Emacs marks a file with unsaved edits by a dangling link, such as `.#lib.rs`.
        Sources(files.into_iter().filter_map(with_checksum).collect())
    }

    /// Returns the checksums, one on each line.
    pub fn checksums(&self) -> String {
        self.0.values().map(String::as_str).collect()
    }

    /// Touches the files that have changed since the last call for the build folder `target`, but are older than that call.
    /// Returns `true` if there were any. Other files keep their time, because an editor may warn of a new one.
    ///
    /// Every call for one folder must cover the same labs.
    pub fn touch_changed(&self, target: &Path) -> bool {
        let modified = |file: &Path| fs::metadata(file).and_then(|about| about.modified()).ok();
        let list = target.join("source-checksums");
        let (last_call, known) = (modified(&list), fs::read_to_string(&list).unwrap_or_default());
        let known: BTreeSet<&str> = known.split_inclusive('\n').collect();
        let missed = self
            .0
            .iter()
            .filter(|(file, sum)| !known.contains(&***sum) && modified(file) < last_call);
        let touched = missed.filter(|(file, _)| touch(file).is_ok()).count();

        // Another command must never read half of the list, or it would touch the other files.
        let draft = list.with_extension(process::id().to_string());
        let _ = fs::create_dir_all(target)
            .and_then(|()| fs::write(&draft, self.checksums()))
            .and_then(|()| fs::rename(draft, list));
        touched > 0
    }

    /// Makes cargo rebuild every library, for a caller that cannot tell what has been built since `touch_changed`.
    ///
    /// # Errors
    ///
    /// If a file belongs to another user.
    pub fn touch_libraries(&self) -> io::Result<()> {
        self.0.keys().filter(|file| file.ends_with("lib.rs")).try_for_each(|file| touch(file))
    }
}

#[expect(clippy::disallowed_methods, reason = "a file's time, outside the simulation")]
fn touch(path: &Path) -> io::Result<()> {
    fs::set_times(path, FileTimes::new().set_modified(SystemTime::now()))
}

#[cfg(test)]
mod tests;
