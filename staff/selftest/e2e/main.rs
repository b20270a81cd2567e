//! End-to-end tests. They type real commands into a copy of the workspace, and check what the user sees and gets.
//!
//! Each suite builds the harness from scratch, so the tests are ignored by default. `make e2e` runs them, and
//! `make e2e-users ONLY=student` selects some. They need Linux, gdb and procps.
//!
//! | variable | effect |
//! | --- | --- |
//! | `E2E_DIR` | keeps the folders and their builds here, for a quick second run. All users must be able to enter it |
//! | `E2E_WORKSPACE` | tests another checkout, for example to see a new test fail on the last release |
//! | `SNAPSHOTS=overwrite` | updates the snapshots |

#![cfg(target_os = "linux")]
#![expect(clippy::unwrap_used, reason = "a test may panic")]
#![expect(clippy::disallowed_methods, reason = "real processes, files and time")]

mod engineer;
mod instructor;
mod student;
mod terminal;

/// Returns the path of a file in this checkout.
fn repository(path: &str) -> String {
    testkit::root().join(path).display().to_string()
}

/// Returns the code blocks of a Markdown page in this language.
fn code_blocks(page: &str, language: &str) -> Vec<String> {
    let blocks = page.split("```").skip(1).step_by(2).filter(|block| block.starts_with(language));
    blocks.map(|block| block.split_once('\n').unwrap().1.to_owned()).collect()
}
