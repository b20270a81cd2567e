use raftapi::ServerId;

use crate::Configuration;

/// A server's startup options. The tests pass the same options to all servers, including on
/// restart.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Options {
    /// Part 6C. A bound on clock drift, at least 1. If set, no server's clock runs more than this
    /// many times as fast as another's, and a leader should use a lease to answer reads (§6.4.1).
    /// If `None`, nothing is known about the clocks, so a lease is never safe.
    pub max_clock_ratio: Option<f64>,
    /// Part 6D. The configuration in effect before the first log entry. A configuration in the log
    /// or in a snapshot takes precedence. The initial configuration is never joint, and is not
    /// delivered to the service. In parts 6A to 6C, every peer is a voter.
    pub initial: Configuration,
}

impl Options {
    /// Returns options with leases disabled and the first `voters` servers as the initial voters.
    pub fn new(voters: usize) -> Options {
        let initial = Configuration::of_voters((0..voters).map(ServerId));
        Options { max_clock_ratio: None, initial }
    }
}
