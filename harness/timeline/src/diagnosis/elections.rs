//! Diagnoses runs in which the servers fail to elect a leader (Raft 5.1, 5.2, 5.4.1).

use std::collections::BTreeMap;

use raftapi::{ServerId, Term};

use super::evidence::{Claim, Evidence, Learned, Quorum};
use super::{Diagnosis, OFTEN, list, span};
use crate::cause::Cause;
use crate::fields::Method;
use crate::finding::Act;
use crate::messages::{Exchange, has_service, reachable_since};
use crate::model::{Event, EventKind, Micros, Role, seconds};

/// The time within which other servers should hear from a new leader.
const HEARD: Micros = 100_000;

/// The longest that a server should wait before starting an election when it hears from no leader.
const LONGEST: Micros = 2_500_000;

/// The grace period after a server receives a newer term, during which its requests may still carry the old term.
const HANDLING: Micros = 100_000;

/// The window within which two elections count as simultaneous, and so are likely to split the vote.
const TOGETHER: Micros = 20_000;

pub(super) fn diagnose(evidence: &Evidence) -> Option<Diagnosis> {
    if evidence.run.servers == 1 {
        return None;
    }
    if evidence.leader().is_some() {
        return ignored_terms(evidence);
    }
    let campaigns = Campaigns::of(evidence);
    campaigns
        .silent_winner()
        .or_else(|| ignored_terms(evidence))
        .or_else(|| campaigns.partial_campaign())
        .or_else(|| evidence.servers().find_map(|it| Some(missing_campaign(evidence, it)?.on(it))))
        .or_else(|| campaigns.split_votes())
}

/// Finds a follower whose leader neglected it. The leader sent requests only to the other followers, so this follower
/// started an election.
pub(super) fn neglected_follower(evidence: &Evidence) -> Option<Diagnosis> {
    let campaign = evidence
        .calls
        .iter()
        .find(|call| call.method == Method::Vote && call.sent >= evidence.from)?;
    let follower = campaign.from;
    let before = || {
        evidence.calls.iter().filter(|call| call.method.is_of_leader() && call.sent < campaign.sent)
    };
    let leader = before().filter_map(Claim::of).max().filter(|claim| claim.server != follower)?;
    let requests = || before().filter(|call| Claim::of(call) == Some(leader));

    let reachable = reachable_since(evidence.run, [leader.server, follower], campaign.sent)?;
    let last = requests().rfind(|call| call.to == follower);
    let since = last.or(requests().next())?.sent.max(reachable);
    requests().find(|call| call.sent > since + HEARD)?;

    let text = format!(
        "the leader {} sent requests to others, but none to {follower} from {} until {follower} campaigned at {}",
        leader.server,
        seconds(since),
        seconds(campaign.sent)
    );
    let (cause, text) = match last.filter(|call| call.answered.is_none_or(|at| at > campaign.sent))
    {
        Some(call) => {
            (Cause::HangingCall, format!("{text}; its call at {} had no reply", seconds(call.sent)))
        }
        None => (Cause::Heartbeats, text),
    };
    Some(cause.shown_by(Role::Leader, Act::Request, text).on(leader.server))
}

/// Finds a server that keeps sending requests in an old term after it has received a newer one.
pub(super) fn ignored_terms(evidence: &Evidence) -> Option<Diagnosis> {
    evidence.servers().find_map(|server| Some(outdated_requests(evidence, server)?.on(server)))
}

/// Checks whether this server keeps sending requests in an old term after it has received a newer one.
fn outdated_requests(evidence: &Evidence, server: ServerId) -> Option<Diagnosis> {
    // A server must adopt a newer term if that term arrives in a reply or in a leader's request. Vote requests are left
    // out, because a leader may ignore them.
    let is_binding =
        |learned: &Learned| learned.call.from == server || learned.call.method.is_of_leader();
    let mut learned: Vec<Learned> = evidence.learned(server).filter(is_binding).collect();
    learned.sort_by_key(|learned| learned.at);
    let mut learned = learned.into_iter().peekable();
    let mut newest: Option<Learned> = None;
    let mut outdated = Vec::new();
    for call in evidence.calls_from(server).filter(|call| call.method != Method::Other) {
        while let Some(next) = learned.next_if(|next| next.at + HANDLING < call.sent) {
            newest = newest.filter(|newest| newest.term >= next.term).or(Some(next));
        }
        if let (Some(term), Some(newest)) = (call.request.term(), newest)
            && term < newest.term
            && call.sent >= evidence.from
        {
            outdated.push((call, newest));
        }
    }
    let (call, newest) = outdated.last().filter(|_| outdated.len() >= OFTEN)?;
    // A pause or a slow disk can delay requests that the server had already built.
    if call.sent < newest.at.max(evidence.running_since(server)?) + 4 * HANDLING {
        return None;
    }
    let source = match newest.call {
        call if call.from == server => format!("{}'s reply", call.to),
        call => format!("{}'s request", call.from),
    };
    let role = if call.method.is_of_leader() { Role::Leader } else { Role::Candidate };
    Some(Cause::NewerTerm.shown_by(
        role,
        Act::Term,
        format!(
            "{server} received {} in {source} at {}, but still sent requests in {} at {}",
            newest.term,
            seconds(newest.at),
            call.request.term()?,
            seconds(call.sent)
        ),
    ))
}

struct Campaigns<'a> {
    evidence: &'a Evidence<'a>,
    requests: BTreeMap<Claim, Vec<&'a Exchange>>,
}

impl<'a> Campaigns<'a> {
    fn of(evidence: &'a Evidence) -> Campaigns<'a> {
        let mut all = Campaigns { evidence, requests: BTreeMap::new() };
        for call in evidence.calls.iter().filter(|call| call.method == Method::Vote) {
            let Some(claim) = Claim::of(call) else { continue };
            all.requests.entry(claim).or_default().push(call);
        }
        all
    }

    /// Returns the majority that voted for this candidate, if the candidate then sent nothing as leader and had no
    /// valid reason for its silence, such as a crash or a newer term.
    fn wasted_quorum(&self, claim: Claim) -> Option<Quorum> {
        let Claim { term, server } = claim;
        let evidence = self.evidence;
        let requests = &self.requests[&claim];
        let granted = requests.iter().copied().filter(|call| call.reply.granted == Some(true));
        let quorum = evidence.quorum(granted)?;
        let deadline = quorum.at + HEARD;
        if quorum.at < evidence.from || deadline >= evidence.until {
            return None;
        }
        let leads = |call: &Exchange| call.method.is_of_leader() && Claim::of(call) == Some(claim);
        let campaigns_again =
            |call: &Exchange| call.sent < deadline && call.request.term() > Some(term);
        let crashes = |event: &Event| {
            matches!(event.what, EventKind::Crashed | EventKind::Paused)
                && (requests[0].sent..deadline).contains(&event.at)
        };
        let has_reason = evidence
            .calls_from(server)
            .any(|call| leads(call) || campaigns_again(call))
            || evidence.learned(server).any(|learned| learned.term > term && learned.at < deadline)
            || evidence.events_of(server).any(crashes);
        (!has_reason).then_some(quorum)
    }

    fn silent_winner(&self) -> Option<Diagnosis> {
        let evidence = self.evidence;
        let found: Vec<_> = self
            .requests
            .keys()
            .filter_map(|claim| Some((*claim, self.wasted_quorum(*claim)?)))
            .collect();
        let (claim @ Claim { term, server }, quorum) =
            found.iter().max_by_key(|(_, quorum)| quorum.at)?;
        let requests = &self.requests[claim];
        let has_older_term = |call: &&Exchange| {
            call.reply.granted == Some(true)
                && call.reply.term().is_some_and(|replied| replied < *term)
        };
        let (cause, role, act) = if evidence.has_led(*claim) {
            (Cause::FirstHeartbeat, Role::Leader, Act::Request)
        } else if requests.iter().any(has_older_term) {
            (Cause::ReplyTerm, Role::Follower, Act::Vote)
        } else {
            (Cause::BecomesLeader, Role::Candidate, Act::Elected)
        };
        let text = format!(
            "{server} had {} of {} votes in {term} (from {}) at {}, but sent nothing as leader of \
             that term",
            quorum.others.len() + 1,
            evidence.run.servers,
            list([server].into_iter().chain(&quorum.others).copied()),
            seconds(quorum.at)
        );
        let voter = requests.iter().find(|call| role == Role::Follower && has_older_term(call));
        Some(cause.shown_by(role, act, text).on(voter.map_or(*server, |call| call.to)))
    }

    /// Finds a candidate that stops asking for votes while its last call is unanswered.
    fn partial_campaign(&self) -> Option<Diagnosis> {
        let Evidence { run, from, until, .. } = *self.evidence;
        self.requests.iter().rev().find_map(|(Claim { term, server }, calls)| {
            let last =
                calls.last().filter(|call| call.answered.is_none() && call.sent + HEARD < until)?;
            if calls.len() + 1 >= run.servers
                || last.sent < self.evidence.running_since(*server)?.max(from)
            {
                return None;
            }
            let asked = list(calls.iter().map(|call| call.to));
            let text = format!(
                "{server} asked only {asked} for a vote in {term}, and got no reply from {}",
                last.to
            );
            Some(Cause::InParallel.shown_by(Role::Candidate, Act::Request, text).on(*server))
        })
    }

    fn split_votes(&self) -> Option<Diagnosis> {
        // The first request of each candidate, by term.
        let mut terms: BTreeMap<Term, Vec<&Exchange>> = BTreeMap::new();
        for (claim, calls) in
            self.requests.iter().filter(|(_, calls)| calls[0].sent >= self.evidence.from)
        {
            terms.entry(claim.term).or_default().push(calls[0]);
        }
        let count = terms.len();
        terms.retain(|_, began| {
            began.sort_by_key(|call| call.sent);
            began.len() > 1 && began[1].sent <= began[0].sent + TOGETHER
        });
        let split = terms.len();
        let (term, began) =
            terms.last_key_value().filter(|_| split >= OFTEN && 2 * split >= count)?;
        Some(Cause::RandomTimeouts.shown_by(
            Role::Candidate,
            Act::Timer,
            format!(
                "in {split} of {count} elections, two or more servers campaigned within {} of \
                 each other, most recently {} in {term}, at {}",
                span(TOGETHER),
                list(began.iter().map(|call| call.from)),
                seconds(began[0].sent)
            ),
        ))
    }
}

/// Finds a server that has sent nothing for a long time, although it had no reason to reset its election timer.
fn missing_campaign(evidence: &Evidence, server: ServerId) -> Option<Diagnosis> {
    let sent = evidence.calls_from(server).map(|call| call.sent);
    let resets = evidence.calls_to(server).filter(|call| match call.method {
        Method::Vote => call.reply.granted != Some(false),
        method => method.is_of_leader(),
    });
    let resets = resets.filter_map(|call| call.replied.or(call.arrived));
    let since = sent.chain(resets).fold(evidence.running_since(server)?, Ord::max);
    // Service tests pause servers without recording the pause, so silence proves nothing there.
    if since + LONGEST >= evidence.until || has_service(evidence.run) {
        return None;
    }
    let text = format!(
        "after {}, {server} sent no request, granted no vote, and received no new request from a \
         leader",
        seconds(since)
    );
    let last = evidence.calls_from(server).next_back().filter(|call| call.sent == since);
    Some(match last.map(|call| call.method) {
        // The server's last request was sent as leader. We cannot tell whether it is still leader or has stepped down.
        Some(Method::Append | Method::Install) => {
            Cause::KeepsSending.shown_by(Role::Leader, Act::Timer, text)
        }
        Some(_) => Cause::ElectionTimer.shown_by(Role::Candidate, Act::Timer, text),
        None => Cause::ElectionTimer.shown_by(Role::Follower, Act::Timer, text),
    })
}
