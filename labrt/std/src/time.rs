//! Simulated clocks, with the real `Duration`.

pub use std::time::{Duration, TryFromFloatSecsError};

pub use labrt::time::{Instant, SystemTime, SystemTimeError, UNIX_EPOCH};
