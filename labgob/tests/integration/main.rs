//! Tests of `labgob`.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "no simulation runs here")]

mod hostile;
mod round_trip;
