//! Requirements: rules whose violation costs points only in the tests dedicated to them.
//!
//! If every test enforced every rule, one small bug could cost a student the whole lab. So only two kinds of rules are
//! enforced in all graded tests: safety rules, and rules against bypassing the feature being taught. Every other rule
//! is a [`Requirement`].

use std::sync::Arc;

use parking_lot::Mutex;

use crate::note::{Flaw, Note};
use crate::{Failure, World};

/// A rule that a solution can violate without affecting the rest of the run.
///
/// In a graded test, a violation is only a warning, unless the test calls `enforce` with the requirement. One small
/// bug therefore costs only the points of the tests dedicated to that rule. In an ungraded test, a violation always
/// fails the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Requirement {
    name: &'static str,
    /// A `cargo test` filter that selects a test enforcing this requirement.
    test: &'static str,
}

impl Requirement {
    /// Creates a requirement. `test` is a `cargo test` filter. It must select a test that [enforces](World::enforce)
    /// the requirement.
    #[doc(hidden)]
    pub const fn new(name: &'static str, test: &'static str) -> Requirement {
        Requirement { name, test }
    }
}

/// The requirements that this run enforces. `None` means all of them.
#[derive(Default)]
struct Enforced(Mutex<Option<Vec<Requirement>>>);

#[doc(hidden)]
impl World {
    /// Downgrades every [`Requirement`] to a warning, unless the scenario enforces it. Graded tests use this.
    pub fn tolerate_flaws(&self) {
        self.enforced().0.lock().get_or_insert_default();
    }

    /// Makes a violation of this requirement fail the run.
    pub fn enforce(&self, requirement: Requirement) {
        self.enforced().0.lock().iter_mut().for_each(|enforced| enforced.push(requirement));
    }

    /// Returns `true` if a violation of this requirement fails the run.
    pub fn enforces(&self, requirement: Requirement) -> bool {
        self.enforced().0.lock().as_ref().is_none_or(|enforced| enforced.contains(&requirement))
    }

    /// Handles a violated requirement. Returns `failure` as an error if the run enforces the requirement. Otherwise,
    /// records `failure` as a warning, at most once per run. Calling this method does not affect scheduling.
    #[cold]
    pub fn report_violation(
        &self,
        requirement: Requirement,
        failure: Failure,
    ) -> Result<(), Failure> {
        if self.enforces(requirement) {
            return Err(failure);
        }
        let Failure { title, observed, .. } = failure;
        let is_same =
            |note: &Note| matches!(note, Note::GradedElsewhere(flaw) if flaw.title == title);
        if !self.measures().noted().iter().any(is_same) {
            let details = format!("{observed}. See `cargo test {}`", requirement.test);
            self.measures().note(Note::GradedElsewhere(Flaw { title, details }));
        }
        Ok(())
    }

    fn enforced(&self) -> Arc<Enforced> {
        self.singleton(Arc::default)
    }
}
