//! Items kept for compatibility with early releases, in which a course always consisted of Labs 3 and 4.

use crate::files::Files;
use crate::labs::Labs;
use crate::scan::{Finding, scan_for};

/// The crates whose `src` folders students write in Labs 3 and 4.
#[deprecated(note = "use `labs::Labs::crates`")]
pub const LAB_CRATES: [&str; 2] = ["raft", "kvraft"];

/// Like [`scan_for`], for Labs 3 and 4.
pub fn scan(files: &Files) -> Vec<Finding> {
    scan_for(files, &Labs::default())
}
