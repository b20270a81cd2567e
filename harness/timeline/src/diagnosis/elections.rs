//! Servers that elect no leader (Raft 5.1, 5.2, 5.4.1).

use std::collections::{BTreeMap, BTreeSet};

use raftapi::{EntryId, ServerId, Term};

use super::evidence::{Claim, Evidence, Learned, Quorum};
use super::{Diagnosis, Hint, OFTEN, list, span};
use crate::fields::{Method, entry_id};
use crate::finding::Act;
use crate::hints;
use crate::messages::Exchange;
use crate::model::{Event, EventKind, Micros, Role, micros, seconds};
use crate::rules::SHORTEST_TIMEOUT;

/// Other servers hear from a new leader within this time.
const HEARD: Micros = 100_000;

/// A server that hears from no leader campaigns within this time.
const LONGEST: Micros = 2_500_000;

/// Requests sent within this time after a server learned of a newer term may still have the old one.
const HANDLING: Micros = 100_000;

/// Candidates that begin within this time of each other split the vote.
const TOGETHER: Micros = 20_000;

const COUNT: Hint = Hint::new(
    Role::Candidate,
    Act::Elected,
    "when a candidate becomes leader (5.2): as soon as it has votes from a majority of \
     all servers, without waiting for other replies",
);
const TERMS: Hint = Hint::new(Role::Follower, Act::Term, hints::NEWER_TERM);
const VOTES: Hint = Hint::new(
    Role::Follower,
    Act::Vote,
    "when a vote is granted: votedFor is reset in each new term (5.2), and logs are \
     compared by the terms of their last entries first, then by length (5.4.1)",
);
const STEPPED_DOWN: Hint = Hint::new(
    Role::Follower,
    Act::Timer,
    "what a leader does when it steps down: it becomes a follower and starts its \
     election timer (5.2, Figure 4)",
);
const CANDIDATE: Hint = Hint::new(
    Role::Candidate,
    Act::Timer,
    "what a candidate does when its election times out: it starts a new one (5.2, Figure 4)",
);
const TIMER: Hint = Hint::new(
    Role::Follower,
    Act::Timer,
    "what resets the election timer (Figure 2, Followers): a request from the current \
     leader, or granting a vote, but not refusing one",
);
const NEVER: Hint = Hint::new(
    Role::Follower,
    Act::Timer,
    "what starts an election (5.2): a timer that runs on every server except the leader",
);
const HEEDED: Hint = Hint::new(Role::Follower, Act::Timer, hints::HEEDS_LEADER);
pub(super) const TIMEOUTS: Hint = Hint::new(
    Role::Leader,
    Act::Request,
    "the heartbeat interval (5.2): even the shortest election timeout must be several \
     times as long",
);
const DIVIDED: Hint = Hint::new(Role::Candidate, Act::Timer, hints::RANDOM_TIMEOUTS);
const SILENT: Hint = Hint::new(Role::Leader, Act::Request, hints::FIRST_HEARTBEAT);
const NEW_TERM: Hint = Hint::new(Role::Candidate, Act::Campaign, hints::NEW_TERM);
const OLD_TERM_IN_REPLY: Hint = Hint::new(
    Role::Follower,
    Act::Vote,
    "the term in a reply (Figure 2): it is currentTerm after the request's newer term was \
     adopted. A candidate may discard a vote that has an older term",
);
const ALONE_ELECTED: Hint = Hint::new(
    Role::Candidate,
    Act::Elected,
    "when a candidate counts its votes (5.2): its own is a majority if it is alone, and no \
     reply will come",
);
const ALONE_COMMITS: Hint = Hint::new(
    Role::Leader,
    Act::Commit,
    "when a leader advances commitIndex (5.3): if it is alone, its own copy is a majority \
     as soon as start() has appended it, and no reply will come",
);

pub(super) fn diagnose(evidence: &Evidence) -> Option<Diagnosis> {
    if evidence.run.servers == 1 {
        return lone_server(evidence);
    }
    if evidence.leader().is_some() {
        return ignored_terms(evidence);
    }
    let campaigns = Campaigns::of(evidence);
    campaigns
        .silent_winner()
        .or_else(|| ignored_terms(evidence))
        .or_else(|| campaigns.repeated_term())
        .or_else(|| campaigns.unfounded_refusal())
        .or_else(|| campaigns.missing_campaign())
        .or_else(|| campaigns.split_votes())
}

/// Finds what the only server of a cluster does not do without messages.
fn lone_server(evidence: &Evidence) -> Option<Diagnosis> {
    let accepted = evidence.events.iter().rev().find_map(|event| match event.what {
        EventKind::Command { index, term, .. } => Some(entry_id((index, term))),
        _ => None,
    });
    if let Some(entry) = accepted.filter(|entry| entry.index > evidence.applied(ServerId(0))) {
        return Some(ALONE_COMMITS.because(format!(
            "S0 is the only server, and has accepted {entry} as its leader, but has not applied it"
        )));
    }
    let leads = |event: &Event| matches!(&event.what, EventKind::State(it) if it.role == Some(Role::Leader));
    if accepted.is_some() || !evidence.run.elected.is_empty() || evidence.events.iter().any(leads) {
        return None;
    }
    Some(ALONE_ELECTED.because("S0 is the only server, and was never seen to lead".to_owned()))
}

/// Finds a server that keeps answering in an older term than one that it was told of, or sends requests in it.
pub(super) fn ignored_terms(evidence: &Evidence) -> Option<Diagnosis> {
    let by_server = evidence.servers().rev().map(|server| ignored_requests(evidence, server));
    let ignored = by_server.max_by_key(Vec::len)?;
    let Some(last) = ignored.last().filter(|_| ignored.len() >= OFTEN) else {
        return evidence.servers().find_map(|server| outdated_requests(evidence, server));
    };
    Some(TERMS.because(format!(
        "{} received a request of {} from {} at {}, but replied in {}; it ignored the newer terms \
         of {} requests",
        last.to,
        last.request.term()?,
        last.from,
        seconds(last.arrived.unwrap_or(last.sent)),
        last.reply.term()?,
        ignored.len()
    )))
}

/// Returns the requests whose newer terms a server has not entered.
fn ignored_requests<'a>(evidence: &'a Evidence, server: ServerId) -> Vec<&'a Exchange> {
    // A server that has been in a term, and replies with 0, has not filled in the field.
    let least = u64::from(evidence.calls_to(server).any(|call| call.reply.term > Some(0)));
    let mut calls: Vec<&Exchange> = evidence.calls_to(server).collect();
    calls.retain(|call| {
        call.sent >= evidence.from && call.method != Method::Other && call.reply.term >= Some(least)
    });
    calls.sort_by_key(|call| call.replied);
    // A server may fill in its reply before it enters the newer term, so only its next reply shows whether it has.
    let ignored = calls.array_windows().filter(|[call, next]| {
        next.arrived > call.replied && call.reply.term.max(next.reply.term) < call.request.term
    });
    ignored.map(|[call, _]| *call).collect()
}

/// Finds a server that makes requests in its old term after it has learned of a newer one.
fn outdated_requests(evidence: &Evidence, server: ServerId) -> Option<Diagnosis> {
    // The term in a pre-vote is one that nobody has entered.
    let is_binding = |it: &Learned| it.call.from == server || it.call.method != Method::Other;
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
    let source = match newest.call {
        call if call.from == server => format!("{}'s reply", call.to),
        call => format!("{}'s request", call.from),
    };
    let role = if call.method.is_of_leader() { Role::Leader } else { Role::Candidate };
    Some(Hint { role, ..TERMS }.because(format!(
        "{server} learned of {} from {source} at {}, but still sent requests in {} at {}",
        newest.term,
        seconds(newest.at),
        call.request.term()?,
        seconds(call.sent)
    )))
}

/// Reports which server campaigned last, and how long after it had heard from its leader.
pub(super) fn needless_campaign(evidence: &Evidence) -> Option<Diagnosis> {
    let mut votes = evidence.calls.iter().filter(|call| call.method == Method::Vote);
    let last = votes.clone().rfind(|call| call.sent >= evidence.from)?;
    let claim @ Claim { term, server } = Claim::of(last)?;
    let began = votes.find(|call| Claim::of(call) == Some(claim))?.sent;

    let mut requests: Vec<&Exchange> = evidence.calls_to(server).collect();
    requests.retain(|call| {
        call.method.is_of_leader()
            && call.sent < began
            && call.request.term().is_some_and(|it| it < term)
    });
    let arrival = |call: &&Exchange| call.arrived.filter(|at| *at < began);
    let heard = requests.iter().copied().max_by_key(arrival)?;
    let arrived = arrival(&heard)?;
    let leader = heard.from;
    let text = format!(
        "{server} campaigned in {term} at {}, {} after it received a request from {leader}, the \
         leader of {}",
        seconds(began),
        span(began - arrived),
        heard.request.term()?
    );
    let last_sent = requests.last()?.sent;
    Some(if began - arrived < micros(SHORTEST_TIMEOUT) {
        HEEDED.because(text)
    } else if last_sent > arrived {
        let when = seconds(last_sent);
        TIMEOUTS.because(format!("{text}; a later request, sent at {when}, had not arrived"))
    } else {
        TIMEOUTS.because(format!("{text}; {leader} sent it nothing in between"))
    })
}

struct Campaigns<'a> {
    evidence: &'a Evidence<'a>,
    requests: BTreeMap<Claim, Vec<&'a Exchange>>,
    /// The terms and voters of all votes that may have been given.
    given: BTreeSet<(Term, ServerId)>,
}

impl<'a> Campaigns<'a> {
    fn of(evidence: &'a Evidence) -> Campaigns<'a> {
        let mut all = Campaigns { evidence, requests: BTreeMap::new(), given: BTreeSet::new() };
        for call in evidence.calls.iter().filter(|call| call.method == Method::Vote) {
            let Some(claim) = Claim::of(call) else { continue };
            all.requests.entry(claim).or_default().push(call);
            all.given.insert((claim.term, call.from));
            if call.replied.is_some() && call.reply.granted != Some(false) {
                all.given.insert((claim.term, call.to));
            }
        }
        all
    }

    /// Returns the requests of a server for votes, campaign by campaign.
    fn by(&self, server: ServerId) -> impl DoubleEndedIterator<Item = &Vec<&'a Exchange>> {
        self.requests.values().filter(move |calls| calls[0].from == server)
    }

    /// Returns the votes of a candidate that received a majority, and then sent nothing as a leader.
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
        let leads = |call: &Exchange| {
            call.method.is_of_leader() && Claim::of(call) == Some(claim) && call.sent >= quorum.at
        };
        let campaigns_again =
            |call: &Exchange| call.sent < deadline && call.request.term() > Some(term);
        let crashes = |it: &Event| {
            it.what == EventKind::Crashed && (requests[0].sent..deadline).contains(&it.at)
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
        let found: Vec<_> =
            self.requests.keys().filter_map(|it| Some((*it, self.wasted_quorum(*it)?))).collect();
        let (claim @ Claim { term, server }, quorum) = found.iter().max_by_key(|(_, it)| it.at)?;
        let requests = &self.requests[claim];
        let in_time =
            requests.iter().filter(|it| it.answered.is_some_and(|at| at <= quorum.at + HEARD));
        let answered: Vec<ServerId> = in_time.map(|call| call.to).collect();
        let silent = list(evidence.servers().filter(|it| it != server && !answered.contains(it)));
        let has_older_term = |call: &&Exchange| {
            call.reply.granted == Some(true) && call.reply.term().is_some_and(|it| it < *term)
        };
        let (hint, detail) = if evidence.has_led(*claim) {
            (SILENT, "; it did become leader".to_owned())
        } else if !silent.is_empty() {
            (COUNT, format!("; {silent} had not replied"))
        } else if requests.iter().any(has_older_term) {
            (OLD_TERM_IN_REPLY, "; the votes came with an older term".to_owned())
        } else {
            (COUNT, String::new())
        };
        let again = match found.len() {
            1 => String::new(),
            count => format!("; this happened in {count} elections"),
        };
        Some(hint.because(format!(
            "{server} had {} of {} votes in {term} (from {}) at {}, but sent nothing as \
             leader{detail}{again}",
            quorum.others.len() + 1,
            evidence.run.servers,
            list([server].into_iter().chain(&quorum.others).copied()),
            seconds(quorum.at)
        )))
    }

    /// Finds a candidate that keeps asking a server that has answered, and never begins a new term.
    fn repeated_term(&self) -> Option<Diagnosis> {
        self.requests.iter().rev().find_map(|(Claim { term, server }, calls)| {
            let is_last_campaign = self.by(*server).next_back()?[0].request.term() == Some(*term);
            let first = calls.iter().find(|call| call.answered.is_some())?;
            // A request that follows sooner is a retry within the same election.
            let timed_out = first.sent + micros(SHORTEST_TIMEOUT);
            let again: Vec<_> =
                calls.iter().filter(|it| it.to == first.to && it.sent > timed_out).collect();
            let last = again.last()?.sent;
            let goes_on = last + LONGEST > self.evidence.until && last > first.sent + LONGEST / 2;
            if !is_last_campaign || !goes_on || again.len() + 1 < OFTEN {
                return None;
            }
            Some(NEW_TERM.because(format!(
                "{server} asked {} for its vote {} times in {}, always in {term}, although it had \
                 a reply",
                first.to,
                again.len() + 1,
                span(last - first.sent)
            )))
        })
    }

    /// Finds a vote that was refused although the voter had not voted and the candidate's log is up-to-date.
    fn unfounded_refusal(&self) -> Option<Diagnosis> {
        let mut calls: Vec<&Exchange> = self.requests.values().flatten().copied().collect();
        calls.retain(|call| call.reply.granted == Some(false) && call.sent >= self.evidence.from);
        calls.sort_by_key(|call| call.replied);
        calls.into_iter().rev().find_map(|call @ &Exchange { from, to, .. }| {
            let term = call.request.term()?;
            let own = self.last_entry_of(to, call.replied?)?;
            let theirs = call.request.last()?;
            let is_in_other_term = call.reply.term().is_some_and(|replied| replied != term);
            if is_in_other_term || self.given.contains(&(term, to)) || theirs < own {
                return None;
            }
            Some(VOTES.because(format!(
                "{to} refused {from} its vote in {term} at {}, although it had not voted in that \
                 term, and {from}'s log ({}) is at least as up-to-date as its own ({})",
                seconds(call.replied?),
                extent(theirs),
                extent(own)
            )))
        })
    }

    /// Returns the last entry of this server's log, as sent in its last campaign, if the log has probably not
    /// changed since: the server has not heard from a leader, led, crashed, or accepted a command.
    fn last_entry_of(&self, server: ServerId, now: Micros) -> Option<EntryId> {
        let last = self.by(server).flatten().filter(|it| it.sent < now).max_by_key(|it| it.sent)?;
        let heard = self.evidence.calls.iter().any(|call| {
            let arrived = call.arrived.filter(|_| call.to == server);
            let sent = Some(call.sent).filter(|_| call.from == server);
            call.method.is_of_leader() && arrived.or(sent) > Some(last.sent) && call.sent < now
        });
        let changed = self.evidence.events_of(server).any(|event| {
            matches!(event.what, EventKind::Crashed | EventKind::Command { .. })
                && (last.sent..now).contains(&event.at)
        });
        last.request.last().filter(|_| !heard && !changed)
    }

    fn split_votes(&self) -> Option<Diagnosis> {
        // The first request of each candidate, by term.
        let mut terms: BTreeMap<Term, Vec<&Exchange>> = BTreeMap::new();
        for (claim, calls) in
            self.requests.iter().filter(|(_, it)| it[0].sent >= self.evidence.from)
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
        Some(DIVIDED.because(format!(
            "in {split} of {count} elections, two or more servers campaigned within {} of each \
             other and split the vote, most recently {} in {term}, at {}",
            span(TOGETHER),
            list(began.iter().map(|call| call.from)),
            seconds(began[0].sent)
        )))
    }

    /// Finds the server that has had no reason to postpone its election for the longest time.
    fn missing_campaign(&self) -> Option<Diagnosis> {
        let evidence = self.evidence;
        let up = evidence.servers().filter(|server| evidence.is_up(*server));
        let (since, server) =
            up.map(|server| (last_timer_reset(evidence, server), server)).min()?;
        if since + LONGEST >= evidence.until {
            return None;
        }
        let votes = evidence.calls_to(server).filter(|call| call.method == Method::Vote);
        let refused = match votes.filter(|call| call.replied > Some(since)).count() {
            0 => String::new(),
            1 => format!(", and {server} refused its vote once"),
            n => format!(", and {server} refused its vote {n} times"),
        };

        // The last thing that it did.
        let led = evidence.calls_from(server).rfind(|call| call.method.is_of_leader());
        let asked = self.by(server).next_back().map(|calls| calls[0]);
        let (hint, what) = if let Some(led) =
            led.filter(|led| asked.is_none_or(|it| it.sent < led.sent))
        {
            (STEPPED_DOWN, format!(", which led {},", led.request.term()?))
        } else if let Some(claim) = asked.filter(|asked| asked.sent == since).and_then(Claim::of) {
            if evidence.has_led(claim) {
                (SILENT, format!(", which won {} but sent nothing as leader,", claim.term))
            } else {
                (
                    CANDIDATE,
                    format!(", which asked for votes in {} at {},", claim.term, seconds(since)),
                )
            }
        } else {
            (if refused.is_empty() { NEVER } else { TIMER }, String::new())
        };

        let later =
            self.requests.values().flatten().filter(|it| it.from != server && it.sent > since);
        let others = match list(later.map(|call| call.from).collect::<BTreeSet<_>>()).as_str() {
            "" => "no other server campaigned".to_owned(),
            others => format!("{others} campaigned without success"),
        };
        Some(hint.because(format!(
            "{server}{what} has not campaigned for {}, although it heard from no leader in that \
             time; {others}{refused}",
            span(evidence.until - since)
        )))
    }
}

/// Returns when this server last had a reason to postpone an election: it started, led, campaigned, heard
/// from the leader of its term or a later one, or granted its vote.
fn last_timer_reset(evidence: &Evidence, server: ServerId) -> Micros {
    let mut term = Term(0);
    let mut last = evidence.started(server);
    for call in &evidence.calls {
        let own = call.from == server && call.method != Method::Other;
        let granted =
            call.to == server && call.method == Method::Vote && call.reply.granted != Some(false);
        let led =
            call.to == server && call.method.is_of_leader() && call.request.term() >= Some(term);
        if own {
            // A candidate may ask the same servers once more, which is not a new election.
            if call.method.is_of_leader() || call.request.term() > Some(term) {
                last = last.max(call.sent);
            }
            term = term.max(call.request.term().unwrap_or_default());
        } else if granted {
            last = last.max(call.replied.unwrap_or(0));
        } else if led {
            last = last.max(call.arrived.unwrap_or(0));
        }
    }
    last
}

/// Describes how far a log with this last entry goes.
fn extent(last: EntryId) -> String {
    if last.index.0 == 0 { "empty".to_owned() } else { format!("up to {last}") }
}
