//! One-time initialization, during which the initializer may wait.

use std::fmt;
use std::mem::DropGuard;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

pub use parking_lot::OnceState;

use crate::{kernel, task, time, turns};

/// Runs an initializer once, like `parking_lot::Once`.
///
/// Unless another task is initializing, a call is no step of the simulation. So a `static` one, which only the first
/// run initializes, does not change the schedule.
#[derive(Default)]
pub struct Once {
    /// One of the constants below, or the ID of the simulation that is initializing.
    state: AtomicU64,
}

const NEW: u64 = 0;
const DONE: u64 = 1;
const POISONED: u64 = 2;
/// The initializer runs in real time.
const REAL_TIME: u64 = 3;

/// How often a waiting task checks the state. It cannot be notified, since it may belong to another run.
const POLL: Duration = Duration::from_millis(1);

impl Once {
    /// Creates a `Once` whose initializer has not run.
    pub const fn new() -> Once {
        Once { state: AtomicU64::new(NEW) }
    }

    /// Returns whether the initializer has run.
    pub fn state(&self) -> OnceState {
        match self.state.load(SeqCst) {
            NEW => OnceState::New,
            DONE => OnceState::Done,
            POISONED => OnceState::Poisoned,
            _ => OnceState::InProgress,
        }
    }

    /// Calls `f`, unless an initializer has already finished. Blocks while another one runs.
    ///
    /// # Panics
    ///
    /// Panics if an initializer has panicked.
    #[track_caller]
    pub fn call_once<F: FnOnce()>(&self, f: F) {
        let Some(state) = self.claim() else { return };
        if state.poisoned() {
            self.state.store(POISONED, SeqCst);
            panic!("Once instance has previously been poisoned");
        }
        self.initialize(f);
    }

    /// Like [`call_once`](Self::call_once), but also calls `f` after an initializer has panicked, and tells it so.
    #[track_caller]
    pub fn call_once_force<F: FnOnce(OnceState)>(&self, f: F) {
        if let Some(state) = self.claim() {
            self.initialize(|| f(state));
        }
    }

    /// Makes the caller the initializer, and returns the state before. Returns `None` if there is nothing left to do.
    #[track_caller]
    fn claim(&self) -> Option<OnceState> {
        let own = kernel::try_with(|kernel| kernel.run_id()).unwrap_or(REAL_TIME);
        let is_idle = |state| matches!(state, NEW | POISONED).then_some(own);
        let mut pauses = 0_u32;
        loop {
            match self.state.try_update(SeqCst, SeqCst, is_idle) {
                Ok(NEW) => return Some(OnceState::New),
                Ok(_) => return Some(OnceState::Poisoned),
                Err(DONE) => return None,
                Err(other) if other == own => time::sleep(POLL),
                // The timing of another test must not change this run.
                Err(_) => turns::pause(pauses),
            }
            pauses = pauses.saturating_add(1);
        }
    }

    fn initialize(&self, f: impl FnOnce()) {
        let unwound = DropGuard::new((), |()| {
            self.state.store(if task::is_killed() { NEW } else { POISONED }, SeqCst);
        });
        f();
        DropGuard::dismiss(unwound);
        self.state.store(DONE, SeqCst);
    }
}

impl fmt::Debug for Once {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Once").field("state", &self.state()).finish()
    }
}
