//! Notices edits by comparing the contents of files, and makes sure that cargo notices them too.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, mem};

use labscan::restored::touch;
use labworkspace::labs::{BESIDE, Labs};

use crate::testing::sources;

pub(super) struct Edits<'a> {
    root: &'a Path,
    labs: &'a Labs,
    /// The sources as they were last read.
    files: BTreeMap<PathBuf, Vec<u8>>,
    read_at: SystemTime,
}

impl<'a> Edits<'a> {
    pub(super) fn from_now_on(root: &'a Path, labs: &'a Labs) -> Edits<'a> {
        // Cargo's last build may be from other bytes.
        for name in labs.crates() {
            for place in ["src", BESIDE] {
                let _ = touch(&root.join(name).join(place).join("lib.rs"));
            }
        }
        Edits { root, labs, read_at: SystemTime::now(), files: sources::read(root, labs) }
    }

    /// Returns `true` if a file was edited, added or removed since the last call.
    pub(super) fn poll(&mut self) -> bool {
        let last_time = mem::replace(&mut self.read_at, SystemTime::now());
        let before = mem::replace(&mut self.files, sources::read(self.root, self.labs));
        for (path, contents) in &self.files {
            // Cargo ignores a file that claims to be older than its change, such as a backup restored with `mv`. Leave
            // other files alone, because an editor may warn of a new time.
            if before.get(path) != Some(contents)
                && let Ok(time) = fs::metadata(path).and_then(|about| about.modified())
                && time < last_time
            {
                let _ = touch(path);
            }
        }
        self.files != before
    }
}
