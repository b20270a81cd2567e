//! Items that are kept only for the code and recorded runs of earlier releases.

use labrecord::finding::{Finding, Source, choose};

pub use crate::fields as words;
pub use crate::fields::Fields as Words;
use crate::model::{FailureReport, Run};
use crate::{Diagnosis, Explanation};

#[doc(hidden)]
#[deprecated = "use `Postmortem`"]
pub type Story = crate::why::Postmortem;

/// The title that earlier releases gave to the failure `titles::ENTRY_NOT_ON_DISKS`.
pub(crate) const ENTRY_NOT_ON_DISKS: &str = "an applied entry is not on the disks of a majority";

impl Explanation {
    /// Appends this explanation's hint and the supporting evidence to `report.hint`. Does nothing if there is no hint.
    pub fn add_to(&self, report: &mut FailureReport) {
        let mut findings = self.findings(&Run::default(), "");
        findings.push(Finding::new(Source::Place, &report.hint));
        report.hint = choose(&findings).hint(None);
    }
}

impl Diagnosis {
    /// Appends this diagnosis to a report's `observed` and `hint` texts, as one more line in each.
    pub fn add_to(&self, observed: &mut String, hint: &mut String) {
        for (text, line) in [(observed, &self.seen), (hint, &format!("check {}", self.hint.text))] {
            text.extend([if text.is_empty() { "" } else { "\n" }, line]);
        }
    }
}
