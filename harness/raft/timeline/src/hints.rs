//! The hints that the tester gives as well, so that a report does not say one thing twice. Each follows "check".

use crate::cause::Cause;

/// For a server that campaigns although it has a leader.
pub const HEEDS_LEADER: &str = Cause::HeedsLeader.hint();

/// For a new leader that is silent.
pub const FIRST_HEARTBEAT: &str = Cause::FirstHeartbeat.hint();
