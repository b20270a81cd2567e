//! The results of all analyses of a failure, and the one function that ranks them.
//!
//! An analysis never edits a report. It returns [`Finding`]s, from which `choose` derives the report's hint, its
//! `earlier` line and the debugger's stop.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::report::Verdict;
use crate::run_record::RunRecord;
use crate::shrunk::EarlierViolation;
use crate::stop::Stop;
use crate::time::Micros;
use crate::words::is_client;

/// The kind of evidence behind a finding. Hints are printed in this order, and from `Lock` on, it is also their rank.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Source {
    /// The source scan found code that bypasses the simulation.
    Scan,
    /// The check that failed. It saw only the symptom.
    #[default]
    Check,
    /// Source lines, such as those of a panic and its callers.
    Place,
    /// A task waited while it held a lock that another task needed.
    Lock,
    /// A server broke a rule of the protocol.
    Violation,
    /// A service or its clerk contradicts itself.
    Contradiction,
    /// Messages repeat without making progress.
    Pattern,
    /// A step of the failed operation is missing or out of order.
    Progress,
    /// A background task has exited, perhaps by design.
    Exit,
}

/// Something that an analysis has learned about a failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The kind of evidence, which decides the finding's rank.
    pub source: Source,
    /// Where to look for the bug. Empty if the evidence does not tell.
    pub hint: String,
    /// What the run shows, as a sentence without a final full stop. Empty if the report shows that elsewhere.
    pub evidence: String,
    /// When the step in `evidence` happened, if it is a single step before the failure.
    pub at: Option<Micros>,
    /// Where to stop in a debugger to see that step.
    pub stop: Option<Stop>,
    /// `true` if the finding is direct evidence of a bug. Otherwise it may be a side effect, and replaces nothing.
    pub is_conclusive: bool,
    /// `true` if the finding blames a server for not acting.
    pub is_omission: bool,
}

impl Finding {
    /// Creates a finding that consists of a hint.
    pub fn new(source: Source, hint: impl Into<String>) -> Finding {
        Finding { source, hint: hint.into(), ..Finding::default() }
    }

    /// Creates a conclusive finding. `rule` is phrased to follow the word "check", and may be empty.
    pub fn shown(source: Source, rule: &str, evidence: String) -> Finding {
        let hint = if rule.is_empty() { String::new() } else { format!("check {rule}") };
        Finding { evidence, is_conclusive: true, ..Finding::new(source, hint) }
    }

    /// Names the step that the finding is about.
    #[must_use]
    pub fn on(self, node: String, at: Micros) -> Finding {
        Finding { at: Some(at), stop: Some(Stop { node, at }), ..self }
    }
}

/// The findings that a report shows.
#[doc(hidden)]
#[derive(Debug)]
pub struct Choice<'a> {
    hints: Vec<&'a Finding>,
    /// The finding whose hint was inferred from the run.
    pub cause: Option<&'a Finding>,
    /// The finding for the `earlier` line.
    pub earlier: Option<&'a Finding>,
    /// The stop that was inferred from the run.
    suspect: Option<&'a Stop>,
    stop: Option<&'a Stop>,
}

/// Ranks the findings about one failure. Of two findings from the same source, the first is preferred.
#[doc(hidden)]
pub fn choose(findings: &[Finding]) -> Choice<'_> {
    use Source::{Check, Contradiction, Exit, Lock, Pattern, Progress, Violation};
    // A server has a good reason not to act if its task has exited, or if its service is at fault.
    let is_excused = findings
        .iter()
        .any(|found| matches!(found.source, Contradiction | Exit) && found.is_conclusive);
    let mut ranked: Vec<_> =
        findings.iter().filter(|found| !(is_excused && found.is_omission)).collect();
    // A held lock can make a server silent, but cannot make it send a wrong message.
    let is_wrong =
        |found: &Finding| matches!(found.source, Violation | Pattern) && !found.is_omission;
    ranked.retain(|found| found.source != Lock || !findings.iter().any(is_wrong));
    // A check gives a hint only if it knows the cause, so a likely step adds nothing.
    let is_known = findings.iter().any(|found| found.source == Check && !found.hint.is_empty());
    ranked.retain(|found| found.source != Progress || found.is_conclusive || !is_known);
    ranked.sort_by_key(|found| found.source);
    let (given, inferred) = ranked.split_at(ranked.partition_point(|found| found.source < Lock));

    let cause = inferred.iter().copied().find(|found| !found.hint.is_empty());
    let is_replaced = |found: &Finding| {
        cause.is_some_and(|cause| {
            cause.hint == found.hint || cause.is_conclusive && found.source == Check
        })
    };
    let kept = given.iter().copied().filter(|found| !found.hint.is_empty() && !is_replaced(found));

    // An exit can explain why a server did nothing, but not why it did something wrong.
    let earlier = inferred.iter().copied().find(|found| {
        found.at.is_some() && (found.source != Exit || cause.is_none_or(|cause| cause.is_omission))
    });
    // The task may have ended by design, so the debugger goes there only if there is no hint to follow.
    let step = earlier.filter(|found| found.source != Exit || cause.is_none());
    let suspect = step.into_iter().chain(cause).find_map(|found| found.stop.as_ref());
    let stop = suspect.or_else(|| given.iter().find_map(|found| found.stop.as_ref()));
    Choice { hints: kept.chain(cause).collect(), cause, earlier, suspect, stop }
}

impl Choice<'_> {
    /// Returns the hints, one per line, each with its evidence. The evidence of `shown` is left out.
    pub fn hint(&self, shown: Option<&Finding>) -> String {
        self.hints(shown).map(|(_, text)| text).collect::<Vec<_>>().join("\n")
    }

    /// Like [`hint`](Self::hint), but returns each hint separately.
    pub(crate) fn hints(&self, shown: Option<&Finding>) -> impl Iterator<Item = (Source, String)> {
        self.hints.iter().map(move |&found| {
            if found.evidence.is_empty() || Some(found) == shown {
                return (found.source, found.hint.clone());
            }
            let joint = if found.hint.ends_with('?') { " The" } else { "; the" };
            (found.source, format!("{}{joint} run shows: {}", found.hint, found.evidence))
        })
    }
}

impl RunRecord {
    /// Returns the server that the findings blame, with the time of its step. If they blame nobody, returns `named`.
    #[doc(hidden)]
    pub fn blamed_server(&self, named: Option<Stop>) -> Option<Stop> {
        let Choice { earlier, suspect, .. } = choose(&self.details.findings);
        let stop = suspect.cloned().or(named).filter(|stop| !is_client(&stop.node))?;
        // The stop of a panic is the panic itself, and a task may have exited by design.
        let step = earlier.filter(|it| it.source != Source::Exit && self.verdict != Verdict::Panic);
        Some(Stop { at: step.and_then(|found| found.at).unwrap_or(stop.at), ..stop })
    }

    /// Adds findings about the failure, and updates the hint, the earlier violation and the debugger's stop.
    #[doc(hidden)]
    pub fn conclude(&mut self, new: impl IntoIterator<Item = Finding>) {
        let RunRecord { base, details, stop, .. } = self;
        let Some(report) = &mut base.report else { return };
        // Start again if the report has been replaced, as it is after shrinking or an abort.
        if details.findings.is_empty() || report.hint != choose(&details.findings).hint(None) {
            let is_place = matches!(base.verdict, Verdict::Panic | Verdict::Deadlock);
            let source = if is_place { Source::Place } else { Source::Check };
            details.findings = vec![Finding::new(source, &report.hint)];
        }
        for mut found in new {
            // A hint need not quote what is right above it.
            if found.at.is_none() && report.observed.contains(&found.evidence) {
                found.evidence.clear();
            }
            details.findings.push(found);
        }

        let choice = choose(&details.findings);
        report.hint = choice.hint(None);
        base.warnings.retain(|text| choice.hints.iter().all(|found| found.evidence != *text));
        base.earlier = choice.earlier.and_then(|found| {
            let virtual_seconds = Duration::from_micros(found.at?).as_secs_f64();
            Some(EarlierViolation { virtual_seconds, text: found.evidence.clone() })
        });
        *stop = choice.stop.cloned();
    }
}

#[cfg(test)]
mod tests {
    use super::Source::*;
    use super::*;

    fn fact(source: Source, rule: &str) -> Finding {
        Finding::shown(source, rule, String::new()).on(format!("{source:?}"), 0)
    }

    #[test]
    fn the_choice_does_not_depend_on_the_order_of_the_analyses() {
        let guess = |source, rule| Finding { is_conclusive: false, ..fact(source, rule) };
        let late = || Finding { is_omission: true, ..fact(Violation, "timers") };
        for (mut findings, hint, stop) in [
            ([fact(Check, "a"), fact(Violation, "votes")], "check votes", "Violation"),
            ([fact(Place, "a"), fact(Violation, "votes")], "check a\ncheck votes", "Violation"),
            ([fact(Check, "a"), guess(Pattern, "b")], "check a\ncheck b", "Pattern"),
            ([fact(Check, "a"), guess(Pattern, "a")], "check a", "Pattern"),
            ([fact(Contradiction, "clerk"), fact(Violation, "votes")], "check votes", "Violation"),
            ([fact(Contradiction, "clerk"), late()], "check clerk", "Contradiction"),
            ([fact(Lock, "locks"), late()], "check locks", "Lock"),
            ([fact(Lock, "locks"), fact(Violation, "votes")], "check votes", "Violation"),
            ([fact(Check, "a"), guess(Progress, "b")], "check a", "Check"),
            ([fact(Exit, ""), late()], "", "Exit"),
            ([guess(Exit, ""), late()], "check timers", "Violation"),
            ([fact(Lock, "locks"), fact(Scan, "std")], "check std\ncheck locks", "Lock"),
        ] {
            for _ in 0..2 {
                let choice = choose(&findings);
                assert_eq!((&*choice.hint(None), &*choice.stop.unwrap().node), (hint, stop));
                findings.reverse();
            }
        }
    }
}
