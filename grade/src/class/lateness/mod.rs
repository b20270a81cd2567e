//! Determines when each submission was made, and how late that is.

pub(super) mod claims;
pub(crate) mod deadlines;
pub(super) mod times;
