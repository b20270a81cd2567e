//! Finds the moments at which a failure became likely.
//!
//! [`labpage::risk`] finds the jumps in the probability of failure. This module labels each jump with the Raft
//! violation that occurred during it, if there is one.

pub use labpage::risk::{Jump, Risk, Sample, sample};

use crate::model::Run;
use crate::rules::Finding;

/// Finds the jumps in `samples`, and labels them with the `findings`.
pub fn of(run: &Run, findings: &[Finding], samples: Vec<Sample>) -> Option<Risk> {
    let mut risk = labpage::risk::of(run, samples)?;
    for jump in &mut risk.jumps {
        let within = jump.from..jump.to + 1;
        if let Some(finding) = findings.iter().find(|finding| within.contains(&finding.at)) {
            jump.what.clone_from(&finding.text);
        }
    }
    Some(risk)
}
