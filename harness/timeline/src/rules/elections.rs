//! Rules for voters, candidates and new leaders.

use std::collections::BTreeSet;

use crate::hints;
use crate::model::{Micros, Role};
use crate::replay::State;
use crate::table::Table;

use super::{Act, Context, Rule, SOON};
use crate::messages::{Message, Method, Way};

/// A leader that has received answers from a majority within this time has no reason to step down. Some leaders check
/// this only once per election timeout, so it is less than the shortest election timeout.
pub(super) const LATELY: Micros = 140_000;

/// A server that has heard from a leader within this time may ignore candidates.
const LED: Micros = 1_000_000;

#[derive(Default)]
pub(super) struct Elections {
    /// For each term and candidate, the servers that were seen to vote for it.
    votes: Table<(u64, usize), BTreeSet<usize>>,
    /// Servers that have learned of a newer term and have not entered it: the term, when, at which event, and the
    /// text to report.
    owes: Table<usize, (u64, Micros, usize, String)>,
    /// When each server was last elected.
    elected: Table<usize, Micros>,
}

impl Elections {
    pub(super) fn state(&mut self, context: &mut Context, old: &State) {
        let (server, new) = (context.server, context.memory());
        if new.term > old.term || new.role != old.role {
            self.owes.retain(|debtor, owed| *debtor != server || owed.0 > new.term);
        }
        self.voting(context, old);
        if new.is_elected_since(old) {
            self.elected.insert(server, context.at);
            self.elected(context);
        }
        if old.role == Role::Leader && new.role != Role::Leader && old.term == new.term {
            self.steps_down(context);
        }
    }

    /// Reports a leader that steps down in its own term without a reason.
    fn steps_down(&self, context: &mut Context) {
        let (server, at, term) = (context.server, context.at, context.memory().term);
        // A reply that has just arrived may not have been handled yet.
        let lately = at.saturating_sub(LATELY)..at.saturating_sub(SOON);
        let answers =
            |peer: &usize| *peer != server && context.past.answered(server, *peer, lately.clone());
        let why = if self.elected.get(&server).is_some_and(|elected| elected + LATELY > at) {
            "it has just been elected"
        } else if (0..context.run.servers).filter(answers).count() + 1 >= context.majority() {
            "a majority answers it"
        } else {
            return;
        };
        let text = format!(
            "S{server} leads T{term} and steps down, although no server leads a newer term and {why}"
        );
        context.report(Rule::Elections, Act::Stepdown, None, text);
    }

    fn voting(&mut self, context: &mut Context, old: &State) {
        let (server, new) = (context.server, context.memory());
        let term = new.term;
        if new.role == Role::Candidate && term > old.term && new.vote != Some(server) {
            let whom = new.vote.map_or("has not voted for itself".to_owned(), |vote| {
                format!("has voted for S{vote}")
            });
            let text = format!("S{server} asks for votes in T{term}, but {whom}");
            context.report(Rule::OneVote, Act::Campaign, None, text);
        }
        let Some(candidate) = new.vote else { return };
        let kept = old.vote == new.vote && old.term < term && old.term > 0;
        if kept && candidate != server && !context.past.asked.contains(&(term, candidate)) {
            let text = format!(
                "S{server} enters T{term} and keeps its vote for S{candidate} from T{}",
                old.term
            );
            context.report(Rule::OneVote, Act::Term, None, text);
        }
        let first = self.votes.or_default((term, candidate)).insert(server);
        let Some(rival) = context.past.replay.servers.get(candidate) else { return };
        let ((index, own), (last, theirs)) = (new.last(), rival.memory.last());
        if first
            && candidate != server
            && (rival.memory.term, rival.memory.role) == (term, Role::Candidate)
            && (own, index) > (theirs, last)
        {
            let text = format!(
                "S{server} votes in T{term} for S{candidate}, whose log ends with T{theirs}:i{last}; its own ends with T{own}:i{index}"
            );
            context.report(Rule::BetterLog, Act::Vote, None, text);
        }
    }

    fn elected(&self, context: &mut Context) {
        let (server, majority, new) = (context.server, context.majority(), context.memory());
        let term = new.term;
        let first = context.past.leaders[&term];
        if first != server {
            let text = format!("S{server} leads T{term}, which S{first} led");
            context.report(Rule::ElectionSafety, Act::Elected, None, text);
        }
        let voters = self.votes.get(&(term, server)).map_or(0, BTreeSet::len);
        if voters < majority {
            let text = format!(
                "S{server} leads T{term} with {voters} of the {majority} votes that it needs"
            );
            context.report(Rule::Majority, Act::Elected, None, text);
        }
        let mut committed = context.past.committed.iter();
        let lost = committed.find(|(i, (of, _, when))| *when < term && !new.holds(**i, *of));
        if let Some((index, (of, by, when))) = lost {
            let text = format!(
                "S{server} leads T{term} without T{of}:i{index}, which S{by} had committed in T{when}"
            );
            context.report(Rule::LeaderCompleteness, Act::Elected, Some(*index), text);
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let (server, other, term) = (context.server, message.other, context.memory().term);
        match message.way {
            Way::RequestLeaves => {
                let late = |owed: &(u64, Micros, usize, String)| {
                    owed.0 > term && context.at > owed.1 + SOON
                };
                if self.owes.get(&server).is_some_and(late)
                    && let Some((_, at, event, text)) = self.owes.remove(&server)
                {
                    let place = (at, event, server);
                    context.report_at(place, Rule::NewerTerm, Act::Term, None, text);
                }
            }
            _ if message.method == Method::Other => {}
            Way::ReplyLeaves => {
                // If its lock was held, its term was last observed before it learned of the newer one.
                let answers = message.reply.term.unwrap_or(term);
                if let Some(asked) = message.request.term.filter(|asked| *asked > term.max(answers))
                    && !heeds_its_leader(context, message)
                {
                    let text = format!(
                        "S{server} receives a request from S{other}, which is in T{asked}, but stays in T{term}"
                    );
                    context.report(Rule::NewerTerm, act_of(message.method), None, text);
                }
                if answers < term && message.method.leads() && context.was_in_term(message) {
                    let text = format!(
                        "S{server} is in T{term}, but tells S{other} that it is in T{answers}"
                    );
                    context.report(Rule::NewerTerm, Act::Term, None, text).hint(hints::REPLY_TERM);
                }
                refusal(context, message);
            }
            Way::ReplyArrives => {
                if let Some(told) = message.reply.term.filter(|told| *told > term) {
                    let text =
                        format!("S{server} learns from S{other} of T{told}, but stays in T{term}");
                    let owed = (told, context.at, context.event, text);
                    self.owes.or_insert(server, owed);
                }
            }
            Way::RequestArrives => {}
        }
    }
}

pub(super) fn act_of(method: Method) -> Act {
    match method {
        Method::Vote => Act::Term,
        Method::Install => Act::Install,
        Method::Append | Method::Other => Act::Append,
    }
}

/// Returns `true` if a server may ignore a candidate and its term: some implementations do while they hear from a
/// leader, or lead themselves.
pub(super) fn heeds_its_leader(context: &Context, message: &Message) -> bool {
    message.method == Method::Vote
        && message.reply.granted == Some(false)
        && (hears_a_leader(context) || context.memory().role == Role::Leader)
}

fn hears_a_leader(context: &Context) -> bool {
    context.past.led.get(&context.server).is_some_and(|(at, _)| at + LED > context.at)
}

/// Reports a vote that was refused without a reason.
fn refusal(context: &mut Context, message: &Message) {
    let (server, memory, other) = (context.server, context.memory(), message.other);
    let ((index, own), term) = (memory.last(), memory.term);
    if let Some((last, theirs)) = message.request.last
        && message.method == Method::Vote
        && message.reply.granted == Some(false)
        && message.request.term == Some(term)
        && memory.vote.is_none()
        && memory.role == Role::Follower
        && (theirs, last) >= (own, index)
        && !hears_a_leader(context)
        // A learner refuses, and so does a server that may have promised a lease before it restarted.
        && context.run.extensions.is_empty()
    {
        let text = format!(
            "S{server} refuses S{other} its vote in T{term}, although it has not voted, and S{other}'s log, up to T{theirs}:i{last}, is at least as up-to-date as its own, up to T{own}:i{index}"
        );
        context.report(Rule::BetterLog, Act::Vote, None, text);
    }
}
