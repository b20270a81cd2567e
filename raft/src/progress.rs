//! What a leader knows about its followers, what it sends them, and when (§5.3).
//!
//! New entries are sent immediately, but at most one request with entries or a snapshot is in flight to each follower.
//! Commands that arrive meanwhile are sent together once it is acknowledged.
//!
//! A timeout cannot tell a lost request from a slow link, where a second copy would only delay the first. So:
//!
//! - While a request is unacknowledged, heartbeats ask whether it has arrived.
//! - A large request counts as lost only if its call fails.
//! - A call into an outage can take seconds to fail, so a smaller request also has a timeout. That grows with its size,
//!   with each copy, and with the time that the previous request took.
//! - A lost request is sent again once the follower answers, or right away if it costs no more than a heartbeat.

use std::time::Duration;

use raftapi::{LogIndex, ServerId};
use tracing::debug;

use crate::log::{Entry, Log};
use crate::message::{AppendEntriesArgs, Call, InstallSnapshotArgs, Request, Span};
use crate::state::{Role, State, Time};

/// Every follower is sent a request at least this often. The lab allows about ten heartbeats a second.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a leader waits before it announces a new commit index, if no new entries carry it.
pub(crate) const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(10);
/// A request that the network reports as lost is sent again after this time.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(20);
/// The shortest timeout of a snapshot. That of entries is a heartbeat interval.
pub(crate) const SNAPSHOT_RESEND_AFTER: Duration = Duration::from_millis(500);
/// A follower that has not replied for this time is sent only heartbeats.
pub(crate) const UNREACHABLE_AFTER: Duration = Duration::from_secs(1);
/// The most bytes of commands in one request, unless a single command is larger. A follower saves them before it
/// looks at the next heartbeat.
pub(crate) const MAX_BATCH_BYTES: usize = 1 << 20;
/// This many bytes of data cost about as much as the packet headers of a heartbeat and its reply.
pub(crate) const SMALL_BYTES: usize = 500;
/// A request with more data has no timeout: one that allowed for a slow link would outlast a failing call.
pub(crate) const MAX_TIMED_BYTES: usize = 32_000;

/// What a leader knows about one follower (Figure 2, "Volatile state on leaders"), and has sent to it.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Index of the highest log entry known to be replicated there. Never decreases.
    pub(crate) match_index: LogIndex,
    /// Index of the next entry to send; if the snapshot covers it, the snapshot is sent. Above `match_index`.
    pub(crate) next_index: LogIndex,
    /// The last request with entries or a snapshot, until it is answered, or can be sent again.
    pub(crate) in_flight: Option<InFlight>,
    /// When the next request is due.
    pub(crate) next_send: Time,
    /// When the follower last replied; at first, when the leader was elected.
    pub(crate) last_reply: Time,
    /// The highest commit index that the follower can set from the requests sent so far (AppendEntries rule 5).
    commit_sent: LogIndex,
    /// When the data in flight was first sent.
    waiting_since: Option<Time>,
    /// How long the previous data took to be acknowledged.
    last_wait: Duration,
}

#[derive(Debug)]
pub(crate) struct InFlight {
    /// It is acknowledged once `match_index` reaches the end of this span.
    pub(crate) span: Span,
    sent_at: Time,
    /// When it counts as lost: once its call has failed, or after its timeout.
    lost_at: Option<Time>,
}

impl InFlight {
    fn is_lost(&self, now: Time) -> bool {
        self.lost_at.is_some_and(|at| at <= now)
    }

    /// Returns `true` if a fast network would have brought the reply by now.
    fn is_overdue(&self, now: Time) -> bool {
        self.is_lost(now) || now >= self.sent_at + HEARTBEAT_INTERVAL
    }
}

impl Progress {
    /// The state when the leader has just been elected: a heartbeat is due immediately (§5.2).
    pub(crate) fn new(next_index: LogIndex, now: Time) -> Progress {
        Progress { next_index, next_send: now, last_reply: now, ..Progress::default() }
    }

    fn is_unreachable(&self, now: Time) -> bool {
        now >= self.last_reply + UNREACHABLE_AFTER
    }

    /// Returns `true` if the snapshot or the entries that the follower needs next cost little more than a heartbeat.
    fn lacks_little(&self, log: &Log, snapshot: &[u8]) -> bool {
        if self.next_index <= log.last_included().index {
            return snapshot.len() <= SMALL_BYTES;
        }
        let add = |bytes: usize, entry: &Entry| {
            Some(bytes + entry.command.len()).filter(|&bytes| bytes <= SMALL_BYTES)
        };
        log.entries_from(self.next_index).iter().try_fold(0, add).is_some()
    }

    /// Returns `true` if the next request may carry entries or a snapshot.
    fn can_send(&self, log: &Log, snapshot: &[u8], now: Time) -> bool {
        let can_replace = |sent: &InFlight| sent.is_lost(now) && self.lacks_little(log, snapshot);
        !self.is_unreachable(now) && self.in_flight.as_ref().is_none_or(can_replace)
    }

    /// The `prevLogIndex` of a heartbeat. The follower accepts it only if it has that entry, so a heartbeat can
    /// acknowledge a request whose own reply is lost or late. First, though, the two logs must be known to match.
    fn index_to_probe(&self, now: Time) -> LogIndex {
        let prev = self.next_index.prev();
        let is_following = prev == self.match_index && !self.is_unreachable(now);
        match &self.in_flight {
            Some(sent) if is_following && sent.is_overdue(now) => sent.span.last,
            _ => prev,
        }
    }

    /// Records that `bytes` of data are sent, with a timeout of at least `least`.
    fn on_send(&mut self, span: Span, bytes: usize, least: Duration, now: Time) {
        let waited = now.saturating_sub(*self.waiting_since.get_or_insert(now));
        // Enough for a link that carries little more than the heartbeats.
        let transfer = HEARTBEAT_INTERVAL * u32::try_from(bytes / SMALL_BYTES).unwrap_or(u32::MAX);
        let timeout = (least + transfer).max(2 * waited.max(self.last_wait));
        let lost_at = (bytes <= MAX_TIMED_BYTES).then_some(now + timeout);
        self.in_flight = Some(InFlight { span, sent_at: now, lost_at });
    }

    /// Records a reply to a request that carried `span`; `None` for a heartbeat.
    pub(crate) fn on_reply(&mut self, span: Option<Span>, now: Time) {
        self.last_reply = now;
        self.in_flight.take_if(|sent| span == Some(sent.span) || sent.is_lost(now));
    }

    /// "If successful: update nextIndex and matchIndex for follower" (Figure 2). A late reply
    /// may report less than the leader already knows.
    pub(crate) fn on_stored(&mut self, index: LogIndex) {
        if let Some(since) = self.waiting_since.take_if(|_| index >= self.next_index) {
            self.last_wait = self.last_reply.saturating_sub(since);
        }

        self.match_index = self.match_index.max(index);
        self.next_index = self.next_index.max(self.match_index.next());
        if self.in_flight.as_ref().is_some_and(|sent| sent.span.last <= self.match_index) {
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
            if follower.next_index <= last && follower.can_send(&self.log, &self.snapshot, now) {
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
        let Role::Leader { followers } = &mut self.role else { unreachable!("only leaders send") };
        let follower = followers.get_mut(&to).expect("every peer is a follower");
        follower.next_send = now + HEARTBEAT_INTERVAL;
        if follower.can_send(&self.log, &self.snapshot, now)
            && follower.next_index <= included.index
        {
            Request::Install(self.snapshot_request(to, now))
        } else {
            Request::Append(self.append_request(to, now))
        }
    }

    fn snapshot_request(&mut self, to: ServerId, now: Time) -> InstallSnapshotArgs {
        let last_included = self.log.last_included();
        let data = self.snapshot.clone();
        debug!(target: "snap", "sends {last_included} to {to}");
        let follower = self.follower(to).expect("only leaders send");
        follower.on_send(Span::of_snapshot(last_included), data.len(), SNAPSHOT_RESEND_AFTER, now);
        InstallSnapshotArgs { term: self.current_term, leader_id: self.me, last_included, data }
    }

    fn append_request(&mut self, to: ServerId, now: Time) -> AppendEntriesArgs {
        let Role::Leader { followers } = &mut self.role else { unreachable!("only leaders send") };
        let follower = followers.get_mut(&to).expect("every peer is a follower");
        let can_send = follower.can_send(&self.log, &self.snapshot, now);
        let prev = if can_send { follower.next_index.prev() } else { follower.index_to_probe(now) };
        // If a snapshot is needed but cannot be sent now, a heartbeat has its last included entry as `prev_log`.
        let included = self.log.last_included();
        let prev_log = self.log.id_at(prev).unwrap_or(included);
        let first = prev_log.index.next();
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
            follower.on_send(Span { first, last }, bytes, HEARTBEAT_INTERVAL, now);
        }
        follower.commit_sent = follower.commit_sent.max(args.leader_commit.min(last));
        args
    }

    /// Handles the loss of a request or its reply. A lost RequestVote is repeated by the next election.
    // lab 6: from here
    #[expect(clippy::match_same_arms, reason = "the lines of Lab 6 stand apart")]
    // lab 6: to here
    pub(crate) fn on_no_reply(&mut self, to: ServerId, asked: &Request, now: Time) {
        let of_snapshot = |last_included| Some(Span::of_snapshot(last_included));
        let (term, span) = match asked {
            Request::Vote(_) => return,
            Request::Append(args) => (args.term, args.span()),
            Request::Install(args) => (args.term, of_snapshot(args.last_included)),
            // lab 6: from here
            Request::ExtendedVote(..) | Request::TimeoutNow(_) => return,
            Request::ExtendedAppend(args, _) => (args.term, args.span()),
            Request::ExtendedInstall(args, _) => (args.term, of_snapshot(args.last_included)),
            // lab 6: to here
        };
        if term != self.current_term {
            return;
        }
        let Some(follower) = self.follower(to) else { return };
        if let Some(sent) = &mut follower.in_flight
            && span == Some(sent.span)
        {
            sent.lost_at = Some(now);
        }
        if !follower.is_unreachable(now) {
            follower.next_send = follower.next_send.min(now + RETRY_DELAY);
        }
    }
}
