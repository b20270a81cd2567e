//! Integration tests of the libraries that the workspace optimizes.
//!
//! Cargo applies a package's optimization level to its tests too. In this package they compile several times faster.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod kvraft;
mod labfs;
mod labgob;
mod labrpc;
mod labrt;
