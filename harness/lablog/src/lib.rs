//! Log filtering and formatting, shared by simulated and real servers.
//!
//! - [`lines`] receives `tracing` events and `log` records, and turns them into text.
//! - [`Topics`] is the `LAB_LOG` filter, which selects lines by topic, level and server.
//! - [`Columns`] formats the lines with one column per server.

mod columns;
pub mod lines;
mod topics;

pub use columns::Columns;
pub use topics::{Topics, selects};
