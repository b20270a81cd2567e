use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use labrpc::{ClientEnd, NoReply};
use mrapi::{App, output_name, partition};

use crate::message::{NextTask, Order, Task};

/// The time between two requests of an idle worker.
const PAUSE: Duration = Duration::from_millis(200);

/// Runs tasks until the job is done. The process exits when this returns.
///
/// [`NoReply`] also means that the job is done: this lab loses no message until the coordinator has exited. On a
/// network that can lose one, as in the later labs, a worker would have to repeat its call.
///
/// # Errors
///
/// If a file cannot be read or written.
pub fn worker(coordinator: &ClientEnd, app: &Arc<dyn App>) -> io::Result<()> {
    let mut finished = None;
    loop {
        match coordinator.call(&NextTask { finished: finished.take() }) {
            Ok(Order::Run { task, attempt }) => {
                let attempt = Attempt { app: &**app, id: attempt };
                match &task {
                    Task::Map { number, file, reduces } => attempt.map(*number, file, *reduces)?,
                    Task::Reduce { number, maps } => attempt.reduce(*number, *maps)?,
                }
                finished = Some(task);
            }
            // A task of another worker may still come back.
            Ok(Order::Wait) => thread::sleep(PAUSE),
            Ok(Order::Exit) | Err(NoReply) => return Ok(()),
        }
    }
}

/// One execution of a task. Others may run at the same time.
struct Attempt<'a> {
    app: &'a dyn App,
    id: u64,
}

impl Attempt<'_> {
    /// 3.1, steps 3 and 4.
    fn map(&self, number: usize, file: &str, reduces: usize) -> io::Result<()> {
        let mut regions = vec![Vec::new(); reduces];
        for (key, value) in self.app.map(file, &labfs::read_to_string(file)?) {
            regions[partition(&key, reduces)].push((key, value));
        }
        for (reduce, pairs) in regions.iter().enumerate() {
            self.commit(&region_name(number, reduce), &labgob::to_bytes(pairs))?;
        }
        Ok(())
    }

    /// 3.1, steps 5 and 6.
    fn reduce(&self, number: usize, maps: usize) -> io::Result<()> {
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for map in 0..maps {
            let region = labfs::read(region_name(map, number))?;
            let pairs: Vec<(String, String)> =
                labgob::from_bytes(&region).map_err(io::Error::other)?;
            for (key, value) in pairs {
                groups.entry(key).or_default().push(value);
            }
        }
        let mut lines = String::new();
        for (key, values) in &groups {
            lines.extend([key, " ", &self.app.reduce(key, values), "\n"]);
        }
        self.commit(&output_name(number), lines.as_bytes())
    }

    /// Makes a file appear whole, or not at all (3.3, "Semantics in the Presence of Failures").
    fn commit(&self, name: &str, contents: &[u8]) -> io::Result<()> {
        let private = format!("mr-tmp-{}", self.id);
        labfs::write(&private, contents)?;
        labfs::rename(private, name)
    }
}

/// Returns the name of the file with what one map task has for one reduce task.
fn region_name(map: usize, reduce: usize) -> String {
    format!("mr-{map}-{reduce}")
}
