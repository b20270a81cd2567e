//! Recognizes the handout's files in a submission, so that only changed and added files are reported.
//!
//! None of these files is graded, so misclassifying one affects only the list of ignored files, never a score.

use std::collections::BTreeMap;
use std::io::{Cursor, Read as _};
use std::sync::LazyLock;

use anyhow::{Result, ensure};

use crate::files::Files;
use crate::files::archive::names;
use crate::files::archive::stream::{self, Budget, Member};

/// The maximum number of bytes of each file that are compared. No file in a handout is this large.
pub(super) const MAX_COMPARED: u64 = 8 << 20;

/// A checksum that ignores the style of line endings, which git and editors change on Windows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Checksum(u32);

/// Checksums, keyed by path.
pub(super) type Checksums = BTreeMap<String, Checksum>;

/// The files that students are known to have received.
pub(crate) struct Originals {
    workspace: Checksums,
    /// The checksums of the handout's files. They are computed lazily: generating the handout takes seconds, and it is
    /// unnecessary if students submit only sources, as in most classes.
    handout: LazyLock<Checksums, Box<dyn FnOnce() -> Checksums + Send>>,
}

pub(super) enum Comparison {
    Unchanged,
    Changed,
    Added,
}

impl Checksum {
    pub(super) fn of(contents: &[u8]) -> Checksum {
        let mut crc = flate2::Crc::new();
        match str::from_utf8(contents) {
            Ok(text) => text.split('\r').for_each(|piece| crc.update(piece.as_bytes())),
            Err(_) => crc.update(contents),
        }
        Checksum(crc.sum())
    }
}

impl Originals {
    pub(crate) fn new(
        workspace: &Files,
        handout: impl FnOnce() -> Files + Send + 'static,
    ) -> Originals {
        Originals {
            workspace: checksums(workspace),
            handout: LazyLock::new(Box::new(move || checksums(&handout()))),
        }
    }

    /// Determines whether a submitted file is an unchanged handout file, an edited one, or an addition. `pristine`
    /// describes the handout that this student received, which may be older than the current one.
    pub(super) fn compare(
        &self,
        path: &str,
        checksum: Checksum,
        pristine: &Checksums,
    ) -> Comparison {
        let is_in = |files: &Checksums| files.get(path) == Some(&checksum);
        if is_in(pristine) || is_in(&self.workspace) {
            return Comparison::Unchanged;
        }
        let given = if !pristine.is_empty() {
            pristine
        } else if !self.handout.is_empty() {
            &*self.handout
        } else {
            &self.workspace
        };
        // Report a file at a hidden test's path as added, not changed, so as not to reveal that such a test exists.
        let was_given = given.contains_key(path) && !path.contains("/hidden/");
        if is_in(given) {
            Comparison::Unchanged
        } else if was_given {
            Comparison::Changed
        } else {
            Comparison::Added
        }
    }
}

/// Returns the checksums of the files in a handout's pristine archive.
pub(super) fn of_archive(packed: &[u8]) -> Result<Checksums> {
    let mut found = Checksums::new();
    let mut bytes = 0;
    stream::walk(Cursor::new(packed), &Budget::default(), &mut |place, member| {
        // Skip files with very long paths. Storing such paths would only waste memory.
        if let Member::File(file) = member
            && place.path.len() <= 255
        {
            let mut contents = Vec::new();
            file.take(MAX_COMPARED).read_to_end(&mut contents)?;
            bytes += contents.len() as u64;
            ensure!(bytes <= 4 * MAX_COMPARED, "it is larger than any handout");
            found.insert(names::of_member(place.path), Checksum::of(&contents));
        }
        Ok(())
    })?;
    Ok(found)
}

fn checksums(files: &Files) -> Checksums {
    files.iter().map(|(path, contents)| (path.clone(), Checksum::of(contents))).collect()
}
