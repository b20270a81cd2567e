//! The stories of the tests that are not graded.
//!
//! - [`torture`] injects all faults together, at random.
//! - [`search`] tries every combination of a few faults.

#[cfg(test)]
mod fault_tests;
pub mod search;
pub mod torture;
