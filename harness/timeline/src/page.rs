//! Renders a run's timeline page, including the violations that the Raft rules found.

use serde::Serialize;
use serde_json::json;

use crate::Explanation;
use crate::compare::Difference;
use crate::model::Run;
use crate::rules::{Finding, Rule, unchecked};
use crate::why::Postmortem;

/// The analysis results that the page displays for a run, or for one server group in the run.
#[derive(Serialize)]
struct Analysis {
    #[serde(flatten)]
    postmortem: Postmortem,
    /// The violation that could have caused the failure. The page opens at this step.
    mistake: Option<Finding>,
    unchecked: Vec<Rule>,
    /// The analysis of each group in the run; `None` for a group that does not run Raft.
    groups: Vec<Option<Analysis>>,
}

impl Analysis {
    fn of(run: &Run, postmortem: Postmortem) -> Analysis {
        // Each group's `Postmortem` lists only violations. The `Postmortem` for the whole run already quotes the
        // groups' other steps.
        let of_group =
            |run: &Run| run.is_raft().then(|| Analysis::of(run, Postmortem::of_violations(run)));
        let groups = run.groups.iter().map(|group| of_group(&group.run)).collect();
        let mistake = if postmortem.findings.is_empty() {
            None
        } else {
            Explanation::of(run, &postmortem.findings).earlier
        };
        // Do not open the page at a `Rule::Clients` violation. That is a contradiction between client operations, which
        // is easier to understand from the operations themselves.
        let mistake = mistake.filter(|found| found.rule != Rule::Clients);
        Analysis { postmortem, mistake, unchecked: unchecked(run), groups }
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
