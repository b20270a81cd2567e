//! Complete scenarios, and the final checks of the graded tests.
//!
//! They are methods here because released tests call them that way. Put new scenarios next to their tests instead.

mod compaction;
mod ending;
mod leadership;
mod leaks;
mod race;
mod retry;
mod speed;

pub use compaction::Incarnations;
