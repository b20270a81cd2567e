//! Simulated locks and channels, with the real `Arc`, atomics and one-time initialization.

#[expect(deprecated, reason = "it is stable")]
pub use std::sync::ONCE_INIT;
pub use std::sync::{
    Arc, LazyLock, LockResult, Once, OnceLock, OnceState, PoisonError, TryLockError, TryLockResult,
    Weak, atomic,
};

pub use crate::locks::{Condvar, Mutex, MutexGuard};
pub use labrt::sync::WaitTimeoutResult;

#[path = "mpsc.rs"]
pub mod mpsc;
