//! The few definitions that the test harness shares with `make learn`. `labrecord` re-exports them all.
//!
//! A learner compiles this crate twice, for the setup tool and in the new lab folder, so keep it small.

mod root;
pub mod shell;
mod text;

use serde::{Deserialize, Serialize};

pub use root::{LABS, Root, rust_files};
pub use text::{
    MAX_FILE_MIB, decode, ensure_memory, excerpt, read_text, read_text_within, read_within,
};

/// The description of a test, sent before it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct About {
    /// Path of the test, such as `raft_3A::re_election`.
    pub test: String,
    /// The crate under test, such as `raft` or `kvraft`.
    pub lab: String,
    /// Part of the lab, such as `3A`; `torture` for a stress test.
    pub part: String,
    /// What the test is about, in a few words.
    pub title: String,
    /// The points for passing, unless the course's grading policy overrides them.
    pub points: u32,
}

/// Formats items as `S0, S2 and S4`.
pub fn list(items: impl IntoIterator<Item: ToString>) -> String {
    let mut names: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    let last = names.pop().unwrap_or_default();
    if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) }
}

/// Truncates text to `longest` characters, and appends `...` if anything was removed.
pub fn clip(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        Some((end, _)) => format!("{}...", text[..end].trim_end_matches(['.', ' '])),
        None => text.to_owned(),
    }
}
