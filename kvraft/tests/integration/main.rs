//! Tests of the key/value service. They use only the skeleton's API, so that they compile with any solution.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod cluster;
mod load;
mod service;
