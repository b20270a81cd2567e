//! Reports servers that campaign too soon, and leaders that stay silent for too long.
//!
//! Timers cannot be observed, so these findings state only when messages were sent and received.

use std::collections::BTreeMap;
use std::time::Duration;

use labrecord::Verdict;
use raftapi::{ServerId, Term};

use super::history::Contact;
use super::{Act, Context, Finding, Moment, Rule, campaigns_too_soon};
use crate::cause::Cause;
use crate::fields::Method;
use crate::messages::{Message, Way, reachable_since};
use crate::model::{EventKind, Micros, Run, seconds};
use crate::stored::{ClockJump, StoppedTask};

/// The time that a server may take between deciding to start an election and sending its first vote request.
const DECIDED: Duration = Duration::from_millis(1);

/// The longest time for which a leader may send nothing to a follower.
const SILENCE: Micros = 500_000;

/// A server's timing violations are excused if they are within this time of a pause or a clock jump on that server.
const AFTER_PAUSE: Micros = 4_000_000;

/// The requests that one server has sent since it started.
#[derive(Default)]
pub(super) struct Timing {
    started: Micros,
    last_requests: BTreeMap<ServerId, Request>,
}

/// A request from a leader to a follower.
struct Request {
    sent: Moment,
    term: Term,
    answered: Option<Micros>,
}

impl Timing {
    pub(super) fn since(started: Micros) -> Timing {
        Timing { started, ..Timing::default() }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        // Raft does not say how fast a server must be, so check timing only if the run failed a liveness or budget
        // check.
        let verdict = context.run.verdict.as_ref().map(|verdict| verdict.kind);
        let is_slow = matches!(verdict, Some(Verdict::Liveness | Verdict::Budget));
        // Service tests pause servers without recording the pause, so timing cannot be checked there.
        if !is_slow || !context.past.is_understood || context.past.has_service {
            return;
        }
        let (Way::RequestLeaves, Some(term)) = (message.way, message.request.term()) else {
            return;
        };
        if message.method == Method::Vote && !context.history().campaigns.contains(&term) {
            self.check_campaign_is_due(context, term);
        } else if message.method.is_of_leader() {
            let request = Request { sent: context.now(), term, answered: message.answered };
            let last = self.last_requests.insert(message.other, request);
            if let Some(last) =
                last.filter(|last| last.term == term && last.sent.at + SILENCE < context.at)
            {
                check_silence(context, message.other, &last);
            }
        }
    }

    fn check_campaign_is_due(&self, context: &mut Context, term: Term) {
        let Context { server, at, .. } = *context;
        let history = context.history();
        // A restart resets the election timer, so ignore messages from before the server last started.
        let is_too_recent = |contact: &Contact| {
            let waited = Duration::from_micros(at.saturating_sub(contact.at));
            campaigns_too_soon(waited, DECIDED) && contact.at > self.started
        };
        // An unanswered request may still be waiting for the server's lock, and so may not have reset the timer yet.
        let heard = history.heard_leader.filter(|_| history.unanswered.is_empty());
        let (contact, what, cause) =
            match (heard.filter(is_too_recent), history.granted_vote.filter(is_too_recent)) {
                (Some(heard), _) => (heard, "a request from its leader,", Cause::HeedsLeader),
                (None, Some(voted)) => (voted, "it gave its vote to", Cause::HeedsVote),
                (None, None) => return,
            };
        let waited = (at - contact.at) / 1000;
        let text =
            format!("{server} asks for votes in {term}, {waited} ms after {what} {}", contact.peer);
        context.report(Rule::Elections, Act::Campaign, text).cause(cause);
    }
}

/// Reports a leader that has been silent towards `follower` for too long. `last` is the leader's latest request to that
/// follower. Silence counts only while the follower is reachable.
fn check_silence(context: &mut Context, follower: ServerId, last: &Request) {
    let Context { run, server, at, .. } = *context;
    let Some(reachable) = reachable_since(run, [server, follower], at) else { return };
    let since = Moment { at: last.sent.at.max(reachable), ..last.sent };
    if at - since.at <= SILENCE {
        return;
    }
    let was_answered = last.answered.is_some_and(|answered| answered < last.sent.at + SILENCE);
    let cause = if was_answered { Cause::Heartbeats } else { Cause::HangingCall };
    let text = format!(
        "{server} leads {} and sends nothing to {follower} until {}, although their link is up",
        last.term,
        seconds(at)
    );
    context.report_at(since, Rule::Speech, Act::Request, text).cause(cause);
}

/// Removes the findings that the test itself caused:
///
/// - All findings at or after the time of the test's call to `kill`.
/// - A server's timing violations, if the test paused that server or advanced its clock at about the same time.
pub(super) fn excuse(run: &Run, found: &mut Vec<Finding>) {
    for event in &run.events {
        let delayed = match &event.what {
            EventKind::Killed => return found.retain(|found| found.at < event.at),
            EventKind::Paused | EventKind::Resumed => event.server,
            EventKind::Fault(text) => StoppedTask::parse(text)
                .map(|task| task.server.0)
                .or_else(|| ClockJump::parse(text).map(|ClockJump(server)| server.0)),
            _ => continue,
        };
        found.retain(|found| {
            let is_near =
                Some(found.server) == delayed && found.at.abs_diff(event.at) < AFTER_PAUSE;
            !(is_near && found.rule.is_about_timing())
        });
    }
}
