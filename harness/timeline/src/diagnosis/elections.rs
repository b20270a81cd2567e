//! Servers that elect no leader (Raft 5.1, 5.2, 5.4.1).

use std::collections::{BTreeMap, BTreeSet};

use crate::fields::Entry;
use crate::hints;
use crate::messages::{Exchange, Method};
use crate::model::{Event, EventKind, Micros, Role};
use crate::rules::Act;

use super::evidence::Seen;
use super::{Diagnosis, Hint, at, list, span};

/// Other servers hear from a new leader within this time.
const HEARD: Micros = 100_000;

/// A server that hears from no leader campaigns within this time.
const LONGEST: Micros = 2_500_000;

/// Requests sent within this time after a server learned of a newer term may still have the old one.
const HANDLING: Micros = 100_000;

/// A pattern that occurs this often is not a coincidence.
const OFTEN: usize = 3;

/// No election timeout is shorter than this.
const SHORTEST: Micros = 100_000;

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

pub(super) fn diagnose(seen: &Seen) -> Option<Diagnosis> {
    if seen.run.servers == 1 {
        return alone(seen);
    }
    if seen.leader().is_some() {
        return terms(seen);
    }
    let votes = Votes::of(seen);
    votes
        .elected_and_silent(seen)
        .or_else(|| terms(seen))
        .or_else(|| votes.stays_in_its_term(seen))
        .or_else(|| votes.refused_without_reason(seen))
        .or_else(|| votes.does_not_campaign(seen))
        .or_else(|| votes.divided(seen))
}

/// Finds what the only server of a cluster does not do without messages.
fn alone(seen: &Seen) -> Option<Diagnosis> {
    let accepted = seen.events.iter().rev().find_map(|event| match event.what {
        EventKind::Command { index, term, .. } => Some((index, term)),
        _ => None,
    });
    if let Some((index, term)) = accepted.filter(|(index, _)| *index > seen.applied(0)) {
        let seen = format!(
            "S0 is the only server, and has accepted T{term}:i{index} as its leader, but has not applied it"
        );
        return Some(Diagnosis { seen, hint: ALONE_COMMITS });
    }
    let leads = |event: &Event| matches!(&event.what, EventKind::State(change) if change.role == Some(Role::Leader));
    let has_led =
        accepted.is_some() || !seen.run.elected.is_empty() || seen.events.iter().any(leads);
    let seen = "S0 is the only server, and was never seen to lead".to_owned();
    (!has_led).then_some(Diagnosis { seen, hint: ALONE_ELECTED })
}

/// Finds a server that keeps answering in an older term than one that it was told of, or sends requests in it.
pub(super) fn terms(seen: &Seen) -> Option<Diagnosis> {
    let outdated = |server: usize| -> Vec<&Exchange> {
        let answers = seen.calls.iter().filter(|call| call.to == server && call.sent >= seen.from);
        let raft = answers.filter(|call| call.method != Method::Other && call.reply.term.is_some());
        let mut raft: Vec<&Exchange> = raft.collect();
        // A server that has been in a term, and replies with 0, has not filled in the field.
        if seen.calls.iter().any(|call| call.to == server && call.reply.term > Some(0)) {
            raft.retain(|call| call.reply.term > Some(0));
        }
        raft.sort_by_key(|call| call.replied);
        // A server may fill in its reply before it enters the newer term, so only its next reply shows whether it has.
        let ignored = raft.windows(2).filter(|two| {
            two[0].reply.term < two[0].request.term
                && two[1].arrived > two[0].replied
                && two[1].reply.term < two[0].request.term
        });
        ignored.map(|two| two[0]).collect()
    };
    let worst = (0..seen.run.servers).rev().map(outdated).max_by_key(Vec::len)?;
    if worst.len() >= OFTEN {
        let last = worst[worst.len() - 1];
        let seen = format!(
            "S{} received a request of T{} from S{} at {}, but replied in T{}; it ignored the newer \
             terms of {} requests",
            last.to,
            last.request.term?,
            last.from,
            at(last.arrived.unwrap_or(last.sent)),
            last.reply.term?,
            worst.len()
        );
        return Some(Diagnosis { seen, hint: TERMS });
    }
    (0..seen.run.servers).find_map(|server| stays_behind(seen, server))
}

/// Reports a server that makes requests in its old term after it has learned of a newer one.
fn stays_behind(seen: &Seen, server: usize) -> Option<Diagnosis> {
    let learned = seen.learned(server).filter_map(|(at, term, call)| match call.method {
        _ if call.from == server => Some((at, term, call.to, "reply")),
        Method::Other => None,
        _ => Some((at, term, call.from, "request")),
    });
    let mut learned: Vec<(Micros, u64, usize, &str)> = learned.collect();
    learned.sort_unstable();
    let mut learned = learned.into_iter().peekable();
    let mut newest = (0, 0, 0, "");
    let (mut count, mut last) = (0, None);
    for call in seen.calls.iter().filter(|call| call.from == server) {
        while let Some(news) = learned.next_if(|(at, ..)| at + HANDLING < call.sent) {
            if news.1 > newest.1 {
                newest = news;
            }
        }
        if let Some(term) = call.request.term
            && call.method != Method::Other
            && term < newest.1
            && call.sent >= seen.from
        {
            count += 1;
            last = Some((newest, call, term));
        }
    }
    let ((learned, newer, other, how), call, term) = last.filter(|_| count >= OFTEN)?;
    let seen = format!(
        "S{server} learned of T{newer} from S{other}'s {how} at {}, but still sent requests in \
         T{term} at {}",
        at(learned),
        at(call.sent)
    );
    let role = if call.method.leads() { Role::Leader } else { Role::Candidate };
    Some(Diagnosis { seen, hint: Hint { role, ..TERMS } })
}

/// Reports which server campaigned last, and how long after it had heard from its leader.
pub(super) fn needless(seen: &Seen) -> Option<Diagnosis> {
    let campaigned = |call: &&Exchange| call.method == Method::Vote && call.sent >= seen.from;
    let last = seen.calls.iter().rfind(campaigned)?;
    let (server, term) = (last.from, last.request.term?);
    let began = seen.calls.iter().find(|call| {
        call.from == server && call.method == Method::Vote && call.request.term == Some(term)
    })?;
    let leads = |call: &&Exchange| {
        let of = call.request.term.is_some_and(|of| of < term);
        call.to == server && call.method.leads() && of && call.sent < began.sent
    };
    let sent = seen.calls.iter().rfind(leads)?;
    let arrived = |call: &Exchange| call.arrived.filter(|at| *at < began.sent);
    let heard = seen.calls.iter().filter(leads).max_by_key(|call| arrived(call))?;
    let (arrived, leader) = (arrived(heard)?, heard.from);
    let quiet = began.sent - arrived;
    let seen = format!(
        "S{server} campaigned in T{term} at {}, {} after it received a request from S{leader}, the \
         leader of T{}",
        at(began.sent),
        span(quiet),
        heard.request.term?
    );
    if quiet < SHORTEST {
        return Some(Diagnosis { seen, hint: HEEDED });
    }
    let seen = if sent.sent > arrived {
        format!("{seen}; a later request, sent at {}, had not arrived", at(sent.sent))
    } else {
        format!("{seen}; S{leader} sent it nothing in between")
    };
    Some(Diagnosis { seen, hint: TIMEOUTS })
}

struct Votes<'a> {
    /// The requests of each candidate, by term and candidate.
    campaigns: BTreeMap<(u64, usize), Vec<&'a Exchange>>,
    /// The terms and servers of all votes that may have been given.
    given: BTreeSet<(u64, usize)>,
}

impl<'a> Votes<'a> {
    fn of(seen: &'a Seen) -> Votes<'a> {
        let mut votes = Votes { campaigns: BTreeMap::new(), given: BTreeSet::new() };
        for call in seen.calls.iter().filter(|call| call.method == Method::Vote) {
            let Some(term) = call.request.term else { continue };
            votes.campaigns.entry((term, call.from)).or_default().push(call);
            votes.given.insert((term, call.from));
            if call.replied.is_some() && call.reply.granted != Some(false) {
                votes.given.insert((term, call.to));
            }
        }
        votes
    }

    /// Finds a candidate that received a majority of votes, and then sent nothing as a leader.
    fn elected_and_silent(&self, seen: &Seen) -> Option<Diagnosis> {
        let mut found = Vec::new();
        for (&(term, candidate), requests) in &self.campaigns {
            let granted = requests.iter().filter(|call| call.reply.granted == Some(true));
            let answers = granted.filter_map(|call| Some((call.answered?, call.to)));
            let Some((won, voters)) = seen.majority(answers) else { continue };
            let until = won + HEARD;
            let moves_on = seen.calls.iter().filter(|call| call.from == candidate).any(|call| {
                let leads = call.method.leads() && call.request.term == Some(term);
                let campaigns = call.sent < until && call.request.term > Some(term);
                (leads && call.sent >= won) || campaigns
            });
            let mut learned = seen.learned(candidate);
            let is_overtaken = learned.any(|(at, newer, _)| newer > term && at < until);
            let crashed = seen.events_of(candidate).any(|event| {
                event.what == EventKind::Crashed && (requests[0].sent..until).contains(&event.at)
            });
            if won >= seen.from && until < seen.until && !(moves_on || is_overtaken || crashed) {
                let answered = |server: usize| {
                    let mut own = requests.iter().filter(|call| call.to == server);
                    own.any(|call| call.answered.is_some_and(|at| at <= until))
                };
                let others = (0..seen.run.servers).filter(|server| *server != candidate);
                let silent = list(others.filter(|server| !answered(*server)));
                found.push((won, term, candidate, voters, silent));
            }
        }
        let (won, term, candidate, voters, silent) = found.iter().max()?;
        let mut requests = self.campaigns[&(*term, *candidate)].iter();
        let is_old = |call: &&Exchange| {
            call.reply.granted == Some(true) && call.reply.term.is_some_and(|told| told < *term)
        };
        let (silent, hint) = match silent.as_str() {
            _ if seen.has_led(*candidate, *term) => ("; it did become leader".to_owned(), SILENT),
            "" if requests.any(is_old) => {
                ("; the votes came with an older term".to_owned(), OLD_TERM_IN_REPLY)
            }
            "" => (String::new(), COUNT),
            silent => (format!("; {silent} had not replied"), COUNT),
        };
        let again = match found.len() {
            1 => String::new(),
            count => format!("; this happened in {count} elections"),
        };
        let seen = format!(
            "S{candidate} had {} of {} votes in T{term} (from {}) at {}, but sent nothing as \
             leader{silent}{again}",
            voters.len() + 1,
            seen.run.servers,
            list(std::iter::once(*candidate).chain(voters.iter().copied())),
            at(*won)
        );
        Some(Diagnosis { seen, hint })
    }

    /// Finds a candidate that keeps asking a server that has answered, and never begins a new term.
    fn stays_in_its_term(&self, seen: &Seen) -> Option<Diagnosis> {
        self.campaigns.iter().rev().find_map(|(&(term, candidate), calls)| {
            let is_last = !self.campaigns.keys().any(|&(later, other)| other == candidate && later > term);
            let first = calls.iter().find(|call| call.answered.is_some())?;
            let again = calls.iter().filter(|call| call.to == first.to && call.sent > first.sent + SHORTEST);
            let (count, last) = (again.clone().count(), again.clone().next_back()?);
            let is_current = last.sent + LONGEST > seen.until && last.sent > first.sent + LONGEST / 2;
            (is_last && is_current && count >= 2).then(|| {
                let seen = format!(
                    "S{candidate} asked S{} for its vote {} times in {}, always in T{term}, although it had a reply",
                    first.to,
                    count + 1,
                    span(last.sent - first.sent)
                );
                Diagnosis { seen, hint: NEW_TERM }
            })
        })
    }

    /// Finds a vote that was refused although the voter had not voted and the candidate's log is up-to-date.
    fn refused_without_reason(&self, seen: &Seen) -> Option<Diagnosis> {
        let campaigns = self.campaigns.iter();
        let calls = campaigns.flat_map(|((term, _), calls)| calls.iter().map(|call| (*term, call)));
        let unreasonable = calls.filter_map(|(term, call)| {
            let (replied, voter) = (call.replied?, call.to);
            let own = self.last_entry_of(seen, voter, replied)?;
            let theirs = call.request.last?;
            let refused = call.reply.granted == Some(false)
                && call.reply.term.is_none_or(|told| told == term);
            let free = !self.given.contains(&(term, voter));
            let as_good = (theirs.1, theirs.0) >= (own.1, own.0);
            (refused && free && as_good && call.sent >= seen.from)
                .then_some((replied, term, call, own, theirs))
        });
        let (replied, term, call, own, theirs) = unreasonable.max_by_key(|found| found.0)?;
        let seen = format!(
            "S{} refused S{} its vote in T{term} at {}, although it had not voted in that term, and \
             S{}'s log ({}) is at least as up-to-date as its own ({})",
            call.to,
            call.from,
            at(replied),
            call.from,
            extent(theirs),
            extent(own)
        );
        Some(Diagnosis { seen, hint: VOTES })
    }

    /// Returns the last entry of this server's log, as sent in its last campaign, if the log has probably not
    /// changed since: the server has not heard from a leader, led, crashed, or accepted a command.
    fn last_entry_of(&self, seen: &Seen, server: usize, now: Micros) -> Option<Entry> {
        let own = self.campaigns.iter().filter(|((_, candidate), _)| *candidate == server);
        let asked = own.flat_map(|(_, calls)| calls).filter(|call| call.sent < now);
        let last = asked.max_by_key(|call| call.sent)?;
        let heard = seen.calls.iter().any(|call| {
            call.method.leads()
                && (call.to == server || call.from == server)
                && call.arrived.unwrap_or(call.sent) > last.sent
                && call.sent < now
        });
        let changed = seen.events_of(server).any(|event| {
            matches!(event.what, EventKind::Crashed | EventKind::Command { .. })
                && (last.sent..now).contains(&event.at)
        });
        last.request.last.filter(|_| !heard && !changed)
    }

    fn divided(&self, seen: &Seen) -> Option<Diagnosis> {
        let mut terms: BTreeMap<u64, Vec<(Micros, usize)>> = BTreeMap::new();
        for ((term, candidate), calls) in &self.campaigns {
            if calls[0].sent >= seen.from {
                terms.entry(*term).or_default().push((calls[0].sent, *candidate));
            }
        }
        for began in terms.values_mut() {
            began.sort_unstable();
        }
        let count = terms.len();
        terms.retain(|_, began| began.len() > 1 && began[1].0 <= began[0].0 + TOGETHER);
        let divided = terms.len();
        if divided < OFTEN || divided * 2 < count {
            return None;
        }
        let (term, began) = terms.last_key_value()?;
        let seen = format!(
            "in {divided} of {count} elections, two or more servers campaigned within {} of each \
             other and split the vote, most recently {} in T{term}, at {}",
            span(TOGETHER),
            list(began.iter().map(|(_, server)| *server)),
            at(began[0].0)
        );
        Some(Diagnosis { seen, hint: DIVIDED })
    }

    fn does_not_campaign(&self, seen: &Seen) -> Option<Diagnosis> {
        let up = (0..seen.run.servers).filter(|server| seen.up[*server]);
        let (since, server) = up.map(|server| (last_reason(seen, server), server)).min()?;
        if since + LONGEST >= seen.until {
            return None;
        }
        let led = seen.calls.iter().rfind(|call| call.from == server && call.method.leads());
        let asked = self.campaigns.iter().rfind(|((_, candidate), _)| *candidate == server);
        let asked = asked.map(|(_, calls)| calls[0]);
        let refused = seen.calls.iter().filter(|call| {
            call.to == server
                && call.method == Method::Vote
                && call.replied.is_some_and(|at| at > since)
        });
        let refused = match refused.count() {
            0 => String::new(),
            1 => format!(", and S{server} refused its vote once"),
            n => format!(", and S{server} refused its vote {n} times"),
        };
        // The last thing that it did.
        let (what, hint) = match (led, asked) {
            (Some(led), asked) if asked.is_none_or(|asked| asked.sent < led.sent) => {
                (format!(", which led T{},", led.request.term?), STEPPED_DOWN)
            }
            (_, Some(asked))
                if seen.has_led(server, asked.request.term?) && asked.sent == since =>
            {
                (
                    format!(", which won T{} but sent nothing as leader,", asked.request.term?),
                    SILENT,
                )
            }
            (_, Some(asked)) if asked.sent == since => {
                let term = asked.request.term?;
                (format!(", which asked for votes in T{term} at {},", at(asked.sent)), CANDIDATE)
            }
            _ if refused.is_empty() => (String::new(), NEVER),
            _ => (String::new(), TIMER),
        };
        let campaigns = self.campaigns.iter().filter(|((_, candidate), calls)| {
            *candidate != server && calls.iter().any(|call| call.sent > since)
        });
        let others: BTreeSet<usize> = campaigns.map(|((_, candidate), _)| *candidate).collect();
        let others = match list(others).as_str() {
            "" => "no other server campaigned".to_owned(),
            others => format!("{others} campaigned without success"),
        };
        let seen = format!(
            "S{server}{what} has not campaigned for {}, although it heard from no leader in that \
             time; {others}{refused}",
            span(seen.until - since)
        );
        Some(Diagnosis { seen, hint })
    }
}

/// Returns when this server last had a reason to postpone an election: it started, led, campaigned, heard
/// from the leader of its term or a later one, or granted its vote.
fn last_reason(seen: &Seen, server: usize) -> Micros {
    let mut term = 0;
    let mut last = seen.started(server);
    for call in &seen.calls {
        let own = call.from == server && call.method != Method::Other;
        let granted =
            call.to == server && call.method == Method::Vote && call.reply.granted != Some(false);
        let led = call.to == server && call.method.leads() && call.request.term >= Some(term);
        if own {
            // A candidate may ask the same servers once more, which is not a new election.
            if call.method.leads() || call.request.term > Some(term) {
                last = last.max(call.sent);
            }
            term = term.max(call.request.term.unwrap_or(0));
        } else if granted {
            last = last.max(call.replied.unwrap_or(0));
        } else if led {
            last = last.max(call.arrived.unwrap_or(0));
        }
    }
    last
}

/// Describes how far a log with this last entry goes.
fn extent((index, term): Entry) -> String {
    if index == 0 { "empty".to_owned() } else { format!("up to T{term}:i{index}") }
}
