//! A linearizability checker: determines whether the results that concurrent clients observed could
//! have come from executing their operations one at a time.
//!
//! ```text
//!                     ┌────── append x "b" ──────┐                    (C1)
//!            ┌── get x ── "a" ──┐      ┌── get x ── "a" ──┐           (C2)
//!  ──────────────────────────────────────────────────────────▶ time
//!  an order that explains it, if x was "a" before:
//!            get x → "a"          get x → "a"      append x "b"
//! ```
//!
//! In a linearizable history, each operation appears to take effect at one instant between its call
//! and its return (Herlihy and Wing 1990). [`check`] searches for such an order, called a
//! *linearization*. If there is none, it returns an operation that cannot be linearized, along with
//! the operations that it contradicts.
//!
//! ```
//! use linearize::{Budget, KvOp, KvOutput, Recorder, CheckResult, check};
//! use std::time::Duration;
//!
//! let ms = Duration::from_millis;
//! let recorder = Recorder::default(); // shared by all clients
//!
//! let write = recorder.call("C1", ms(1), KvOp::put("x", "new"));
//! let read = recorder.call("C2", ms(2), KvOp::get("x"));
//! recorder.returned(read, ms(3), KvOutput::value("new")); // the put has taken effect by now ...
//! let read = recorder.call("C3", ms(4), KvOp::get("x"));
//! assert!(check(&recorder.history(), Budget::default()).is_linearizable());
//!
//! recorder.returned(read, ms(5), KvOutput::value("")); // ... but this answer is from before it
//! recorder.returned(write, ms(6), KvOutput::Done);
//! let history = recorder.history();
//! let CheckResult::NotLinearizable(violation) = check(&history, Budget::default()) else {
//!     panic!("a stale read was not noticed");
//! };
//! assert_eq!(
//!     violation.explain(&history),
//!     r#"C3: get x → "" cannot fit: called at 0.004 s, returned at 0.005 s.
//!   It contradicts one operation, whatever the others did:
//!   - C2: get x → "new", which had returned at 0.003 s, before the call at 0.004 s.
//!   Everything that returned earlier can be explained by an order of 2 operations that leaves x at "new"; the answer was ""."#
//! );
//! ```
//!
//! - [`KvOp`] and [`KvOutput`] are the operations of a key/value store and their results.
//! - A [`History`] lists the clients' calls and returns, and may include operations that never
//!   returned. A [`Recorder`] lets concurrent clients share one history.
//! - [`check`] searches within a [`Budget`] of steps and memory, and returns a [`CheckResult`]. If
//!   the budget runs out, the result is "unknown", which must not be treated as a pass.
//! - [`anomaly`] identifies a write that is missing from, or duplicated in, an incorrect result.
//! - [`format`](mod@format) reads and writes histories as text, and documents the format. To check
//!   such a file, run `cargo run --release -p linearize --example check FILE`.
//! - [`check_model`] checks any other kind of object, against a [`model`] that you provide.
//!
//! Clocks and networks are out of scope.
//!
//! # Algorithm
//!
//! Each key is checked independently. For every value that a get returned, the `cutter` module
//! finds the writes that produced that value. If the values written to a key are unique, there is
//! only one possible set of such writes. The `blocks` module then checks the key in O(n log n), no
//! matter how many operations overlap or never return. This fast path also handles many keys whose
//! values are not unique. The `blame` module reduces a violation to a few operations, and verifies
//! the result with the general search.
//!
//! The remaining keys are searched round-robin, so that a hard key cannot hide a violation in
//! another. The search uses Wing and Gong's algorithm, which tries each operation that could come
//! next, with Lowe's cache to avoid revisiting a *position* (the set of operations placed so far,
//! and the resulting value). It adds five optimizations:
//!
//! - Before the search, `survey` looks for results whose length is impossible.
//! - A get that matches the current value is placed immediately, without backtracking, because
//!   postponing it never helps.
//! - Operations that never returned are tried last, because most histories can be linearized
//!   without them. A position is skipped if it differs from a visited one only by using *more* of
//!   them. This keeps the search fast when there are many such operations.
//! - Identical operations are tried in only one order, because swapping them makes no difference.
//! - `forecast` looks ahead at the remaining operations, to detect early that a value is a dead end
//!   or that two values are equivalent. This keeps the search fast when there are many appends to
//!   one key.

mod anomaly;
mod blame;
mod blocks;
mod budget;
mod cache;
mod check;
mod cutter;
mod explain;
mod forecast;
pub mod format;
mod history;
mod item;
mod kv;
mod list;
pub mod model;
mod model_search;
mod search;
mod survey;
mod text;
mod unanswered;
mod verdict;

pub use anomaly::{Anomaly, anomaly};
pub use budget::Budget;
pub use check::check;
pub use history::{History, Moment, OpId, Operation, Recorder};
pub use kv::{KvOp, KvOutput};
pub use model_search::check_model;
pub use text::Text;
pub use verdict::{CheckResult, Orders, Proof, Undecided, Violation};
