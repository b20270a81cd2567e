//! Reads submission archives, and gives this crate one path to the file utilities of the other `grade` crates.

pub mod archive;

pub(crate) use labstudent::{hash, ledger};
pub(crate) use labworkspace::files::*;
