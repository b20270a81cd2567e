//! Turns a platform's download, or any other files, into submissions.

pub(super) mod adapter;
pub(super) mod entry;
pub(super) mod item;
pub(crate) mod metadata;
pub(super) mod names;
mod paths;
pub(super) mod platforms;
pub(crate) mod recipient;
pub(super) mod spelling;
pub(super) mod viewers;
