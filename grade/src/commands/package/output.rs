//! Writes a package in the place of an earlier one. A foreign or edited file is never lost.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::files::ledger::Ledger;
use crate::files::scratch::create_folder;
use crate::files::workspace::{self, Files};
use crate::print::print;

/// An error names at most this number of files.
const NAMED: usize = 10;

/// Writes the files, and deletes the others of an earlier package. If any of either is in the way, nothing is changed,
/// since a mixture of two packages would not work.
pub(super) fn write_folder(files: &Files, folder: &Path) -> Result<()> {
    let name = folder.display();
    let ledger = Ledger::new(folder);
    let earlier = ledger.written(Path::new(""));
    let is_used = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    ensure!(
        !is_used || !earlier.is_empty(),
        "{name} is not empty, and is not recognized as an earlier package; move it, or choose a \
         different --out"
    );

    let new: BTreeSet<PathBuf> = files.keys().map(PathBuf::from).collect();
    let stale: Vec<&PathBuf> = earlier.iter().filter(|path| !new.contains(*path)).collect();
    let mut in_the_way = Vec::new();
    for path in new.iter().chain(stale.iter().copied()) {
        if in_the_way.len() < NAMED && ledger.is_theirs(path)? {
            in_the_way.push(folder.join(path).display().to_string());
        }
    }
    ensure!(
        in_the_way.is_empty(),
        "refusing to replace files that were edited or are not part of a package; move them, or \
         choose a different --out:\n  {}",
        in_the_way.join("\n  ")
    );

    // A package has the secret, and may have hidden tests and solutions.
    create_folder(folder, 0o700)?;
    for path in stale {
        ledger.remove(path)?;
        // The ledger leaves an empty file, and the folders that are now empty.
        workspace::remove(folder, path)?;
    }
    for (path, contents) in files {
        ledger.write(path, contents)?;
    }
    ledger.close()?;
    let size = files.values().map(Vec::len).sum::<usize>().div_ceil(1_000_000);
    print(&format!("{name}: {} files, {size} MB\n", files.len()));
    Ok(())
}
