//! One module for each command, with its `Options`, its `run`, and the parts that only it needs.

pub mod book;
pub mod debug;
pub mod diff;
pub mod doctor;
pub mod handout;
pub mod learn;
pub mod lint;
pub mod luck;
pub mod merge;
pub mod points;
pub mod run;
pub mod scan;
pub mod similar;
pub mod submit;
pub mod sweep;
pub mod switch;
pub mod term;
