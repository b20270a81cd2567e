//! A recorded run of any protocol, as one page for the browser.
//!
//! ```text
//!   recorder ──▶ Run ──▶ page: one HTML file, opens from disk ──▶ run_of_file ──▶ Run
//! ```
//!
//! - [`page`](page()) draws a [`labrecord::model::Run`]; [`page_with`] adds an analysis, or a run to compare with.
//! - [`run_of_file`] reads a run back.
//! - [`risk`] finds the moments at which a failure became likely.
//!
//! Out of scope: recording a run, and the rules of a protocol. Those of Raft are in the crate `timeline`.

mod page;
pub mod risk;
mod sanity;
mod steps;
mod stored;

pub use page::{STYLE, page, page_with};
pub use steps::{Step, steps_of_contradiction};
pub use stored::{Stored, json_of_file, run_of_file};

/// The title of the failure of a test that reached its limit of virtual time.
pub const TOO_LONG: &str = "the test took too long";
