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

#[doc(inline)]
pub use labrecord::TOO_LONG;
pub use page::{STYLE, page, page_with};
pub use steps::{Step, steps_of_contradiction};
pub use stored::{Stored, json_of_file, run_of_file};
