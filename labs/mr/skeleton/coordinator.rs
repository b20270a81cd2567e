use std::sync::Arc;

use labrpc::Service;
use parking_lot::Mutex;

use crate::message::{AskArgs, AskReply};

/// The paper's master: it hands out the tasks of one job.
#[derive(Debug, Clone)]
pub struct Coordinator {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    // Part 1A: add the tasks, and how far each has come.
    // Part 1B: hand a task out again if it is not finished after 10 s. Use `std::time::Instant`.
}

impl Coordinator {
    /// Creates a job with a map task for each file, and `reduces` reduce tasks.
    pub fn new(files: Vec<String>, reduces: usize) -> Coordinator {
        drop((files, reduces, State {}));
        todo!("Part 1A: create the tasks")
    }

    /// Returns the handlers of the coordinator's RPCs.
    ///
    /// Each request runs in its own task, so several may run at the same time. Add `.on(...)` for each further RPC.
    pub fn service(&self) -> Service {
        let coordinator = self.clone();
        Service::new().on(move |args: AskArgs| coordinator.ask(args))
    }

    /// Returns `true` once all output files are complete.
    pub fn done(&self) -> bool {
        todo!("Part 1A: return whether the job is done")
    }

    fn ask(&self, args: AskArgs) -> AskReply {
        let _ = (args, &self.state);
        todo!("Part 1A: give the worker a task, or tell it to wait or to exit")
    }
}
