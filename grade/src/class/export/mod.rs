//! Exports the scores to the platform, without harming the grades that it already has.

pub(crate) mod conflict;
mod exported;
pub(crate) mod rule;
pub(crate) mod sheet;
pub(super) mod shown;
