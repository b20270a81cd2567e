//! Tests the student workflow, from receiving the handout to submitting the work.

mod handout;
mod hidden;
mod honesty;
mod labs;
mod learner;
mod mistakes;
mod newcomer;
mod scores;
mod submit;
mod supplied;
