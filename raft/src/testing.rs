//! Helpers that create logs, servers and messages for the unit tests.

mod model;

use std::{sync::Arc, time::Duration};

use labgob::Bytes;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, LogIndex, Persister, ServerId, Term};

use crate::{
    log::{Entry, Log},
    message::{
        AppendEntriesArgs, AppendEntriesReply, Call, InstallSnapshotArgs, Request, RequestVoteArgs,
        RequestVoteReply,
    },
    state::{Role, State, Time},
};

/// The time in tests that do not depend on it.
pub(crate) const NOW: Time = Duration::from_secs(10);

pub(crate) const S0: ServerId = ServerId(0);
pub(crate) const S1: ServerId = ServerId(1);
pub(crate) const S2: ServerId = ServerId(2);

pub(crate) fn id(term: u64, index: u64) -> EntryId {
    EntryId { term: Term(term), index: LogIndex(index) }
}

/// Entries of these terms, the first one at index `first`; equal ids have equal commands.
pub(crate) fn entries(first: u64, terms: &[u64]) -> Vec<Entry> {
    let entry = |(index, &term)| {
        let command = Bytes::from(id(term, index).to_string().into_bytes());
        Entry { term: Term(term), command }
    };
    (first..).zip(terms).map(entry).collect()
}

/// A log that begins after `base`, with entries of these terms.
pub(crate) fn log(base: EntryId, terms: &[u64]) -> Log {
    Log::new(base, entries(base.index.0 + 1, terms))
}

/// S0 in a cluster of `servers`, just started in `term` with entries of these terms on its disk.
pub(crate) fn follower(servers: usize, term: u64, terms: &[u64]) -> State {
    follower_with(servers, term, &log(id(0, 0), terms))
}

/// S0 in a cluster of `servers`, just started in `term` with this log, and with a snapshot unless the log
/// begins at index 1.
pub(crate) fn follower_with(servers: usize, term: u64, log: &Log) -> State {
    let mut state = State::new(S0, servers, Arc::new(Persister::new()), 0);
    (state.current_term, state.log) = (Term(term), log.clone());
    if log.last_included().index > LogIndex(0) {
        state.snapshot = Bytes::from(format!("snapshot at {}", log.last_included()).into_bytes());
    }
    state.save();
    State::new(S0, servers, state.persister, 0)
}

/// S0 in a cluster of `servers`, just elected in `term`, with entries of these terms in its log.
pub(crate) fn leader(servers: usize, term: u64, terms: &[u64]) -> State {
    elect(follower(servers, term - 1, terms)).0
}

/// Lets the server's election timeout elapse and a majority vote for it. Also returns its first
/// heartbeats.
pub(crate) fn elect(mut state: State) -> (State, Vec<Call>) {
    state.election_deadline = NOW;
    state.on_timer(NOW);
    for peer in state.peers.clone() {
        if matches!(state.role, Role::Candidate { .. }) {
            state.on_vote_reply(peer, state.current_term, &granted(state.current_term), NOW);
        }
    }
    assert!(state.is_leader());
    let calls = state.send_due(NOW);
    (state, calls)
}

/// A leader whose followers have just acknowledged its whole log.
pub(crate) fn settled_leader(term: u64, terms: &[u64]) -> State {
    let (mut state, calls) = elect(follower(3, term - 1, terms));
    for peer in [S1, S2] {
        let reply = accepted(term);
        state.on_append_reply(peer, &append_to(&calls, peer), &reply, NOW);
        assert_eq!(state.send_due(NOW), []);
    }
    state
}

/// Starts a command at the leader, and returns the requests that it sends.
pub(crate) fn send(state: &mut State, command: &str, now: Time) -> Vec<Call> {
    state.start(Bytes::from(command.as_bytes()), now).unwrap();
    state.send_due(now)
}

/// The same server after a crash: what was not saved is gone.
pub(crate) fn restart(state: &State) -> State {
    State::new(state.me, state.peers.len() + 1, Arc::new(state.persister.copy()), 1)
}

pub(crate) fn granted(term: Term) -> RequestVoteReply {
    RequestVoteReply { term, vote_granted: true }
}

pub(crate) fn vote_request(term: u64, candidate: ServerId, last: EntryId) -> RequestVoteArgs {
    RequestVoteArgs { term: Term(term), candidate_id: candidate, last_log: last }
}

/// An AppendEntries from S1, the leader of `term`, with entries of these terms after `prev`.
pub(crate) fn append(term: u64, prev: EntryId, terms: &[u64], commit: u64) -> AppendEntriesArgs {
    AppendEntriesArgs {
        term: Term(term),
        leader_id: S1,
        prev_log: prev,
        entries: entries(prev.index.0 + 1, terms),
        leader_commit: LogIndex(commit),
    }
}

/// An InstallSnapshot from S1, the leader of `term`.
pub(crate) fn install(term: u64, last_included: EntryId) -> InstallSnapshotArgs {
    let data = Bytes::from(format!("snapshot at {last_included}").into_bytes());
    InstallSnapshotArgs { term: Term(term), leader_id: S1, last_included, data }
}

pub(crate) fn accepted(term: u64) -> AppendEntriesReply {
    AppendEntriesReply { term: Term(term), success: true, hint: None }
}

pub(crate) fn rejected(term: u64, hint: Option<EntryId>) -> AppendEntriesReply {
    AppendEntriesReply { term: Term(term), success: false, hint }
}

/// The only AppendEntries among these calls that goes to this server.
pub(crate) fn append_to(calls: &[Call], to: ServerId) -> AppendEntriesArgs {
    let mut found = calls.iter().filter_map(|call| match &call.request {
        Request::Append(args) if call.to == to => Some(args.clone()),
        _ => None,
    });
    let args = found.next().expect("an AppendEntries");
    assert_eq!(found.next(), None);
    args
}

/// The terms of the entries in a server's log, which follow its snapshot.
pub(crate) fn terms(state: &State) -> Vec<u64> {
    state.view().entries.iter().map(|term| term.0).collect()
}
