//! Finds the files of a student's work and the code in them that graders reject, and computes its score.
//!
//! ```text
//!   CRATE/src ──modules──▶ Work: the files that the compiler reads ──outline──▶ facts ──scanner──▶ findings
//!                                                                                         ▲
//!                                                          allowed, forbidden: the items of libraries
//! ```
//!
//! - [`rubric`] decides what each test is worth, and what a finding costs.
//! - [`assessment`] applies it to the scan, and adds the dependency check.
//! - [`scorecard`] adds up a student's results, and says where grading may differ.
//!
//! `cargo test`, the students' commands and the grader all use this crate, so they agree. It is part of every student's first
//! build, so it must stay small.

#![expect(missing_docs, reason = "only the harness and `grade` call these functions")]

pub mod allowed;
pub mod assessment;
pub mod course;
pub mod dependencies;
mod forbidden;
pub mod lenient;
pub mod manifest;
mod modules;
mod outline;
pub mod rubric;
pub mod scanner;
pub mod scorecard;
pub mod syntax;
pub mod test_names;
mod warning;
pub mod work;

use std::collections::BTreeMap;

pub use self::warning::{UNSURE, Warning, warning};

/// Files by their path relative to a folder, with `/` between names.
pub type Files = BTreeMap<String, Vec<u8>>;

/// Returns `true` if a path is in the `src` folder of the crate with this name.
pub fn is_source_of(name: &str, path: &str) -> bool {
    path.strip_prefix(name).is_some_and(|rest| rest.starts_with("/src/"))
}
