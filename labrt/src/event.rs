//! Events: closures that the scheduler runs at a given time, outside any task.
//!
//! The simulated network delivers messages with events, which avoids allocating a stack for each message in flight.

use std::time::Duration;

use crate::kernel::{self, EventFn, to_nanos};
use crate::mode::{Mode, mode};
use crate::observe;
use crate::real;

/// Runs `f` after `delay`, unless the run ends first.
///
/// The delay is in virtual time, independent of any node's clock. `f` runs on the scheduler and belongs to
/// no node. It must not block, but it may notify condition variables, send on an unbounded channel or a
/// oneshot, spawn tasks on a [`Node`](crate::node::Node), kill nodes, and schedule further events. If it
/// panics or would block, the run fails.
#[track_caller]
pub fn after(delay: Duration, f: impl FnOnce() + Send + 'static) {
    crate::harness_only!("event::after");
    run_after(delay, Box::new(f));
}

#[track_caller]
fn run_after(delay: Duration, event: EventFn) {
    observe::abort_if_observing();
    if mode() == Mode::Real {
        return real::after(delay, event);
    }
    kernel::with(|kernel| kernel.run_after(to_nanos(delay), event));
}
