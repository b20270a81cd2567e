use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use labrpc::Service;
use parking_lot::Mutex;

use crate::message::{NextTask, Order, Task};

/// After this time, a worker is taken for dead (3.3). It may only be slow, and still finish its task.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The paper's master: it hands out the tasks of one job.
#[derive(Debug, Clone)]
pub struct Coordinator {
    state: Arc<Mutex<State>>,
}

/// 3.2. Workers ask for work, so nothing needs to be known about them.
#[derive(Debug)]
struct State {
    /// The tasks that are not completed, each with when it was last handed out.
    open: BTreeMap<Task, Option<Instant>>,
    attempts: u64,
}

impl Coordinator {
    /// Creates a job with a map task for each file, and `reduces` reduce tasks.
    pub fn new(files: Vec<String>, reduces: usize) -> Coordinator {
        let maps = files.len();
        let map_tasks = (0..).zip(files).map(|(number, file)| Task::Map { number, file, reduces });
        let reduce_tasks = (0..reduces).map(|number| Task::Reduce { number, maps });
        let open = map_tasks.chain(reduce_tasks).map(|task| (task, None)).collect();
        Coordinator { state: Arc::new(Mutex::new(State { open, attempts: 0 })) }
    }

    /// Returns the handlers of the coordinator's RPCs.
    pub fn service(&self) -> Service {
        let state = Arc::clone(&self.state);
        Service::new().on(move |request: NextTask| state.lock().next_task(request))
    }

    /// Returns `true` once all output files are complete.
    pub fn done(&self) -> bool {
        self.state.lock().open.is_empty()
    }
}

impl State {
    fn next_task(&mut self, request: NextTask) -> Order {
        // All attempts write the same files, so the first report counts, however late it is (3.3).
        if let Some(task) = request.finished {
            self.open.remove(&task);
        }
        let is_map = |task: &Task| matches!(task, Task::Map { .. });
        let Some(is_mapping) = self.open.keys().next().map(is_map) else { return Order::Exit };

        // A reduce task reads a file of every map task, so it waits for all of them (3.1).
        let phase = self.open.iter_mut().take_while(|(task, _)| is_map(task) == is_mapping);
        for (task, started) in phase {
            if started.is_none_or(|started| started.elapsed() >= TIMEOUT) {
                *started = Some(Instant::now());
                self.attempts += 1;
                return Order::Run { task: task.clone(), attempt: self.attempts };
            }
        }
        Order::Wait
    }
}
