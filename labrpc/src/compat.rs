//! Items that are kept only so that code written for earlier releases still compiles.

use std::time::Duration;

use crate::harness::deliver_early;
use crate::{Network, Outgoing};

#[doc(hidden)]
#[deprecated = "use `deliver_early`"]
pub fn hasten(network: &Network, delay_of: impl FnMut(&Outgoing<'_>) -> Option<Duration>) -> u64 {
    deliver_early(network, delay_of)
}
