//! Collects a student's source files, scans them for code that is not allowed in grading, and computes the score.
//!
//! ```text
//!   CRATE/src ──modules──▶ Work: the files that the compiler reads ──outline──▶ facts ──scanner──▶ findings
//!                                                                                         ▲
//!                                                          allowed, forbidden: lists of library items
//! ```
//!
//! - [`work`] collects the source files, and [`scanner`] reports *findings* in them, such as unsafe code or use of the
//!   real disk.
//! - [`rubric`] defines the points for each test and the penalty for a finding.
//! - [`assessment`] applies the rubric to the findings, and checks the student's dependencies.
//! - [`simulated`] checks that solutions get the simulated `std`, and testers the real libraries.
//! - [`sources`] notices changes to the source files, and makes cargo notice them too. [`clock`] keeps that working
//!   after the system's clock has gone back.
//! - [`scorecard`] totals a student's results, and notes where the graded score may differ.
//!
//! `cargo test`, the student commands and the grader all use this crate, so they apply the same rules. Keep it small:
//! every student compiles it in their first build.

#![expect(missing_docs, reason = "only the harness and `grade` call these functions")]
#![cfg_attr(
    not(feature = "scan"),
    allow(
        dead_code,
        unused_imports,
        rustdoc::broken_intra_doc_links,
        reason = "the full build checks these"
    )
)]

pub mod allowed;
#[cfg(feature = "scan")]
pub mod assessment;
#[cfg(feature = "scan")]
pub mod clock;
pub mod course;
pub mod dependencies;
mod finding;
#[cfg(feature = "scan")]
mod forbidden;
pub mod lenient;
pub mod manifest;
mod modules;
mod outline;
pub mod rubric;
#[cfg(feature = "scan")]
pub mod scanner;
#[cfg(feature = "scan")]
pub mod scorecard;
pub mod simulated;
#[cfg(feature = "scan")]
pub mod sources;
pub mod syntax;
pub mod test_names;
#[cfg(feature = "scan")]
mod warning;
pub mod work;

use std::collections::BTreeMap;

#[cfg(feature = "scan")]
pub use self::warning::{Cache, Warning, warning};

/// File contents, keyed by relative path with `/` as the separator.
pub type Files = BTreeMap<String, Vec<u8>>;

/// Returns `true` if `path` is in the `src` folder of the crate called `name`.
pub fn is_source_of(name: &str, path: &str) -> bool {
    path.strip_prefix(name).is_some_and(|rest| rest.starts_with("/src/"))
}
