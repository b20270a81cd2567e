use raftapi::ServerId;

use crate::Configuration;

/// What a server is told when it starts. In the tests, all servers get the same options, also
/// when they restart.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Options {
    /// Part 6C. If set, no server's clock runs more than this many times as fast as another's, and
    /// a leader should answer reads from a lease (§6.4.1). At least 1. If `None`, nothing is known
    /// about clocks, and a lease is never safe.
    pub max_clock_ratio: Option<f64>,
    /// Part 6D. The configuration before the first entry of the log; one in the log or in a
    /// snapshot takes precedence. It is not joint, and is not delivered to the service. In parts
    /// 6A to 6C, its voters are all peers.
    pub initial: Configuration,
}

impl Options {
    /// Returns the options of a cluster without leases in which the first `voters` servers vote.
    pub fn new(voters: usize) -> Options {
        let initial = Configuration::of_voters((0..voters).map(ServerId));
        Options { max_clock_ratio: None, initial }
    }
}
