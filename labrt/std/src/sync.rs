//! Simulated locks and channels, with the real `Arc`, atomics and one-time initialization.

#[expect(deprecated, reason = "it is stable")]
pub use std::sync::ONCE_INIT;
pub use std::sync::{
    Arc, LazyLock, LockResult, Once, OnceLock, OnceState, PoisonError, TryLockError, TryLockResult,
    Weak, atomic,
};

pub use barrier::{Barrier, BarrierWaitResult};
pub use condvar::{Condvar, WaitTimeoutResult};
pub use labrt::sync::{MutexGuard, RwLockReadGuard, RwLockWriteGuard};
pub use locks::{Mutex, RwLock};

mod barrier;
#[expect(clippy::missing_errors_doc, reason = "no lock is ever poisoned")]
mod condvar;
#[expect(clippy::missing_errors_doc, reason = "no lock is ever poisoned")]
mod locks;
#[path = "mpsc.rs"]
pub mod mpsc;
