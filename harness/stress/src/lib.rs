//! The stories of the tests that are not graded.
//!
//! - [`torture`] injects all faults together, at random.
//! - [`search`] tries every combination of a few faults.
//! - [`real`] starts runs with real processes, and repeats their faults in the simulation.

#[cfg(test)]
mod fault_tests;
pub mod real;
pub mod search;
pub mod torture;
