//! Rules for voters, candidates and new leaders.

use std::collections::{BTreeMap, BTreeSet};

use raftapi::{ServerId, Term};

use super::{Act, Context, Leaders, Rule};
use crate::cause::Cause;
use crate::fields::Method;
use crate::messages::{Message, Way, majority};
use crate::model::{Micros, Role};
use crate::replay::State;

/// A server that has heard from a leader within this time may ignore candidates.
const LED: Micros = 1_000_000;

#[derive(Default)]
pub(super) struct Elections {
    /// For each term and candidate, the servers that were seen to vote for it.
    voters: BTreeMap<(Term, ServerId), BTreeSet<ServerId>>,
}

impl Elections {
    pub(super) fn on_state(&mut self, context: &mut Context, old: &State) {
        let new = context.memory();
        if context.past.shows_votes {
            self.check_vote(context, old);
        }
        if new.is_elected_since(old) {
            check_only_leader(context, &context.past.leaders, new.term());
            self.check_majority(context);
            check_leader_is_complete(context);
        }
    }

    fn check_majority(&self, context: &mut Context) {
        let server = context.server;
        let term = context.memory().term();
        let voters = self.voters.get(&(term, server)).into_iter().flatten();
        let votes = 1 + voters.filter(|voter| **voter != server).count();
        let needed = majority(context.run);
        if votes < needed && context.past.shows_votes {
            let text =
                format!("{server} leads {term} with {votes} of the {needed} votes that it needs");
            context.report(Rule::Majority, Act::Elected, text);
        }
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
            let text = format!("{server} is a candidate in {term}, but {but}");
            context.report(Rule::OneVote, Act::Campaign, text);
        }
        let Some(candidate) = new.vote() else { return };
        let is_new_vote = self.voters.entry((term, candidate)).or_default().insert(server);
        if candidate == server {
            return;
        }

        // A server may vote for the same candidate in two terms, but only if the candidate asks again.
        let was_asked = context
            .past
            .servers
            .get(candidate.0)
            .is_some_and(|server| server.campaigns.contains(&term));
        if old.vote == new.vote
            && (1..new.term).contains(&old.term)
            && !was_asked
            && context.past.is_understood
        {
            let before = old.term();
            let text =
                format!("{server} enters {term} and keeps its vote for {candidate} from {before}");
            context.report(Rule::OneVote, Act::Term, text);
        }
        // Once the candidate has moved on, its log may differ from the one in its request.
        if let Some(theirs) =
            context.past.replay.servers.get(candidate.0).map(|server| &server.memory)
            && (theirs.term(), theirs.role) == (term, Role::Candidate)
            && is_new_vote
        {
            let own = new.last_entry();
            let theirs = theirs.last_entry();
            if own > theirs {
                let text = format!(
                    "{server} votes in {term} for {candidate}, whose log ends with {theirs}; its \
                     own ends with {own}"
                );
                context.report(Rule::BetterLog, Act::Vote, text);
            }
        }
    }
}

/// Checks the term and the vote in an outgoing reply.
pub(super) fn check_reply(context: &mut Context, message: &Message) {
    if message.way == Way::ReplyLeaves && message.method != Method::Other {
        check_term_of_reply(context, message);
        check_refused_vote(context, message);
    }
}

/// Checks Election Safety (Raft 5.2) for a server that leads this term.
pub(super) fn check_only_leader(context: &mut Context, leaders: &Leaders, term: Term) {
    if let Some(first) = leaders.rival(term, context.server) {
        let text = format!("{} leads {term}, which {} led", context.server, first.server);
        context.report(Rule::ElectionSafety, Act::Elected, text).term(term);
    }
}

/// Checks Leader Completeness (Raft 5.4).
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

pub(super) fn check_term_and_vote_are_kept(context: &mut Context, old: &State) {
    let new = context.memory();
    let term = new.term();
    if term < old.term() {
        let text = format!("{} goes back from {} to {term}", context.server, old.term());
        context.report(Rule::OnlyForward, Act::Term, text);
    }
    if let Some(vote) = old.vote().filter(|_| term == old.term() && new.vote != old.vote) {
        let now = new.vote().map_or("nobody".to_owned(), |vote| vote.to_string());
        let text =
            format!("{} voted for {vote} in {term}; now its vote is for {now}", context.server);
        // No request can make a server vote for itself, so it must have started an election.
        let act = if new.vote() == Some(context.server) { Act::Campaign } else { Act::Vote };
        context.report(Rule::OneVote, act, text);
    }
}

/// Returns `true` if a server may ignore a candidate and its term. Some implementations do so while they hear from a
/// leader, or are the leader.
fn may_ignore_candidate(context: &Context, message: &Message) -> bool {
    let may_be_led = hears_a_leader(context) || !context.past.is_understood;
    message.method == Method::Vote
        && message.reply.granted != Some(true)
        && (may_be_led || context.memory().leads())
}

fn hears_a_leader(context: &Context) -> bool {
    context.history().heard_leader.is_some_and(|last| last.at + LED > context.at)
}

fn check_term_of_reply(context: &mut Context, message: &Message) {
    let Message { server, other, .. } = *message;
    let term = context.memory().term();
    // If the server's lock was held, its observed term may be out of date, so consider the reply's term too.
    let replied = message.reply.term().unwrap_or(term);
    if let Some(asked) = message.request.term().filter(|asked| *asked > term.max(replied))
        && !may_ignore_candidate(context, message)
    {
        let text = format!(
            "{server} receives a request from {other}, which is in {asked}, but stays in {term}"
        );
        context.report(Rule::NewerTerm, Act::Term, text);
    }
    // Only a leader from an older term depends on the term in the reply.
    if replied < term
        && message.request.term() < Some(term)
        && message.method.is_of_leader()
        && context.was_in_term(message)
    {
        let text = format!("{server} is in {term}, but tells {other} that it is in {replied}");
        context.report(Rule::NewerTerm, Act::Term, text).cause(Cause::ReplyTerm);
    }
}

/// Reports a vote that was refused without a reason.
fn check_refused_vote(context: &mut Context, message: &Message) {
    let Message { server, other, .. } = *message;
    let memory = context.memory();
    let term = memory.term();
    let own = memory.last_entry();
    let Some(theirs) = message.request.last().filter(|_| message.reply.granted == Some(false))
    else {
        return;
    };
    let may_have_voted = memory.vote.is_some() || !context.past.shows_votes;
    // Figure 2's reasons for refusing a vote.
    if message.request.term() != Some(term) || may_have_voted || theirs < own {
        return;
    }
    // The voter may refuse while it hears from a leader, or is the leader.
    if memory.role != Role::Follower || hears_a_leader(context) || !context.past.is_understood {
        return;
    }
    // With extensions, a learner refuses, and so does a server that may have granted a lease before it restarted.
    if !context.run.extensions.is_empty() {
        return;
    }
    let text = format!(
        "{server} refuses {other} its vote in {term}, although it has not voted and {other}'s log \
         (ending with {theirs}) is at least as up-to-date as its own (ending with {own})"
    );
    context.report(Rule::BetterLog, Act::Vote, text);
}
