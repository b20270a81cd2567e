//! Items that are kept only so that code written for earlier releases still compiles.

use labrt::rand::Rng;

use crate::choices::{Choices, ScenarioFault};
use crate::{Failure, Requirement, World};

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

    #[doc(hidden)]
    #[deprecated = "use `enforce`"]
    pub fn insist_on(&self, requirement: Requirement) {
        self.enforce(requirement);
    }

    #[doc(hidden)]
    #[deprecated = "use `enforces`"]
    pub fn insists_on(&self, requirement: Requirement) -> bool {
        self.enforces(requirement)
    }

    #[doc(hidden)]
    #[deprecated = "use `report_violation`"]
    pub fn demand(&self, requirement: Requirement, failure: Failure) -> Result<(), Failure> {
        self.report_violation(requirement, failure)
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

#[doc(hidden)]
#[deprecated = "use `Requirement`"]
pub type Demand = Requirement;
