//! Rules for voters, candidates and new leaders.

use std::collections::{BTreeMap, BTreeSet};

use raftapi::{EntryId, ServerId, Term};

use super::{Act, Context, Leaders, Moment, Rule, SOON};
use crate::fields::Method;
use crate::hints;
use crate::messages::{Message, Way, majority};
use crate::model::{Micros, Role};
use crate::replay::State;

/// A leader that has received answers from a majority within this time has no reason to step down. Some leaders check
/// this only once per election timeout, so it is less than the shortest election timeout.
pub(super) const LATELY: Micros = 140_000;

/// A server that has heard from a leader within this time may ignore candidates.
const LED: Micros = 1_000_000;

#[derive(Default)]
pub(super) struct Elections {
    /// For each term and candidate, the servers that were seen to vote for it.
    voters: BTreeMap<(Term, ServerId), BTreeSet<ServerId>>,
    unadopted_terms: BTreeMap<ServerId, NewerTerm>,
    /// When each server was last elected.
    elected: BTreeMap<ServerId, Micros>,
}

/// A term of which a server has learned from a reply, and which it has not entered yet.
struct NewerTerm {
    term: Term,
    learned: Moment,
    /// What to report if it never does.
    text: String,
}

impl Elections {
    pub(super) fn on_state(&mut self, context: &mut Context, old: &State) {
        let server = context.server;
        let new = context.memory();
        if new.term > old.term || new.role != old.role {
            self.unadopted_terms.retain(|of, newer| *of != server || newer.term > new.term());
        }
        self.check_vote(context, old);
        if new.is_elected_since(old) {
            self.elected.insert(server, context.at);
            check_only_leader(context, &context.past.leaders, new.term());
            let votes = self.voters.get(&(new.term(), server)).map_or(0, BTreeSet::len);
            check_enough_votes(context, new.term(), votes);
            check_leader_is_complete(context);
        }
        if old.leads() && !new.leads() && old.term == new.term {
            self.check_stepdown(context);
        }
    }

    /// Reports a leader that steps down in its own term without a reason.
    fn check_stepdown(&self, context: &mut Context) {
        let Context { run, server, at, .. } = *context;
        // A reply that has just arrived may not have been handled yet.
        let lately = at.saturating_sub(LATELY)..at.saturating_sub(SOON);
        let others = (0..run.servers).map(ServerId).filter(|peer| *peer != server);
        let answers = others.filter(|peer| context.history().was_answered(*peer, &lately)).count();
        let why = if self.elected.get(&server).is_some_and(|elected| elected + LATELY > at) {
            "it has just been elected"
        } else if answers + 1 >= majority(run) {
            "a majority answers it"
        } else {
            return;
        };
        let term = context.memory().term();
        let text = format!(
            "{server} leads {term} and steps down, although no server leads a newer term and {why}"
        );
        context.report(Rule::Elections, Act::Stepdown, text);
    }

    fn check_vote(&mut self, context: &mut Context, old: &State) {
        let server = context.server;
        let new = context.memory();
        let term = new.term();
        if new.role == Role::Candidate && term > old.term() && new.vote() != Some(server) {
            let but = match new.vote() {
                Some(vote) => format!("has voted for {vote}"),
                None => "has not voted for itself".to_owned(),
            };
            let text = format!("{server} asks for votes in {term}, but {but}");
            context.report(Rule::OneVote, Act::Campaign, text);
        }
        let Some(candidate) = new.vote() else { return };
        let is_new_vote = self.voters.entry((term, candidate)).or_default().insert(server);
        if candidate == server {
            return;
        }

        // It may vote for the same candidate in two terms, but only if that one asks again.
        let was_asked =
            context.past.servers.get(candidate.0).is_some_and(|it| it.campaigns.contains(&term));
        if old.vote == new.vote && (1..new.term).contains(&old.term) && !was_asked {
            let before = old.term();
            let text =
                format!("{server} enters {term} and keeps its vote for {candidate} from {before}");
            context.report(Rule::OneVote, Act::Term, text);
        }
        // Once the candidate has moved on, its log may differ from the one in its request.
        if let Some(theirs) = context.past.replay.servers.get(candidate.0).map(|it| &it.memory)
            && (theirs.term(), theirs.role) == (term, Role::Candidate)
            && is_new_vote
        {
            let own = new.last_entry();
            let vote = Vote { term, candidate, last_entry: theirs.last_entry() };
            vote.check_up_to_date(context, own, || format!("its own ends with {own}"));
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let Message { server, other, .. } = *message;
        let term = context.memory().term();
        match message.way {
            Way::RequestLeaves => {
                // A request may have been prepared before the reply was handled.
                let is_late = |it: &NewerTerm| it.term > term && context.at > it.learned.at + SOON;
                if self.unadopted_terms.get(&server).is_some_and(is_late)
                    && let Some(newer) = self.unadopted_terms.remove(&server)
                {
                    context.report_at(newer.learned, Rule::NewerTerm, Act::Term, newer.text);
                }
            }
            _ if message.method == Method::Other => {}
            Way::RequestArrives => {}
            Way::ReplyLeaves => {
                check_term_of_reply(context, message);
                check_refused_vote(context, message);
            }
            Way::ReplyArrives => {
                let Some(newer) = message.reply.term().filter(|it| *it > term) else { return };
                let text = format!("{server} learns from {other} of {newer}, but stays in {term}");
                let newer = NewerTerm { term: newer, learned: context.now(), text };
                self.unadopted_terms.entry(server).or_insert(newer);
            }
        }
    }
}

/// A vote that a server has granted.
pub(super) struct Vote {
    pub(super) term: Term,
    pub(super) candidate: ServerId,
    /// The last entry of the candidate.
    pub(super) last_entry: EntryId,
}

impl Vote {
    /// The election restriction (Raft 5.4.1). `evidence` says how it is known that the voter has the entry `own`.
    pub(super) fn check_up_to_date(
        self,
        context: &mut Context,
        own: EntryId,
        evidence: impl Fn() -> String,
    ) {
        let Vote { term, candidate, last_entry } = self;
        if own > last_entry {
            let vote = format!("{} votes in {term} for {candidate}", context.server);
            let text = format!("{vote}, whose log ends with {last_entry}; {}", evidence());
            context.report(Rule::BetterLog, Act::Vote, text).term(term);
        }
    }
}

/// Election Safety (Raft 5.2), for a server that leads this term.
pub(super) fn check_only_leader(context: &mut Context, leaders: &Leaders, term: Term) {
    if let Some(first) = leaders.rival(term, context.server) {
        let text = format!("{} leads {term}, which {} led", context.server, first.server);
        context.report(Rule::ElectionSafety, Act::Elected, text).term(term);
    }
}

pub(super) fn check_enough_votes(context: &mut Context, term: Term, votes: usize) {
    let server = context.server;
    let needed = majority(context.run);
    if votes < needed {
        let text =
            format!("{server} leads {term} with {votes} of the {needed} votes that it needs");
        context.report(Rule::Majority, Act::Elected, text).term(term);
    }
}

/// Leader Completeness (Raft 5.4).
fn check_leader_is_complete(context: &mut Context) {
    let server = context.server;
    let new = context.memory();
    let term = new.term();
    let mut earlier = context.past.committed.values().filter(|commit| commit.term < term);
    if let Some(lost) = earlier.find(|commit| !new.contains(commit.entry)) {
        let text = format!(
            "{server} leads {term} without {}, which {} had committed in {}",
            lost.entry, lost.by, lost.term
        );
        context.report(Rule::LeaderCompleteness, Act::Elected, text).index(lost.entry.index);
    }
}

/// Checks that a term does not decrease, in memory or on the disk.
pub(super) fn check_term_is_kept(context: &mut Context, old: Term, new: Term) {
    if new < old {
        let text = format!("{} goes back from {old} to {new}", context.server);
        context.report(Rule::OnlyForward, Act::Term, text).term(new);
    }
}

pub(super) fn check_term_and_vote_are_kept(context: &mut Context, old: &State) {
    let new = context.memory();
    let term = new.term();
    check_term_is_kept(context, old.term(), term);
    if let Some(vote) = old.vote().filter(|_| term == old.term() && new.vote != old.vote) {
        let now = new.vote().map_or("nobody".to_owned(), |vote| vote.to_string());
        let text =
            format!("{} voted for {vote} in {term}; now its vote is for {now}", context.server);
        context.report(Rule::OneVote, Act::Vote, text);
    }
}

/// Returns the step in which a server should enter the term of a request with this method.
pub(super) fn act_of(method: Method) -> Act {
    match method {
        Method::Vote => Act::Term,
        Method::Install => Act::Install,
        Method::Append | Method::Other => Act::Append,
    }
}

/// Returns `true` if a server may ignore a candidate and its term: some implementations do while they hear from a
/// leader, or lead themselves.
pub(super) fn may_ignore_candidate(context: &Context, message: &Message) -> bool {
    is_refused_vote(message) && (hears_a_leader(context) || context.memory().leads())
}

fn is_refused_vote(message: &Message) -> bool {
    message.method == Method::Vote && message.reply.granted == Some(false)
}

fn hears_a_leader(context: &Context) -> bool {
    context.history().heard_leader.is_some_and(|last| last.at + LED > context.at)
}

fn check_term_of_reply(context: &mut Context, message: &Message) {
    let Message { server, other, .. } = *message;
    let term = context.memory().term();
    // If its lock was held, its term was last observed before it learned of the newer one.
    let replied = message.reply.term().unwrap_or(term);
    if let Some(asked) = message.request.term().filter(|asked| *asked > term.max(replied))
        && !may_ignore_candidate(context, message)
    {
        let text = format!(
            "{server} receives a request from {other}, which is in {asked}, but stays in {term}"
        );
        context.report(Rule::NewerTerm, act_of(message.method), text);
    }
    if replied < term && message.method.is_of_leader() && context.was_in_term(message) {
        let text = format!("{server} is in {term}, but tells {other} that it is in {replied}");
        context.report(Rule::NewerTerm, Act::Term, text).hint(hints::REPLY_TERM);
    }
}

/// Reports a vote that was refused without a reason.
fn check_refused_vote(context: &mut Context, message: &Message) {
    let Message { server, other, .. } = *message;
    let memory = context.memory();
    let term = memory.term();
    let own = memory.last_entry();
    let Some(theirs) = message.request.last().filter(|_| is_refused_vote(message)) else { return };
    // The reasons of Figure 2.
    if message.request.term() != Some(term) || memory.vote.is_some() || theirs < own {
        return;
    }
    // It may be loyal to a leader, or lead itself.
    if memory.role != Role::Follower || hears_a_leader(context) {
        return;
    }
    // A learner refuses, and so does a server that may have promised a lease before it restarted.
    if !context.run.extensions.is_empty() {
        return;
    }
    let text = format!(
        "{server} refuses {other} its vote in {term}, although it has not voted, and {other}'s \
         log, up to {theirs}, is at least as up-to-date as its own, up to {own}"
    );
    context.report(Rule::BetterLog, Act::Vote, text);
}
