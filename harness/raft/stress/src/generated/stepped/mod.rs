//! Tools for scenes that deliver every message themselves.

pub(super) mod breakpoints;
pub(super) mod network;
