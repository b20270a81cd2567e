//! Tracks the last file that each worker used and the last change to each file, to explain why a worker failed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use labfs::Operation;
use labrt::sim;
use labworld::ServerId;
use labworld::text::at;

#[derive(Default)]
pub(crate) struct Files {
    used: BTreeMap<ServerId, PathBuf>,
    changes: BTreeMap<PathBuf, String>,
}

impl Files {
    pub(crate) fn begins(&mut self, server: ServerId, operation: Operation<'_>) {
        self.used.insert(server, operation.path.to_owned());
    }

    pub(crate) fn has_changed(&mut self, server: ServerId, operation: Operation<'_>) {
        for path in operation.to.into_iter().chain([operation.path]) {
            self.changes
                .insert(path.to_owned(), format!("{server} {operation}, {}", at(sim::elapsed())));
        }
    }

    /// Returns `true` if the worker's most recently used file has been written or removed during this job.
    pub(crate) fn last_has_changed(&self, worker: ServerId) -> bool {
        self.used.get(&worker).is_some_and(|path| self.changes.contains_key(path))
    }

    /// Returns a sentence for the report about the file that a worker last used.
    pub(crate) fn last_of(&self, worker: ServerId) -> String {
        let Some(path) = self.used.get(&worker) else {
            return "It has used no file".to_owned();
        };
        let change = self.changes.get(path).map_or("none in this job", String::as_str);
        format!("It last used {}. The last change under that name: {change}", path.display())
    }
}
