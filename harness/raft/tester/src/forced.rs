//! The choices of systematic exploration and of hunts, and the points at which a cluster offers them.

pub use labworld::forced::{Choice, Forced, ForcedChoice, LATE};
use raftapi::EntryId;

/// An event in a run at which a choice is offered.
pub type Trigger = labworld::forced::Trigger<EntryId>;

/// A point of a run at which a choice is offered.
pub type Point = labworld::forced::Point<EntryId>;
