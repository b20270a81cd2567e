//! Builds the MapReduce rows of the timeline. Each worker has a row that shows its current calls, and each task has a
//! row that shows its events. Failure reports quote these rows.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use labfs::{Action, Operation};
use labrecord::model::{Micros, Run, micros};
use labrecord::words::{clip, list};
use labrt::sim;
use labworld::{ServerId, World};
use parking_lot::Mutex;

use crate::calls::{Call, Phase};

/// The name of the timeline row that shows how each map attempt ended. Reports quote this row when a file is missing,
/// because the file's name does not reveal which task should have written it.
pub(crate) const ATTEMPTS: &str = "map attempts";

/// The name of the timeline row that shows the history of the file on which a worker failed.
pub(crate) const FILE: &str = "failed file";

pub(crate) struct Journal {
    rows: Arc<Mutex<Run>>,
    /// What has happened under each file name. Consecutive equal operations are listed once.
    histories: Mutex<BTreeMap<PathBuf, Vec<(Micros, String)>>>,
    /// The task that each worker is running, according to its latest call to `map` or `reduce`. The entry is removed
    /// when the worker next sends a request or crashes.
    tasks: Mutex<BTreeMap<ServerId, (Phase, String)>>,
    /// The files that each worker has created for each task. A renamed file is listed under its new name.
    made: Mutex<BTreeMap<(ServerId, String), BTreeSet<String>>>,
    /// For each task, the number of markers that its timeline row had just after the row's latest remark. A remark is a
    /// marker that reports a problem with a call's arguments. `Journal::call` uses this number to tell whether the row
    /// still ends with a remark, and so avoids adding two remarks back to back.
    remarked: Mutex<BTreeMap<String, usize>>,
}

impl Journal {
    /// Creates a journal that adds its rows to the run's timeline. Returns `None` if the run is not being recorded.
    pub(crate) fn of(world: &World) -> Option<Journal> {
        let rows = world.is_recorded().then(Arc::<Mutex<Run>>::default)?;
        let drawn = Arc::clone(&rows);
        world.record(move |run| {
            run.tracks.append(&mut drawn.lock().tracks);
            run.tracks.sort_by(|a, b| a.name.cmp(&b.name));
        });
        Some(Journal {
            rows,
            histories: Mutex::default(),
            tasks: Mutex::default(),
            made: Mutex::default(),
            remarked: Mutex::default(),
        })
    }

    /// Records a call to `map` or `reduce`.
    ///
    /// The first call of an attempt always gets a marker in its task's row. A later call gets a marker only if it has a
    /// remark, and the row does not already end with a remark.
    pub(crate) fn call(&self, call: &Call) {
        let Call { worker, task, misfit, .. } = call;
        let before = self.tasks.lock().insert(*worker, (call.phase, task.clone()));
        let label = match call.phase {
            Phase::Map => format!("map {task}"),
            Phase::Reduce if call.is_foreign() => "reduce with wrong arguments".to_owned(),
            Phase::Reduce => format!("reduce of keys that belong in {task}"),
        };
        let (mut rows, now) = (self.rows.lock(), micros(call.began));
        rows.server_track(worker.0, "calls").begin(now, label);
        let row = rows.track(task);
        let mut remarked = self.remarked.lock();
        let has_remark = remarked.get(task) == Some(&row.markers.len());
        if before.is_none_or(|(_, before)| before != *task) || (misfit.is_some() && !has_remark) {
            row.mark(now, call.sentence());
            if misfit.is_some() {
                remarked.insert(task.clone(), row.markers.len());
            }
        }
    }

    /// Records a file operation in the timeline. An output file's row shows when that file is created, renamed or
    /// removed. If a worker removes any other file, the removal appears in the row of the worker's current task.
    pub(crate) fn operation(
        &self,
        node: ServerId,
        operation: Operation<'_>,
        output: Option<String>,
    ) {
        for path in operation.to.into_iter().chain([operation.path]) {
            let (mut histories, text) = (self.histories.lock(), format!("{node} {operation}"));
            let history = histories.entry(path.to_owned()).or_default();
            if history.last().is_none_or(|(_, last)| *last != text) {
                history.push((micros(sim::elapsed()), text));
            }
        }
        let task = self.tasks.lock().get(&node).map(|(_, task)| task.clone());
        if let (Some(task), Action::Create | Action::Rename) = (task.clone(), operation.action) {
            let mut made = self.made.lock();
            let files = made.entry((node, task)).or_default();
            files.remove(&operation.path.display().to_string());
            files.insert(operation.to.unwrap_or(operation.path).display().to_string());
        }
        let row = match operation.action {
            Action::Create | Action::Rename => output,
            Action::Remove => output.or(task),
            _ => None,
        };
        if let Some(row) = row {
            self.rows
                .lock()
                .track(&row)
                .mark(micros(sim::elapsed()), format!("{node} {operation}"));
        }
    }

    /// Records that the worker's current attempt has ended, and lists the files that the worker created for the task.
    /// `what` describes how the attempt ended, such as "crashes".
    ///
    /// An attempt ends when the worker next sends a request or crashes. Does nothing if no attempt is in progress.
    pub(crate) fn end(&self, worker: ServerId, what: &str) {
        let Some((phase, task)) = self.tasks.lock().remove(&worker) else { return };
        let (mut rows, now) = (self.rows.lock(), micros(sim::elapsed()));
        rows.server_track(worker.0, "calls").end(now);
        let files = self.made.lock().get(&(worker, task.clone())).cloned().unwrap_or_default();
        let made = match files.len() {
            0 => "no file".to_owned(),
            1 => format!("only {}", list(&files)),
            count => format!("{count} files: {}", clip(&list(&files), 24)),
        };
        rows.track(&task).mark(now, format!("{worker} {what}; for this task, it has made {made}"));
        if phase == Phase::Map {
            rows.track(ATTEMPTS)
                .mark(now, format!("{task}: {worker} {what}; for this task, it has made {made}"));
        }
    }

    /// Draws a file's history in the row [`FILE`].
    pub(crate) fn show_file(&self, path: &Path) {
        let history = self.histories.lock().remove(path).unwrap_or_default();
        for (at, text) in history {
            self.rows.lock().track(FILE).mark(at, text);
        }
    }

    /// Ends every attempt in progress, so that a failure report shows how far each worker got.
    pub(crate) fn end_all(&self) {
        let workers: Vec<ServerId> = self.tasks.lock().keys().copied().collect();
        for worker in workers {
            self.end(worker, "has not reported yet");
        }
    }
}
