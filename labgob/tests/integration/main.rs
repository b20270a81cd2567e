//! Tests of `labgob`.

mod hostile;
mod round_trip;
