//! Grades a class: the `grader` schedules builds (`builder`) and tests (`examiner`), all of which run in the sandbox.

mod binary;
pub(crate) mod builder;
pub(crate) mod compiler;
pub(crate) mod examiner;
pub(crate) mod grader;
pub(crate) mod progress;
mod real;
pub(crate) mod reviews;
