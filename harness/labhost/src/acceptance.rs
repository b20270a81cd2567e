//! Tells a data folder that was copied or restored from one that has stayed in place.
//!
//! Only a peer can tell whether a copy has lost saves, and that peer may be down. So a copy takes no part until every
//! member has accepted it. No copying tool can set a file's change time (`ctime`), which gives three signs:
//!
//! - The change time of `lock`, which nothing writes, differs from the one that the file `accepted` records.
//! - `positions` has changed after its last write. That reveals tools that skip unchanged files, such as `rsync`, and
//!   copies of folders from releases that had no `accepted`.
//! - `state` has fewer saves than `positions` has recorded, because it alone was put back.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use crate::disk::{self, LOCK};
use crate::positions::Positions;

pub(crate) const FILE: &str = "accepted";
const VERSION: u32 = 1;

/// The prefix of the files with which an operator says that a server is gone.
pub(crate) const WAIVER: &str = "accept-without-S";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acceptance {
    Accepted,
    /// The folder is new, or from a release before 2027.6.
    Unrecorded,
    Copied,
}

impl Acceptance {
    pub(crate) fn of(folder: &Path, positions: &Positions) -> Acceptance {
        match fs::read_to_string(folder.join(FILE)) {
            _ if positions.looks_restored() => Acceptance::Copied,
            Err(error) if error.kind() == ErrorKind::NotFound => Acceptance::Unrecorded,
            Ok(found) if seal(folder).is_ok_and(|seal| seal == found) => Acceptance::Accepted,
            _ => Acceptance::Copied,
        }
    }
}

fn seal(folder: &Path) -> io::Result<String> {
    let lock = fs::metadata(folder.join(LOCK))?;
    Ok(format!("{VERSION} {}.{:09}\n", lock.ctime(), lock.ctime_nsec()))
}

/// Returns `true` if no server has used the folder, and `raftd init` has not created it.
pub(crate) fn is_blank(folder: &Path) -> bool {
    disk::is_unused(folder) && !folder.join(FILE).exists()
}

/// Records that the folder is accepted where it is now.
pub(crate) fn record(folder: &Path) -> io::Result<()> {
    let seal = seal(folder)?;
    if !fs::read_to_string(folder.join(FILE)).is_ok_and(|found| found == seal) {
        disk::replace(folder, FILE, seal.as_bytes())?;
    }
    // A waiver must not get into a backup, where it would excuse the next copy too.
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(WAIVER) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::{Duration, UNIX_EPOCH};

    use super::Acceptance::{Accepted, Copied, Unrecorded};
    use super::*;

    #[test]
    fn each_sign_reveals_a_copy_until_it_is_accepted() {
        let scratch = tempfile::tempdir().unwrap();
        let folder = scratch.path();
        let open = |saves: u64| Positions::open(folder, 1, (saves, Arc::new(saves.into())));
        let start = |saves| Acceptance::of(folder, &open(saves));
        let accept = |saves| open(saves).save().and_then(|()| record(folder)).unwrap();
        fs::write(folder.join(LOCK), "").unwrap();
        assert_eq!(start(5), Unrecorded);
        accept(5);
        assert_eq!([start(5), start(9), start(4)], [Accepted, Accepted, Copied]);

        let waiver = folder.join(format!("{WAIVER}2"));
        for name in [LOCK, "positions"] {
            std::thread::sleep(Duration::from_millis(20)); // file times are coarse
            fs::File::open(folder.join(name)).unwrap().set_modified(UNIX_EPOCH).unwrap();
            fs::write(&waiver, "").unwrap();
            assert_eq!(start(5), Copied, "{name}");
            accept(5);
            assert!(start(5) == Accepted && !waiver.exists(), "{name}");
        }

        // The fixture of version 1, which another folder has written.
        fs::write(folder.join(FILE), "1 1799164800.000000001\n").unwrap();
        assert_eq!(start(5), Copied);
    }
}
