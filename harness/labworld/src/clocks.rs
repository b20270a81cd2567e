//! Turns a change of a clock's rate into a named fault, so that shrinking can omit it and reports can show it.

use std::collections::BTreeSet;
use std::sync::Arc;

use labrt::node;
use parking_lot::Mutex;

use crate::choices::Verb;
use crate::{World, topic};

impl World {
    /// For the rest of the run, a clock keeps its reading and its rate across a restart, and its drift counts as a fault.
    #[doc(hidden)]
    pub fn keep_clocks(&self) {
        let choices = Arc::clone(self.choices());
        let drifting = Mutex::new(BTreeSet::new());
        node::keep_clocks(move |name, rate| {
            let what = || format!("the clock of {name} runs at {rate} times the true rate");
            if (rate - 1.0).abs() < f64::EPSILON {
                if drifting.lock().remove(name) {
                    tracing::info!(target: topic::FAULT, "the clock of {name} stops drifting");
                }
                return true;
            }
            let happens = choices.fault(Verb::Drift, what);
            if happens {
                drifting.lock().insert(name.to_owned());
                tracing::info!(target: topic::FAULT, "{}", what());
            }
            happens
        });
    }
}
