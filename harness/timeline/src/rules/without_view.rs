//! Rules for servers without a view. Their states are unknown, so these rules infer what they can from messages, saves
//! and applied entries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::commits::{highest_index_on, report_miscount};
use super::elections::{Vote, act_of, check_enough_votes, check_only_leader, may_ignore_candidate};
use super::inferred_log::InferredLog;
use super::persistence::{check_restored_term, report_unsaved, report_unsaved_own_copy};
use super::{Act, Context, Leaders, Moment, Rule, SOON};
use crate::dialect::Dialect;
use crate::fields::{Method, UNBOUNDED, entry_id};
use crate::hints;
use crate::messages::{Message, Way, majority};
use crate::model::{EventKind, Micros, Role, Run, seconds};

/// Returns `true` if the servers use only the RPCs of the paper and pre-votes, with terms that can be read. Otherwise
/// they may have told each other anything.
pub(super) fn can_judge(run: &Run, messages: &[Message]) -> bool {
    let is_understood = |message: &Message| match (message.method, message.way) {
        (Method::Other, _) => message.request.last.is_some(),
        (_, Way::ReplyLeaves) => message.reply.term.is_some(),
        _ => message.request.term.is_some(),
    };
    run.servers > 1 && run.extensions.is_empty() && messages.iter().all(is_understood)
}

#[derive(Default)]
pub(super) struct WithoutView {
    servers: BTreeMap<ServerId, InferredServer>,
    /// The first server that sent entries or heartbeats as the leader of each term.
    leaders: Leaders,
    /// The highest index that a majority has acknowledged to any leader.
    stored: LogIndex,
    /// The entry that was first applied at each index.
    applied: BTreeMap<LogIndex, EntryId>,
    /// The entries that `start` has returned.
    commands: BTreeMap<EntryId, Command>,
    /// What servers restart with, by the time and the server.
    disks: BTreeMap<(Micros, ServerId), Disk>,
}

struct Command {
    text: String,
    at: Micros,
}

struct Disk {
    term: Term,
    last_entry: Option<EntryId>,
}

/// What the messages of a server have revealed.
#[derive(Default)]
struct InferredServer {
    /// How often it was started.
    life: u32,
    announced_term: Announcement,
    /// Its vote in the newest term in which it has announced one.
    announced_vote: Option<AnnouncedVote>,
    /// A reply in an older term than that of the request, until it is known whether the server has entered the newer one.
    outdated_reply: Option<OutdatedReply>,
    /// When the last request arrived that it has answered.
    last_asked: Micros,
    last_save: Option<Save>,
    /// The servers whose votes for it have arrived, by term.
    voters: BTreeMap<Term, BTreeSet<ServerId>>,
    leadership: Option<Leadership>,

    log: InferredLog,
    /// The newest entry that it can have.
    newest_entry: EntryId,
    /// The newest term in which it has accepted a request, and up to which index its log matches that leader's.
    matches_leader: EntryId,
    /// The last request, if it ends before entries that were acknowledged in the same term.
    short_request: Option<Arrival>,
    /// The requests that it accepted and that begin within its snapshot, with the index of their first entries.
    overlaps: Vec<Arrival>,
    /// The last index that its snapshot may include. It may reject entries that follow an earlier one.
    snapshot: LogIndex,
    /// The highest index that it was told is committed, has applied, or may have committed as a leader.
    commit: LogIndex,
    /// The last index that it has delivered to its service.
    applied: LogIndex,
}

/// The newest term in the replies of a server.
#[derive(Clone, Copy, Default)]
struct Announcement {
    term: Term,
    first_sent: Micros,
    /// The life in which it was last sent.
    life: u32,
}

#[derive(Clone, Copy)]
struct AnnouncedVote {
    term: Term,
    candidate: ServerId,
    life: u32,
}

#[derive(Clone, Copy)]
struct Save {
    at: Micros,
    /// The size of the Raft state.
    bytes: usize,
    /// The newest entry that it can contain.
    newest_entry: EntryId,
}

#[derive(Clone, Copy, Default)]
struct Arrival {
    at: Micros,
    index: LogIndex,
}

struct OutdatedReply {
    sent: Moment,
    act: Act,
    request_term: Term,
    text: String,
}

/// What a server knows as the leader of its newest term.
struct Leadership {
    term: Term,
    /// The commit index that it may announce.
    commit: LogIndex,
    /// The last index that each follower has acknowledged.
    matched: BTreeMap<ServerId, LogIndex>,
}

impl Leadership {
    /// Returns the highest index that this number of followers has acknowledged.
    fn stored_on(&self, followers: usize) -> LogIndex {
        highest_index_on(followers, self.matched.values().copied())
    }
}

impl WithoutView {
    pub(super) fn new(run: &Run) -> WithoutView {
        let mut disks = BTreeMap::new();
        let mut dialect = None;
        for restart in &run.restarts {
            let dialect = dialect.get_or_insert_with(|| Dialect::of(run));
            let method = run.methods.iter().position(|name| *name == restart.method);
            let last_entry = method.and_then(|it| dialect.request(it, &restart.request).1.last());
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
            EventKind::Command { index, term, ref command } => {
                let command = Command { text: command.clone(), at: context.at };
                self.commands.insert(entry_id((index, term)), command);
            }
            EventKind::Applied { index, term, ref command } => {
                let entry = entry_id((index, term));
                own.commit = own.commit.max(entry.index);
                own.applied = entry.index;
                self.check_is_committed(context, entry);
                self.check_origin_of_command(context, entry, command);
            }
            EventKind::Installed { index, .. } => own.commit = own.commit.max(LogIndex(index)),
            EventKind::Snapshot { index } => {
                own.snapshot = own.snapshot.max(LogIndex(index));
                own.log.note_rebuild(
                    context,
                    Act::Snapshot,
                    format!("takes a snapshot up to i{index}"),
                );
            }
            _ => {}
        }
    }

    /// Checks what the servers would restart with when the run fails, as far as that is known.
    pub(super) fn check_disks(&mut self, context: &mut Context) {
        for (&server, own) in &mut self.servers {
            if let Some(last) = self.disks.get(&(context.at, server)).and_then(|it| it.last_entry) {
                own.log.forget_unacknowledged();
                own.log.check_saved(&mut context.of(server), last, Act::Save);
            }
        }
    }

    /// Checks that a server that applies an entry can know that it is committed.
    fn check_is_committed(&mut self, context: &mut Context, entry: EntryId) {
        let Context { run, server, .. } = *context;
        let EntryId { term, index } = entry;
        let memory = context.memory();
        let own = self.servers.entry(server).or_default();
        let first = *self.applied.entry(index).or_insert(entry);
        let leadership = own.leadership.as_ref().filter(|leadership| leadership.term == term);
        let is_confirmed = own.matches_leader >= EntryId { term: memory.term(), index };
        if index > self.stored {
            let text =
                format!("{server} commits {entry}, which no leader knows to be on a majority");
            report_miscount(context, index, text);
        } else if first != entry && own.log.entry(index) == Some(first) {
            own.log.report_lost(context, index, &format!("applies {entry}"));
        } else if first != entry && !memory.leads() && !is_confirmed {
            let text = format!(
                "{server} commits {entry}, but no request has shown that its log matches its \
                 leader's that far"
            );
            context.report(Rule::StateMachineSafety, Act::Commit, text).index(index);
        } else if leadership.is_some_and(|it| it.stored_on(majority(run)) < index) {
            // The followers alone are no majority.
            if let (Some(save), Some(command)) = (own.last_save, self.commands.get(&entry))
                && save.at + SOON < command.at
                && context.run_violated_safety()
            {
                report_unsaved_own_copy(context, entry);
            }
            own.log.count(context.at, index);
        }
    }

    /// Looks for the origin of the command with which a run fails, if `start` did not return this entry for it.
    fn check_origin_of_command(&self, context: &mut Context, entry: EntryId, command: &str) {
        let server = context.server;
        let EntryId { term, index } = entry;
        let is_subject = context.run.verdict.as_ref().is_some_and(|verdict| {
            verdict.subject.index == Some(index.0) && verdict.at < context.at + SOON
        });
        let started = self.commands.get(&entry);
        if !is_subject || context.past.has_service || started.is_some_and(|it| it.text == command) {
            return;
        }
        // If its leader has sent an entry that `start` never returned, the leader's log was wrong already.
        let own = &self.servers[&server];
        let has_received = started.is_none() && own.log.has_received(entry);
        let sender = self.leaders.of(own.matches_leader.term).filter(|_| has_received);
        let holder = sender.map_or(server, |leader| leader.server);
        let own = &self.servers[&holder];
        let same =
            self.commands.iter().filter(|(at, it)| it.text == command && at.index <= own.snapshot);
        if let Some((original, started)) = same.min_by_key(|(entry, _)| entry.index) {
            let overlap = own.overlaps.iter().rfind(|it| it.index <= original.index);
            let overlapped = overlap.map_or(0, |it| it.at);
            let who = if holder == server { "it".to_owned() } else { server.to_string() };
            let what = format!(
                "has its entries at the wrong indexes: {who} applies the command of {} at {index}",
                original.index
            );
            own.log.report_damage(
                &mut context.of(holder),
                started.at.max(overlapped),
                index,
                &what,
            );
        } else if started.is_none() {
            let (act, role, origin) = match self.leaders.of(term).map(|leader| leader.server) {
                Some(leader) => {
                    (Act::Append, Role::Leader, format!("start() on {leader} never returned"))
                }
                None => (
                    Act::Start,
                    Role::Follower,
                    format!("was appended although no server led {term}"),
                ),
            };
            let text = format!("{server} applies {entry}, which {origin}");
            let found = context.report(Rule::Consistency, act, text);
            found.index(index).hint(hints::ONLY_START).role = role;
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let own = self.servers.entry(message.server).or_default();
        let Some(term) = message.request.term() else { return };
        own.check_term_was_adopted(context, message);
        match (message.way, message.method) {
            (_, Method::Other) | (Way::RequestArrives, Method::Vote) => {}
            (Way::RequestLeaves, Method::Vote) => own.on_campaign(context, message, term),
            (Way::RequestLeaves, _) => {
                own.on_leaders_request_sent(context, message, term, &mut self.leaders);
            }
            (Way::RequestArrives, _) => own.on_leaders_request(context, message, term, self.stored),
            (Way::ReplyLeaves, _) => own.on_reply_sent(context, message, term),
            // An outcome that is not understood may be a success.
            (Way::ReplyArrives, Method::Vote) if message.reply.granted != Some(false) => {
                own.voters.entry(term).or_default().insert(message.other);
                // As the leader, it may append anything.
                own.newest_entry = own.newest_entry.max(EntryId { term, index: UNBOUNDED });
            }
            (Way::ReplyArrives, Method::Append | Method::Install)
                if message.accepts() != Some(false) =>
            {
                let Some(leadership) = own.leadership.as_mut().filter(|it| it.term == term) else {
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
        self.life += 1;
        self.leadership = None;
        self.outdated_reply = None;
        self.short_request = None;
        self.log.forget_unacknowledged();
        self.log.note_rebuild(context, Act::Restart, "restarts");

        let Some(disk) = disk else { return };
        let voted_in = self.announced_vote.map(|vote| vote.term).unwrap_or_default();
        if !check_restored_term(context, self.announced_term.term.max(voted_in), disk.term) {
            self.announce(disk.term, context.at);
        }
        if let Some(last) = disk.last_entry {
            self.log.check_restored(context, last);
        }
    }

    fn announce(&mut self, term: Term, now: Micros) {
        self.announced_term = Announcement { term, first_sent: now, life: self.life };
    }

    fn on_save(
        &mut self,
        context: &mut Context,
        bytes: usize,
        snapshot: usize,
        is_same_snapshot: bool,
    ) {
        let before = self.last_save.map_or(0, |save| save.bytes);
        // A vote that is cleared saves a byte; an entry takes at least two. An empty snapshot looks the same as none.
        if bytes + 2 <= before
            && !context.may_be_new_snapshot(snapshot, !is_same_snapshot)
            && (snapshot > 0 || self.snapshot.0 == 0)
        {
            self.log.note_truncation(context.at);
            self.check_truncation(context, before, bytes);
        }
        // Only a save shows that a student's service has taken a snapshot.
        if context.past.has_service
            && !is_same_snapshot
            && snapshot > 0
            && self.applied > self.snapshot
        {
            self.snapshot = self.applied;
            self.log.note_rebuild(context, Act::Snapshot, "saves a snapshot");
        }
        self.last_save = Some(Save { at: context.at, bytes, newest_entry: self.newest_entry });
    }

    /// Checks a save that makes the Raft state shorter, without a new snapshot.
    fn check_truncation(&mut self, context: &mut Context, before: usize, bytes: usize) {
        let Some(request) = self.short_request.take() else { return };
        if request.at + SOON < context.at {
            return;
        }
        let last = self.log.last_entry();
        let text = format!(
            "{} receives an AppendEntries of {} that ends at {}, and saves a shorter Raft state \
             ({bytes} bytes instead of {before}), although it has acknowledged {last} and nothing \
             conflicts",
            context.server, last.term, request.index
        );
        context.report(Rule::Consistency, Act::Append, text).index(last.index).hint(hints::DELETES);
    }

    /// Reports a reply in an old term if this message shows that the server has stayed in it. Otherwise it has only
    /// filled in its reply before it entered the newer term, which does no harm.
    fn check_term_was_adopted(&mut self, context: &mut Context, message: &Message) {
        let Some(old) = &self.outdated_reply else { return };
        let term = match message.way {
            // Term 0 in a reply means that the field was not filled in.
            Way::ReplyLeaves if message.came() > old.sent.at => {
                message.reply.term().filter(|term| term.0 > 0 || self.announced_term.term.0 == 0)
            }
            // An earlier request may have been prepared before.
            Way::RequestLeaves
                if message.method.is_of_leader() && message.at >= old.sent.at + SOON =>
            {
                message.request.term()
            }
            _ => None,
        };
        if let Some(term) = term
            && let Some(old) = self.outdated_reply.take().filter(|old| term < old.request_term)
        {
            let text = format!("{}, and is still in {term} at {}", old.text, seconds(message.at));
            context.report_at(old.sent, Rule::NewerTerm, old.act, text).term(term);
        }
    }

    fn on_campaign(&mut self, context: &mut Context, message: &Message, term: Term) {
        self.check_term_is_saved(context, message, term);
        self.check_one_vote(context, term, message.server);

        let own = self.log.last_entry();
        let Some(last) = message.request.last().filter(|last| *last < own) else { return };
        // The request may have been prepared before it followed or became the leader of that term.
        if self.matches_leader.term >= term
            || self.leadership.as_ref().is_some_and(|it| it.term >= term)
        {
            return;
        }
        if self.log.was_rebuilt(own.index) {
            self.log.report_lost(
                context,
                own.index,
                &format!("asks for votes with a log up to {last}"),
            );
        }
    }

    /// Checks that a server that sends a new term has saved something since it answered in the old one.
    fn check_term_is_saved(&self, context: &mut Context, message: &Message, term: Term) {
        // Before part 3C, nothing is ever saved.
        let Some(save) = self.last_save else { return };
        if term > self.announced_term.term && save.at < self.last_asked {
            report_unsaved(context, message, &format!("its term, {term}"))
                .hint(hints::TERM_SAVED)
                .term(term);
        }
    }

    /// Checks a vote by a server: one that it grants, or the one for itself, which it announces by asking for votes.
    fn check_one_vote(&mut self, context: &mut Context, term: Term, candidate: ServerId) {
        let server = context.server;
        let earlier = self.announced_vote;
        if earlier.is_none_or(|vote| vote.term <= term) {
            self.announced_vote = Some(AnnouncedVote { term, candidate, life: self.life });
        }
        let Some(first) = earlier.filter(|it| it.term == term && it.candidate != candidate) else {
            return;
        };
        let text = format!(
            "{server} votes for {candidate} in {term}, but had already voted for {} in that term",
            first.candidate
        );
        let found = if first.life != self.life {
            // Its first vote was announced, but not saved.
            let text = format!("{text}; it was restarted in between");
            context.report(Rule::Persistence, Act::Save, text).hint(hints::VOTE_SAVED)
        } else if candidate == server {
            context.report(Rule::OneVote, Act::Campaign, text)
        } else if self.matches_leader.term == term {
            let text = format!("{text}; it has heard from the leader of that term");
            context.report(Rule::OneVote, Act::Vote, text)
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
        if self.leadership.as_ref().is_none_or(|leadership| leadership.term < term) {
            leaders.record(term, server, Duration::from_micros(context.at));
            check_only_leader(context, leaders, term);
            let votes = self.voters.get(&term).map_or(0, BTreeSet::len) + 1;
            // A term that nobody has told it of is that of its own campaign.
            let has_campaigned =
                context.history().campaigns.contains(&term) || context.history().newest_term < term;
            if votes < majority(context.run) && !has_campaigned {
                let text = format!(
                    "{server} sends requests as the leader of {term}, in which it has not asked \
                     for votes"
                );
                context
                    .report(Rule::Majority, Act::Elected, text)
                    .hint(hints::STILL_LEADS)
                    .term(term);
            } else {
                check_enough_votes(context, term, votes);
            }
            self.leadership =
                Some(Leadership { term, commit: self.commit, matched: BTreeMap::new() });
        }
        if let Some(commit) = message.request.commit() {
            self.check_announced_commit(context, term, commit);
        }
        // A deposed leader may send what it has replaced since.
        if context.history().newest_term <= term {
            self.log.learn(message.at, &message.request, false);
        }
    }

    fn check_announced_commit(&mut self, context: &mut Context, term: Term, commit: LogIndex) {
        let Context { run, server, .. } = *context;
        let leadership =
            self.leadership.as_mut().filter(|it| it.term == term && it.commit < commit);
        let Some(leadership) = leadership else { return };
        leadership.commit = commit;
        let holders = leadership.matched.values().filter(|index| **index >= commit).count() + 1;
        // The leader may announce a lower index than it has committed, but an entry of its own term must be on a
        // majority.
        let newest = self.log.entry(leadership.stored_on(majority(run) - 1));
        if holders < majority(run) {
            let text = format!(
                "{server} commits {commit}, which only {holders} of {} servers are known to hold",
                run.servers
            );
            report_miscount(context, commit, text);
        } else if let Some(EntryId { term: older, .. }) = newest.filter(|it| it.term < term) {
            let text =
                format!("{server} commits {older}:{commit} in {term} by counting its replicas");
            context.report(Rule::OwnTerm, Act::Commit, text).index(commit).term(term);
        }
    }

    /// Takes in an AppendEntries or an InstallSnapshot. A majority has all entries up to `stored`.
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
        self.log.forget_conflicts(request);

        let last = self.log.last_entry();
        let is_short = message.method == Method::Append && last.term == term && reach < last.index;
        let is_current = context.history().newest_term <= term;
        self.short_request =
            (is_short && is_current).then_some(Arrival { at: message.at, index: reach });
        let newest = request.named().last().filter(|_| reach < UNBOUNDED);
        self.newest_entry = self.newest_entry.max(newest.unwrap_or(EntryId { term, index: reach }));
        self.commit = self.commit.max(request.commit().unwrap_or(stored.min(reach)));

        // An outcome that is not understood may be a success.
        let may_accept = message.accepts() != Some(false);
        if may_accept {
            self.matches_leader = self.matches_leader.max(EntryId { term, index: reach });
        }
        if message.method == Method::Install {
            self.snapshot = self.snapshot.max(reach);
            self.log.note_rebuild(context, Act::Install, "receives a snapshot");
        } else if let Some(prev) = request.prev().filter(|it| it.index < self.snapshot.min(reach))
            && may_accept
        {
            self.overlaps.push(Arrival { at: message.at, index: prev.index.next() });
            let does = "accepts entries that begin before the end of its snapshot";
            self.log.note_rebuild(context, Act::Append, does);
        }
    }

    /// Checks the previous entry of a request that has just arrived, if the server is going to accept it.
    fn check_previous_entry(&self, context: &mut Context, message: &Message) {
        let Message { server, at, .. } = *message;
        let (Some(prev), Some(true)) = (message.request.prev(), message.accepts()) else { return };
        // It need not compare what its snapshot includes.
        if prev.index < self.snapshot.max(LogIndex(1)) {
            return;
        }
        let has = match self.log.entry(prev.index) {
            Some(own) if own != prev => format!("has {own}"),
            None if prev.term.0 > 0 && prev > self.newest_entry => {
                "was never sent that entry".to_owned()
            }
            _ => return,
        };
        // A request that arrives later may get the lock first.
        let handled = at..=message.replied.unwrap_or(at);
        let calls = context.run.calls.iter().filter(|call| call.to == server.0);
        let arrivals = calls.flat_map(|call| call.request.arrived.iter().chain(&call.copies));
        if arrivals.filter(|at| handled.contains(at)).count() == 1 {
            let text = format!("{server} accepts entries that follow {prev}, but {has}");
            context
                .report(Rule::Consistency, Act::Append, text)
                .index(prev.index)
                .hint(hints::PREVIOUS);
        }
    }

    /// Checks the reply to a request of the term `asked`.
    fn on_reply_sent(&mut self, context: &mut Context, message: &Message, asked: Term) {
        let Message { server, other, .. } = *message;
        self.short_request = None;
        let Some(term) = message.reply.term() else { return };
        let Announcement { term: newest, first_sent, life } = self.announced_term;
        if term.0 > 0 || newest.0 == 0 {
            self.check_term_of_reply(context, message, asked, term);
            self.check_granted_vote(context, message, asked);
        } else if asked < newest && first_sent < message.came() && life == self.life {
            // It has not filled in the term. That matters only to a sender that should learn of a newer one.
            let text = format!(
                "{server} is in {newest}, but tells {other}, which is in {asked}, that it is in T0"
            );
            context.report(Rule::NewerTerm, Act::Term, text).hint(hints::REPLY_TERM);
        }
        // Only a reply to the leader of the newest term that it knows of says something about its log.
        if asked >= term.max(context.history().newest_term) {
            self.check_acknowledgement(context, message);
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
        let Announcement { term: newest, first_sent, life } = self.announced_term;
        self.check_term_is_saved(context, message, term);
        self.last_asked = message.came();
        if term < asked && !may_ignore_candidate(context, message) {
            let text = format!(
                "{server} receives a request from {other}, which is in {asked}, but answers in \
                 {term}"
            );
            let act = act_of(message.method);
            self.outdated_reply =
                Some(OutdatedReply { sent: context.now(), act, request_term: asked, text });
        }

        // A request that arrived earlier may have been handled before the server entered its newest term.
        let was_in_newest = first_sent < message.came();
        if life != self.life && !check_restored_term(context, newest, term) {
            self.announce(term, message.at);
        } else if term < newest && was_in_newest {
            let text = format!("{server} replies with {term}, although it was in {newest} before");
            context.report(Rule::OnlyForward, Act::Term, text).term(newest);
        } else if term > newest {
            self.announce(term, message.at);
        } else if term == newest {
            self.announced_term.life = self.life;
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
        let own = self.log.last_entry();
        if let Some(last_entry) = message.request.last()
            && self.log.had_before(message.came(), own)
        {
            let evidence = || match self.log.acknowledged_before_restart(own.index).map(seconds) {
                Some(when) => format!(
                    "it acknowledged {own} at {when}, so it has lost that entry in its restart, \
                     or does not compare logs correctly"
                ),
                None => format!("its own has {own}"),
            };
            let vote = Vote { term, candidate: message.other, last_entry };
            vote.check_up_to_date(context, own, evidence);
        }
        self.check_one_vote(context, term, message.other);
    }

    /// Checks that a server has saved the entries that it accepts, and lacks the one after which it rejects any.
    fn check_acknowledgement(&mut self, context: &mut Context, message: &Message) {
        let Message { server, other, .. } = *message;
        let request = &message.request;
        let accepts = message.accepts().or(request.snapshot.map(|_| true));
        if let Some(prev) = request.prev().filter(|prev| prev.index >= self.snapshot)
            && accepts == Some(false)
            && self.log.had_before(message.came(), prev)
        {
            self.log.report_lost(context, prev.index, "rejects the entries that follow it");
        }
        if accepts != Some(true) || !message.method.is_of_leader() {
            return;
        }

        let overlaps = request.prev().is_some_and(|prev| prev.index < self.snapshot)
            && self.overlaps.last().is_some_and(|it| it.at >= message.came());
        if let (Some(last), Some(save)) = (request.named().last(), self.last_save)
            && last > save.newest_entry
            && request.has_entries()
        {
            let text = format!(
                "{server} acknowledges {last} to {other}, but has saved nothing since it received \
                 that entry"
            );
            if overlaps {
                let text =
                    format!("{text}, in a request that begins before the end of its snapshot");
                context.report(Rule::Compaction, Act::Append, text).index(last.index);
            } else {
                context.report(Rule::Persistence, Act::Save, text).index(last.index);
            }
        }
        // What a request that overlaps the snapshot does to the log comes after its arrival.
        self.log.learn(if overlaps { message.came() } else { message.at }, request, true);
    }
}
