//! Tracks the last file that each worker used, and which files have changed, to judge why a worker failed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use labfs::Operation;
use labworld::ServerId;

#[derive(Default)]
pub(crate) struct Files {
    used: BTreeMap<ServerId, PathBuf>,
    changed: BTreeSet<PathBuf>,
    /// The last error that the tester took for the result of a fault.
    pub(crate) excused: Option<WorkerError>,
}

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

    pub(crate) fn has_changed(&mut self, operation: Operation<'_>) {
        self.changed.extend(operation.to.into_iter().chain([operation.path]).map(PathBuf::from));
    }

    /// Returns the file that a worker last used, and whether it has been written or removed during this job.
    pub(crate) fn last_of(&self, worker: ServerId) -> Option<(PathBuf, bool)> {
        self.used.get(&worker).map(|path| (path.clone(), self.changed.contains(path)))
    }
}
