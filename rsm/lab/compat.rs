//! Helpers that are kept so that tests written for earlier releases still compile.

#![allow(dead_code, reason = "for tests that instructors have added")]

use kvcheck::Load;

use crate::counters::Counters;
use crate::servers;
use crate::service::{ContendingClients, Service};

impl Counters {
    pub(crate) fn restart_all(&self) {
        servers::restart_all(self);
    }
}

impl Service {
    #[deprecated = "use `contending_clients`"]
    pub(crate) fn racers(&self, load: Load) -> ContendingClients {
        self.contending_clients(load)
    }
}

#[deprecated = "use `ContendingClients`"]
pub(crate) type Racers = ContendingClients;
