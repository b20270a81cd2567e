//! The files that are generated from the book, or for it, are up to date.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod advice;
mod figures;
