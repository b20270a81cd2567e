//! Builds test binaries, runs their tests in child processes, and aggregates the results.

pub mod binomial;
pub mod cargo;
pub mod coverage;
pub mod parallel;
pub mod process;
pub mod shard;
pub(crate) mod sources;
pub mod suite;
pub mod tally;
pub mod trial;
pub mod variant;

pub use labsupervisor::loops;
