//! Random faults and disk probes, shared by the graded generated runs and the ungraded stress tests.
//!
//! The names of the random streams start with `torture/`. Renaming a stream would change what every seed does.

pub(crate) mod durability;
pub(crate) mod effects;
pub(crate) mod environment;
pub(crate) mod injector;
