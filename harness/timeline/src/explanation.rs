//! Decides what a report says about the cause of a failure.
//!
//! A run can contain violations that have nothing to do with its failure: a late heartbeat does not make two servers
//! apply different commands, and an unsaved vote does no harm without a crash. Each violation is therefore compared
//! with the kind of failure, and the report names the first one that could have caused it.

use labpage::happened;
use labrecord::finding::{Finding as Reported, Source, choose};
use labrecord::{Stop, Verdict};

use crate::cause::Cause;
use crate::diagnosis::waiting_since;
use crate::messages::is_partial;
use crate::model::{EventKind, FailureReport, Group, Micros, Operation, Resource, Run};
use crate::rules::{Act, Finding, Rule, findings};
use crate::symptom::Symptom;
use crate::{Diagnosis, Raft};

/// The interval within which two events count as the same step. A violation this close to the failure is the step that
/// the tester detected, not an earlier cause.
const SAME_STEP: Micros = 3_000;

/// How long a violation or a held lock is assumed to keep affecting the run.
const LASTS: Micros = 2_500_000;

/// The cause of a failure, as far as the run shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The first violation that could have caused the failure.
    pub violation: Option<Finding>,
    /// The violation that the report shows as a step leading up to the failure. This is a copy of `violation`, or
    /// `None` if that violation is itself the step at which the test failed.
    pub earlier: Option<Finding>,
    /// The reason that the run made no progress, if one was found.
    pub diagnosis: Option<Diagnosis>,
    /// A description of the lock that kept a server from working, if that could explain the failure.
    pub lock: Option<String>,
}

impl Explanation {
    /// Explains a run's failure, given the rule violations that were found in its recording.
    pub fn of(run: &Run, findings: &[Finding]) -> Explanation {
        let Some(verdict) = &run.verdict else { return Explanation::default() };
        let diagnosis = Diagnosis::of(run);
        let failure = Failure { run, verdict, diagnosis: diagnosis.as_ref() };

        let is_cause = |found: &&Finding| {
            found.at <= verdict.at && !is_consequence(found) && failure.can_follow(found)
        };
        let causes: Vec<&Finding> = findings.iter().filter(is_cause).collect();
        let cause = failure.closest(&causes);
        let lock = failure.blocking_lock();

        // The report already shows the failing step, so do not repeat it as an earlier one.
        let is_failure = |found: &&Finding| {
            (found.rule, found.act) == (Rule::InOrder, Act::Apply)
                && found.at + SAME_STEP > verdict.at
        };
        let earlier = cause.filter(|found| !is_failure(found)).cloned();
        let mut all = Explanation { violation: cause.cloned(), earlier, diagnosis, lock };
        if all.cause() != Some(Cause::Locks) {
            all.lock = None;
        }
        all
    }

    /// Finds the first violation that could have caused the failure, and stores the violation in this explanation.
    /// `beginning` is the recording to search. It ends before the failure.
    pub fn add_beginning(&mut self, beginning: &Run) {
        let mut lasting = findings(beginning);
        // Ignore timing violations. Also ignore violations in the recording's last steps, because the recording ends
        // before their effects appear.
        lasting
            .retain(|found| !found.rule.is_about_timing() && found.at + SAME_STEP < beginning.end);
        let early = Explanation::of(beginning, &lasting);
        self.violation = early.violation;
        self.earlier = early.earlier;
    }

    /// Returns the cause whose hint the report would show.
    fn cause(&self) -> Option<Cause> {
        match choose(&self.findings(&Run::default(), "")).cause?.source {
            Source::Lock => Some(Cause::Locks),
            Source::Violation => self.earlier.as_ref()?.cause,
            _ => self.diagnosis.as_ref().map(|found| found.hint.cause),
        }
    }

    /// Converts this explanation into findings for the report. `group` names the group of `run` that it is about, and
    /// is empty if there is only one.
    pub fn findings(&self, run: &Run, group: &str) -> Vec<Reported> {
        // Only the tester's checks know the rules of Raft's extensions, and what was found here may be just a result
        // of breaking one of those.
        let is_conclusive = run.extensions.is_empty();
        let shown =
            |source, rule, text| Reported { is_conclusive, ..Reported::shown(source, rule, text) };
        let lock = self.lock.clone().map(|lock| shown(Source::Lock, Cause::Locks.hint(), lock));
        let violation = self.earlier.as_ref().map(|found| {
            let (node, text) = match group {
                "" => {
                    (run.peers.get(found.server).cloned().unwrap_or_default(), found.text.clone())
                }
                _ => (
                    format!("{group}.S{}", found.server),
                    format!("in group {group}: {}", found.text),
                ),
            };
            let is_omission = found.rule.is_about_timing() || found.act == Act::Answer;
            let rule = found.cause.map_or("", Cause::hint);
            Reported { is_omission, ..shown(Source::Violation, rule, text).on(node, found.at) }
        });
        let pattern = self.diagnosis.as_ref().map(|Diagnosis { seen, hint }| Reported {
            is_conclusive: false,
            is_omission: hint.cause.is_about_timing(),
            stop: hint.server.zip(run.verdict.as_ref()).map(|(server, verdict)| Stop {
                node: format!("{group}.{server}").trim_prefix('.').to_owned(),
                at: verdict.at,
            }),
            ..shown(Source::Pattern, hint.text(), seen.clone())
        });
        [lock, violation, pattern].into_iter().flatten().collect()
    }
}

/// Returns what every analysis finds about the failure of a single Raft cluster, for `choose` to rank.
pub fn all_findings(run: &Run) -> Vec<Reported> {
    let violations = if is_partial(run) { Vec::new() } else { findings(run) };
    let mut all = happened::findings(run);
    all.extend(happened::progress(run, &Raft).and_then(|progress| progress.finding));
    all.extend(Explanation::of(run, &violations).findings(run, ""));
    all
}

/// Checks Raft's rules in each group of servers, so that the service is not blamed for a bug in Raft. Finds the first
/// group that can explain the failure, and returns the group's name and the explanation.
pub fn explain_groups(recording: &Run) -> Option<(String, Explanation)> {
    let mut groups: Vec<_> = recording.groups.iter().filter(|group| group.run.is_raft()).collect();
    // Start with the group that broke a rule, which is the one whose recording has a verdict.
    groups.sort_by_key(|group| group.run.verdict.is_none());
    groups.into_iter().find_map(|Group { name, run }| {
        let is_blamed = run.verdict.is_some();
        // Keep only the client operations that this group answered. If it refused an operation and another group then
        // answered, the result says nothing about this group.
        let mut operations = recording.operations.clone();
        operations.retain(|op| op.mark.is_some() && answering_group(recording, op) == Some(name));
        let run = Run { verdict: Some(recording.verdict.clone()?), operations, ..run.clone() };
        let mut findings = findings(&run);
        // Drop the findings that say two clients use the same id. The check behind them does not work on a single
        // group, because a client id moves between groups along with its shard.
        findings.retain(|found| (found.rule, found.act) != (Rule::Clients, Act::Request));
        let mut explanation = Explanation::of(&run, &findings);
        // The test may have stopped a group or left it idle on purpose. So if the failure is not attributed to this
        // group, ignore any lack of progress. Report the group only if it violated some other rule.
        if !is_blamed {
            let is_late = |rule| matches!(rule, Rule::Elections | Rule::Speech | Rule::Progress);
            explanation.earlier.as_ref().filter(|found| !is_late(found.rule))?;
            explanation.diagnosis = None;
        }
        Some((name.clone(), explanation))
    })
}

/// Returns the name of the group that sent the last reply to an operation.
fn answering_group<'a>(recording: &'a Run, operation: &Operation) -> Option<&'a String> {
    let last_reply = |run: &Run| {
        let own = run.calls.iter().filter(|call| run.peers[call.from] == operation.client);
        own.filter_map(|call| call.reply.as_ref()?.arrived)
            .filter(|at| Some(*at) <= operation.to)
            .max()
    };
    recording.groups.iter().max_by_key(|group| last_reply(&group.run)).map(|group| &group.name)
}

/// Returns `true` if the violation concerns who may vote or become leader.
fn is_about_votes(found: &Finding) -> bool {
    match found.rule {
        Rule::OneVote | Rule::Majority | Rule::ElectionSafety => true,
        Rule::Persistence => found.index.is_none(),
        _ => false,
    }
}

/// Returns `true` if the violation is a symptom that the tester itself reports, such as two leaders in one term. Such a
/// symptom is always the result of another bug.
fn is_consequence(found: &Finding) -> bool {
    matches!(
        (found.rule, found.act),
        (Rule::ElectionSafety, Act::Elected) | (Rule::StateMachineSafety, Act::Apply)
    )
}

struct Failure<'a> {
    run: &'a Run,
    verdict: &'a FailureReport,
    diagnosis: Option<&'a Diagnosis>,
}

impl Failure<'_> {
    /// Returns `true` if the failure can be a consequence of this violation.
    fn can_follow(&self, found: &Finding) -> bool {
        if found.rule == Rule::Persistence && found.act == Act::Save && !self.has_crashed(found) {
            return false;
        }
        let subject = &self.verdict.subject;
        match self.verdict.kind {
            Verdict::Safety if subject.term.is_some() && subject.index.is_none() => {
                is_about_votes(found)
                    || matches!(found.rule, Rule::NewerTerm | Rule::OldLeader)
                    || found.act == Act::Term
            }
            Verdict::Safety | Verdict::Panic => !found.rule.is_about_timing(),

            Verdict::Liveness | Verdict::Budget => self.can_delay(found),
            _ => false,
        }
    }

    /// Returns `true` if a crash could have lost a server's unsaved state. `found` is the violation in which the server
    /// failed to save that state.
    fn has_crashed(&self, found: &Finding) -> bool {
        let FailureReport { kind, at, .. } = self.verdict;
        // The tester detects a `NotSaved` failure by inspecting a copy of the disk, so no crash is needed.
        if Symptom::of(self.verdict) == Symptom::NotSaved {
            return true;
        }
        // Normally, only a crash after the violation can lose the state. But a missing save may be detected only after
        // the restart, and the crash then precedes the violation. So if a safety failure follows shortly after the
        // violation, consider earlier crashes too.
        let since = if *kind == Verdict::Safety && found.at + LASTS > *at { 0 } else { found.at };
        let mut own = self.run.events.iter().filter(|event| event.server == Some(found.server));
        own.any(|event| {
            let restarts = event.what == EventKind::Started && event.at == found.at;
            (event.what == EventKind::Crashed && (since..=*at).contains(&event.at)) || restarts
        })
    }

    /// Returns `true` if this violation could have made the run slow or expensive.
    fn can_delay(&self, found: &Finding) -> bool {
        let verdict = self.verdict;
        // For a budget failure, a violation at any time counts, because costs add up over the whole run.
        let is_recent = verdict.kind == Verdict::Budget
            || Symptom::of(verdict) == Symptom::TimeLimit
            || found.at + LASTS >= waiting_since(self.run, verdict.at);
        match found.rule {
            Rule::Elections | Rule::Speech => {
                // These are timing violations. Ignore them if the diagnosis blames something other than timing. They
                // are then just a side effect: the diagnosed problem stalled the run long enough for them to occur.
                let fits =
                    self.diagnosis.is_none_or(|diagnosis| diagnosis.hint.cause.is_about_timing());
                is_recent
                    && fits
                    && matches!(verdict.subject.resource, None | Some(Resource::Terms))
            }
            Rule::NewerTerm | Rule::OldLeader => is_recent,
            _ if verdict.kind == Verdict::Budget => false,
            // Only one voting bug prevents elections: keeping an old vote when entering a new term.
            _ if is_about_votes(found) => found.act == Act::Term,
            Rule::OwnTerm | Rule::OnlyForward => false,
            // A diagnosis means that Raft is making no progress. The clients are then waiting for Raft, so a mishandled
            // client operation is not the cause.
            Rule::Clients => self.diagnosis.is_none(),
            _ => true,
        }
    }

    /// Picks the violation to report from `causes`. This is the first one, unless a later violation of the same kind is
    /// a better match for the failure's index or term.
    fn closest<'f>(&self, causes: &[&'f Finding]) -> Option<&'f Finding> {
        let first = *causes.first()?;
        let subject = &self.verdict.subject;
        let mut same_kind = causes
            .iter()
            .copied()
            .filter(|found| (found.rule, found.act) == (first.rule, first.act));
        let closest = match subject.index {
            // If a violation affects several entries, it records only the index of the last entry. So among the
            // violations whose index is at least the failure's index, take the one with the lowest index.
            Some(_) => same_kind
                .filter(|found| found.index >= subject.index)
                .min_by_key(|found| found.index),
            None => same_kind.find(|found| Some(found.term) == subject.term),
        };
        Some(closest.unwrap_or(first))
    }

    /// Returns a description of the lock that blocked a task, if that lock could explain the failure.
    fn blocking_lock(&self) -> Option<String> {
        let lock = self.run.blocking_lock.as_ref()?;
        let is_slow = match self.verdict.kind {
            Verdict::Liveness | Verdict::Deadlock => true,
            Verdict::Budget => self.verdict.subject.resource == Some(Resource::Time),
            _ => false,
        };
        let is_recent = lock.until + LASTS >= waiting_since(self.run, self.verdict.at);
        (is_slow && is_recent).then(|| lock.text.clone())
    }
}
