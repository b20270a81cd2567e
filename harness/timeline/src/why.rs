//! Explains why a run failed, as one chronological list. The list contains the events that the failure report quotes,
//! and any related protocol violations.

pub use labpage::Step;
use serde::Serialize;

use crate::model::{Run, Subject};
use crate::quotes::Raft;
use crate::rules::{Finding, findings};

/// The maximum number of violations that are listed as steps, in addition to the run's first violation.
const FINDINGS: usize = 5;

/// The analysis of a run: its protocol violations, and the steps that led to its failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Postmortem {
    /// Protocol violations, in chronological order.
    pub findings: Vec<Finding>,
    /// What the failure is about, such as a log index or a term. Empty if the run passed.
    pub subject: Subject,
    /// The steps that led to the failure, in chronological order.
    pub steps: Vec<Step>,
}

impl Postmortem {
    /// Analyses a run.
    pub fn of(run: &Run) -> Postmortem {
        let mut postmortem = Postmortem::of_violations(run);
        postmortem.steps.splice(..0, labpage::quoted_steps(run, &Raft));
        Step::sort(&mut postmortem.steps);
        postmortem
    }

    /// Adds the violation that is blamed for the failure to the findings and the steps, unless they have it already.
    pub(crate) fn include(&mut self, blamed: &Finding) {
        if !self.findings.contains(blamed) {
            self.findings.push(blamed.clone());
            self.findings.sort_by_key(|found| found.at);
        }
        let step = step_of(blamed);
        if !self.steps.contains(&step) {
            self.steps.push(step);
            Step::sort(&mut self.steps);
        }
    }

    /// Returns a `Postmortem` whose only steps are the events quoted in the failure report. Does not check any rules.
    pub fn of_quotes(run: &Run) -> Postmortem {
        let subject = run.verdict.as_ref().map_or_default(|verdict| verdict.subject.clone());
        Postmortem { findings: Vec::new(), subject, steps: labpage::quoted_steps(run, &Raft) }
    }

    /// Returns a `Postmortem` whose steps are all violations. It lists the run's first violation, and the last few
    /// violations at the same log index or term as the failure.
    pub(crate) fn of_violations(run: &Run) -> Postmortem {
        let findings = if run.is_raft() { findings(run) } else { Vec::new() };
        let Some(verdict) = &run.verdict else {
            return Postmortem { findings, ..Postmortem::default() };
        };
        let subject = verdict.subject.clone();
        let fits = |found: &&Finding| {
            let index = subject.index.is_some() && subject.index == found.index;
            let term = subject.index.is_none() && subject.term == Some(found.term);
            found.at <= verdict.at && (index || term)
        };
        let last = findings.iter().skip(1).rev().filter(fits).take(FINDINGS);
        let mut steps: Vec<Step> = last.chain(findings.first()).map(step_of).collect();
        steps.reverse();
        Postmortem { findings, subject, steps }
    }
}

fn step_of(found: &Finding) -> Step {
    let (server, event) = (Some(found.server), Some(found.event));
    Step { at: found.at, server, event, text: found.text.clone(), wrong: true, ..Step::default() }
}
