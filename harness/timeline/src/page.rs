//! Renders a run's timeline page, including the violations that the Raft rules found.

use serde::Serialize;
use serde_json::json;

use crate::compare::Difference;
use crate::messages::{are_understood, exchanges, is_partial};
use crate::model::{Group, Run};
use crate::rules::{Rule, unchecked};
use crate::why::Postmortem;
use crate::{Explanation, explain_groups};

/// The analysis results that the page displays for a run, or for one server group in the run.
#[derive(Serialize)]
struct Analysis {
    #[serde(flatten)]
    postmortem: Postmortem,
    /// The violation that could have caused the failure, as an index into the findings.
    cause: Option<usize>,
    /// `true` if the page opens at `cause` instead of the failure.
    opens_at_cause: bool,
    /// `false` if no rule was checked, because only the end of the run was recorded.
    is_checked: bool,
    /// `false` if the rules about messages were not checked, because their fields are not recognized.
    has_known_messages: bool,
    unchecked: Vec<Rule>,
    /// The analysis of each group in the run; `None` for a group that does not run Raft.
    groups: Vec<Option<Analysis>>,
}

impl Analysis {
    fn of(run: &Run, postmortem: Postmortem) -> Analysis {
        let has_findings = !postmortem.findings.is_empty();
        let explanation = has_findings.then(|| Explanation::of(run, &postmortem.findings));
        let blamed = explain_groups(run);
        // Each group's `Postmortem` lists only violations. The `Postmortem` for the whole run already quotes the
        // groups' other steps.
        let of_group = |Group { name, run }: &Group| {
            let own = blamed.as_ref().filter(|(group, _)| group == name).map(|(_, own)| own);
            run.is_raft().then(|| Analysis::new(run, Postmortem::of_violations(run), own))
        };
        let groups = run.groups.iter().map(of_group).collect();
        Analysis { groups, ..Analysis::new(run, postmortem, explanation.as_ref()) }
    }

    fn new(run: &Run, mut postmortem: Postmortem, explanation: Option<&Explanation>) -> Analysis {
        let cause = explanation.and_then(|explanation| explanation.violation.as_ref());
        if let Some(cause) = cause {
            postmortem.include(cause);
        }
        let earlier = explanation.and_then(|explanation| explanation.earlier.as_ref());
        Analysis {
            cause: postmortem.findings.iter().position(|found| Some(found) == cause),
            // A contradiction between client operations is easier to understand from the operations themselves.
            opens_at_cause: earlier.is_some_and(|found| found.rule != Rule::Clients),
            is_checked: !is_partial(run),
            has_known_messages: are_understood(run, &exchanges(run, run.end)),
            unchecked: unchecked(run),
            groups: Vec::new(),
            postmortem,
        }
    }
}

/// Returns the page for a run and its analysis. If the run has groups, each is analysed separately.
pub fn page(run: &Run, postmortem: &Postmortem) -> String {
    labpage::page_with(run, &Analysis::of(run, postmortem.clone()), None)
}

/// Returns a page that shows two runs side by side, and marks the first event that differs.
pub fn page_beside(run: &Run, other: &Run) -> String {
    let [mut analysis, of_other] =
        [run, other].map(|run| json!(Analysis::of(run, Postmortem::of(run))));
    analysis["comparison"] = json!({ "other": of_other, "first": Difference::between(run, other) });
    labpage::page_with(run, &analysis, Some(other))
}
