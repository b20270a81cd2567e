//! Rules for servers without a view. They apply only to the messages of these servers, because their states are
//! unknown.

use std::collections::BTreeSet;

use crate::fields::Entry;
use crate::hints;
use crate::model::{EventKind, Micros, Role, Run};
use crate::table::Table;

use super::commits::miscounts;
use super::elections::{act_of, heeds_its_leader};
use super::inferred_log::Holdings;
use super::{Act, Context, Rule, SOON};
use crate::messages::{Message, Method, Restored, Way, accepts, restored};

/// What servers have told others.
#[derive(Default)]
pub(super) struct Spoken {
    servers: Table<usize, Told>,
    /// The first server that sent entries or heartbeats as the leader of a term.
    leaders: Table<u64, usize>,
    /// The highest index that a majority has acknowledged to any leader.
    stored: u64,
    /// The term of the entry that was first applied at each index.
    applied: Table<u64, u64>,
    /// The command for which `start` returned each entry, and when.
    commands: Table<Entry, (String, Micros)>,
    /// What servers restart with, by the time and the server.
    restored: Table<(Micros, usize), Restored>,
}

/// What a server has told others.
#[derive(Default)]
struct Told {
    /// How often it was started.
    starts: u32,
    /// The newest term, when it was first sent, and the value of `starts` when it was last sent.
    term: (u64, Micros, u32),
    /// The newest vote: its term, the candidate, and the value of `starts` when it was sent.
    vote: Option<(u64, usize, u32)>,
    /// The last index that its snapshot may include. It may reject entries that follow an earlier one.
    snapshot: u64,
    /// The last index that it has delivered to its service.
    applied: u64,
    /// The size of its saved Raft state.
    bytes: usize,
    /// When the last request arrived and where it ends, if that is before entries acknowledged in the same term.
    short_request: Option<(Micros, u64)>,
    /// A reply in an older term than that of the request, until it is known whether the server has entered the newer one.
    old_reply: Option<OldReply>,
    log: Holdings,
    /// When it last accepted entries that begin within its snapshot, and the index of the first one.
    overlap: (Micros, u64),
    /// Term and index of the newest entry that it can have, now and when it last saved its state.
    newest: (u64, u64),
    newest_saved: (u64, u64),
    /// When it last saved its state (0 if never, as before part 3C), and when the last request arrived that it answered.
    saved: Micros,
    asked: Micros,
    /// The servers whose votes for it have arrived, by term.
    voters: Table<u64, BTreeSet<usize>>,
    /// What it knows as the leader of its newest term.
    leads: Option<Leadership>,
    /// The highest index that it was told is committed, has applied, or may have committed as a leader.
    commit: u64,
    /// The newest term in which it has accepted a request, and up to which index its log matches that leader's.
    matches: (u64, u64),
}

struct OldReply {
    place: (Micros, usize, usize),
    act: Act,
    asked: u64,
    text: String,
}

struct Leadership {
    term: u64,
    /// The commit index that it may announce.
    commit: u64,
    /// The last index that each follower has acknowledged.
    matched: Table<usize, u64>,
}

impl Leadership {
    /// Returns the highest index that this number of followers has acknowledged.
    fn stored_on(&self, followers: usize) -> u64 {
        let mut matched: Vec<u64> = self.matched.values().copied().collect();
        matched.sort_unstable_by(|a, b| b.cmp(a));
        matched.get(followers - 1).copied().unwrap_or(0)
    }
}

impl Spoken {
    pub(super) fn new(run: &Run) -> Spoken {
        Spoken { restored: restored(run), ..Spoken::default() }
    }

    pub(super) fn event(&mut self, context: &mut Context, what: &EventKind) {
        let told = self.servers.or_default(context.server);
        match *what {
            EventKind::Started => {
                told.starts += 1;
                (told.leads, told.old_reply, told.short_request) = (None, None, None);
                told.log.step(context, Act::Restart, "restarts".to_owned());
                if let Some(restored) = self.restored.get(&(context.at, context.server)) {
                    restarts(told, context, restored);
                }
            }
            EventKind::Saved { bytes, snapshot, same, .. } => {
                // An empty snapshot looks the same as none.
                if same && bytes < told.bytes && (snapshot > 0 || told.snapshot == 0) {
                    truncates(told, context, bytes);
                }
                // In Lab 4, only a save shows that the service has taken a snapshot.
                let has_service = context.past.has_service;
                if has_service && !same && snapshot > 0 && told.applied > told.snapshot {
                    told.snapshot = told.applied;
                    told.log.step(context, Act::Snapshot, "saves a snapshot".to_owned());
                }
                (told.saved, told.newest_saved, told.bytes) = (context.at, told.newest, bytes);
            }
            EventKind::Command { index, term, ref command } => {
                self.commands.insert((index, term), (command.clone(), context.at));
            }
            EventKind::Applied { index, term, ref command } => {
                (told.commit, told.applied) = (told.commit.max(index), index);
                self.commits(context, (index, term));
                self.applies(context, (index, term), command);
            }
            EventKind::Installed { index, .. } => told.commit = told.commit.max(index),
            EventKind::Snapshot { index } => {
                told.snapshot = told.snapshot.max(index);
                told.log.step(context, Act::Snapshot, format!("takes a snapshot up to i{index}"));
            }
            _ => {}
        }
    }

    /// Checks what a server would restart with at the end of a failed run, if that is known.
    pub(super) fn end(&mut self, context: &mut Context) {
        let Some(restored) = self.restored.get(&(context.at, context.server)) else { return };
        if let Some(last) = restored.last {
            self.servers.or_default(context.server).log.would_restore(context, last);
        }
    }

    /// Checks that a server that applies an entry can know that it is committed.
    fn commits(&mut self, context: &mut Context, (index, term): Entry) {
        let (server, majority) = (context.server, context.majority());
        let told = self.servers.or_default(server);
        let first = *self.applied.or_insert(index, term);
        let leads = told.leads.as_ref().filter(|leads| leads.term == term);
        let commits = format!("S{server} commits T{term}:i{index}");
        if index > self.stored {
            miscounts(
                context,
                index,
                format!("{commits}, which no leader knows to be on a majority"),
            );
        } else if first != term && told.log.term_at(index) == Some(first) {
            told.log.lacks(context, index, &format!("applies T{term}:i{index}"));
        } else if first != term
            && context.memory().role != Role::Leader
            && told.matches < (context.memory().term, index)
        {
            let text = format!(
                "{commits}, but no request has shown that its log matches its leader's that far"
            );
            context.report(Rule::StateMachineSafety, Act::Commit, Some(index), text);
        } else if leads.is_some_and(|leads| leads.stored_on(majority) < index) {
            let started = self.commands.get(&(index, term));
            let is_unsaved = started.is_some_and(|(_, at)| told.saved + SOON < *at);
            if is_unsaved && told.saved > 0 && context.is_unsafe() {
                let text = format!("{commits} and counts its own copy, which it has not saved");
                context.report(Rule::Persistence, Act::Save, Some(index), text);
            }
            told.log.count(context.at, index);
        }
    }

    /// Looks for the origin of the command with which a run fails, if `start` did not return this entry for it.
    fn applies(&self, context: &mut Context, (index, term): Entry, command: &str) {
        let (server, told) = (context.server, &self.servers[&context.server]);
        let is_subject = context.run.verdict.as_ref().is_some_and(|verdict| {
            verdict.subject.index == Some(index) && verdict.at < context.at + SOON
        });
        let started = self.commands.get(&(index, term));
        // In Lab 4, it is not known what `start` returns.
        let has_service = context.past.has_service;
        if !is_subject || has_service || started.is_some_and(|(own, _)| own == command) {
            return;
        }
        if let Some((&(place, _), &(_, since))) = self
            .commands
            .iter()
            .find(|((place, _), (other, _))| other == command && *place <= told.snapshot)
        {
            let since = if told.overlap.1 <= place { since.max(told.overlap.0) } else { since };
            let what = format!(
                "has its entries at the wrong indexes: it applies the command of i{place} at i{index}"
            );
            told.log.report(context, since, index, &what);
        } else if started.is_none() {
            let (act, role, by) = match self.leaders.get(&term) {
                Some(leader) => {
                    (Act::Append, Role::Leader, format!("start() on S{leader} never returned"))
                }
                None => (
                    Act::Start,
                    Role::Follower,
                    format!("was appended although no server led T{term}"),
                ),
            };
            let text = format!("S{server} applies T{term}:i{index}, which {by}");
            context
                .report(Rule::Consistency, act, Some(index), text)
                .hint(hints::ONLY_START)
                .role = role;
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let told = self.servers.or_default(message.server);
        let request = &message.request;
        let Some(term) = request.term else { return };
        stays_behind(told, context, message);
        // An outcome that is not understood may be a success.
        let may_accept = accepts(request, &message.reply) != Some(false);
        match (message.way, message.method) {
            (_, Method::Other) | (Way::RequestArrives, Method::Vote) => {}
            (Way::RequestArrives, method) => {
                follows(told, context, message);
                told.log.doubt(request);
                let reach = request.reach();
                let (end, newest) = told.log.last();
                let is_current = context.past.newest.get(&message.server) <= Some(&term);
                let is_short = method == Method::Append && newest == term && reach < end;
                told.short_request = (is_short && is_current).then_some((message.at, reach));
                let last = request.named().last().filter(|_| reach < u64::MAX);
                told.newest = told.newest.max((last.map_or(term, |(_, of)| of), reach));
                told.commit = told.commit.max(request.commit.unwrap_or(self.stored.min(reach)));
                if may_accept {
                    told.matches = told.matches.max((term, reach));
                }
                if method == Method::Install {
                    told.snapshot = told.snapshot.max(reach);
                    told.log.step(context, Act::Install, "receives a snapshot".to_owned());
                } else if let Some((prev, _)) =
                    request.prev.filter(|(prev, _)| *prev < told.snapshot.min(reach) && may_accept)
                {
                    told.overlap = (message.at, prev + 1);
                    let does = "accepts entries that begin before the end of its snapshot";
                    told.log.step(context, Act::Append, does.to_owned());
                }
            }
            (Way::ReplyArrives, Method::Vote) => {
                if message.reply.granted != Some(false) {
                    told.voters.or_default(term).insert(message.other);
                    told.newest = told.newest.max((term, u64::MAX));
                }
            }
            (Way::ReplyArrives, _) => {
                if let Some(leads) =
                    told.leads.as_mut().filter(|leads| may_accept && leads.term == term)
                {
                    let matched = leads.matched.or_default(message.other);
                    *matched = request.reach().max(*matched);
                    let stored = leads.stored_on(context.majority() - 1);
                    (self.stored, told.commit) = (self.stored.max(stored), told.commit.max(stored));
                }
            }
            (Way::ReplyLeaves, _) => {
                told.short_request = None;
                replies(told, context, message);
                acknowledges(told, context, message);
            }
            (Way::RequestLeaves, Method::Vote) => {
                announces(told, context, term, "sends a request to", message.other);
                votes(told, context, term, message.server);
                let (index, own) = told.log.last();
                if let Some((last, of)) =
                    request.last.filter(|&(last, of)| (of, last) < (own, index))
                    && told.log.was_rebuilt(index)
                    && told.matches.0 < term
                    && told.leads.as_ref().is_none_or(|leads| leads.term < term)
                {
                    told.log.lacks(
                        context,
                        index,
                        &format!("asks for votes with a log up to T{of}:i{last}"),
                    );
                }
            }
            (Way::RequestLeaves, _) => {
                leads(told, &mut self.leaders, context, message);
                if context.past.newest.get(&message.server) <= Some(&term) {
                    told.log.learn(message.at, request, false);
                }
            }
        }
    }
}

/// Checks what a server has just restarted with.
fn restarts(told: &mut Told, context: &mut Context, restored: &Restored) {
    let before = told.term.0.max(told.vote.map_or(0, |(term, ..)| term));
    if restored.term < before {
        let (server, term) = (context.server, restored.term);
        let text = format!("S{server} restarts in T{term}; before, it was in T{before}");
        context.report(Rule::Persistence, Act::Restart, None, text).hint(hints::TERM_SAVED).term =
            before;
        told.term = (term, context.at, told.starts);
    }
    if let Some(last) = restored.last {
        told.log.restored(context, last);
    }
}

/// Checks a save that makes the Raft state shorter, without a new snapshot.
fn truncates(told: &mut Told, context: &mut Context, bytes: usize) {
    let Some((came, end)) = told.short_request.take() else { return };
    // A vote that is cleared saves a byte; an entry takes at least two.
    if came + SOON < context.at || bytes + 2 > told.bytes {
        return;
    }
    let (index, term) = told.log.last();
    let text = format!(
        "S{} receives an AppendEntries of T{term} that ends at i{end}, and saves a shorter Raft state ({bytes} bytes instead of {}), although it has acknowledged T{term}:i{index} and nothing conflicts",
        context.server, told.bytes
    );
    context.report(Rule::Consistency, Act::Append, Some(index), text).hint(hints::DELETES);
}

/// Reports a reply in an old term if this message shows that the server has stayed in it. Otherwise it has only filled in
/// its reply before it entered the newer term, which does no harm.
fn stays_behind(told: &mut Told, context: &mut Context, message: &Message) {
    let Some(old) = &told.old_reply else { return };
    let term = match (message.way, message.method) {
        (Way::ReplyLeaves, _) if message.came > old.place.0 => {
            message.reply.term.filter(|term| *term > 0 || told.term.0 == 0)
        }
        // A request may have been prepared before.
        (Way::RequestLeaves, _) if message.at < old.place.0 + SOON => None,
        (Way::RequestLeaves, method) if method.leads() => message.request.term,
        _ => None,
    };
    if let Some(term) = term
        && let Some(old) = told.old_reply.take().filter(|old| term < old.asked)
    {
        let text = format!(
            "{}, and is still in T{term} at {}",
            old.text,
            crate::diagnosis::at(message.at)
        );
        context.report_at(old.place, Rule::NewerTerm, old.act, None, text).term = term;
    }
}

/// Checks the previous entry of a request that has just arrived, if the server is going to accept it.
fn follows(told: &Told, context: &mut Context, message: &Message) {
    let Message { server, at, ref request, ref reply, .. } = *message;
    let Some((prev, of)) = request.prev.filter(|(prev, _)| *prev >= told.snapshot.max(1)) else {
        return;
    };
    let has = match told.log.term_at(prev) {
        _ if accepts(request, reply) != Some(true) => return,
        Some(known) if known != of => format!("has T{known}:i{prev}"),
        None if of > 0 && (of, prev) > told.newest => "was never sent that entry".to_owned(),
        _ => return,
    };
    // A request that arrives later may get the lock first.
    let calls = &context.run.calls;
    let handled = at..=calls[message.call].reply.as_ref().map_or(at, |reply| reply.sent);
    let arrivals = calls
        .iter()
        .filter(|call| call.to == server)
        .flat_map(|call| call.request.arrived.iter().chain(&call.copies));
    if arrivals.filter(|at| handled.contains(at)).count() == 1 {
        let text = format!("S{server} accepts entries that follow T{of}:i{prev}, but {has}");
        context.report(Rule::Consistency, Act::Append, Some(prev), text).hint(hints::PREVIOUS);
    }
}

/// Checks that a server that sends a new term has saved something since it answered in the old one.
fn announces(told: &Told, context: &mut Context, term: u64, does: &str, other: usize) {
    if term > told.term.0 && told.saved < told.asked && told.saved > 0 {
        let text =
            format!("S{} {does} S{other} before it has saved its term, T{term}", context.server);
        context.report(Rule::Persistence, Act::Save, None, text).hint(hints::TERM_SAVED).term =
            term;
    }
}

/// Checks a vote by a server: one that it grants, or the one for itself, which it announces by asking for votes.
fn votes(told: &mut Told, context: &mut Context, term: u64, candidate: usize) {
    let server = context.server;
    if let Some((_, first, start)) = told.vote.filter(|vote| vote.0 == term && vote.1 != candidate)
    {
        let (rule, act, when) = if start != told.starts {
            // Its first vote was announced, but not saved.
            (Rule::Persistence, Act::Save, "; it was restarted in between")
        } else if candidate == server {
            (Rule::OneVote, Act::Campaign, "")
        } else if told.matches.0 == term {
            (Rule::OneVote, Act::Vote, "; it has heard from the leader of that term")
        } else {
            (Rule::OneVote, Act::Vote, "")
        };
        let text = format!(
            "S{server} votes for S{candidate} in T{term}, but had already voted for S{first} in that term{when}"
        );
        let found = context.report(rule, act, None, text);
        found.term = term;
        if rule == Rule::Persistence {
            found.hint = hints::VOTE_SAVED;
        }
    }
    if told.vote.is_none_or(|vote| vote.0 <= term) {
        told.vote = Some((term, candidate, told.starts));
    }
}

fn replies(told: &mut Told, context: &mut Context, message: &Message) {
    let (server, other) = (context.server, message.other);
    let (request, reply) = (&message.request, &message.reply);
    let (Some(asked), Some(term)) = (request.term, reply.term) else { return };
    let (newest, when, start) = told.term;
    // It has not filled in the term. That matters only to a sender that should learn of a newer one.
    if term == 0 && newest > 0 {
        if asked < newest && when < message.came && start == told.starts {
            let text = format!(
                "S{server} is in T{newest}, but tells S{other}, which is in T{asked}, that it is in T0"
            );
            context.report(Rule::NewerTerm, Act::Term, None, text).hint(hints::REPLY_TERM);
        }
        return;
    }
    let does = if message.method == Method::Vote { Act::Vote } else { Act::Append };
    let agrees = reply.granted == Some(true) || accepts(request, reply) == Some(true);
    announces(told, context, term, "replies to", other);
    told.asked = message.came;
    if term < asked && !heeds_its_leader(context, message) {
        let text = format!(
            "S{server} receives a request from S{other}, which is in T{asked}, but answers in T{term}"
        );
        let (place, act) = ((context.at, context.event, server), act_of(message.method));
        told.old_reply = Some(OldReply { place, act, asked, text });
    }
    if term < newest && start != told.starts {
        let text = format!("S{server} restarts in T{term}; before, it was in T{newest}");
        context.report(Rule::Persistence, Act::Restart, None, text).hint(hints::TERM_SAVED).term =
            newest;
        told.term = (term, message.at, told.starts);
    } else if term < newest && when < message.came {
        let text = format!("S{server} replies with T{term}, although it was in T{newest} before");
        context.report(Rule::OnlyForward, Act::Term, None, text).term = newest;
    }
    if agrees && asked < newest && when < message.came {
        let text = format!(
            "S{server} is in T{newest}, but accepts a request from S{other}, which is in T{asked}"
        );
        context.report(Rule::OldLeader, does, None, text).term = newest;
    }
    if term > told.term.0 {
        told.term = (term, message.at, told.starts);
    } else if term == told.term.0 {
        told.term.2 = told.starts;
    }
    if reply.granted == Some(true) {
        let (end, own) = told.log.last();
        if let Some((index, theirs)) =
            request.last.filter(|&(index, theirs)| (own, end) > (theirs, index))
            && told.log.had(message.came, (end, own))
        {
            let but = match told.log.acknowledged_before_restart(end).map(crate::diagnosis::at) {
                Some(when) => format!(
                    "it acknowledged T{own}:i{end} at {when}, so it has lost that entry in its restart, or does not compare logs correctly"
                ),
                None => format!("its own has T{own}:i{end}"),
            };
            let text = format!(
                "S{server} votes in T{asked} for S{other}, whose log ends with T{theirs}:i{index}; {but}"
            );
            context.report(Rule::BetterLog, Act::Vote, None, text).term = asked;
        }
        votes(told, context, asked, other);
    }
}

/// Checks a reply to the leader of the newest term that the server knows of.
fn acknowledges(told: &mut Told, context: &mut Context, message: &Message) {
    let Message { server, other, ref request, ref reply, .. } = *message;
    if request.term < reply.term
        || reply.term.is_none()
        || request.term < context.past.newest.get(&server).copied()
    {
        return;
    }
    let outcome = accepts(request, reply).or(request.snapshot.map(|_| true));
    if outcome == Some(true) && message.method.leads() {
        let overlaps = request.prev.is_some_and(|(prev, _)| prev < told.snapshot)
            && told.overlap.0 >= message.came;
        if let Some((index, term)) =
            request.named().last().filter(|&(index, term)| (term, index) > told.newest_saved)
            && told.saved > 0
            && request.has_entries()
        {
            let text = format!(
                "S{server} acknowledges T{term}:i{index} to S{other}, but has saved nothing since it received that entry"
            );
            if overlaps {
                let text =
                    format!("{text}, in a request that begins before the end of its snapshot");
                context.report(Rule::Compaction, Act::Append, Some(index), text);
            } else {
                context.report(Rule::Persistence, Act::Save, Some(index), text);
            }
        }
        // What a request that overlaps the snapshot does to the log comes after its arrival.
        told.log.learn(if overlaps { message.came } else { message.at }, request, true);
    } else if let Some((prev, of)) = request.prev.filter(|(prev, _)| *prev >= told.snapshot)
        && outcome == Some(false)
        && told.log.had(message.came, (prev, of))
    {
        told.log.lacks(context, prev, "rejects the entries that follow it");
    }
}

fn leads(
    told: &mut Told,
    leaders: &mut Table<u64, usize>,
    context: &mut Context,
    message: &Message,
) {
    let Some(term) = message.request.term else { return };
    let (server, majority) = (context.server, context.majority());
    if told.leads.as_ref().is_none_or(|leads| leads.term < term) {
        let first = *leaders.or_insert(term, server);
        if first != server {
            let text = format!("S{server} leads T{term}, which S{first} led");
            context.report(Rule::ElectionSafety, Act::Elected, None, text).term = term;
        }
        let votes = told.voters.get(&term).map_or(0, BTreeSet::len) + 1;
        if !context.past.asked.contains(&(term, server)) && votes < majority {
            let text = format!(
                "S{server} sends requests as the leader of T{term}, in which it has not asked for votes"
            );
            context
                .report(Rule::Majority, Act::Elected, None, text)
                .hint(hints::STILL_LEADS)
                .term = term;
        } else if votes < majority {
            let text = format!(
                "S{server} leads T{term} with {votes} of the {majority} votes that it needs"
            );
            context.report(Rule::Majority, Act::Elected, None, text).term = term;
        }
        told.leads = Some(Leadership { term, commit: told.commit, matched: Table::default() });
    }
    let Some(leads) = told.leads.as_mut().filter(|leads| leads.term == term) else { return };
    let Some(commit) = message.request.commit.filter(|commit| *commit > leads.commit) else {
        return;
    };
    leads.commit = commit;
    let holders = leads.matched.values().filter(|index| **index >= commit).count() + 1;
    // The leader may announce a lower index than it has committed, but an entry of its own term must be on a
    // majority.
    let newest = told.log.term_at(leads.stored_on(majority - 1));
    if holders < majority {
        let text = format!(
            "S{server} commits i{commit}, which only {holders} of {} servers are known to hold",
            context.run.servers
        );
        miscounts(context, commit, text);
    } else if let Some(newest) = newest.filter(|newest| *newest < term) {
        let text =
            format!("S{server} commits T{newest}:i{commit} in T{term} by counting its replicas");
        context.report(Rule::OwnTerm, Act::Commit, Some(commit), text).term = term;
    }
}
