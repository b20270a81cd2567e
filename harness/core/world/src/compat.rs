//! Items that are kept only so that code written for earlier releases still compiles.

use labrt::rand::Rng;

use crate::World;
use crate::choices::{Choices, ScenarioFault};

impl World {
    /// Reports a skipped check if `happened` is `false`. `what` describes the event that the check
    /// depends on.
    #[deprecated = "declare a `Premise` with `worth`, and call `witness`"]
    pub fn note_premise(&self, happened: bool, what: &str) {
        if !happened && self.all_faults_applied() {
            self.not_checked(&format!("what happens if {what}: it did not occur"));
        }
    }

    #[doc(hidden)]
    #[deprecated = "use `rng`"]
    pub fn dice(&self, name: &str) -> Rng {
        self.rng(name)
    }
}

impl Choices {
    #[doc(hidden)]
    #[deprecated = "use `scenario_fault`"]
    pub fn story_fault(&self, kind: ScenarioFault, about: impl FnOnce() -> String) -> bool {
        self.scenario_fault(kind, about)
    }
}

#[doc(hidden)]
#[deprecated = "use `ScenarioFault`"]
pub type StoryFault = ScenarioFault;
