//! The test binary's exit codes and errors.

use std::error::Error;
use std::io;
use std::path::Path;

/// The exit code of a `cargo test` worker whose test passed. It is nonzero so that a solution cannot pass by calling
/// `exit(0)`.
pub(crate) const PASSED: u8 = 50;

/// The exit code when a test fails, which is the same as libtest's. With any other code, cargo would add a message
/// about an abnormal exit.
pub(crate) const FAILED: u8 = 101;

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Adds context to an I/O error, so that its message reads "cannot ACTION PATH: ERROR".
pub(crate) fn io_error(action: &str, path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot {action} {}: {error}", path.display()))
}

/// The overall result of this binary's own tests.
#[derive(PartialEq, Eq)]
pub(crate) enum Conclusion {
    Passed,
    /// A test failed, or was selected but never run.
    Failed,
    AllIgnored,
}
