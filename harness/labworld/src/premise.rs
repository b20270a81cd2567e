//! Coverage conditions, which keep a test from passing without exercising the behaviour that it is meant to check.

use crate::report::Failure;

/// A coverage condition: something that must happen during a test for a pass to count, such as a
/// read being answered.
///
/// Checks only rule out incorrect behaviour. Without coverage conditions, a solution could pass by doing nothing.
///
/// A test declares its conditions along with its points. When the tester sees that a condition is met, it calls
/// [`World::witness`](crate::World::witness). If a scenario ends with a condition unmet, the scenario is rerun with
/// different random choices. The test fails only if the reruns miss the condition too. Choose conditions that every
/// correct solution meets in most runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Premise {
    what: &'static str,
    hint: &'static str,
}

impl Premise {
    /// Creates a coverage condition. `what` is a present-tense clause, such as
    /// `a follower installs a snapshot`.
    pub const fn that(what: &'static str) -> Premise {
        Premise { what, hint: "" }
    }

    /// Like [`that`](Self::that), but with a hint, which the report prints after the word "check".
    /// Use this if only one kind of bug can leave the condition unmet.
    pub const fn new(what: &'static str, hint: &'static str) -> Premise {
        Premise { what, hint }
    }

    /// Returns the failure to report when no run of a test met this condition. `runs` is the number of runs tried.
    #[doc(hidden)]
    pub fn never_happened(self, runs: u64) -> Failure {
        let what = self.what;
        Failure::liveness(&format!("this never happened: {what}"))
            .expected(format!("{what}; without that, the test would check nothing"))
            .observed(format!("it happened in none of {runs} runs with different random choices"))
            .hint(self.hint)
    }
}
