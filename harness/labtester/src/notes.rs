//! Prefixes for two kinds of warning, which are reported even if the run passes. One kind says that a check was
//! skipped. The other reports a violation that is visible only through `view`.
//!
//! Points depend only on behaviour. `view` is optional, so implementing it must never cost a student points.

pub use labrecord::{NOT_CHECKED, SHOWN_BY_VIEW};
