//! Helpers for injecting faults, and a switch for disabling one fault.
//!
//! If a fault stopped working, the graded tests would still pass, and nobody would notice. `labstress` therefore has a
//! test for each fault. That test fails if the fault has no effect.
//!
//! `make dead-faults` verifies that those tests really do fail. It builds with the `dead-faults` feature, which
//! disables the fault named by `LAB_DEAD_FAULT`. Other builds do not have this switch.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use labrecord::words::list;
use labrpc::Conditions;
use labrt::thread::{Builder, JoinHandle};
use labrt::time::{self, Duration, Instant};
use parking_lot::Mutex;

/// Returns whether `make dead-faults` has disabled a fault. `name` is the name of the fault's test in `labstress`. It
/// must be a literal, because `.ci/dead-faults` finds the faults by searching for calls of this function.
#[inline]
pub fn is_dead(name: &str) -> bool {
    static DEAD: LazyLock<Option<String>> = LazyLock::new(|| std::env::var("LAB_DEAD_FAULT").ok());
    cfg!(feature = "dead-faults") && DEAD.as_deref() == Some(name)
}

/// Returns `conditions` without any fault that `LAB_DEAD_FAULT` has disabled.
pub fn that_work(conditions: Conditions) -> Conditions {
    let without = Conditions::reliable();
    let source = |is_dead| if is_dead { &without } else { &conditions };
    Conditions {
        request_loss: source(is_dead("RequestLoss")).request_loss,
        reply_loss: source(is_dead("ReplyLoss")).reply_loss,
        extra_request_delay: source(is_dead("ExtraRequestDelay")).extra_request_delay,
        duplicate: source(is_dead("Duplicates")).duplicate,
        late_request: source(is_dead("LateRequests")).late_request,
        late_reply: source(is_dead("LateReplies")).late_reply,
        no_path_delay: source(is_dead("LongNoPath")).no_path_delay,
        per_kilobyte: source(is_dead("SlowLinks")).per_kilobyte,
        ..conditions
    }
}

/// Describes the effect of these network conditions, as in `loses and delays messages`.
pub(crate) fn describe(conditions: &Conditions) -> String {
    let delays = |of: &Conditions| (of.delay, of.extra_request_delay, of.per_kilobyte);
    let effects = [
        ("loses", conditions.request_loss + conditions.reply_loss > 0.0),
        ("repeats", conditions.duplicate > 0.0),
        ("delays", delays(conditions) != delays(&Conditions::reliable())),
        ("holds back", conditions.late_request + conditions.late_reply > 0.0),
    ];
    let verbs = list(effects.iter().filter(|(_, applies)| *applies).map(|(verb, _)| verb));
    if verbs.is_empty() { "is reliable".to_owned() } else { format!("{verbs} messages") }
}

/// A phase of a scenario during which background tasks inject faults. Clones refer to the same phase.
#[derive(Clone, Default)]
pub struct Phase {
    over: Arc<AtomicBool>,
    tasks: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl Phase {
    /// Spawns a tester task, which must return once the phase is over.
    pub fn start(&self, name: &str, task: impl FnOnce() + Send + 'static) {
        let started = Builder::new().name(format!("tester: {name}")).spawn(task);
        self.tasks.lock().push(started.expect("a simulation can start a task"));
    }

    /// Returns `true` once [`end`](Self::end) has been called.
    pub fn is_over(&self) -> bool {
        self.over.load(Ordering::Relaxed)
    }

    /// Sleeps for `length`, or until the phase is over. Returns `true` if the phase is still in progress.
    pub fn sleep(&self, length: Duration) -> bool {
        let deadline = Instant::now() + length;
        while !self.is_over() && Instant::now() < deadline {
            time::sleep(Duration::from_millis(20).min(deadline - Instant::now()));
        }
        !self.is_over()
    }

    /// Ends the phase, and waits for its tasks.
    pub fn end(&self) {
        self.over.store(true, Ordering::Relaxed);
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            task.join().expect("whatever goes wrong ends the run");
        }
    }
}
