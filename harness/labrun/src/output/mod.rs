//! A test's output: results for the user or the supervisor, logs, and files.

pub(crate) mod artefacts;
pub mod log;
pub(crate) mod reporter;
