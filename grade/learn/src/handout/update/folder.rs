//! File access within a handout folder. Writes are atomic and never follow symbolic links.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use labworkspace::files::{Files, tarball, workspace};

/// The temporary file that each write goes to before it is renamed into place.
pub(super) const DRAFT: &str = ".handout-draft";

/// If a file in the new handout conflicts with the user's version, the new file is saved with one of these suffixes.
/// The numbered suffixes are used if the user has edited an existing `.upstream` file.
const ENDINGS: [&str; 4] = [".upstream", ".upstream2", ".upstream3", ".upstream4"];

pub(super) struct Folder(pub(super) PathBuf);

/// The result of looking up a file.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    File(Vec<u8>),
    /// Something else is in the way: the path or one of its ancestors is a symbolic link, a folder where a file is
    /// expected, or a file where a folder is expected.
    Obstacle,
}

impl Folder {
    /// Returns `true` if the folder does not exist, or contains nothing except `names`.
    pub(super) fn has_only(&self, names: &[&str]) -> Result<bool> {
        match fs::read_dir(&self.0) {
            Ok(entries) => Ok(entries
                .flatten()
                .all(|entry| names.iter().any(|name| entry.file_name() == *name))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
            Err(error) => Err(error).with_context(|| self.name("")),
        }
    }

    pub(super) fn find(&self, path: &str) -> Result<Found> {
        if self.obstacle(path).is_some() {
            return Ok(Found::Obstacle);
        }
        match fs::read(self.0.join(path)) {
            Ok(contents) => Ok(Found::File(contents)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Found::Nothing),
            Err(error) => Err(error).with_context(|| self.name(path)),
        }
    }

    /// Like [`find`](Self::find), but treats an existing `NAME/mod.rs` as an obstacle to creating `NAME.rs`, since a
    /// module cannot have both.
    pub(super) fn find_place(&self, path: &str) -> Result<Found> {
        let twin = path.strip_suffix(".rs").map(|name| self.0.join(name).join("mod.rs"));
        Ok(match self.find(path)? {
            Found::Nothing if twin.is_some_and(|twin| twin.exists()) => Found::Obstacle,
            found => found,
        })
    }

    /// Returns alternative paths, such as `FILE.upstream`, for a new handout file that conflicts with the user's
    /// `path`. Each alternative is paired with whatever is there now.
    ///
    /// If a component of `path` has the wrong file type, that component gets the suffix. For example, if `src` is a
    /// symbolic link, `src/lib.rs` becomes `src.upstream/lib.rs`.
    pub(super) fn beside(&self, path: &str) -> Result<Vec<(String, Found)>> {
        let (taken, rest) = path.split_at(self.obstacle(path).unwrap_or(path.len()));
        let places = ENDINGS.iter().map(|ending| format!("{taken}{ending}{rest}"));
        places.map(|place| self.find(&place).map(|found| (place, found))).collect()
    }

    /// Returns the length of the shortest prefix of `path` that exists but has the wrong file type.
    fn obstacle(&self, path: &str) -> Option<usize> {
        for end in path.match_indices('/').map(|(end, _)| end).chain([path.len()]) {
            let found = fs::symlink_metadata(self.0.join(&path[..end])).ok()?;
            let fits = if end == path.len() { found.is_file() } else { found.is_dir() };
            if !fits {
                return Some(end);
            }
        }
        None
    }

    /// Returns the files in a subfolder.
    pub(super) fn below(&self, name: &str) -> Result<Files> {
        let folder = self.0.join(name);
        let files = if folder.is_dir() { workspace::read(&folder)? } else { Files::new() };
        Ok(files.into_iter().map(|(path, text)| (format!("{name}/{path}"), text)).collect())
    }

    /// Reads the files in the archive at `path`. Returns `None` if there is no such archive.
    pub(super) fn archive(&self, path: &str) -> Result<Option<Files>> {
        let tree = match self.find(path)? {
            Found::File(packed) => tarball::unpack(&packed)?,
            _ => return Ok(None),
        };
        ensure!(!tree.is_empty(), "the archive is empty");
        let is_name = |part: Component| matches!(part, Component::Normal(_));
        if let Some(path) = tree.keys().find(|path| !Path::new(path).components().all(is_name)) {
            bail!("{path} is outside the folder");
        }
        Ok(Some(tree))
    }

    pub(super) fn write(&self, path: &str, contents: &[u8]) -> Result<()> {
        self.write_draft(&self.0.join(path), contents).with_context(|| self.name(path))?;
        self.rename(DRAFT, path)
    }

    fn write_draft(&self, replaced: &Path, contents: &[u8]) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        // Remove any draft left behind by an interrupted update.
        let _ = fs::remove_file(self.0.join(DRAFT));
        let mut draft = File::create_new(self.0.join(DRAFT))?;
        draft.write_all(contents)?;
        if let Ok(replaced) = fs::metadata(replaced) {
            draft.set_permissions(replaced.permissions())?;
            // The draft is about to replace an existing file, and may then be the only copy of the user's work. Make
            // sure that it is on disk first.
            draft.sync_all()?;
        }
        Ok(())
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> Result<()> {
        let file = self.0.join(to);
        fs::create_dir_all(file.parent().unwrap_or(&self.0))
            .and_then(|()| fs::rename(self.0.join(from), &file))
            .with_context(|| self.name(to))
    }

    pub(super) fn remove(&self, path: &str) -> Result<()> {
        workspace::remove(&self.0, path)
    }

    fn name(&self, path: &str) -> String {
        self.0.join(path).display().to_string()
    }
}
