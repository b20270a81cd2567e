//! Simulated threads, with the real thread-local variables.

use std::time::Duration;

pub use std::thread::{AccessError, LocalKey};

pub use labrt::thread::{
    Builder, JoinHandle, Result, Scope, ScopedJoinHandle, Thread, ThreadId, available_parallelism,
    current, panicking, park, park_timeout, scope, sleep, spawn, yield_now,
};

/// Like [`sleep`], in milliseconds.
#[track_caller]
pub fn sleep_ms(ms: u32) {
    sleep(Duration::from_millis(ms.into()));
}

/// Like [`park_timeout`], in milliseconds.
#[track_caller]
pub fn park_timeout_ms(ms: u32) {
    park_timeout(Duration::from_millis(ms.into()));
}
