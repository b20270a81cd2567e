//! A linearizability checker: determines whether the answers that concurrent clients got can be explained by
//! executing one operation at a time.
//!
//! ```text
//!                     ┌────── append x "b" ──────┐                    (C1)
//!            ┌── get x ── "a" ──┐      ┌── get x ── "a" ──┐           (C2)
//!  ──────────────────────────────────────────────────────────▶ time
//!  an order that explains it, if x was "a" before:
//!            get x → "a"          get x → "a"      append x "b"
//! ```
//!
//! In a linearizable history, each operation appears to take effect at one instant between its call and
//! its return (Herlihy and Wing 1990). [`check`] looks for an order of these instants. It returns that
//! order, or else an operation that cannot fit in any order, and the operations that it contradicts.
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
//!   Everything that returned before can be explained by an order of 2 operations that leaves x at "new"; the answer was ""."#
//! );
//! ```
//!
//! - [`KvOp`] and [`KvOutput`] are the operations of a key/value store, and their answers.
//! - [`History`] is what the clients saw, and a [`Recorder`] lets many clients write one together. A
//!   history may contain operations that never returned.
//! - [`check`] searches within a [`Budget`] of steps and memory, and returns one of the three variants of
//!   [`CheckResult`]. One of them is "unknown", which is not a pass.
//! - [`anomaly`] names a write that an incorrect answer lacks, or contains twice.
//! - [`format`](mod@format) reads and writes histories as text, and documents the format.
//!   `cargo run --release -p linearize --example check FILE` checks such a history.
//! - [`check_model`] checks a history of any other object, against a [`model`] of your own.
//! - Out of scope: clocks and networks.
//!
//! # How it checks
//!
//! If the writes to a key are unique, so that each answer can be cut into them in only one way (`cutter`), then
//! `blocks` decides the key in O(n log n), however many operations overlap or never return. It decides many other keys
//! as well. `blame` reduces a violation to a few operations, and has the search check these again.
//!
//! The other keys are searched separately, in turns, so that a violation in one is found even if another is hard. For
//! each key, the algorithm of Wing and Gong tries the operations that may come next, and Lowe's cache keeps it
//! from visiting a position (the set of operations done, and the value) twice. Five things are added:
//!
//! - Before the search, `survey` may recognize that the length of an answer is impossible.
//! - Gets that fit are placed immediately; no alternative is tried, since postponing one never helps.
//! - Operations that never returned are tried last, since most histories can be explained without them. A position
//!   is skipped if it differs from a visited one only in that *more* of them were used. So histories with many such
//!   operations remain easy.
//! - Equal operations are tried in only one order, since exchanging them makes no difference.
//! - `forecast` looks at the remaining operations, to recognize early that a value is a dead end, or that two
//!   values are equivalent; so histories with many appends to one key remain easy as well.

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
mod verdict;

pub use anomaly::{Anomaly, anomaly};
pub use budget::Budget;
pub use check::check;
pub use history::{Completion, History, Moment, OpId, Operation, Recorder};
pub use kv::{KvOp, KvOutput};
pub use model_search::check_model;
pub use text::Text;
pub use verdict::{CheckResult, Orders, Proof, Undecided, Violation};
