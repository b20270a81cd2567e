//! Chooses which version of a student's work to grade if an upload contains several, and lists everything that was not
//! graded.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use anyhow::{Context as _, Result, anyhow, bail};
use labbase::LABS;
use labscan::work::{NOT_A_SOURCE, Sources, UNUSED, Work};

use super::originals::{Checksums, Comparison};
use super::{Submission, Wanted};
use crate::files::workspace::is_source_of;

/// The message for a student who edited a handout file, when grading uses the original file instead.
const CHANGED: &str = "your change was not used; grading uses the original file";

/// The maximum number of ignored paths to list.
const MAX_IGNORED: usize = 50;

/// The maximum number of versions of the work to list when an upload contains several.
const MAX_VERSIONS: usize = 5;

/// Everything that a search found in one folder or archive.
#[derive(Default)]
pub(super) struct Found {
    /// The source files of each workspace, keyed by the workspace's path. The path is empty or ends in `/`.
    pub(super) workspaces: BTreeMap<String, Sources>,
    /// For each workspace, the source files that occur more than once in a tar file, with different contents. The later
    /// copy replaces the earlier one.
    pub(super) replaced: BTreeMap<String, BTreeSet<String>>,
    /// The result of reading each nested archive, keyed by path. Readable archives without any Rust files are left out.
    pub(super) archives: BTreeMap<String, Result<Submission>>,
    /// The paths that are neither workspace sources nor nested archives, each with the reason why it is ignored.
    pub(super) others: BTreeMap<String, &'static str>,
    /// The paths in `others` that are not worth reporting, such as `target/` and other files that tools generate.
    pub(super) routine: BTreeSet<String>,
    pub(super) checksums: Checksums,
    /// The checksums of the files in the pristine handout archive that came with the upload. Empty if there is none.
    pub(super) pristine: Checksums,
    pub(super) has_rust: bool,
    /// The path of the outermost copy of the whole repository. It is empty or ends in `/`.
    pub(super) repository: Option<String>,
}

/// One version of the student's work within an upload: either a workspace or a nested archive.
struct Version {
    path: String,
    work: Result<Submission>,
}

impl Found {
    /// Notes if a file or folder belongs to `staff/handout`, which only the repository has.
    pub(super) fn note_repository(&mut self, path: &str) {
        let path = format!("/{path}/");
        if let Some(length) = path.find("/staff/handout/")
            && self.repository.as_ref().is_none_or(|known| length < known.len())
        {
            self.repository = Some(path[1..=length].to_owned());
        }
    }

    /// Moves the repository's optional labs out of `labs`, as `labbase::Root` does for a workspace on disk.
    fn lift_labs(&mut self) {
        fn lift<T>(map: &mut BTreeMap<String, T>, place: impl Fn(String) -> String) {
            *map = mem::take(map).into_iter().map(|(path, value)| (place(path), value)).collect();
        }
        let Some(top) = self.repository.take() else { return };
        let labs = format!("{top}{LABS}/");
        let manifests =
            self.others.keys().filter_map(|it| it.strip_prefix(&labs)?.strip_suffix("/Cargo.toml"));
        let crates: BTreeSet<String> = manifests.map(str::to_owned).collect();
        let is_lab =
            |name: &str| name.split_once('/').is_some_and(|(first, _)| crates.contains(first));
        let place = |path: String| match path.strip_prefix(&labs).filter(|name| is_lab(name)) {
            Some(name) => format!("{top}{name}"),
            None => path,
        };
        lift(&mut self.others, place);
        lift(&mut self.checksums, place);
        self.routine = mem::take(&mut self.routine).into_iter().map(place).collect();

        let Some(mut inner) = self.workspaces.remove(&labs) else { return };
        let outer = self.workspaces.entry(top.clone()).or_default();
        // A file that is in both places remains another version.
        let is_free = |name: &String, _: &mut _| is_lab(name) && !outer.contains_key(name);
        let lifted: Vec<_> = inner.extract_if(.., is_free).collect();
        outer.extend(lifted);
        let replaced = self.replaced.remove(&labs).unwrap_or_default();
        self.replaced.entry(top).or_default().extend(replaced);
        self.workspaces.insert(labs, inner);
    }

    pub(super) fn choose(mut self, wanted: &Wanted) -> Result<Submission> {
        self.lift_labs();
        let (mut first, mut rest) = (Vec::<Version>::new(), Vec::new());
        for (path, sources) in mem::take(&mut self.workspaces) {
            let has_lib = |lab: &&str| sources.contains_key(&format!("{lab}/src/lib.rs"));
            if !wanted.crates.iter().any(has_lib) {
                self.others.extend(sources.keys().map(|name| (format!("{path}{name}"), UNUSED)));
                continue;
            }
            // The paths are sorted, so a nested workspace comes after the one that contains it.
            let is_inner = first.last().is_some_and(|outer| path.starts_with(&outer.path));
            let versions = if is_inner { &mut rest } else { &mut first };
            versions.push(Version {
                path,
                work: submission(Work::of(sources, &wanted.crates), wanted),
            });
        }
        let archives =
            mem::take(&mut self.archives).into_iter().map(|(path, work)| Version { path, work });
        if first.is_empty() { &mut first } else { &mut rest }.extend(archives);

        let mut first = first.into_iter();
        let chosen = first.next().ok_or_else(|| wanted.missing(self.has_rust))?;
        let (copies, rivals): (Vec<_>, Vec<_>) = first.partition(|other| other.equals(&chosen));
        if !rivals.is_empty() {
            let paths = [&chosen].into_iter().chain(&rivals).take(MAX_VERSIONS);
            let paths: Vec<&str> = paths.map(|version| &*version.path).collect();
            bail!(
                "the submission contains several versions of the work, but only one can be \
                 graded: {}",
                paths.join(", ")
            );
        }
        let mut passed_over = Vec::new();
        for other in copies.into_iter().chain(rest) {
            if other.equals(&chosen) {
                self.routine.insert(other.path.clone());
                self.others.insert(other.path, "a copy of the graded sources");
            } else {
                passed_over.push(other.path);
            }
        }

        let Version { path, work } = chosen;
        let mut work = if path.is_empty() { work? } else { work.with_context(|| path.clone())? };
        let replaced = self.replaced.remove(&path).unwrap_or_default().into_iter();
        let replaced = replaced.filter(|name| work.files.contains_key(name));
        passed_over.extend(replaced.map(|name| format!("the earlier {path}{name}")));
        work.passed_over.extend(passed_over);
        work.passed_over.truncate(MAX_VERSIONS);
        self.omit_routine(&mut work, &path, wanted);
        list_ignored(&mut work, &path, &wanted.crates, &self.others);
        Ok(work)
    }

    /// Shortens the lists of ignored files by removing those that need no attention, such as build output and unchanged
    /// handout files. Handout files that the student edited are marked as such. `root` is the graded workspace's path.
    fn omit_routine(&mut self, work: &mut Submission, root: &str, wanted: &Wanted) {
        let Some(originals) = wanted.originals else { return };
        let compare = |name: &str| match self.checksums.get(&format!("{root}{name}")) {
            Some(checksum) => originals.compare(name, *checksum, &self.pristine),
            None => Comparison::Added,
        };
        work.ignored
            .retain(|name, why| why != UNUSED || !matches!(compare(name), Comparison::Unchanged));

        self.others.retain(|path, _| !self.routine.contains(path));
        self.others.retain(|path, why| {
            let Some(name) = path.strip_prefix(root).filter(|_| *why == NOT_A_SOURCE) else {
                return true;
            };
            if wanted.other_crates.iter().any(|other| is_source_of(other, name)) {
                return false;
            }
            match compare(name) {
                Comparison::Unchanged => false,
                Comparison::Changed => {
                    work.ignored.insert(name.to_owned(), CHANGED.to_owned());
                    false
                }
                Comparison::Added => true,
            }
        });
    }
}

impl Version {
    fn equals(&self, other: &Version) -> bool {
        matches!((&self.work, &other.work), (Ok(a), Ok(b)) if a.files == b.files)
    }
}

/// Converts `work` to a submission. Fails if `work` has none of the crates in `wanted.first`. Those are the student
/// crates that do not depend on any other student crate.
pub(super) fn submission(work: Work, wanted: &Wanted) -> Result<Submission> {
    if !wanted.first.iter().any(|name| work.has(name)) {
        let why = wanted.first.iter().find_map(|name| work.why_left_out(name));
        return Err(why.map_or_else(|| wanted.missing(true).into(), |why| anyhow!("{why}")));
    }
    let why = |name: &&str| Some(((*name).to_owned(), work.why_left_out(name)?.to_owned()));
    let left_out = wanted.crates.iter().filter_map(why).collect();
    Ok(Submission { files: work.files, ignored: work.ignored, passed_over: Vec::new(), left_out })
}

/// Adds the paths in `others` to `work.ignored`, the list of files that were not graded. If a folder contains no graded
/// file, the folder is listed instead of its contents. `root` is the path of the graded workspace within the upload.
fn list_ignored(
    work: &mut Submission,
    root: &str,
    crates: &[&str],
    others: &BTreeMap<String, &'static str>,
) {
    for (path, why) in others {
        let within = path.strip_prefix(root).filter(|_| !root.ends_with(|c| c != '/'));
        let is_needed = |folder: &str| match within {
            Some(_) => work.files.keys().any(|file| file.starts_with(folder)),
            None => root.starts_with(folder),
        };
        let path = within.unwrap_or(path);
        let mut folders = path.match_indices('/').map(|(slash, _)| &path[..=slash]);
        let shown = folders.find(|folder| !is_needed(folder)).unwrap_or(path);
        work.ignored.entry(shown.to_owned()).or_insert_with(|| (*why).to_owned());
    }
    if let Some(first_left_out) = work.ignored.keys().nth(MAX_IGNORED).cloned() {
        let crates: Vec<String> = crates.iter().map(|name| format!("{name}/src/")).collect();
        let mut rest = work.ignored.split_off(&first_left_out);
        // A whole crate that was left out matters more than any file.
        work.ignored.extend(rest.extract_if(.., |path, _| crates.contains(path)));
        let count = rest.len();
        work.ignored.insert(format!("~ and {count} more"), "too many to list".to_owned());
    }
}
