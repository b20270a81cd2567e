//! Chooses the work among all that was handed in, and lists the rest.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, anyhow, bail, ensure};

use super::{LEFT_OUT, MAX_BYTES, Submission, UNUSED, Wanted, modules};
use crate::files::Files;

/// Number of ignored paths that are named.
const MAX_IGNORED: usize = 50;

/// Number of other versions that are named.
const MAX_VERSIONS: usize = 5;

/// A Rust file in the `src` folder of a lab.
#[derive(PartialEq)]
pub(super) enum Source {
    Text(Vec<u8>),
    /// It was not read, for this reason. That matters only if the compiler needs it.
    Unavailable(String),
}

/// The Rust files of a workspace, by paths such as `raft/src/lib.rs`.
pub(super) type Sources = BTreeMap<String, Source>;

/// The contents of a folder or an archive.
#[derive(Default)]
pub(super) struct Found {
    /// By the path of their folder, which is empty or ends in `/`.
    pub(super) workspaces: BTreeMap<String, Sources>,
    /// The sources of each workspace that a tar has in an earlier version as well.
    pub(super) replaced: BTreeMap<String, BTreeSet<String>>,
    /// The archives in it that have work, or may have.
    pub(super) archives: BTreeMap<String, Result<Submission>>,
    /// All other paths, each with the reason for ignoring it.
    pub(super) others: BTreeMap<String, &'static str>,
    pub(super) has_rust: bool,
}

/// A workspace or an archive.
struct Version {
    path: String,
    work: Result<Submission>,
}

impl Found {
    pub(super) fn choose(mut self, wanted: &Wanted) -> Result<Submission> {
        let (mut first, mut rest) = (Vec::<Version>::new(), Vec::new());
        for (path, sources) in self.workspaces {
            let has_lib = |lab: &&str| sources.contains_key(&format!("{lab}/src/lib.rs"));
            if !wanted.crates.iter().any(has_lib) {
                self.others.extend(sources.keys().map(|name| (format!("{path}{name}"), UNUSED)));
                continue;
            }
            // The paths are sorted, so a workspace follows the one that it is in.
            let is_inner = first.last().is_some_and(|outer| path.starts_with(&outer.path));
            let versions = if is_inner { &mut rest } else { &mut first };
            versions.push(Version { path, work: used(sources, wanted) });
        }
        let archives = self.archives.into_iter().map(|(path, work)| Version { path, work });
        if first.is_empty() { &mut first } else { &mut rest }.extend(archives);

        let mut first = first.into_iter();
        let chosen = first.next().ok_or_else(|| wanted.missing(self.has_rust))?;
        let (copies, rivals): (Vec<_>, Vec<_>) = first.partition(|other| other.equals(&chosen));
        if !rivals.is_empty() {
            let paths = [&chosen].into_iter().chain(&rivals).take(MAX_VERSIONS);
            let paths: Vec<&str> = paths.map(|version| &*version.path).collect();
            bail!(
                "it has several versions of the work, but only one can be graded: {}",
                paths.join(", ")
            );
        }
        let mut passed_over = Vec::new();
        for other in copies.into_iter().chain(rest) {
            if other.equals(&chosen) {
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
        list_ignored(&mut work, &path, &self.others);
        Ok(work)
    }
}

impl Version {
    fn equals(&self, other: &Version) -> bool {
        matches!((&self.work, &other.work), (Ok(a), Ok(b)) if a.files == b.files)
    }
}

/// Returns the sources that the compiler reads. A crate that cannot be read is left out, so that it costs only the labs
/// that use it.
fn used(mut sources: Sources, wanted: &Wanted) -> Result<Submission> {
    let mut work = Submission::default();
    for name in &wanted.crates {
        match take_crate(&mut sources, name) {
            Ok(files) => work.files.extend(files),
            Err(why) => {
                work.ignored.insert(format!("{name}/src/"), format!("{LEFT_OUT}{why}"));
            }
        }
    }
    if !wanted.first.iter().any(|name| work.has(name)) {
        let why = wanted.first.iter().find_map(|name| work.why_left_out(name));
        return Err(why.map_or_else(|| wanted.missing(true).into(), |why| anyhow!("{why}")));
    }
    work.ignored.extend(sources.into_keys().map(|path| (path, UNUSED.to_owned())));
    Ok(work)
}

/// Removes the files that the compiler reads for a crate from `sources`, and returns them.
fn take_crate(sources: &mut Sources, name: &str) -> Result<Files> {
    let mut files = Files::new();
    let mut unavailable = None;
    for (path, handed_in_as) in modules::needed(sources, &[name]) {
        match sources.remove(&handed_in_as) {
            Some(Source::Text(text)) => drop(files.insert(path, text)),
            Some(Source::Unavailable(why)) => {
                unavailable = Some(anyhow!("{handed_in_as} is {why}"));
            }
            None => {}
        }
    }
    let bytes: usize = files.values().map(Vec::len).sum();
    ensure!(
        bytes <= MAX_BYTES,
        "{name}/src has {bytes} bytes of sources; the limit is {MAX_BYTES}"
    );
    unavailable.map_or(Ok(files), Err)
}

/// Adds the paths that are not part of the work at `root`. A folder without any of the work stands for all its files.
fn list_ignored(work: &mut Submission, root: &str, others: &BTreeMap<String, &'static str>) {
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
        let mut rest = work.ignored.split_off(&first_left_out);
        work.ignored.extend(rest.extract_if(.., |_, why| why.starts_with(LEFT_OUT)));
        let count = rest.len();
        work.ignored.insert(format!("~ and {count} more"), "too many to list".to_owned());
    }
}
