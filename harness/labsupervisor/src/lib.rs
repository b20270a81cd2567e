//! Runs tests in worker processes, and reports an outcome even if a worker crashes or hangs.
//!
//! ```text
//!  supervisor                  ── order ──▶  worker: a test binary
//!  (cargo test, points,        ◀─ answers ─    the tester
//!   sweep, the grader)         ◀─ output ──    the solution
//! ```
//!
//! - [`process`] spawns a worker, reads its messages, and terminates it.
//! - [`handover`] replaces a worker that has leaked much memory.
//! - [`loops`] limits the time lost to infinite loops.
//! - [`pinned`] keeps the current test binary available, so that a rebuild does not affect a verdict.
//! - [`clock`] ignores the time during which the process is suspended, so that a suspension does not affect a verdict.
//! - [`describe`] asks a test binary for the titles and points of its tests.
//! - [`worker`] implements the worker's side of the connection.
//! - The `grade` commands request specific seeds ([`labrecord::Order`]) and receive one record per seed. Under
//!   `cargo test`, the test chooses its own seeds and sends [events](event), which are combined into an [`outcome`].
//! - [`remembered`] keeps the seeds that have failed, so that later commands run them too.
//! - [`report`] formats a failure for the [`terminal`], and [`reported`] notes which one that was.
//! - [`arguments`] parses a test binary's command line, and [`variables`] lists the `LAB_` variables.
//! - Out of scope: selecting and ordering tests (`labmain`, `grade`), and executing their runs (`labrun`).

#![expect(missing_docs, clippy::missing_errors_doc, reason = "only the harness and `grade` use it")]
#![expect(clippy::disallowed_methods, reason = "threads and wall time, outside the simulation")]

pub mod abort;
mod abort_message;
pub mod arguments;
pub mod clock;
pub mod describe;
pub mod event;
pub mod handover;
pub mod loops;
pub mod outcome;
pub mod pinned;
pub mod process;
pub mod remembered;
pub mod report;
pub mod reported;
#[cfg_attr(unix, path = "process/unix.rs")]
#[cfg_attr(windows, path = "process/windows.rs")]
mod system;
pub mod terminal;
mod text;
pub mod variables;
pub mod worker;
