//! Lets the harness observe each message that is received from a channel in lab code.

use std::any::Any;
use std::sync::Arc;

use crate::blame;
use crate::kernel;
use crate::mode::{Mode, mode};
use crate::observe;

/// A callback that is called with each message received from a channel.
pub(super) type Tap<T> = Arc<dyn Fn(&T) + Send + Sync>;

/// Calls `hear` with each message of type `T` that is received from a channel.
///
/// `hear` runs in the receiving task, before that task gets the message. `hear` may even kill the task's node.
///
/// Only channels that are created after this call are tapped. A second tap for the same type replaces the first. On the
/// real engine, this function does nothing.
#[track_caller]
pub fn tap<T: 'static>(hear: impl Fn(&T) + Send + Sync + 'static) {
    crate::harness_only!("sim::tap");
    observe::abort_if_observing();
    if mode() == Mode::Real {
        return;
    }
    let tap: Tap<T> = Arc::new(move |message| blame::on_the_harness(|| hear(message)));
    kernel::with(|kernel| kernel.taps.push(Box::new(tap)));
}

/// Returns the tap that a new channel with messages of type `T` should use, if one is installed.
pub(super) fn of<T: 'static>() -> Option<Tap<T>> {
    let clone = |tap: &Box<dyn Any + Send>| tap.downcast_ref::<Tap<T>>().cloned();
    kernel::try_with(|kernel| kernel.taps.iter().rev().find_map(clone)).flatten()
}

/// Like [`tap`], but for the real engine. `hear` is called whenever a message of type `T` is received. It replaces any
/// callback that was installed earlier.
///
/// # Panics
///
/// Panics outside the real engine.
#[track_caller]
pub fn tap_real<T: 'static>(hear: impl Fn(&T) + Send + Sync + 'static) {
    crate::harness_only!("sim::tap_real");
    let tap: Tap<T> = Arc::new(hear);
    crate::real::set_tap(Box::new(tap));
}
