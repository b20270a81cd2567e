//! Operations for the harness only. Submissions cannot use this module.

#[doc(hidden)]
pub mod elections;
pub mod system;

pub use labdisk::harness::{Device, Disk, Write};
