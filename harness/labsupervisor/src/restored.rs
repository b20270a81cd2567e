//! Makes cargo notice source files that were replaced by older ones, as when a backup is restored with `mv`.
//!
//! Cargo goes by modification times, so it would keep testing the previous build. Only Unix records when a file was
//! renamed, so other systems notice nothing.

use std::fs::{self, File, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Touches the files in `sources` that have changed since the last call, but claim to be older than it. Returns `true`
/// if there were any. `folder` is `target/lab`.
///
/// A file that has only new permissions also counts, which costs one needless build.
pub fn touch_all(sources: impl Iterator<Item = PathBuf>, folder: &Path) -> bool {
    let marker = folder.join("sources-checked");
    let last_call = fs::metadata(&marker).and_then(|about| about.modified());
    let _ = fs::create_dir_all(folder).and_then(|()| fs::write(marker, "\n"));
    let Ok(last_call) = last_call else { return false };

    let is_restored = |about: Metadata| {
        about.modified().is_ok_and(|time| time < last_call) && changed(&about) >= Some(last_call)
    };
    let restored = sources.flat_map(|path| rust_files(&path));
    restored.filter(|file| fs::metadata(file).is_ok_and(is_restored) && touch(file).is_ok()).count()
        > 0
}

/// Makes cargo rebuild the crate that contains this file.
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

#[cfg(unix)]
fn changed(about: &Metadata) -> Option<SystemTime> {
    use std::os::unix::fs::MetadataExt as _;
    let (seconds, nanos) = (about.ctime().try_into().ok()?, about.ctime_nsec().try_into().ok()?);
    SystemTime::UNIX_EPOCH.checked_add(std::time::Duration::new(seconds, nanos))
}

#[cfg(not(unix))]
fn changed(_: &Metadata) -> Option<SystemTime> {
    None
}
