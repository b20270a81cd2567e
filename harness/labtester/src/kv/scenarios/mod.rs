//! Complete scenarios, and the final checks of the graded tests.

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
