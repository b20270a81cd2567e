//! Complete scenarios, and the final checks of the graded tests.
//!
//! These scenarios are methods of the cluster types because tests from earlier releases call them that way. Put new
//! scenarios next to their tests instead.

mod compaction;
mod ending;
mod leadership;
mod leaks;
mod overwrites;
mod pauses;
mod race;
mod retry;
mod speed;

pub use compaction::Incarnations;
