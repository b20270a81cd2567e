//! Infers the roles and terms of servers from their messages, for solutions that do not implement `view`.
//!
//! A server that asks for votes is a candidate in the request's term, a server that sends entries is the leader of the
//! request's term, and a server that replies is in the reply's term. This is enough to draw the timeline and to check
//! the rules about timing. Raft's other rules cannot be checked, because a server's state between messages is unknown.

use crate::fields::Method;
use crate::messages::{Message, Way, exchanges, messages};
use crate::model::{Change, Elected, Event, EventKind, Micros, Role, Run};
use crate::replay::State;

/// Infers state events from messages for every server that has no recorded state, and lists those servers in
/// [`Run::derived`].
///
/// The inferred events are inserted into `run.events`, so call this function before storing any index into that list.
pub fn add_derived_states(run: &mut Run) {
    let shown = |server: usize| {
        let mut own = run.events.iter().filter(|event| event.server == Some(server));
        own.any(|event| matches!(event.what, EventKind::State(_)))
    };
    let derived: Vec<usize> = (0..run.servers).filter(|server| !shown(*server)).collect();
    if derived.is_empty() {
        return;
    }
    let mut known = vec![State::default(); run.servers];
    let mut added = Vec::new();
    let mut events = run.events.iter().peekable();
    let mut elected = run.elected.iter().peekable();
    let exchanges = exchanges(run, Micros::MAX);
    // The final `None` stands for the end of the run.
    for message in messages(run, &exchanges).into_iter().map(Some).chain([None]) {
        let now = message.as_ref().map_or(Micros::MAX, |message| message.at);
        // Use the recorded elections too, because a leader may never send anything.
        while let Some(&Elected { at, server, term }) = elected.next_if(|elected| elected.at < now)
        {
            let state = &mut known[server];
            if (state.term < term || (state.term, state.role) == (term, Role::Candidate))
                && derived.contains(&server)
            {
                let term = (state.term < term).then_some(term);
                let vote = term.and(state.vote).map(|_| -1);
                let change = Change { term, vote, role: Some(Role::Leader), ..Change::default() };
                state.apply(&change);
                let what = EventKind::State(change);
                added.push(Event { at, server: Some(server), task: None, what });
            }
        }
        let Some(message) = message else { break };
        while let Some(event) = events.next_if(|event| event.at <= message.at) {
            if event.what == EventKind::Started
                && let Some(known) = event.server.and_then(|server| known.get_mut(server))
            {
                *known = State::default();
            }
        }
        let server = message.server.0;
        let change = change_by(&message, &known[server]);
        known[server].apply(&change);
        if change != Change::default() && derived.contains(&server) {
            let what = EventKind::State(change);
            added.push(Event { at: message.at, server: Some(server), task: None, what });
        }
    }
    // The sort is stable, so recorded events stay ahead of inferred events with the same time. For example, a server
    // must start before its first message changes its state.
    run.events.extend(added);
    run.events.sort_by_key(|event| event.at);
    run.derived = derived;
}

/// Returns how a message changes what is known of its sender's term, role and vote.
fn change_by(message: &Message, old: &State) -> Change {
    let request = message.request.term;
    let State { mut term, mut role, mut vote, .. } = *old;
    match (message.way, message.method) {
        (_, Method::Other) => {}
        // A server may resend RequestVote after its election has been decided.
        (Way::RequestLeaves, Method::Vote) if request == Some(term) && term > 0 => {}
        // A late request from an earlier term says nothing about the current state.
        (Way::RequestLeaves, method) if request.is_none_or(|asked| asked >= term) => {
            term = request.unwrap_or(term);
            vote = vote.filter(|_| term == old.term);
            role = if method == Method::Vote { Role::Candidate } else { Role::Leader };
        }
        (Way::ReplyLeaves, _) => {
            let granted = message.reply.granted == Some(true);
            let accepted = message.reply.success == Some(true);
            // A server may reply with its old term even though the request moved it to a newer term. If the server
            // granted or accepted the request, use the higher of the request's term and the reply's term.
            let told = message.reply.term.max(request.filter(|_| granted || accepted));
            if let Some(newer) = told.filter(|told| *told > term) {
                (term, role, vote) = (newer, Role::Follower, None);
            }
            if granted {
                vote = Some(message.other.0);
            }
            if accepted && request == Some(term) {
                role = Role::Follower;
            }
        }
        _ => {}
    }
    let candidate = vote.and_then(|vote| i64::try_from(vote).ok()).unwrap_or(-1);
    Change {
        term: (term != old.term).then_some(term),
        role: (role != old.role).then_some(role),
        vote: (vote != old.vote).then_some(candidate),
        ..Change::default()
    }
}
