//! Operations for the harness only. Submissions cannot use this module.

pub mod system;

pub use labdisk::harness::{Device, Disk, Write};
