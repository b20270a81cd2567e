//! Helpers that are kept so that tests written for earlier releases still compile. Nothing else uses them.

#![allow(dead_code, reason = "for tests that instructors have added")]

use labrpc::{Conditions, DelayRange};

use crate::faults::Losses;

/// Unreliable network conditions. A duplicate request arrives well after the original.
pub(crate) const UNRELIABLE: Conditions =
    Conditions { duplicate_delay: DelayRange::millis(50, 5000), ..labworld::UNRELIABLE };

impl Losses {
    pub(crate) fn have_begun(&self) -> bool {
        self.count() > 0
    }
}
