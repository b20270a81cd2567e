//! The Raft kit, which explains a recorded run in terms of Raft's rules and checks it against the formal specification.

use std::sync::atomic::Ordering::Relaxed;

use labrecord::finding::Finding;
use labrecord::model::{Run, Sample};
use labrecord::{Record, Verdict};
use labrun::Kit;
use labrun::kit::{Analysis, Conformance, Protocol, Refusal};
use labtester::Failure;
use raftapi::ServerId;
use timeline::fields::Fields;
use timeline::why::Postmortem;
use timeline::{Diagnosis, Explanation, explain_groups};

/// The kit for tests whose servers run Raft. It adds Raft's state to the recording of a run, and explains failures in
/// terms of Raft's rules.
pub const RAFT: RaftKit = RaftKit;

/// The type of [`RAFT`].
#[derive(Debug)]
pub struct RaftKit;

impl Kit for RaftKit {
    fn analyse(&self, recording: Run, is_same: bool) -> Box<dyn Analysis> {
        let postmortem = Postmortem::of(&recording);
        let (group, explanation) = if !is_same {
            Default::default()
        } else if recording.groups.is_empty() {
            (String::new(), Explanation::of(&recording, &postmortem.findings))
        } else {
            explain_groups(&recording).unwrap_or_default()
        };
        Box::new(Analysed { recording, postmortem, group, explanation, is_checkable: is_same })
    }

    fn analyse_end(&self, recording: Run, is_same: bool) -> Box<dyn Analysis> {
        if !is_same || !recording.groups.is_empty() {
            return Box::new(recording);
        }
        let explanation =
            Explanation { diagnosis: Diagnosis::of_end(&recording), ..Explanation::default() };
        let postmortem = Postmortem::of_quotes(&recording);
        Box::new(Analysed {
            recording,
            postmortem,
            group: String::new(),
            explanation,
            is_checkable: false,
        })
    }

    fn protocol(&self) -> &'static dyn Protocol {
        &timeline::Raft
    }

    /// `view` is optional, so its absence matters only to someone who has a failure to understand, or has asked for
    /// strict checks of it.
    fn shows_on_a_pass(&self, remark: &str) -> bool {
        remark != labtester::Views::MISSING || labworld::view::IS_STRICT.load(Relaxed)
    }

    fn check(&self, recording: &Run) -> Conformance {
        let mut all = Conformance { refusal: None, unchecked: Vec::new() };
        for (group, run) in clusters(recording) {
            let outcome = labspec::check(run);
            all.unchecked.extend(outcome.unchecked.iter().map(ToString::to_string));
            if let Some(refusal) = outcome.refusal.filter(|_| all.refusal.is_none()) {
                let failure = Failure::safety(Refusal::TITLE)
                    .servers([ServerId(refusal.server)])
                    .expected(
                        "every step is an action of raft.tla, the formal specification of Raft",
                    )
                    .observed(format!("{}{refusal}", place(&group)))
                    .hint(
                        "the condition above (see harness/labspec/README.md), and that view() \
                         is accurate",
                    )
                    .always();
                all.refusal = Some(Refusal { at: refusal.at, failure });
            }
        }
        all
    }

    fn summary(&self, message: &str) -> Option<String> {
        let known = Fields::of(message);
        // Other kinds of message may also have a term field, so that field alone does not show that this is a Raft
        // message.
        let only_term = Fields { term: known.term, ..Fields::default() };
        (known != only_term).then(|| known.to_string())
    }
}

/// Returns the name and recording of each group that runs Raft.
fn clusters(recording: &Run) -> Vec<(String, &Run)> {
    if recording.groups.is_empty() {
        return vec![(String::new(), recording)];
    }
    let rafts = recording.groups.iter().filter(|group| group.run.is_raft());
    rafts.map(|group| (group.name.clone(), &group.run)).collect()
}

/// Returns the prefix for a sentence about this group, which is empty for the unnamed group.
fn place(group: &str) -> String {
    if group.is_empty() { String::new() } else { format!("in group {group}: ") }
}

/// Checks a failed run against Raft's formal specification. Returns the step that the specification rejects, if there
/// is one and it is related to the run's failure.
fn refusal_about_failure(run: &Run) -> Option<labspec::Refusal> {
    let verdict = run.verdict.as_ref()?;
    // The specification covers only safety.
    if verdict.kind != Verdict::Safety || verdict.title == Refusal::TITLE {
        return None;
    }
    labspec::check(run).refusal.filter(|refusal| refusal.concerns(&verdict.subject))
}

struct Analysed {
    recording: Run,
    postmortem: Postmortem,
    /// The name of the group that the explanation is about. Empty if the run has only one group.
    group: String,
    explanation: Explanation,
    /// Whether the recording can be checked against the specification. That check needs a recording of the whole failed
    /// run.
    is_checkable: bool,
}

impl Analysis for Analysed {
    fn add_beginning(&mut self, record: &dyn Fn() -> Run) {
        self.explanation.add_beginning(&record());
    }

    fn findings(&self) -> Vec<Finding> {
        self.explanation.findings(&self.recording, &self.group)
    }

    fn draw(self: Box<Self>, samples: Vec<Sample>, record: &mut Record) -> String {
        let Analysed { mut recording, postmortem, explanation, is_checkable, .. } = *self;
        recording.risk = timeline::risk::of(&recording, &postmortem.findings, samples);
        record.lost = recording.risk.as_ref().map(ToString::to_string);
        if is_checkable && explanation.violation.is_none() && recording.groups.is_empty() {
            record.spec = refusal_about_failure(&recording).map(|refusal| refusal.to_string());
        }
        recording.copy_hint(record);
        timeline::page(&recording, &postmortem)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_view_waits_for_a_failure() {
        let mut views = labtester::Views::new(1);
        views.nothing();
        assert!(!RaftKit.shows_on_a_pass(&views.remarks()[0]));
        assert!(RaftKit.shows_on_a_pass("view() contradicts get_state()"));
    }
}
