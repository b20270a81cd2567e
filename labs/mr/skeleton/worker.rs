use std::io;
use std::sync::Arc;

use labrpc::ClientEnd;
use mrapi::App;
#[allow(unused_imports, reason = "in case you need a random number")]
use rand::RngExt as _;

use crate::message::AskArgs;

/// Runs tasks until the job is done. The process exits when this returns.
///
/// Use `labfs` as you would `std::fs`. [`mrapi::partition`] and [`mrapi::output_name`] say where a key belongs.
///
/// # Errors
///
/// If a file cannot be read or written.
pub fn worker(coordinator: &ClientEnd, app: &Arc<dyn App>) -> io::Result<()> {
    let _ = (coordinator.call(&AskArgs {}), app);
    todo!("Part 1A: ask for a task, run it, report it, and repeat")
}
