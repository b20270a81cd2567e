//! MapReduce, as in section 3 of the paper by Dean and Ghemawat (OSDI 2004).
//!
//! ```text
//!                     Coordinator ◀──── "I have finished this; what next?"
//!                          │ a task                   │
//!                          ▼                          │
//!  input M ──map──▶ mr-M-0, mr-M-1, ... ──reduce──▶ mr-out-R
//! ```
//!
//! All processes share their files, so a finished map task survives its worker, unlike in the paper.

mod coordinator;
mod message;
mod worker;

pub use coordinator::Coordinator;
pub use worker::worker;
