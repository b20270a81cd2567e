//! Gives each submission to its students, and keeps it theirs across reruns.

pub(crate) mod decisions;
mod earlier;
mod finding;
pub(crate) mod folders;
pub(crate) mod guesses;
pub(crate) mod history;
pub(crate) mod identity;
pub(super) mod kept;
mod keys;
pub(super) mod matcher;
mod objection;
mod owners;
mod past;
mod register;
pub(super) mod words;
