//! Rules for voters, candidates and new leaders.

use std::collections::{BTreeMap, BTreeSet};

use raftapi::{ServerId, Term};

use super::{Act, Context, Leaders, Rule};
use crate::cause::Cause;
use crate::fields::Method;
use crate::messages::{Message, Way, majority};
use crate::model::{Micros, Role};
use crate::replay::State;

/// How long a server may ignore candidates after it has heard from a leader.
const LED: Micros = 1_000_000;

#[derive(Default)]
pub(super) struct Elections {
    /// For each term and candidate, the servers that were seen to vote for that candidate.
    voters: BTreeMap<(Term, ServerId), BTreeSet<ServerId>>,
    /// For each term and server, the first vote that it granted or campaigned with, in any incarnation.
    announced: BTreeMap<(Term, ServerId), ServerId>,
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

    /// Checks the term and the vote in an outgoing message.
    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        if message.way == Way::ReplyLeaves && message.method != Method::Other {
            check_term_of_reply(context, message);
            check_granted_vote(context, message);
            check_refused_vote(context, message);
        }
        // Only announced votes count, because a crash may erase a vote that nobody has heard of.
        let (candidate, act) = match (message.method, message.way, message.reply.granted) {
            (Method::Vote, Way::RequestLeaves, _) => (message.server, Act::Campaign),
            (Method::Vote, Way::ReplyLeaves, Some(true)) => (message.other, Act::Vote),
            _ => return,
        };
        let (server, memory) = (context.server, context.memory());
        // With an extension, this may be a pre-vote, which is never in the server's memory.
        let is_plain = context.past.is_understood && context.run.extensions.is_empty();
        let is_cast = message.request.term == Some(memory.term) && memory.vote() == Some(candidate);
        let Some(term) = message.request.term().filter(|_| is_plain || is_cast) else { return };
        let first = *self.announced.entry((term, server)).or_insert(candidate);
        if first != candidate {
            let text = format!("{server} votes for {candidate} in {term}, but voted for {first}");
            context.report(Rule::OneVote, act, text).term(term);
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
        // Check that the candidate's log is at least as up-to-date as the voter's, but only while the candidate is
        // still campaigning in this term. Later, its log may differ from the one that its vote request described.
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
        // No request can make a server vote for itself, so such a vote means that it has started an election.
        let act = if new.vote() == Some(context.server) { Act::Campaign } else { Act::Vote };
        context.report(Rule::OneVote, act, text);
    }
}

/// Returns `true` if the server may ignore this vote request without even adopting the candidate's newer term. In some
/// implementations, a server ignores candidates while it is the leader, or if it has recently heard from a leader.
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
    // A server's memory cannot be observed while its lock is held, so `term` may be out of date. Consider the term in
    // the server's reply too.
    let replied = message.reply.term().unwrap_or(term);
    if let Some(asked) = message.request.term().filter(|asked| *asked > term.max(replied))
        && !may_ignore_candidate(context, message)
    {
        let text = format!(
            "{server} receives a request from {other}, which is in {asked}, but stays in {term}"
        );
        context.report(Rule::NewerTerm, Act::Term, text);
    }
    // An outdated term in a reply matters only if the caller is a leader from an older term, which relies on the reply
    // to learn of the new term.
    if replied < term
        && message.request.term() < Some(term)
        && message.method.is_of_leader()
        && context.was_in_term(message)
    {
        let text = format!("{server} is in {term}, but tells {other} that it is in {replied}");
        context.report(Rule::NewerTerm, Act::Term, text).cause(Cause::ReplyTerm);
    }
}

/// Reports a server that grants a vote without having cast it. Otherwise, the candidate would be blamed for counting it.
fn check_granted_vote(context: &mut Context, message: &Message) {
    let Message { server, other, .. } = *message;
    let Some(term) = message.request.term() else { return };
    // A pre-vote is granted without being recorded.
    let is_vote = message.reply.granted == Some(true) && context.run.extensions.is_empty();
    // The view may be out of date while the server's lock is held, but a correct server has saved its vote by now.
    let lacks_vote = |state: &State| state.term() == term && state.vote() != Some(other);
    if is_vote
        && context.past.shows_votes
        && lacks_vote(context.memory())
        && context.disk().is_some_and(lacks_vote)
    {
        let vote = context.memory().vote().map_or("nobody".to_owned(), |vote| vote.to_string());
        let text = format!("{server} grants {other} its vote in {term}, but has voted for {vote}");
        context.report(Rule::OneVote, Act::Vote, text).cause(Cause::VoteRecorded);
    }
}

/// Reports a server that refuses its vote without a valid reason.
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
    // Figure 2 allows a refusal if the terms differ, the server has already voted, or the candidate's log is behind.
    if message.request.term() != Some(term) || may_have_voted || theirs < own {
        return;
    }
    // A server may also refuse if it is the leader or has recently heard from one.
    if memory.role != Role::Follower || hears_a_leader(context) || !context.past.is_understood {
        return;
    }
    // Extensions add more valid reasons: a learner refuses to vote, and so does a server that may have granted a lease
    // before it restarted.
    if !context.run.extensions.is_empty() {
        return;
    }
    let text = format!(
        "{server} refuses {other} its vote in {term}, although it has not voted and {other}'s log \
         (ending with {theirs}) is at least as up-to-date as its own (ending with {own})"
    );
    context.report(Rule::BetterLog, Act::Vote, text);
}
