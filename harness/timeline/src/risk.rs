//! When a run was lost: [`labpage::risk`], with what Raft's rules can say about each jump.

use std::ops::Range;

pub use labpage::risk::{Jump, Risk, Sample, sample};

use crate::model::{EventKind, FromFindings, Micros, Role, Run, seconds};
use crate::rules::Finding;

impl FromFindings<Finding> for Risk {
    fn from_findings(run: &Run, findings: &[Finding], samples: Vec<Sample>) -> Option<Risk> {
        let mut risk = labpage::risk::of(run, samples)?;
        for jump in &mut risk.jumps {
            let within = jump.from..jump.to + 1;
            if let Some(finding) = findings.iter().find(|finding| within.contains(&finding.at)) {
                jump.what.clone_from(&finding.text);
            } else if labpage::risk::is_narrow(&within)
                && let Some(timeout) = timeout(run, &within)
            {
                jump.what = timeout;
            }
        }
        Some(risk)
    }
}

/// Describes the first election whose timeout was probably chosen in an interval: the candidate started, or
/// received its last request, in it.
fn timeout(run: &Run, within: &Range<Micros>) -> Option<String> {
    let later = run.events.iter().filter(|event| event.at >= within.end);
    let mut campaigns = later.filter(
        |event| matches!(&event.what, EventKind::State(change) if change.role == Some(Role::Candidate)),
    );
    let campaign = campaigns.next()?;
    let server = campaign.server?;
    let requests = run.calls.iter().filter(|call| call.to == server && call.from < run.servers);
    let starts = run
        .events
        .iter()
        .filter(|event| event.server == Some(server) && event.what == EventKind::Started);
    let resets =
        requests.filter_map(|call| call.request.arrived).chain(starts.map(|start| start.at));
    let reset = resets.filter(|at| *at < campaign.at).max()?;
    let when = seconds(campaign.at);
    within
        .contains(&reset)
        .then(|| format!("S{server} picks the timeout after which it asks for votes, at {when}"))
}

#[test]
fn a_risk_can_be_computed_without_findings() {
    assert_eq!(Risk::of(&Run::default(), &[], Vec::new()), None);
}
