//! Renders a recorded run as an HTML timeline, and selects the events that a failure report quotes.
//! It works with any protocol.
//!
//! ```text
//!   recorder ──▶ Run ──▶ page: one HTML file, opens from disk ──▶ Stored ──▶ Run
//! ```
//!
//! - [`page`](page()) renders a [`labrecord::model::Run`]. [`page_with`] adds an analysis, or a
//!   second run for comparison.
//! - `happened` selects the events that are relevant to a failure, for both the report and the
//!   page.
//! - [`Stored`] loads a saved run.
//! - [`risk`] finds the points in a run at which its failure became likely.
//! - Out of scope: recording runs, and protocol-specific rules. Raft's rules are in the `timeline`
//!   crate.
//!
//! # Working on the page
//!
//! The HTML, CSS and JavaScript are in `page/`, and need no build step. To try a change, render an
//! existing run again with `cargo run -p timeline -- old.html --html new.html`. Term colours are
//! ordered by lightness, so that colour-blind readers can also see their order.
//!
//! Everything that can be selected is a *moment* (`moments.js`). The status line, the panels, the badges and the address
//! all derive from the selected one. A new script needs type annotations, which `.ci/lint/run` checks.
//!
//! `make browser-tests` checks that:
//!
//! - whatever the page concludes is true of the recording. `harness/timeline/browser/statements.mjs` lists those
//!   statements, and a new one needs a check there;
//! - labels do not overlap, and whatever is selected is in view in a window of 1366 × 650 pixels;
//! - on fresh failures of Labs 3 to 6, the address reopens each event, and the status line names each step;
//! - every control works with a keyboard and a screen reader;
//! - a run with 10,000 messages renders within 300 ms of CPU time or, on a slow machine, within
//!   four times the time that a tiny run takes.
//!
//! Add `PICTURES=folder` to save screenshots. Add `PAINT=9` to run the rendering benchmark nine
//! times and skip the other tests.

pub mod happened;
mod page;
pub mod risk;
mod sanity;
mod steps;
mod stored;

pub use page::{STYLE, page, page_with, with_fields};
pub use steps::{Step, quoted_steps};
pub use stored::Stored;
