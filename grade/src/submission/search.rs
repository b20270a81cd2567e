//! Searches a folder or archive in a single pass, keeping only the files that could be lab sources.

use std::cell::Cell;
use std::fs::File;
use std::io::{Cursor, Read, Seek};
use std::path::Path;

use anyhow::{Context as _, Result, anyhow, ensure};
use labscan::work::{NOT_A_SOURCE, Source, is_gradable};
use walkdir::WalkDir;

use super::choice::Found;
use super::originals::{self, Checksum, MAX_COMPARED};
use super::{MAX_BYTES, NoWorkspace, Submission, Wanted};
use crate::files::archive::names;
use crate::files::archive::stream::{self, Budget, Format, Member, NOT_REGULAR};
use crate::files::has_extension;
use crate::files::workspace::{PRISTINE, is_source_of};

/// The maximum number of bytes that a search keeps in memory. Nested archives and all source files count towards it,
/// including sources that end up not being graded.
const MAX_KEPT: usize = 64 << 20;

/// The maximum nesting depth of archives. A limit is needed because an archive can contain itself.
const MAX_NESTING: usize = 3;

/// The maximum length of a source file's path, in bytes. This is the same as Linux's limit.
const MAX_PATH: usize = 4096;

/// The maximum length of an ignored file's path, in bytes. Longer paths are truncated.
const MAX_SHOWN: usize = 512;

/// The resources that a search has used so far, tracked so that an upload cannot exceed the limits.
#[derive(Default)]
struct Spent {
    budget: Budget,
    /// `true` once the search has unpacked `PRISTINE`, the archive of a handout's original files. Unpacking that
    /// archive does not count against `budget`, so it is done at most once.
    has_read_pristine: Cell<bool>,
    kept: Cell<usize>,
    /// The number of bytes read from ignored files, in order to check whether they differ from the handout's files.
    compared: Cell<usize>,
}

struct Search<'a> {
    wanted: &'a Wanted<'a>,
    found: Found,
    spent: &'a Spent,
    /// The resources used by nested archives. These are kept separate from `spent`, so that a large nested archive
    /// cannot use up the limits and cause the source files outside it to be rejected.
    spent_within: &'a Spent,
    nesting: usize,
}

pub(super) fn anywhere(path: &Path, wanted: &Wanted) -> Result<Submission> {
    let (spent, spent_within) = (&Spent::default(), &Spent::default());
    let mut search = Search { wanted, found: Found::default(), spent, spent_within, nesting: 0 };
    if path.is_dir() {
        search.folder(path)?;
        return search.found.choose(wanted);
    }
    let name = path.to_string_lossy();
    let mut file = File::open(path).with_context(|| name.to_string())?;
    ensure!(is_archive(&name, &stream::head(&mut file)?), wanted.missing(false));
    search.archive(file)
}

impl Search<'_> {
    /// Searches a folder. Links are not followed, because they could point to the grader's files or another student's.
    fn folder(&mut self, root: &Path) -> Result<()> {
        let mut entries =
            WalkDir::new(root).max_open(10).min_depth(1).sort_by_file_name().into_iter();
        while let Some(entry) = entries.next() {
            let entry = entry?;
            let path = names::of_path(entry.path().strip_prefix(root)?);
            let kind = entry.file_type();
            self.spent.budget.count_files(1)?;
            if kind.is_dir() {
                self.take(&path, Member::Folder, false)?;
                if let Some(folder) = clutter(&format!("{path}/"), self.wanted) {
                    self.ignore_routine(folder);
                    entries.skip_current_dir();
                }
            } else if kind.is_file() {
                let opened = File::open(entry.path());
                let mut file = opened.with_context(|| entry.path().display().to_string())?;
                if self.take(&path, Member::File(&mut file), false)?.is_some() {
                    let within = self.within().and_then(|search| search.archive(file));
                    self.add_archive(&path, within);
                }
            } else {
                self.take(&path, Member::Other(NOT_REGULAR), false)?;
            }
        }
        Ok(())
    }

    fn archive(mut self, mut file: impl Read + Seek) -> Result<Submission> {
        file.rewind()?;
        stream::walk(file, &self.spent.budget, &mut |place, member| {
            let path = names::of_member(place.path);
            let Member::File(contents) = member else {
                return self.take(&path, member, place.replaces).map(drop);
            };
            if let Some(head) = self.take(&path, Member::File(contents), place.replaces)? {
                let within = self.within().and_then(|search| {
                    let packed = search.keep(&mut head.as_slice().chain(contents), MAX_KEPT)?;
                    search.archive(Cursor::new(packed))
                });
                self.add_archive(&path, within);
            }
            Ok(())
        })?;
        self.found.choose(self.wanted)
    }

    /// Handles one file of the upload: keeps it if it is a source file, and otherwise records it as ignored.
    ///
    /// If the file is an archive, returns the bytes already read from its start, so that the caller can search it.
    fn take(&mut self, path: &str, member: Member, replaces: bool) -> Result<Option<Vec<u8>>> {
        self.found.note_repository(path);
        if matches!(member, Member::Folder) {
            return Ok(None);
        }
        if let Some(folder) = clutter(path, self.wanted) {
            self.ignore_routine(folder);
            return Ok(None);
        }
        self.found.has_rust |= has_extension(path, "rs");
        if let Some((root, name)) = split(path, self.wanted)
            && is_gradable(name)
        {
            let source = self.source(path, member).with_context(|| shortened(path).to_owned())?;
            if let Source::Text(text) = &source {
                self.found.checksums.insert(path.to_owned(), Checksum::of(text));
            }
            self.add_source(root, name, source, replaces);
            return Ok(None);
        }
        match member {
            Member::Other(why) if stream::without_ending(path).is_some() && why != NOT_REGULAR => {
                self.add_archive(path, Err(anyhow!("it is {why}")));
            }
            Member::Other(why) => self.ignore(path, why),
            Member::Folder => {}
            Member::File(contents) => {
                let head = stream::head(contents).with_context(|| shortened(path).to_owned())?;
                // Every handout includes an archive of the skeleton, which is not the student's work.
                if is_archive(path, &head) && !path.ends_with(PRISTINE) {
                    return Ok(Some(head));
                }
                if is_desktop_file(path) {
                    self.ignore_routine(path);
                    return Ok(None);
                }
                self.ignore(path, NOT_A_SOURCE);
                self.add_checksum(shortened(path), &mut head.as_slice().chain(contents))?;
            }
        }
        Ok(None)
    }

    /// Records the checksum of an ignored file, so that the file can later be compared with the handout's version. If
    /// the file is `PRISTINE`, the archive of the handout's original files, also records the checksums of its members.
    fn add_checksum(&mut self, path: &str, file: &mut dyn Read) -> Result<()> {
        if self.wanted.originals.is_none() || self.spent.compared.get() > MAX_KEPT {
            return Ok(());
        }
        let mut contents = Vec::new();
        file.take(MAX_COMPARED).read_to_end(&mut contents).with_context(|| path.to_owned())?;
        self.spent.compared.update(|bytes| bytes + contents.len());
        self.found.checksums.insert(path.to_owned(), Checksum::of(&contents));

        // If the student's copy of this archive is damaged, `pristine` stays empty. The ignored files are then compared
        // with the staff's copy of the handout, `wanted.originals`.
        if path.ends_with(PRISTINE) && !self.spent.has_read_pristine.replace(true) {
            self.found.pristine = originals::of_archive(&contents).unwrap_or_default();
            self.found.routine.insert(path.to_owned());
        }
        Ok(())
    }

    fn source(&self, path: &str, member: Member) -> Result<Source> {
        ensure!(path.len() <= MAX_PATH, "the path is too long");
        // The path is kept in memory along with the contents, so it counts towards the limit too.
        self.spend(path.len())?;
        Ok(match member {
            Member::Folder => Source::Unavailable(NOT_REGULAR.to_owned()),
            Member::Other(why) => Source::Unavailable(why.to_owned()),
            Member::File(contents) => Source::new(self.keep(contents, MAX_BYTES)?),
        })
    }

    fn add_source(&mut self, root: &str, name: &str, mut source: Source, replaces: bool) {
        let sources = self.found.workspaces.entry(root.to_owned()).or_default();
        let differs = sources.get(name).is_some_and(|earlier| *earlier != source);
        if differs && !replaces {
            source =
                Source::Unavailable("in the archive twice, with different contents".to_owned());
        }
        sources.insert(name.to_owned(), source);
        if differs && replaces {
            self.ignore(&format!("{root}{name}"), "it occurs twice; the later one is graded");
            self.found.replaced.entry(root.to_owned()).or_default().insert(name.to_owned());
        }
    }

    /// Reads a file into memory. It is truncated after `most + 1` bytes, so that the caller can tell that it was too
    /// large.
    fn keep(&self, contents: &mut dyn Read, most: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let left = MAX_KEPT.saturating_sub(self.spent.kept.get());
        contents.take(most.min(left) as u64 + 1).read_to_end(&mut bytes)?;
        self.spend(bytes.len() + MAX_SHOWN)?;
        Ok(bytes)
    }

    /// Adds `bytes` to the total kept in memory, and fails if the total reaches `MAX_KEPT`.
    fn spend(&self, bytes: usize) -> Result<()> {
        let kept = &self.spent.kept;
        kept.set(kept.get() + bytes);
        ensure!(kept.get() < MAX_KEPT, "sources and nested archives exceed 64 MiB");
        Ok(())
    }

    fn within(&self) -> Result<Search<'_>> {
        ensure!(self.nesting < MAX_NESTING, "archives are nested too deeply");
        let (spent, nesting) = (self.spent_within, self.nesting + 1);
        Ok(Search {
            wanted: self.wanted,
            found: Found::default(),
            spent,
            spent_within: spent,
            nesting,
        })
    }

    fn add_archive(&mut self, path: &str, within: Result<Submission>) {
        // Word processor documents are also zip files, so ignore an archive that contains no Rust files.
        if within.as_ref().is_err_and(|error| {
            error.downcast_ref::<NoWorkspace>().is_some_and(|none| !none.has_rust)
        }) {
            self.ignore(path, NOT_A_SOURCE);
            return;
        }
        let archives = &mut self.found.archives;
        let mut name = shortened(path).to_owned();
        // Two archives with the same name may hold different versions of the work, so keep both under distinct names.
        while archives.contains_key(&name) {
            name = format!("{name} ({})", archives.len() + 1);
        }
        archives.insert(name, within);
    }

    fn ignore_routine(&mut self, path: &str) {
        self.ignore(path, NOT_A_SOURCE);
        self.found.routine.insert(shortened(path).to_owned());
    }

    fn ignore(&mut self, path: &str, why: &'static str) {
        self.found.others.insert(shortened(path).to_owned(), why);
    }
}

/// Returns `true` if a file starts with an archive format's magic bytes or has an archive extension. A file that has
/// only the extension is treated as a damaged archive.
fn is_archive(path: &str, head: &[u8]) -> bool {
    Format::of(head).is_some() || stream::without_ending(path).is_some()
}

/// Returns `true` for the files that macOS and Windows put into any folder, including `src`.
fn is_desktop_file(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.starts_with("._") || [".DS_Store", "Thumbs.db", "desktop.ini"].contains(&name)
}

fn shortened(path: &str) -> &str {
    &path[..path.floor_char_boundary(MAX_SHOWN)]
}

/// Splits a path such as `lab/raft/src/log.rs` into the workspace (`lab/`) and the rest (`raft/src/log.rs`). Returns
/// `None` if the path is not in the `src` folder of a wanted crate.
fn split<'a>(path: &'a str, wanted: &Wanted) -> Option<(&'a str, &'a str)> {
    let is_in_src = |rest: &str| wanted.crates.iter().any(|lab| is_source_of(lab, rest));
    let starts = path.match_indices('/').map(|(slash, _)| slash + 1);
    let start = [0].into_iter().chain(starts).find(|start| is_in_src(&path[*start..]))?;
    Some(path.split_at(start))
}

/// Returns the prefix of `path` that ends with the first hidden or tool-generated component, such as `lab/target/`.
///
/// The search skips everything under such a prefix, because it may hold copies of the sources. Components inside `src`
/// are not checked, since a module may have any name.
fn clutter<'a>(path: &'a str, wanted: &Wanted) -> Option<&'a str> {
    let outside_src = split(path, wanted).map_or(path, |(root, _)| root);
    let mut end = 0;
    for name in outside_src.split_inclusive('/') {
        end += name.len();
        let is_hidden = name.starts_with('.') && name != "../";
        if is_hidden || ["target/", "node_modules/", "__MACOSX/"].contains(&name) {
            return Some(&path[..end]);
        }
    }
    None
}
