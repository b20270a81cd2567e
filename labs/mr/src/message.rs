use labrpc::Rpc;
use serde::{Deserialize, Serialize};

/// The order puts all map tasks first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Task {
    Map { number: usize, file: String, reduces: usize },
    Reduce { number: usize, maps: usize },
}

/// Reports the worker's last task, and asks for another.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NextTask {
    pub(crate) finished: Option<Task>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    /// No two orders have the same `attempt`.
    Run {
        task: Task,
        attempt: u64,
    },
    Wait,
    Exit,
}

impl Rpc for NextTask {
    const METHOD: &'static str = "Coordinator.NextTask";
    type Reply = Order;
}
