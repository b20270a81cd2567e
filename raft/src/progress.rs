//! What a leader knows about its followers, what it sends them, and when (§5.3).
//!
//! - New entries are sent immediately, but at most one request with entries or a snapshot is in flight
//!   to each follower. Commands that arrive meanwhile are sent together once it is acknowledged.
//! - Entries that are not acknowledged are sent again with the next heartbeat, or later if they are large.

use std::time::Duration;

use raftapi::{LogIndex, ServerId};
use tracing::debug;

use crate::message::{AppendEntriesArgs, Call, InstallSnapshotArgs, Request};
use crate::state::{Role, State, Time};

/// Every follower is sent a request at least this often. The lab allows about ten heartbeats a second.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a leader waits before it announces a new commit index, if no new entries carry it.
pub(crate) const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(10);
/// A request that the network reports as lost is sent again after this time.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(20);
/// A snapshot that is not acknowledged is sent again after this time. Snapshots are large.
pub(crate) const SNAPSHOT_RESEND_AFTER: Duration = Duration::from_millis(500);
/// A follower that has not replied for this time is sent only heartbeats.
pub(crate) const UNREACHABLE_AFTER: Duration = Duration::from_secs(1);
/// The most bytes of commands in one request, unless a single command is larger. A follower saves them before it
/// looks at the next heartbeat.
pub(crate) const MAX_BATCH_BYTES: usize = 1 << 20;

/// How long a request of this size may take to arrive: 50 ms for every full 100 kB. To send it again within that
/// time would only add to the load of a slow link.
fn transfer_time(bytes: usize) -> Duration {
    Duration::from_millis(50 * (bytes / 100_000) as u64)
}

/// What a leader knows about one follower (Figure 2, "Volatile state on leaders"), and has sent to it.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Index of the highest log entry known to be replicated there. Never decreases.
    pub(crate) match_index: LogIndex,
    /// Index of the next entry to send; if the snapshot covers it, the snapshot is sent. Above `match_index`.
    pub(crate) next_index: LogIndex,
    /// The last request with entries or a snapshot, until it is acknowledged or its call has ended.
    pub(crate) in_flight: Option<InFlight>,
    /// When the next request is due.
    pub(crate) next_send: Time,
    /// When the follower last replied; at first, when the leader was elected.
    pub(crate) last_reply: Time,
    /// The highest commit index that the follower can set from the requests sent so far (AppendEntries rule 5).
    commit_sent: LogIndex,
}

#[derive(Debug)]
pub(crate) struct InFlight {
    /// Index of the first entry; for a snapshot, its last included index.
    pub(crate) first: LogIndex,
    /// Index of the last entry. Acknowledged once `match_index` reaches it.
    pub(crate) last: LogIndex,
    /// When it may be sent again.
    resend_at: Time,
}

impl Progress {
    /// The state when the leader has just been elected: a heartbeat is due immediately (§5.2).
    pub(crate) fn new(next_index: LogIndex, now: Time) -> Progress {
        Progress { next_index, next_send: now, last_reply: now, ..Progress::default() }
    }

    fn is_unreachable(&self, now: Time) -> bool {
        now >= self.last_reply + UNREACHABLE_AFTER
    }

    /// Returns `true` if the next request may carry entries or a snapshot.
    fn can_send(&self, now: Time) -> bool {
        let is_lost = |sent: &InFlight| sent.resend_at <= now;
        !self.is_unreachable(now) && self.in_flight.as_ref().is_none_or(is_lost)
    }

    /// Records that the call whose first entry was `first` has ended; `None` for a heartbeat.
    pub(crate) fn on_call_end(&mut self, first: Option<LogIndex>) {
        if self.in_flight.as_ref().is_some_and(|sent| first == Some(sent.first)) {
            self.in_flight = None;
        }
    }

    /// "If successful: update nextIndex and matchIndex for follower" (Figure 2). A late reply
    /// may report less than the leader already knows.
    pub(crate) fn on_stored(&mut self, index: LogIndex) {
        self.match_index = self.match_index.max(index);
        self.next_index = self.next_index.max(self.match_index.next());
        if self.in_flight.as_ref().is_some_and(|sent| sent.last <= self.match_index) {
            self.in_flight = None;
        }
    }
}

impl State {
    /// "If last log index ≥ nextIndex for a follower: send AppendEntries RPC with log entries starting
    /// at nextIndex" (Figure 2): the request is due immediately, if entries may be sent. If there is only a
    /// new commit index to announce, it is due a little later.
    pub(crate) fn schedule_sends(&mut self, now: Time) {
        let (last, commit) = (self.log.last_entry().index, self.commit_index);
        let Role::Leader { followers } = &mut self.role else { return };
        for follower in followers.values_mut().filter(|follower| !follower.is_unreachable(now)) {
            if follower.next_index <= last && follower.can_send(now) {
                follower.next_send = now;
            } else if follower.commit_sent < commit.min(follower.match_index) {
                follower.next_send = follower.next_send.min(now + COMMIT_NOTICE_DELAY);
            }
        }
    }

    /// Returns the requests that are due: new entries, or a heartbeat (Figure 2).
    pub(crate) fn send_due(&mut self, now: Time) -> Vec<Call> {
        let Role::Leader { followers } = &self.role else { return Vec::new() };
        let due = followers.iter().filter(|(_, follower)| follower.next_send <= now);
        let due: Vec<ServerId> = due.map(|(&peer, _)| peer).collect();
        if !due.is_empty() {
            self.persist(); // before entries are sent, since the leader counts its own copy
        }
        let mut calls = Vec::new();
        for to in due {
            calls.push(Call { to, request: self.next_request(to, now) });
        }
        // lab 6: from here
        if self.extensions.are_on {
            calls = self.extend_calls(calls, now);
            calls.extend(self.continue_transfer(now));
        }
        // lab 6: to here
        calls
    }

    /// The next request for a follower: the entries or the snapshot that it lacks, or a heartbeat.
    fn next_request(&mut self, to: ServerId, now: Time) -> Request {
        let included = self.log.last_included();
        let follower = self.follower(to).expect("only leaders send");
        follower.next_send = now + HEARTBEAT_INTERVAL;
        if follower.can_send(now) && follower.next_index <= included.index {
            Request::Install(self.snapshot_request(to, now))
        } else {
            Request::Append(self.append_request(to, now))
        }
    }

    fn snapshot_request(&mut self, to: ServerId, now: Time) -> InstallSnapshotArgs {
        let last_included = self.log.last_included();
        let data = self.snapshot.clone();
        debug!(target: "snap", "sends {last_included} to {to}");
        let resend_at = now + SNAPSHOT_RESEND_AFTER + transfer_time(data.len());
        let sent = InFlight { first: last_included.index, last: last_included.index, resend_at };
        self.follower(to).expect("only leaders send").in_flight = Some(sent);
        InstallSnapshotArgs { term: self.current_term, leader_id: self.me, last_included, data }
    }

    fn append_request(&mut self, to: ServerId, now: Time) -> AppendEntriesArgs {
        let Role::Leader { followers } = &mut self.role else { unreachable!("only leaders send") };
        let follower = followers.get_mut(&to).expect("every peer is a follower");
        // If a snapshot is needed but cannot be sent now, a heartbeat has its last included entry as `prev_log`.
        let included = self.log.last_included();
        let prev_log = self.log.id_at(follower.next_index.prev()).unwrap_or(included);
        let first = prev_log.index.next();
        let can_send = follower.can_send(now);
        let entries = if can_send { self.log.batch_from(first, MAX_BATCH_BYTES) } else { &[] };
        let args = AppendEntriesArgs {
            term: self.current_term,
            leader_id: self.me,
            prev_log,
            entries: entries.to_vec(),
            leader_commit: self.commit_index,
        };
        let last = args.last_index();
        if last >= first {
            debug!(target: "log", "sends {first}..={last} to {to}");
            let bytes = entries.iter().map(|entry| entry.command.len()).sum();
            let next_heartbeat = now + HEARTBEAT_INTERVAL;
            let resend_at = next_heartbeat + transfer_time(bytes);
            follower.in_flight = Some(InFlight { first, last, resend_at });
        }
        follower.commit_sent = follower.commit_sent.max(args.leader_commit.min(last));
        args
    }

    /// Handles the loss of a request or its reply. A lost RequestVote is repeated by the next election.
    // lab 6: from here
    #[expect(clippy::match_same_arms, reason = "the lines of Lab 6 stand apart")]
    // lab 6: to here
    pub(crate) fn on_no_reply(&mut self, to: ServerId, asked: &Request, now: Time) {
        let (term, first) = match asked {
            Request::Vote(_) => return,
            Request::Append(args) => (args.term, args.first_index()),
            Request::Install(args) => (args.term, Some(args.last_included.index)),
            // lab 6: from here
            Request::ExtendedVote(..) | Request::TimeoutNow(_) => return,
            Request::ExtendedAppend(args, _) => (args.term, args.first_index()),
            Request::ExtendedInstall(args, _) => (args.term, Some(args.last_included.index)),
            // lab 6: to here
        };
        if term != self.current_term {
            return;
        }
        let Some(follower) = self.follower(to) else { return };
        follower.on_call_end(first);
        if !follower.is_unreachable(now) {
            follower.next_send = follower.next_send.min(now + RETRY_DELAY);
        }
    }
}
