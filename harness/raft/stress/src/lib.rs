//! The stories that a seed or a search makes up.
//!
//! - [`generated`] is the graded test of many short runs that each part has. The others carry no points.
//! - [`torture`] injects all faults together, at random.
//! - [`search`] tries every combination of a few faults.
//! - [`real`] starts runs with real processes, and repeats their faults in the simulation.

#[cfg(test)]
mod fault_tests;
pub mod generated;
pub mod real;
pub mod search;
pub mod torture;

/// Tasks are stopped between locks in the files whose path contains this: those of `raft` and of `kvraft`.
const PREEMPTED_SOURCES: &str = "raft/src";
