//! Rules for servers that do not implement `Raft::view`. Their states cannot be observed, so these rules infer what
//! they can from messages, saves and applied entries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::commits::report_miscount;
use super::elections::check_only_leader;
use super::inferred_log::InferredLog;
use super::persistence::check_restored_term;
use super::{Act, Context, Leaders, Rule, SOON};
use crate::cause::Cause;
use crate::dialect::Dialect;
use crate::fields::{Method, UNBOUNDED, entry_id};
use crate::messages::{Message, Way, majority};
use crate::model::{EventKind, Micros, Run, seconds};

#[derive(Default)]
pub(super) struct WithoutView {
    servers: BTreeMap<ServerId, InferredServer>,
    /// For each term, the first server that acted as leader by sending entries or heartbeats.
    leaders: Leaders,
    /// The highest index that a majority has acknowledged to any leader.
    stored: LogIndex,
    /// The entry that was first applied at each index.
    applied: BTreeMap<LogIndex, EntryId>,
    /// The state that a server would recover from its disk. The key is the time when the disk was examined, together
    /// with the server's ID.
    disks: BTreeMap<(Micros, ServerId), Disk>,
}

struct Disk {
    term: Term,
    last_entry: Option<EntryId>,
}

/// The state of a server, as far as it can be inferred.
#[derive(Default)]
struct InferredServer {
    /// The incarnation number, which counts how many times the server has been started.
    incarnation: u32,
    /// When the server restarted. `None` if it has never restarted, or has sent or received a message since.
    silent_since_restart: Option<Micros>,
    announced_term: Announcement,
    /// The server's vote in the newest term in which it has granted a vote or campaigned.
    announced_vote: Option<AnnouncedVote>,
    last_save: Option<Save>,
    /// For each term, the peers whose votes this server has received.
    voters: BTreeMap<Term, BTreeSet<ServerId>>,
    leadership: Option<Leadership>,

    log: InferredLog,
    /// An upper bound on the last entry in the server's log.
    newest_entry: EntryId,
    /// The entries that the server has sent, or has received and not rejected.
    known_entries: BTreeSet<EntryId>,
    /// The newest term in which the server sent or received a request with unknown entries. The recording omits those
    /// entries, so the server may have any entry from this term or an earlier one.
    unreadable_term: Term,
    /// How far the server's log is known to match a leader's log. `term` is the newest term in which the server has
    /// accepted a request. The server and that term's leader have the same entries up to `index`.
    matches_leader: EntryId,
    /// The latest request that the server received, if that request was a *short* AppendEntries. A short request ends
    /// before the last entry that the server has acknowledged in the same term. Such a request must not make the server
    /// truncate its log.
    short_request: Option<Arrival>,
    /// An upper bound on the last index of the server's snapshot; 0 if it has none. The server may reject a request
    /// whose previous entry is before this index.
    snapshot: LogIndex,
    /// An upper bound on the server's commit index. It covers every index that the server has applied, has been told is
    /// committed, or may have committed as a leader.
    commit: LogIndex,
}

/// The newest term that a server has revealed in its replies.
#[derive(Clone, Copy, Default)]
struct Announcement {
    term: Term,
    first_sent: Micros,
    /// The server's incarnation when it last sent a reply with `term`.
    incarnation: u32,
}

#[derive(Clone, Copy)]
struct AnnouncedVote {
    term: Term,
    candidate: ServerId,
    at: Micros,
    incarnation: u32,
}

#[derive(Clone, Copy)]
struct Save {
    /// The size of the saved Raft state, in bytes.
    bytes: usize,
    /// An upper bound on the last entry in the saved log.
    newest_entry: EntryId,
}

#[derive(Clone, Copy, Default)]
struct Arrival {
    at: Micros,
    index: LogIndex,
}

/// The inferred state of a leader, for the newest term that it has led.
#[derive(Default)]
struct Leadership {
    term: Term,
    /// The highest `leaderCommit` that needs no checking, because it was checked already or predates this term.
    commit: LogIndex,
    /// The last index that each follower has acknowledged.
    matched: BTreeMap<ServerId, LogIndex>,
    /// The term of each entry that the leader's requests have mentioned, by index.
    terms: BTreeMap<LogIndex, Term>,
}

impl Leadership {
    /// Returns the highest index that at least this many followers have acknowledged.
    fn stored_on(&self, followers: usize) -> LogIndex {
        let mut ends: Vec<LogIndex> = self.matched.values().copied().collect();
        ends.sort_unstable();
        ends.len().checked_sub(followers).map_or_default(|place| ends[place])
    }
}

impl WithoutView {
    pub(super) fn new(run: &Run) -> WithoutView {
        let mut disks = BTreeMap::new();
        let mut dialect = None;
        for restart in &run.restarts {
            let dialect = dialect.get_or_insert_with(|| Dialect::of(run));
            let method = run.methods.iter().position(|name| *name == restart.method);
            let last_entry =
                method.and_then(|method| dialect.request(method, &restart.request).1.last());
            let disk = Disk { term: Term(restart.term), last_entry };
            disks.insert((restart.at, ServerId(restart.server)), disk);
        }
        WithoutView { disks, ..WithoutView::default() }
    }

    pub(super) fn on_event(&mut self, context: &mut Context, what: &EventKind) {
        let own = self.servers.entry(context.server).or_default();
        match *what {
            EventKind::Started => {
                own.on_start(context, self.disks.get(&(context.at, context.server)));
            }
            EventKind::Saved { bytes, snapshot, same, .. } => {
                own.on_save(context, bytes, snapshot, same);
            }
            EventKind::Applied { index, term, .. } => {
                self.check_is_committed(context, entry_id((index, term)));
            }
            EventKind::Installed { index, .. } => own.commit = own.commit.max(LogIndex(index)),
            EventKind::Snapshot { index } => {
                own.snapshot = own.snapshot.max(LogIndex(index));
            }
            _ => {}
        }
    }

    /// Checks that each server's disk, at the time of the failure, has every entry that the server had acknowledged.
    /// Skips the servers whose disk contents are unknown.
    pub(super) fn check_disks(&mut self, context: &mut Context) {
        for (&server, own) in &mut self.servers {
            if let Some(last) =
                self.disks.get(&(context.at, server)).and_then(|disk| disk.last_entry)
            {
                own.log.forget_unacknowledged();
                own.check_saved(&mut context.of(server), last, Act::Save);
            }
        }
    }

    /// Checks that the server applying `entry` could know by now that the entry is committed.
    fn check_is_committed(&mut self, context: &mut Context, entry: EntryId) {
        let server = context.server;
        let index = entry.index;
        let memory = context.memory();
        let own = self.servers.entry(server).or_default();
        let first = *self.applied.entry(index).or_insert(entry);
        let is_confirmed = own.matches_leader >= EntryId { term: memory.term(), index };
        // A server may persist its commit index. After a restart, it may then apply entries up to that index without
        // hearing from a leader.
        let restarted = own.silent_since_restart.filter(|_| index > own.commit);
        own.commit = own.commit.max(index);
        if let Some(at) = restarted.filter(|_| index > self.stored || first != entry) {
            let text = format!(
                "{server} restarted at {}, then applied the uncommitted {entry} before any message had reached it",
                seconds(at)
            );
            context
                .report(Rule::Stored, Act::Commit, text)
                .index(index)
                .cause(Cause::CommitAfterRestart);
        } else if index > self.stored {
            let text = format!(
                "{server} applies {entry} before a majority has acknowledged {index} to a leader"
            );
            report_miscount(
                context,
                index,
                text,
                memory.leads().then_some(Cause::MajorityOrApplier),
            );
        } else if first != entry && !memory.leads() && !is_confirmed {
            let text = format!(
                "{server} applies {entry}, but no request has shown that its log matches the \
                 leader's up to that entry"
            );
            context.report(Rule::StateMachineSafety, Act::Commit, text).index(index);
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let own = self.servers.entry(message.server).or_default();
        own.silent_since_restart = None;
        let Some(term) = message.request.term() else { return };
        match (message.way, message.method) {
            (_, Method::Other) | (Way::RequestArrives, Method::Vote) => {}
            (Way::RequestLeaves, Method::Vote) => own.check_one_vote(context, term, message.server),
            (Way::RequestLeaves, _) => {
                own.on_leaders_request_sent(context, message, term, &mut self.leaders);
            }
            (Way::RequestArrives, _) => own.on_leaders_request(context, message, term, self.stored),
            (Way::ReplyLeaves, _) => own.on_reply_sent(context, message, term),
            // If a reply cannot be parsed, assume that it granted the vote.
            (Way::ReplyArrives, Method::Vote) if message.reply.granted != Some(false) => {
                own.voters.entry(term).or_default().insert(message.other);
                // This vote may have made the server the leader. It could then append any number of entries in `term`.
                own.newest_entry = own.newest_entry.max(EntryId { term, index: UNBOUNDED });
            }
            (Way::ReplyArrives, Method::Append | Method::Install)
                if message.accepts() != Some(false) =>
            {
                let Some(leadership) =
                    own.leadership.as_mut().filter(|leadership| leadership.term == term)
                else {
                    return;
                };
                let matched = leadership.matched.entry(message.other).or_default();
                *matched = message.request.reach().max(*matched);
                let stored = leadership.stored_on(majority(context.run) - 1);
                self.stored = self.stored.max(stored);
                own.commit = own.commit.max(stored);
            }
            (Way::ReplyArrives, _) => {}
        }
    }
}

impl InferredServer {
    fn on_start(&mut self, context: &mut Context, disk: Option<&Disk>) {
        self.incarnation += 1;
        self.silent_since_restart = (self.incarnation > 1).then_some(context.at);
        self.leadership = None;
        self.short_request = None;
        self.log.forget_unacknowledged();

        let Some(disk) = disk else { return };
        let voted_in = self.announced_vote.map_or_default(|vote| vote.term);
        if !check_restored_term(context, self.announced_term.term.max(voted_in), disk.term) {
            self.announce(disk.term, context.at);
        }
        if let Some(last) = disk.last_entry {
            self.check_saved(context, last, Act::Restart);
        }
    }

    /// Checks that the server's saved log contains every entry that the server acknowledged. `last` is the last entry
    /// in the saved log.
    fn check_saved(&mut self, context: &mut Context, last: EntryId, act: Act) {
        // `last` is taken from a RequestVote, which may not account for the entries in a snapshot. Servers with a
        // snapshot therefore cannot be checked.
        if self.snapshot.0 > 0 {
            return;
        }
        let Some(lost) = self.log.last_before(context.at).filter(|held| held.entry > last) else {
            return;
        };
        let text = format!(
            "when restarted from its disk, {} says that its log ends with {last}, although {lost}",
            context.server
        );
        context.report(Rule::Persistence, act, text).index(lost.entry.index);
        self.log = InferredLog::default();
    }

    fn announce(&mut self, term: Term, now: Micros) {
        self.announced_term = Announcement { term, first_sent: now, incarnation: self.incarnation };
    }

    fn on_save(
        &mut self,
        context: &mut Context,
        bytes: usize,
        snapshot: usize,
        is_same_snapshot: bool,
    ) {
        let before = self.last_save.map_or(0, |save| save.bytes);
        // Detect a log truncation from a drop in the size of the saved state. Deleting an entry removes at least two
        // bytes, whereas clearing a vote removes only one.
        //
        // A new snapshot also shortens the log, so skip any save that may contain a new snapshot. A snapshot can be
        // empty. So if the server may have a snapshot, also skip a save that has no snapshot bytes.
        if bytes + 2 <= before
            && !context.may_be_new_snapshot(snapshot, !is_same_snapshot)
            && (snapshot > 0 || self.snapshot.0 == 0)
        {
            self.check_truncation(context, before, bytes);
        }
        // When a student's service takes a snapshot, the recording shows only the save, and not the snapshot's index.
        // Assume that the saved snapshot covers every entry that may be committed.
        if context.past.has_service && snapshot > 0 {
            self.snapshot = self.snapshot.max(self.commit);
        }
        self.last_save = Some(Save { bytes, newest_entry: self.newest_entry });
    }

    /// Reports a violation if the server truncated its log soon after `self.short_request` arrived. `before` is the
    /// size of the saved Raft state before the truncation, and `bytes` is the size afterwards. The caller has ruled out
    /// a new snapshot as the cause.
    fn check_truncation(&mut self, context: &mut Context, before: usize, bytes: usize) {
        let Some(request) = self.short_request.take() else { return };
        if request.at + SOON < context.at {
            return;
        }
        let Some(held) = self.log.last_before(request.at) else { return };
        let text = format!(
            "{} receives an AppendEntries of {} that ends at {}, and saves a shorter Raft state \
             ({bytes} bytes instead of {before}), although {held}",
            context.server, held.term, request.index
        );
        context.report_append(held.entry.index, Cause::Deletes, text);
    }

    /// Checks that a server votes for only one candidate per term. Campaigning counts as a vote for itself.
    fn check_one_vote(&mut self, context: &mut Context, term: Term, candidate: ServerId) {
        let server = context.server;
        let earlier = self.announced_vote;
        if earlier.is_none_or(|vote| vote.term <= term) {
            self.announced_vote = Some(AnnouncedVote {
                term,
                candidate,
                at: context.at,
                incarnation: self.incarnation,
            });
        }
        let Some(first) = earlier.filter(|vote| vote.term == term && vote.candidate != candidate)
        else {
            return;
        };
        let whom = |candidate: ServerId| {
            if candidate == server { "itself".to_owned() } else { candidate.to_string() }
        };
        let text = format!(
            "{server} voted for {} in {term} at {}, then for {} at {}",
            whom(first.candidate),
            seconds(first.at),
            whom(candidate),
            seconds(context.at)
        );
        let found = if first.incarnation != self.incarnation {
            // Messages do not show whether the crash lost the first vote, or the server had already cleared it.
            let text = format!("{text}; it was restarted in between");
            context.report(Rule::Persistence, Act::Save, text).cause(Cause::VoteKept)
        } else if candidate == server {
            context.report(Rule::OneVote, Act::Campaign, text)
        } else {
            context.report(Rule::OneVote, Act::Vote, text)
        };
        found.term(term);
    }

    fn on_leaders_request_sent(
        &mut self,
        context: &mut Context,
        message: &Message,
        term: Term,
        leaders: &mut Leaders,
    ) {
        let server = context.server;
        self.add_known_entries(message, term);
        if self.leadership.as_ref().is_none_or(|leadership| leadership.term < term) {
            leaders.record(term, server, Duration::from_micros(context.at));
            check_only_leader(context, leaders, term);
            let votes = self.voters.get(&term).map_or(0, BTreeSet::len);
            if votes + 1 < majority(context.run) {
                let votes = match votes {
                    0 => "no votes from other servers".to_owned(),
                    _ => format!("votes from at most {votes} of the other servers"),
                };
                let text = format!(
                    "{server} sends a request as leader of {term}, but has received {votes} for \
                     that term"
                );
                // The server has campaigned in `term` if it asked for votes. It must also have campaigned if no message
                // has told it of `term`, since there is no other way to enter a term.
                let history = context.history();
                let has_campaigned =
                    history.campaigns.contains(&term) || history.newest_term < term;
                let cause = if has_campaigned { Cause::CountedVotes } else { Cause::StillLeads };
                context.report(Rule::Majority, Act::Elected, text).cause(cause).term(term);
            }
            self.leadership =
                Some(Leadership { term, commit: self.commit, ..Leadership::default() });
        }
        if let Some(leadership) =
            self.leadership.as_mut().filter(|leadership| leadership.term == term)
        {
            // If the leader gives one index two different terms, that is a separate bug. Keep the higher term.
            for entry in message.request.named() {
                let known = leadership.terms.entry(entry.index).or_default();
                *known = entry.term.max(*known);
            }
        }
        if let Some(commit) = message.request.commit() {
            self.check_announced_commit(context, term, commit);
        }
        // Infer the sender's log from this request only if the sender has not heard of a newer term. A deposed leader
        // may still send entries that are no longer in its log.
        if context.history().newest_term <= term {
            self.log.learn(message, term);
        }
    }

    fn check_announced_commit(&mut self, context: &mut Context, term: Term, commit: LogIndex) {
        let Context { run, server, .. } = *context;
        let leadership = self
            .leadership
            .as_mut()
            .filter(|leadership| leadership.term == term && leadership.commit < commit);
        let Some(leadership) = leadership else { return };
        leadership.commit = commit;
        let holders = leadership.matched.values().filter(|index| **index >= commit).count() + 1;
        // A leader may commit only after a majority has acknowledged an entry from the leader's own term. So look up
        // the term of the newest entry that a majority has acknowledged. The entry at index `commit` is allowed to be
        // from an older term, because `leaderCommit` can lag behind the leader's real commit index.
        let newest = leadership.terms.get(&leadership.stored_on(majority(run) - 1));
        if holders < majority(run) {
            let text = format!(
                "{server} sends leaderCommit {}, which only {} of its {} followers can have \
                 acknowledged in {term}",
                commit.0,
                holders - 1,
                run.servers - 1
            );
            report_miscount(context, commit, text, None);
        } else if newest.is_some_and(|newest| *newest < term) {
            let text = format!(
                "{server} raises leaderCommit to {} in {term}, before a majority has acknowledged \
                 an entry of that term",
                commit.0
            );
            context.report(Rule::OwnTerm, Act::Commit, text).index(commit).term(term);
        }
    }

    /// Handles an incoming AppendEntries or InstallSnapshot. `stored` is the highest index that a majority has
    /// acknowledged to any leader.
    fn on_leaders_request(
        &mut self,
        context: &mut Context,
        message: &Message,
        term: Term,
        stored: LogIndex,
    ) {
        let request = &message.request;
        let reach = request.reach();
        self.check_previous_entry(context, message);
        self.log.forget_before(term);
        let last = self.log.last_before(message.at).map_or_default(|held| held.entry);
        let is_short = message.method == Method::Append && last.term == term && reach < last.index;
        let is_current = context.history().newest_term <= term;
        self.short_request =
            (is_short && is_current).then_some(Arrival { at: message.at, index: reach });
        let newest = request.named().last().filter(|_| reach < UNBOUNDED);
        self.newest_entry = self.newest_entry.max(newest.unwrap_or(EntryId { term, index: reach }));
        self.commit = self.commit.max(request.commit().unwrap_or(stored.min(reach)));

        // A reply that cannot be parsed may be a success.
        let may_accept = message.accepts() != Some(false);
        // If the network duplicated the request, the server may have accepted the duplicate, whose reply is not
        // recorded.
        if may_accept || !context.run.calls[message.call].copies.is_empty() {
            self.add_known_entries(message, term);
        }
        if may_accept {
            self.matches_leader = self.matches_leader.max(EntryId { term, index: reach });
        }
        if message.method == Method::Install {
            self.snapshot = self.snapshot.max(reach);
        }
    }

    fn add_known_entries(&mut self, message: &Message, term: Term) {
        self.known_entries.extend(message.request.named());
        if message.request.reach() == UNBOUNDED {
            self.unreadable_term = self.unreadable_term.max(term);
        }
    }

    /// Checks that a server accepts a request only if it has the request's previous entry. This check runs when the
    /// request arrives, and looks ahead in the recording to see whether the server accepted it.
    fn check_previous_entry(&self, context: &mut Context, message: &Message) {
        let Message { server, at, .. } = *message;
        let (Some(prev), Some(true)) = (message.request.prev(), message.accepts()) else { return };
        // A server need not check the previous entry if its snapshot includes that entry, or if the index is 0.
        if prev.index < self.snapshot.max(LogIndex(1)) {
            return;
        }
        if self.known_entries.contains(&prev) || prev.term <= self.unreadable_term {
            return;
        }
        // Report only if no other request arrived before the reply. A later request could have got the lock first and
        // delivered the missing entry.
        let handled = at..=message.replied.unwrap_or(at);
        let calls = context.run.calls.iter().filter(|call| call.to == server.0);
        let arrivals = calls.flat_map(|call| call.request.arrived.iter().chain(&call.copies));
        if arrivals.filter(|at| handled.contains(at)).count() == 1 {
            let text = format!(
                "{server} accepts AppendEntries with prev {prev}, but has never accepted that \
                 entry"
            );
            context.report_append(prev.index, Cause::Previous, text);
        }
    }

    /// Checks the reply to a request from term `asked`.
    fn on_reply_sent(&mut self, context: &mut Context, message: &Message, asked: Term) {
        self.short_request = None;
        let Some(term) = message.reply.term() else { return };
        // Term 0 in a reply means that the field was not filled in.
        if term.0 > 0 || self.announced_term.term.0 == 0 {
            self.check_term_of_reply(context, message, asked, term);
            self.check_granted_vote(context, message, asked);
        }
        // A reply reveals something about the server's log only if the request came from the leader of the newest term
        // that the server knows.
        if asked >= term.max(context.history().newest_term) {
            self.check_acknowledgement(context, message, asked);
        }
    }

    fn check_term_of_reply(
        &mut self,
        context: &mut Context,
        message: &Message,
        asked: Term,
        term: Term,
    ) {
        let Message { server, other, .. } = *message;
        let Announcement { term: newest, first_sent, incarnation } = self.announced_term;

        // `first_sent` is when the server first replied with term `newest`. A request that arrived later was certainly
        // handled in that term or a newer one. A request that arrived earlier may have been handled in an older term.
        let was_in_newest = first_sent < message.came();
        if incarnation != self.incarnation && !check_restored_term(context, newest, term) {
            self.announce(term, message.at);
        } else if term < newest && was_in_newest {
            let text = format!(
                "{server} replied with {newest} at {}, then with {term} at {}",
                seconds(first_sent),
                seconds(message.at)
            );
            context.report(Rule::OnlyForward, Act::Term, text).term(newest);
        } else if term > newest {
            self.announce(term, message.at);
        } else if term == newest {
            self.announced_term.incarnation = self.incarnation;
        }
        let agrees = message.reply.granted == Some(true) || message.accepts() == Some(true);
        if agrees && asked < newest && was_in_newest {
            let text = format!(
                "{server} is in {newest}, but accepts a request from {other}, which is in {asked}"
            );
            let act = if message.method == Method::Vote { Act::Vote } else { Act::Append };
            context.report(Rule::OldLeader, act, text).term(newest);
        }
    }

    fn check_granted_vote(&mut self, context: &mut Context, message: &Message, term: Term) {
        if message.reply.granted != Some(true) {
            return;
        }
        // Check that the candidate's log is at least as up-to-date as the voter's. Skip a voter that has a snapshot.
        // Such a voter may have discarded too many entries when it trimmed its log, including `held.entry`.
        // An entry of the vote's own term came from the winner, so a voter that holds one may only be confirming its vote.
        if let (Some(last_entry), Some(held)) =
            (message.request.last(), self.log.last_before(message.came()))
            && held.entry > last_entry
            && (held.entry.term < term
                || self
                    .announced_vote
                    .is_some_and(|vote| vote.term == term && vote.candidate != message.other))
            && self.snapshot.0 == 0
        {
            let Message { server, other, .. } = *message;
            let text = format!(
                "{server} votes in {term} for {other}, whose request says that its log ends with \
                 {last_entry}, although {held}"
            );
            let finding = context.report(Rule::BetterLog, Act::Vote, text).term(term);
            // If the voter has restarted, it may have lost `held.entry` in the crash. The voter may then have compared
            // the two logs correctly, so omit the hint about that comparison.
            if self.incarnation > 1 {
                finding.cause = None;
            }
        }
        self.check_one_vote(context, term, message.other);
    }

    /// Checks that a server has saved the entries that it accepts.
    fn check_acknowledgement(&mut self, context: &mut Context, message: &Message, term: Term) {
        let Message { server, other, .. } = *message;
        // A server may answer a request that begins inside its snapshot without looking at the entries.
        if message.accepts() != Some(true) || message.prev_index() < Some(self.snapshot) {
            return;
        }
        // Report a missing save only if the request adds entries beyond the saved log, and the server has no snapshot.
        // A conflicting entry or a snapshot would allow another explanation: the server may never have added the new
        // entry to its log.
        if let (Some(last), Some(save)) = (message.request.new_entries().last(), self.last_save)
            && message.request.prev() >= Some(save.newest_entry)
            && self.snapshot.0 == 0
        {
            let text = format!(
                "{server} acknowledges {last} to {other}, but has saved nothing since it received \
                 that entry"
            );
            context.report(Rule::Persistence, Act::Save, text).index(last.index);
        }
        self.log.learn(message, term);
    }
}
