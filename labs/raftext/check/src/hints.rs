//! Hints for tests. Reports print each one after the word "check".

/// The hint to use when a leader keeps refusing commands after a failed transfer.
pub const TRANSFER_ENDS: &str = "that a leader gives up a transfer after about an election \
    timeout, whatever else it does meanwhile, and then accepts commands again";
