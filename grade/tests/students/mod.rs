//! Tests of what students get, do, and hand in.

mod handout;
mod hidden;
mod labs;
mod learner;
mod mistakes;
mod newcomer;
mod scores;
mod submit;
mod supplied;
