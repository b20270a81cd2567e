//! Makes cargo notice source files that were replaced by older ones, as when a backup is restored with `mv`.
//!
//! Cargo rebuilds only files that are newer than its last build, so it would keep testing the previous code.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{io, process};

use crate::manifest::Lab;

/// Touches the labs' source files whose contents have changed since the last call, but whose modification time is before
/// that call. Returns `true` if there were any. The files' checksums are kept in the `target` folder.
pub fn touch_all(root: &Path, labs: &[Lab], target: &Path) -> bool {
    let modified = |file: &Path| fs::metadata(file).and_then(|about| about.modified()).ok();
    let list = target.join("source-checksums");
    let (last_call, last_list) = (modified(&list), fs::read_to_string(&list).unwrap_or_default());
    let known: BTreeSet<&str> = last_list.lines().collect();

    let crates = labs.iter().flat_map(|lab| &lab.crates).map(|name| root.join(name).join("src"));
    let folders: BTreeSet<PathBuf> =
        crates.chain(labs.iter().map(|lab| root.join(&lab.tests))).collect();
    let (mut entries, mut has_touched) = (Vec::new(), false);
    for file in folders.iter().flat_map(|folder| rust_files(folder)) {
        let mut hasher = DefaultHasher::new();
        (file.strip_prefix(root).ok(), fs::read(&file).ok()).hash(&mut hasher);
        let entry = hasher.finish().to_string();
        if modified(&file) < last_call && !known.contains(&*entry) {
            has_touched |= touch(&file).is_ok();
        }
        entries.push(entry);
    }
    // Another command must never read half of the list, or it would touch the other files.
    let draft = list.with_extension(process::id().to_string());
    let _ = fs::create_dir_all(target)
        .and_then(|()| fs::write(&draft, entries.join("\n")))
        .and_then(|()| fs::rename(draft, list));
    has_touched
}

/// Makes cargo rebuild the crate that contains this file.
///
/// # Errors
///
/// If the file is missing, or belongs to another user.
#[expect(clippy::disallowed_methods, reason = "a file's time, outside the simulation")]
pub fn touch(path: &Path) -> io::Result<()> {
    File::options().read(true).write(cfg!(windows)).open(path)?.set_modified(SystemTime::now())
}

/// Returns the Rust files at or below `path`.
pub fn rust_files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| rust_files(&entry.path())).collect(),
        Err(_) if path.extension().is_some_and(|ending| ending == "rs") => vec![path.to_owned()],
        Err(_) => Vec::new(),
    }
}
