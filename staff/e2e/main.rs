//! End-to-end tests. They type real commands into a copy of the workspace, and check what the user sees and gets.
//!
//! Each suite builds the harness from scratch, so the tests are ignored by default. `make e2e` runs them, and
//! `make e2e ONLY=student` selects some. They need Linux, gdb and procps.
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
mod folder;
mod instructor;
mod student;
mod terminal;
