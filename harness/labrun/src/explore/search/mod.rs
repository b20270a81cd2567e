//! Systematic exploration, which tries every combination of a few forced choices. This module decides the order in
//! which they are tried. `labstress::search` describes the choices themselves.

mod found;
mod frontier;

pub(crate) use found::{Found, list, search};
pub use frontier::{Frontier, Level};

pub use crate::method::Limits;
