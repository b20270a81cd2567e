//! The staff commands. Each has a module with its `Options`, its `run` function and any helpers that only it needs.

pub mod diff;
pub mod doctor;
pub mod handout;
mod line;
pub mod luck;
pub mod merge;
pub mod package;
pub mod run;
pub mod similar;
pub mod term;
