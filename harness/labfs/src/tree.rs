//! The names of a simulated volume, which are resolved as Linux resolves them.

use std::env;
use std::ffi::OsString;
use std::io::ErrorKind::{
    AlreadyExists, DirectoryNotEmpty, InvalidFilename, InvalidInput, IsADirectory, NotADirectory,
    NotFound, ResourceBusy,
};
use std::io::Result;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;

use crate::Metadata;
use crate::contents::Contents;
use crate::journal::{Change, Journal, Name, Names};
use crate::path::{Step, Walk, shown};

/// The most bytes in a name, and in a path.
const LONGEST_NAME: usize = 255;
const LONGEST_PATH: usize = 4095;

/// The identity of a directory, which a rename does not change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Directory(u64);

impl Directory {
    const ROOT: Directory = Directory(0);
    /// No directory lists the temporary folder.
    const TEMPORARY: Directory = Directory(u64::MAX);
}

#[derive(Clone)]
pub(crate) enum Entry {
    Directory(Directory),
    File(Arc<Mutex<Contents>>),
}

impl Entry {
    pub(crate) fn metadata(&self) -> Metadata {
        Metadata { len: self.file().ok().map(|file| file.lock().cached.len()) }
    }

    pub(crate) fn file(&self) -> Result<&Arc<Mutex<Contents>>> {
        match self {
            Entry::Directory(_) => Err(IsADirectory.into()),
            Entry::File(file) => Ok(file),
        }
    }

    fn directory(&self) -> Result<Directory> {
        match self {
            Entry::Directory(directory) => Ok(*directory),
            Entry::File(_) => Err(NotADirectory.into()),
        }
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        match (self, other) {
            (Entry::Directory(own), Entry::Directory(other)) => own == other,
            (Entry::File(own), Entry::File(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }
}

/// Where a path leads, before its last step.
struct Location<'a> {
    directory: Directory,
    /// The directories above that one, from the root.
    above: Vec<Directory>,
    last: Step<'a>,
    ends_with_slash: bool,
}

impl Location<'_> {
    /// Returns `None` if the path ends with `.` or `..`.
    fn name(&self) -> Option<Name> {
        let Step::Down(name) = self.last else { return None };
        Some((self.directory, name.to_owned()))
    }

    fn is_inside(&self, entry: &Entry) -> bool {
        entry
            .directory()
            .is_ok_and(|directory| directory == self.directory || self.above.contains(&directory))
    }
}

#[derive(Default)]
pub(crate) struct Tree {
    pub(crate) has_temporary_folder: bool,
    pub(crate) journal: Journal,
    names: Names,
    created_directories: u64,
}

impl Tree {
    /// Follows all steps of a path but the last.
    fn locate<'a>(&self, path: &'a Path) -> Result<Location<'a>> {
        static OF_THE_SYSTEM: LazyLock<PathBuf> = LazyLock::new(env::temp_dir);
        match path.as_os_str().as_encoded_bytes() {
            [] => return Err(NotFound.into()),
            bytes if bytes.contains(&0) => return Err(InvalidInput.into()),
            bytes if bytes.len() > LONGEST_PATH => return Err(InvalidFilename.into()),
            _ => {}
        }
        let Walk { mut steps, ends_with_slash } = Walk::of(path);
        let (mut directory, mut above) = (Directory::ROOT, Vec::new());
        if self.has_temporary_folder && path.has_root() {
            let names = [&OF_THE_SYSTEM, Path::new("/tmp")];
            if let Some(name) = names.into_iter().find(|name| path.starts_with(name)) {
                steps.drain(..Walk::of(name).steps.len().min(steps.len()));
                directory = Directory::TEMPORARY;
            }
        }
        let last = steps.pop().unwrap_or(Step::Stay);
        for step in steps {
            let location = Location { directory, above, last: step, ends_with_slash: true };
            let next = self.look_up(&location)?.ok_or(NotFound)?.directory()?;
            above = location.above;
            match step {
                Step::Down(_) => above.push(directory),
                Step::Up => _ = above.pop(),
                Step::Stay => {}
            }
            directory = next;
        }
        Ok(Location { directory, above, last, ends_with_slash })
    }

    /// Takes the last step of a path.
    fn look_up(&self, location: &Location<'_>) -> Result<Option<Entry>> {
        let Location { directory, above, last, .. } = location;
        Ok(match *last {
            Step::Stay => Some(Entry::Directory(*directory)),
            Step::Up => Some(Entry::Directory(*above.last().unwrap_or(directory))),
            Step::Down(name) if name.len() > LONGEST_NAME => return Err(InvalidFilename.into()),
            Step::Down(name) => self.names.get(&(*directory, name.to_owned())).cloned(),
        })
    }

    fn existing(&self, location: &Location<'_>) -> Result<Entry> {
        let entry = self.look_up(location)?.ok_or(NotFound)?;
        if location.ends_with_slash {
            entry.directory()?;
        }
        Ok(entry)
    }

    pub(crate) fn get(&self, path: &Path) -> Result<Entry> {
        self.existing(&self.locate(path)?)
    }

    /// Returns what is at a path at which a file may be created.
    pub(crate) fn get_or_vacant(&self, path: &Path) -> Result<Option<Entry>> {
        let location = self.locate(path)?;
        if location.ends_with_slash && location.name().is_some() {
            return Err(IsADirectory.into());
        }
        self.look_up(&location)
    }

    fn entries(&self, directory: Directory) -> impl Iterator<Item = (&OsString, &Entry)> {
        let from_there = self.names.range((directory, OsString::new())..);
        from_there.map_while(move |((parent, name), entry)| {
            (*parent == directory).then_some((name, entry))
        })
    }

    pub(crate) fn list(&self, path: &Path) -> Result<Vec<OsString>> {
        Ok(self.entries(self.get(path)?.directory()?).map(|(name, _)| name.clone()).collect())
    }

    /// Returns every file, with its path.
    pub(crate) fn files(&self) -> Vec<(PathBuf, Arc<Mutex<Contents>>)> {
        let mut files = Vec::new();
        let mut open =
            vec![(Directory::TEMPORARY, "/tmp".into()), (Directory::ROOT, PathBuf::new())];
        while let Some((directory, path)) = open.pop() {
            for (name, entry) in self.entries(directory) {
                match entry {
                    Entry::Directory(inner) => open.push((*inner, path.join(name))),
                    Entry::File(file) => files.push((path.join(name), Arc::clone(file))),
                }
            }
        }
        files
    }

    pub(crate) fn create(&mut self, path: &Path, entry: Entry) -> Result<()> {
        let location = self.locate(path)?;
        if self.look_up(&location)?.is_some() {
            return Err(AlreadyExists.into());
        }
        let what = format!("the new name {}", shown(path));
        self.change(Change { entry, old: None, new: location.name(), emptied: None, what });
        Ok(())
    }

    pub(crate) fn create_dir(&mut self, path: &Path) -> Result<()> {
        self.created_directories += 1;
        self.create(path, Entry::Directory(Directory(self.created_directories)))
    }

    pub(crate) fn remove_file(&mut self, path: &Path) -> Result<()> {
        let location = self.locate(path)?;
        let entry = self.existing(&location)?;
        entry.file()?;
        self.remove(path, &location, entry);
        Ok(())
    }

    pub(crate) fn remove_dir(&mut self, path: &Path) -> Result<()> {
        let location = self.locate(path)?;
        let entry = self.existing(&location)?;
        match location.last {
            Step::Up if !location.above.is_empty() => return Err(DirectoryNotEmpty.into()),
            Step::Up | Step::Stay => return Err(InvalidInput.into()),
            Step::Down(_) => self.ensure_empty(&entry)?,
        }
        self.remove(path, &location, entry);
        Ok(())
    }

    fn remove(&mut self, path: &Path, location: &Location<'_>, entry: Entry) {
        let (emptied, what) = (entry.directory().ok(), format!("the removal of {}", shown(path)));
        self.change(Change { entry, old: location.name(), new: None, emptied, what });
    }

    pub(crate) fn rename(&mut self, from: &Path, to: &Path) -> Result<()> {
        // std refuses this before Linux sees either path.
        if to.as_os_str().as_encoded_bytes().contains(&0) {
            return Err(InvalidInput.into());
        }
        let what = format!("the rename of {} to {}", shown(from), shown(to));
        let (from, to) = (self.locate(from)?, self.locate(to)?);
        let (old @ Some(_), new @ Some(_)) = (from.name(), to.name()) else {
            return Err(ResourceBusy.into());
        };
        let (entry, replaced) = (self.look_up(&from)?.ok_or(NotFound)?, self.look_up(&to)?);
        if from.ends_with_slash || to.ends_with_slash {
            entry.directory()?;
        }
        match &replaced {
            _ if old == new => return Ok(()),
            _ if to.is_inside(&entry) => return Err(InvalidInput.into()),
            Some(replaced) if from.is_inside(replaced) => return Err(DirectoryNotEmpty.into()),
            Some(replaced) if entry.file().is_ok() => _ = replaced.file()?,
            Some(replaced) => self.ensure_empty(replaced)?,
            None => {}
        }
        let emptied = replaced.and_then(|entry| entry.directory().ok());
        self.change(Change { entry, old, new, emptied, what });
        Ok(())
    }

    /// Goes back to the names that are on the disk.
    pub(crate) fn forget_changes(&mut self) {
        self.names.clone_from(&self.journal.synced);
    }

    fn ensure_empty(&self, entry: &Entry) -> Result<()> {
        self.entries(entry.directory()?).next().map_or(Ok(()), |_| Err(DirectoryNotEmpty.into()))
    }

    fn change(&mut self, change: Change) {
        change.apply(&mut self.names);
        self.journal.push(change);
    }
}
