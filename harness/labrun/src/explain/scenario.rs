//! Lists the steps of the directed scenario in which a run went wrong.

use std::time::Duration;

use labrecord::Record;
use labrecord::model::{Span, Track, micros, seconds};

/// Describes the scenario of the report's earlier violation, or else the last one.
pub(super) fn steps(scenarios: &Track, record: &Record, is_shrunk: bool) -> Option<String> {
    let of_violation = record.earlier.as_ref().and_then(|earlier| {
        let at = micros(Duration::from_secs_f64(earlier.virtual_seconds));
        scenarios.spans.iter().rfind(|span| span.from <= at)
    });
    let Span { from, to, label, .. } = of_violation.or(scenarios.spans.last())?;
    let what = if of_violation.is_some() { "the `earlier` step came" } else { "the run failed" };
    let own =
        scenarios.markers.iter().filter(|step| (*from..to.unwrap_or(u64::MAX)).contains(&step.at));
    let steps: Vec<_> = own.map(|step| format!("  {}  {}", seconds(step.at), step.text)).collect();
    let remark = "These steps can also expose a bug in another rule (see \"Directed scenarios\" in the book)";
    let caveat = if is_shrunk {
        ". Shrinking may have removed some of their faults and commands"
    } else {
        ""
    };
    Some(format!("{what} in or after {label}. {remark}{caveat}:\n{}", steps.join("\n")))
}
