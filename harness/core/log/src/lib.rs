//! The log of simulated and of real servers: which lines are printed, and how they are laid out.

mod columns;
pub mod lines;
mod topics;

pub use columns::Columns;
pub use topics::{Topics, selects};
