//! Tracks the last file that each worker used, and the last change to each file, to say why a worker failed or an
//! output is wrong.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use labfs::{Action, Operation};
use labrt::sim;
use labworld::ServerId;
use labworld::text::at;

#[derive(Default)]
pub(crate) struct Files {
    used: BTreeMap<ServerId, PathBuf>,
    changed: BTreeMap<PathBuf, Change>,
    /// The files that each worker has failed to open since its last request.
    missed: BTreeMap<ServerId, Vec<Miss>>,
    /// The last error that the tester took for the result of a fault.
    pub(crate) excused: Option<WorkerError>,
}

struct Change {
    by: ServerId,
    at: Duration,
    is_removal: bool,
    missed: Vec<Miss>,
}

/// A file that did not exist, and a sentence about it.
type Miss = (PathBuf, String);

pub(crate) struct WorkerError {
    pub(crate) worker: ServerId,
    pub(crate) at: Duration,
    pub(crate) error: io::Error,
    /// The result of [`Files::last_of`] at that time.
    pub(crate) last: Option<(PathBuf, bool)>,
}

impl Files {
    pub(crate) fn begins(&mut self, server: ServerId, operation: Operation<'_>) {
        self.used.insert(server, operation.path.to_owned());
    }

    /// Notes an attempt to open a file that does not exist.
    pub(crate) fn misses(&mut self, server: ServerId, path: &Path) {
        let why = match self.changed.get(path) {
            Some(Change { by, at: when, is_removal: true, .. }) => {
                format!(": {by} had removed it {}", at(*when))
            }
            _ => String::new(),
        };
        let text = format!(
            "{server} had looked for {} {}, which did not exist{why}",
            path.display(),
            at(sim::elapsed())
        );
        self.missed.entry(server).or_default().push((path.to_owned(), text));
    }

    pub(crate) fn sends_request(&mut self, server: ServerId) {
        self.missed.remove(&server);
    }

    pub(crate) fn has_changed(&mut self, by: ServerId, operation: Operation<'_>) {
        let is_gone = matches!(operation.action, Action::Remove | Action::Rename);
        for (path, is_removal) in
            [(operation.path, is_gone)].into_iter().chain(operation.to.map(|to| (to, false)))
        {
            let missed = self.missed.get(&by).filter(|_| !is_removal).cloned().unwrap_or_default();
            self.changed
                .insert(path.to_owned(), Change { by, at: sim::elapsed(), is_removal, missed });
        }
    }

    /// Says who last changed an output file, and which file that worker had missed before, if any.
    pub(crate) fn last_change(&self, file: &str) -> (String, Option<&str>) {
        let changes = self.changed.iter().filter(|(path, _)| path.ends_with(file));
        let Some((path, change)) = changes.max_by_key(|(_, change)| change.at) else {
            return (format!("No worker has written {file}"), None);
        };
        let verb = if change.is_removal { "removed or renamed" } else { "last wrote" };
        (
            format!("{} {verb} {} {}", change.by, path.display(), at(change.at)),
            // A file that never existed may stand for an empty partition.
            change
                .missed
                .iter()
                .find(|(path, _)| self.changed.contains_key(path))
                .map(|(_, text)| &**text),
        )
    }

    /// Returns the file that a worker last used, and whether it has been written or removed during this job.
    pub(crate) fn last_of(&self, worker: ServerId) -> Option<(PathBuf, bool)> {
        self.used.get(&worker).map(|path| (path.clone(), self.changed.contains_key(path)))
    }
}
