//! Protocol-specific extensions to failure reports.
//!
//! A [`Kit`] is optional: without one, a failing run is still shrunk and still gets a timeline. To use a kit,
//! pass it to [`Test::kit`](crate::Test::kit).

use std::fmt::Debug;

#[doc(hidden)]
pub use labpage::happened::Protocol;
use labpage::risk;
use labrecord::Record;
pub use labrecord::finding::{Finding, Source};
use labrecord::model::{Run, Sample};
use labrt::time::Duration;
use labworld::Failure;

/// Hooks that add protocol-specific analysis to reports and logs.
///
/// The runner itself knows nothing about the protocol under test. A kit can diagnose a recorded run, check it against a
/// formal specification, and summarize messages for the log. Every method has a default that adds nothing, so implement
/// only the ones you need.
#[expect(unused_variables, reason = "the names are documentation")]
pub trait Kit: Debug + Sync {
    /// Analyses a recorded run.
    ///
    /// A recording is made by running the seed again. If `is_same` is `false`, that rerun diverged from the original
    /// run. The recording can then still be drawn as a timeline, but must not be used to explain the failure.
    fn analyse(&self, recording: Run, is_same: bool) -> Box<dyn Analysis> {
        Box::new(recording)
    }

    /// Analyses a partial recording, which contains only the run's faults and its final steps.
    #[doc(hidden)]
    fn analyse_end(&self, recording: Run, is_same: bool) -> Box<dyn Analysis> {
        Box::new(recording)
    }

    /// Returns the protocol-specific knowledge needed for the `happened` section of a report.
    #[doc(hidden)]
    fn protocol(&self) -> &'static dyn Protocol {
        &()
    }

    /// Returns `true` if this remark is printed even if its run passes. A failure report includes every remark.
    #[doc(hidden)]
    fn shows_on_a_pass(&self, _remark: &str) -> bool {
        true
    }

    /// Checks a run against the protocol's formal specification, for `LAB_SPEC`.
    fn check(&self, recording: &Run) -> Conformance {
        Conformance { refusal: None, unchecked: vec!["this run: its protocol has none".to_owned()] }
    }

    /// Returns the message fields to show in the log, or `None` if the kit does not recognize the message.
    fn summary(&self, message: &str) -> Option<String> {
        None
    }
}

impl Kit for () {}

/// A kit's analysis of one recorded run, returned by [`Kit::analyse`].
pub trait Analysis {
    /// Extends this analysis by looking for the failure's cause at the start of the run. A partial recording omits the
    /// start, so the `record` callback provides a recording of that part.
    #[doc(hidden)]
    fn add_beginning(&mut self, _record: &dyn Fn() -> Run) {}

    /// Returns what this analysis has learned about the failure.
    ///
    /// The runner ranks these findings together with its own, and derives the report's hint and `earlier` line from
    /// them. [`Finding::shown`] creates a finding from a broken rule and its evidence.
    fn findings(&self) -> Vec<Finding> {
        Vec::new()
    }

    /// Renders the run's timeline page, and sets [`Record::lost`] to a description of when the failure became likely.
    ///
    /// Each sample comes from reruns that follow the original run up to some time, and then make different random
    /// choices. The sample says how many of those reruns had the same failure.
    fn draw(self: Box<Self>, samples: Vec<Sample>, record: &mut Record) -> String;
}

impl Analysis for Run {
    fn draw(mut self: Box<Self>, samples: Vec<Sample>, record: &mut Record) -> String {
        self.risk = risk::of(&self, samples);
        record.lost = self.risk.as_ref().map(ToString::to_string);
        self.copy_hint(record);
        labpage::page(&self)
    }
}

/// The result of checking a run against a formal specification.
#[derive(Debug, Clone)]
pub struct Conformance {
    /// The first step that violates the specification, if any.
    pub refusal: Option<Refusal>,
    /// The things that could not be checked. Each item completes the sentence "the specification did not check ...".
    pub unchecked: Vec<String>,
}

/// A step that violates a formal specification.
#[derive(Debug, Clone)]
pub struct Refusal {
    /// The virtual time of the step.
    pub at: Duration,
    /// The failure to report, titled [`Refusal::TITLE`].
    pub failure: Failure,
}

impl Refusal {
    /// The failure title for all specification violations.
    pub const TITLE: &str = "the specification permits no such step";
}
