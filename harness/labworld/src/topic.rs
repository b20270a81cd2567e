//! The log topics that the tester uses.

/// The topic for the test's own actions.
pub const TEST: &str = "test";
/// The topic for faults injected into the network and the servers.
pub const FAULT: &str = "fault";
/// The topic for tasks that lose their core for a moment.
pub const STALL: &str = "stall";
/// The topic for commands submitted to servers, and their results.
pub const START: &str = "start";
/// The topic for the delivery or loss of messages.
pub const RPC: &str = "rpc";
/// The topic for client operations and their results.
pub const CLIENT: &str = "client";
