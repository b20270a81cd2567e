//! Reports servers that campaign too soon or not at all, and leaders that send too much or too little.
//!
//! A server's timers cannot be observed, but there are bounds for them: no Raft course uses election timeouts
//! that are shorter than [`SHORTEST_TIMEOUT`] or longer than [`LONGEST`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use labrecord::Verdict;
use raftapi::{LogIndex, ServerId, Term};

use super::elections::LATELY;
use super::history::Contact;
use super::{Act, Context, Finding, Moment, Rule, SOON};
use crate::fields::Method;
use crate::hints;
use crate::messages::{Message, Way, has_service, reachable_since};
use crate::model::{EventKind, Micros, Resource, Role, Run};
use crate::replay::State;

/// No election timeout is shorter: a server that has just heard from its leader, or voted, does not campaign within
/// this time (Figure 2, Followers).
pub const SHORTEST_TIMEOUT: Duration = Duration::from_millis(100);

/// Returns `true` if a server campaigns too soon, having `waited` since its election timer should have been reset. Within
/// `grace` it may have decided to campaign before that, and only waited for its lock.
pub fn campaigns_too_soon(waited: Duration, grace: Duration) -> bool {
    grace < waited && waited < SHORTEST_TIMEOUT
}

/// A server may campaign this long after it has decided to.
const DECIDED: Duration = Duration::from_millis(1);

/// A server that hears from no leader campaigns within this time.
const LONGEST: Micros = 2_000_000;

/// A server that campaigns this soon after another one splits the vote.
const TOGETHER: Micros = 10_000;

/// This many split votes in a row are not a coincidence.
const OFTEN: usize = 10;

/// A new leader sends its first request, and any leader sends a new command, within this time.
const AT_ONCE: Micros = 30_000;

/// A candidate has asked all servers within this time.
const ASK: Micros = 50_000;

/// A leader sends every server a request at least this often.
const SILENCE: Micros = 250_000;

/// A leader that is silent for this long has stopped leading.
const GONE: Micros = 400_000;

/// Several heartbeats in a row at shorter intervals are too frequent.
const HASTE: Micros = 50_000;

/// A second heartbeat within this time is useless.
const AGAIN: Micros = 10_000;

pub(super) struct Timers {
    /// `true` if the run failed because something took too long or used too much. Raft does not say how fast a
    /// leader must be, so speed is checked only in such runs.
    is_slow: bool,
    /// The resource whose budget was exceeded, if any.
    exceeded: Option<Resource>,
    /// The servers whose timing is checked. Without a view, the times at which roles change are only estimates, which
    /// are used if the run was slow.
    checked: Vec<bool>,
    servers: Vec<Timing>,
    /// The last campaign in each term.
    campaigns: BTreeMap<Term, Moment>,
    /// The split votes since the last election that was none.
    split_votes: Vec<SplitVote>,
}

struct SplitVote {
    when: Moment,
    term: Term,
    text: String,
}

/// What one server has done since it started.
#[derive(Default, Clone)]
struct Timing {
    started: Micros,
    wait: Wait,
    /// If it is a candidate: since when.
    campaigns_since: Option<Moment>,
    /// The last term in which it asked each server for a vote. Requests can leave before its lock lets the new role be
    /// observed.
    asked: BTreeMap<ServerId, Term>,
    /// The last term in which it sent anything as a leader.
    led: Term,
    /// If it is a leader without a view: when it was elected.
    elected: Option<Micros>,
    /// If it is a new leader that has sent nothing yet: since when.
    silent_since: Option<Moment>,
    last_requests: BTreeMap<ServerId, Request>,
    unsent: Option<UnsentCommand>,
    /// The last index in its last request with entries.
    sent: LogIndex,
    /// Its calls with entries that have not been answered yet.
    unanswered: BTreeSet<usize>,
}

/// What a server has heard since it last had a reason to postpone its election.
#[derive(Default, Clone)]
struct Wait {
    since: Micros,
    is_reported: bool,
    refused_votes: u32,
    /// Number of requests from leaders of older terms.
    outdated_requests: u32,
    /// The servers that have answered its requests for votes.
    voters: BTreeSet<ServerId>,
    /// `true` if it has asked one of them again.
    asks_again: bool,
}

impl Wait {
    fn since(since: Micros) -> Wait {
        Wait { since, ..Wait::default() }
    }

    fn describe(&self) -> String {
        let votes = match self.refused_votes {
            1 => "refused its vote once".to_owned(),
            n => format!("refused its vote {n} times"),
        };
        let old = match self.outdated_requests {
            1 => "1 request came from the leader of an older term".to_owned(),
            n => format!("{n} requests came from leaders of older terms"),
        };
        match (self.refused_votes, self.outdated_requests) {
            _ if self.asks_again => "it asks for votes again, but in the same term".to_owned(),
            (0, 0) => "it heard nothing".to_owned(),
            (_, 0) => format!("it only {votes}"),
            (0, _) => old,
            _ => format!("it {votes}, and {old}"),
        }
    }
}

/// A request from a leader to a follower.
#[derive(Clone, Copy)]
struct Request {
    sent: Moment,
    answered: Option<Micros>,
    commit: Option<LogIndex>,
    /// Number of empty requests in a row that came too soon after the previous one.
    hasty: u32,
}

#[derive(Clone, Copy)]
struct UnsentCommand {
    accepted: Moment,
    index: LogIndex,
}

impl Timers {
    pub(super) fn new(run: &Run, judges_messages: bool) -> Timers {
        let verdict = run.verdict.clone().unwrap_or_default();
        // The tests of services pause servers without recording it.
        let is_slow =
            matches!(verdict.kind, Verdict::Liveness | Verdict::Budget) && !has_service(run);
        let is_checked = |server| run.shows(server) || (is_slow && judges_messages);
        Timers {
            is_slow,
            exceeded: verdict.subject.resource,
            checked: (0..run.servers).map(is_checked).collect(),
            servers: vec![Timing::default(); run.servers],
            campaigns: BTreeMap::new(),
            split_votes: Vec::new(),
        }
    }

    pub(super) fn on_start(&mut self, context: &Context) {
        let timing =
            Timing { started: context.at, wait: Wait::since(context.at), ..Timing::default() };
        self.servers[context.server.0] = timing;
    }

    pub(super) fn on_command(&mut self, context: &Context, index: LogIndex) {
        let own = &mut self.servers[context.server.0];
        // It may be sent before `start` returns.
        if own.sent != index {
            own.unsent.get_or_insert(UnsentCommand { accepted: context.now(), index });
        }
    }

    /// Reports what any server should have done by now.
    pub(super) fn check_deadlines(&mut self, context: &mut Context) {
        if context.run.verdict.as_ref().is_some_and(|verdict| context.at > verdict.at) {
            return;
        }
        for (server, own) in self.servers.iter_mut().enumerate() {
            if !self.checked[server] {
                continue;
            }
            let context = &mut context.of(ServerId(server));
            own.check_election_timeout(context);
            own.check_leader_stays(context);
            if self.is_slow {
                own.check_first_heartbeat(context);
                own.check_all_are_asked(context);
            }
            if self.exceeded == Some(Resource::Time) {
                own.check_command_is_sent(context);
            }
        }
    }

    pub(super) fn on_state(&mut self, context: &mut Context, old: &State) {
        if !self.checked[context.server.0] {
            return;
        }
        let new = context.memory();
        let own = &mut self.servers[context.server.0];
        if old.leads() && !new.leads() {
            own.wait = Wait::since(context.at);
        }
        if !new.leads() {
            own.silent_since = None;
            own.unsent = None;
            own.last_requests.clear();
        }
        if new.is_elected_since(old) {
            self.split_votes.clear();
            own.elected = (!context.has_view()).then_some(context.at);
            own.silent_since =
                (context.run.servers > 1 && own.led < new.term()).then_some(context.now());
        }
        if new.role == Role::Candidate && new.term > old.term {
            own.campaigns_since = Some(context.now());
            own.wait = Wait::since(context.at);
            own.check_campaign_is_due(context);
            self.check_split_votes(context);
        }
    }

    fn check_split_votes(&mut self, context: &mut Context) {
        let Context { server, at, .. } = *context;
        let term = context.memory().term();
        let last_split = self.split_votes.last().map(|split| split.term);
        match self.campaigns.insert(term, context.now()) {
            Some(rival)
                if rival.at + TOGETHER > at
                    && rival.server != server
                    && last_split != Some(term) =>
            {
                let text = format!(
                    "{server} campaigns in {term} {:.1} ms after {}, which splits the vote",
                    ms(at - rival.at),
                    rival.server
                );
                self.split_votes.push(SplitVote { when: context.now(), term, text });
            }
            // The previous election had only one candidate.
            None if last_split.is_some_and(|last| last.next() < term) => self.split_votes.clear(),
            _ => {}
        }
        if self.split_votes.len() >= OFTEN {
            let first = &self.split_votes[0];
            let text = format!("{}, as in the next {} elections", first.text, OFTEN - 1);
            let found = context.report_at(first.when, Rule::Elections, Act::Campaign, text);
            found.hint(hints::RANDOM_TIMEOUTS).term(first.term);
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let memory = context.memory();
        let term = message.request.term();
        let own = &mut self.servers[context.server.0];
        match (message.way, message.method) {
            (Way::RequestArrives, Method::Append | Method::Install) => {
                if term.is_some_and(|term| term < memory.term()) {
                    own.wait.outdated_requests += 1;
                } else {
                    own.wait = Wait::since(context.at);
                }
            }
            (Way::ReplyLeaves, Method::Vote) if message.reply.granted == Some(false) => {
                own.wait.refused_votes += 1;
            }
            // A pre-vote begins no term, but is a reason to wait for the replies.
            (Way::ReplyLeaves, Method::Vote) | (Way::RequestLeaves, Method::Other) => {
                own.wait = Wait::since(context.at);
            }
            (Way::ReplyArrives, Method::Append | Method::Install) => {
                own.unanswered.remove(&message.call);
            }
            (Way::ReplyArrives, Method::Vote) if term == Some(memory.term()) => {
                own.wait.voters.insert(message.other);
            }
            (Way::RequestLeaves, Method::Vote) => {
                own.wait.asks_again |= own.wait.voters.contains(&message.other);
                // A request whose term cannot be read counts for all terms.
                own.asked.insert(message.other, term.unwrap_or(Term(u64::MAX)));
            }
            (Way::RequestLeaves, Method::Append | Method::Install) => {
                own.silent_since = None;
                own.led = own.led.max(term.unwrap_or_default());
                if message.request.has_entries() {
                    own.unsent = None;
                    own.sent = message.request.reach();
                    own.unanswered.insert(message.call);
                }
                if self.is_slow && memory.leads() {
                    own.check_interval(context, message, self.exceeded);
                }
            }
            _ => {}
        }
    }
}

/// Returns `true` if the server is up, and has been told of no term after its own.
fn is_current(context: &Context) -> bool {
    context.is_up() && context.history().newest_term <= context.memory().term()
}

impl Timing {
    fn check_election_timeout(&mut self, context: &mut Context) {
        let memory = context.memory();
        let due = self.wait.since + LONGEST;
        if context.at <= due || self.wait.is_reported || memory.leads() || !context.is_up() {
            return;
        }
        // A crash is not recorded if it happens while the server starts.
        if memory.term == 0 && context.history().entered_term.is_some() {
            return;
        }
        self.wait.is_reported = true;
        let text = format!(
            "{}, a {} in {}, has not campaigned for {} s, although it heard from no leader of its \
             term: {}",
            context.server,
            format!("{:?}", memory.role).to_lowercase(),
            memory.term(),
            LONGEST / 1_000_000,
            self.wait.describe()
        );
        let due = Moment { at: due, ..context.now() };
        if self.wait.asks_again {
            context.report_at(due, Rule::Elections, Act::Campaign, text).hint(hints::NEW_TERM);
        } else {
            context.report_at(due, Rule::Elections, Act::Timer, text);
        }
    }

    fn check_campaign_is_due(&self, context: &mut Context) {
        let Context { server, at, .. } = *context;
        let history = context.history();
        // A restart resets its timer.
        let is_too_recent = |contact: &Contact| {
            let waited = Duration::from_micros(at.saturating_sub(contact.at));
            campaigns_too_soon(waited, DECIDED) && contact.at > self.started
        };
        // A request that is not answered yet may be waiting for the lock.
        let heard = history.heard_leader.filter(|_| history.unanswered.is_empty());
        if let Some(Contact { peer, at: then }) = heard.filter(is_too_recent) {
            let text = format!(
                "{server} campaigns {:.1} ms after a request from {peer}, the leader of its term",
                ms(at - then)
            );
            context.report(Rule::Elections, Act::Campaign, text);
        } else if let Some(Contact { peer, at: then }) = history.granted_vote.filter(is_too_recent)
        {
            let text = format!(
                "{server} campaigns {:.1} ms after it gave its vote to {peer}",
                ms(at - then)
            );
            context.report(Rule::Elections, Act::Campaign, text).hint(hints::HEEDS_VOTE);
        }
    }

    /// Reports a new leader without a view that falls silent.
    fn check_leader_stays(&mut self, context: &mut Context) {
        let Some(elected) = self.elected.take_if(|at| *at + GONE < context.at) else { return };
        let last = self.last_requests.iter().max_by_key(|(_, request)| request.sent.at);
        let Some((follower, &Request { sent, answered, .. })) = last else { return };
        // Later, it may have stepped down because no majority answered.
        if !is_current(context) || sent.at >= elected + LATELY {
            return;
        }
        let (server, term) = (context.server, context.memory().term());
        let round = self.last_requests.values().filter(|it| it.sent.at + AT_ONCE > sent.at);
        if answered.is_none() && round.count() + 1 < context.run.servers {
            let text = format!(
                "{server} leads {term} and calls {follower}, which does not answer; then it sends \
                 nothing to the other servers"
            );
            context.report_at(sent, Rule::Speech, Act::Request, text).hint(hints::HANGING_CALL);
        } else {
            let text = format!(
                "{server} has just been elected in {term} and knows of no newer term, but stops \
                 sending requests, as if it had stepped down"
            );
            context.report_at(sent, Rule::Elections, Act::Stepdown, text);
        }
    }

    fn check_first_heartbeat(&mut self, context: &mut Context) {
        let Context { run, server, at, .. } = *context;
        // A short delay does not explain a stall.
        let patience = || if context.symptom().is_stall() { SILENCE } else { AT_ONCE };
        let Some(since) = self.silent_since.take_if(|since| since.at + patience() < at) else {
            return;
        };
        if is_current(context) {
            let next =
                run.calls.iter().find(|it| it.from == server.0 && it.request.sent >= since.at);
            let silence = ms(next.map_or(run.end, |call| call.request.sent) - since.at);
            let term = context.memory().term();
            let text =
                format!("{server} begins to lead {term} and sends nothing for {silence:.0} ms");
            context.report_at(since, Rule::Speech, Act::Request, text).hint(hints::FIRST_HEARTBEAT);
        }
    }

    fn check_all_are_asked(&mut self, context: &mut Context) {
        let memory = context.memory();
        if memory.role != Role::Candidate || !context.is_up() {
            self.campaigns_since = None;
        }
        let Some(since) = self.campaigns_since.take_if(|it| it.at + ASK < context.at) else {
            return;
        };
        let term = memory.term();
        let asked = self.asked.values().filter(|last| **last >= term).count();
        let others = context.run.servers - 1;
        if asked < others && is_current(context) {
            let text = format!(
                "{} asks for votes in {term}, but has asked only {asked} of {others} servers \
                 after {} ms",
                context.server,
                ASK / 1000
            );
            context.report_at(since, Rule::Speech, Act::Request, text).hint(hints::IN_PARALLEL);
        }
    }

    fn check_command_is_sent(&mut self, context: &mut Context) {
        let overdue = self.unsent.take_if(|command| command.accepted.at + AT_ONCE < context.at);
        let Some(UnsentCommand { accepted, index }) = overdue else { return };
        // It may wait for a reply, and then send a batch.
        if context.memory().leads() && self.unanswered.is_empty() {
            let text = format!(
                "{} accepts the command at {index}, but sends it to no server for {} ms",
                context.server,
                AT_ONCE / 1000
            );
            let found = context.report_at(accepted, Rule::Speech, Act::Request, text);
            found.index(index).hint(hints::SENDS_IMMEDIATELY);
        }
    }

    /// Checks the interval between two requests from a leader to a follower.
    fn check_interval(
        &mut self,
        context: &mut Context,
        message: &Message,
        exceeded: Option<Resource>,
    ) {
        let Message { server, other, at, .. } = *message;
        let commit = message.request.commit();
        let request = Request { sent: context.now(), answered: message.answered, commit, hasty: 0 };
        let Some(last) = self.last_requests.insert(other, request) else { return };
        let gap = at - last.sent.at;
        if gap > SILENCE {
            check_silence(context, other, last);
        }
        let has_news = message.request.has_entries() || last.commit != commit;
        if has_news || gap >= HASTE || exceeded != Some(Resource::Requests) {
            return;
        }
        let hasty = last.hasty + 1;
        self.last_requests.insert(other, Request { hasty, ..request });
        if hasty == 3 || (gap < AGAIN && hasty == 1) {
            let text = format!(
                "{server} sends {other} one empty request after another, the last two {:.1} ms \
                 apart",
                ms(gap)
            );
            context.report(Rule::Speech, Act::Request, text).hint(hints::TOO_OFTEN);
        }
    }
}

/// Reports a leader that has sent a follower nothing since `last`, if the follower could have received it.
fn check_silence(context: &mut Context, follower: ServerId, last: Request) {
    let Context { run, server, at, .. } = *context;
    let Some(reachable) = reachable_since(run, [server, follower], at) else { return };
    let since = Moment { at: last.sent.at.max(reachable), ..last.sent };
    // Only a long silence explains a stall.
    let patience = if context.symptom().is_stall() { LONGEST / 2 } else { SILENCE };
    if at - since.at <= patience {
        return;
    }
    let (why, hint) = if last.answered.is_some_and(|answered| answered < last.sent.at + SILENCE) {
        ("", hints::HEARTBEATS)
    } else {
        ("; its last call to that server was not answered in time", hints::HANGING_CALL)
    };
    let text = format!(
        "{server} leads {} and sends nothing to {follower} for {:.0} ms, although it can reach \
         it{why}",
        context.memory().term(),
        ms(at - since.at)
    );
    context.report_at(since, Rule::Speech, Act::Request, text).hint(hint);
}

/// Removes what the test caused: everything after it called `kill`, and the timing of servers that it paused.
pub(super) fn excuse(run: &Run, found: &mut Vec<Finding>) {
    use Rule::{Elections, Followers, Locks, NewerTerm, Progress, Speech};
    for event in &run.events {
        let mut excuse = |server: Option<usize>, rules: &[Rule], within: Micros| {
            let is_near =
                |it: &Finding| Some(it.server) == server && it.at.abs_diff(event.at) < within;
            found.retain(|found| !(is_near(found) && rules.contains(&found.rule)));
        };
        match &event.what {
            EventKind::Killed => found.retain(|found| found.at < event.at),
            EventKind::Paused | EventKind::Resumed => {
                excuse(event.server, &[Elections, Speech, Progress, Locks], LONGEST);
            }
            // A stopped task sends late what it had prepared. Recordings have that fault only as text.
            EventKind::Fault(text) => {
                let server =
                    text.strip_prefix("stop a task of S").and_then(|it| it.split_once(','));
                if let Some((server, _)) = server {
                    let rules = [Elections, Speech, Progress, NewerTerm, Followers];
                    excuse(server.parse().ok(), &rules, 2 * LONGEST);
                }
            }
            _ => {}
        }
    }
}

/// Reports a lock that is held for long, and what the server waits for, if that is known.
pub(super) fn check_held_lock(context: &mut Context, until: Micros) {
    let Context { run, at, server: ServerId(server), .. } = *context;
    let (before, after) = run.events.split_at(context.event);
    let before = before.iter().rev().take_while(|event| event.at + SOON > at);
    let mut near = before.chain(after.iter().take_while(|event| event.at < at + SOON));
    let snapshot = near.find_map(|event| match event.what {
        EventKind::Snapshot { index } if event.server == Some(server) => Some(LogIndex(index)),
        _ => None,
    });
    let open = run.calls.iter().filter(|call| {
        let back = call.reply.as_ref().and_then(|reply| reply.arrived);
        call.from == server
            && call.request.sent + SOON > at
            && call.request.sent < at + SOON
            && back.is_none_or(|back| back > at + SOON)
    });
    // A server is observed whenever it makes a call, so the call at this instant was made with the lock held.
    let first = run.calls.iter().find(|call| (call.from, call.request.sent) == (server, at));
    let open = open.min_by_key(|call| first.is_some_and(|first| first.method != call.method));
    let long = format!("S{server}'s lock is held for {:.0} ms", ms(until - at));
    if let Some(index) = snapshot {
        let text = format!(
            "{long}, while a call of snapshot() for {index} waits for it: the task that delivers \
             entries must not hold the lock"
        );
        context.report(Rule::Locks, Act::Apply, text).index(index);
    } else if let Some(call) = open {
        let method = run.methods.get(call.method).map_or("call", String::as_str);
        let to = run.peers.get(call.to).map_or("?", String::as_str);
        let text = format!("{long}, while its {method} to {to} is not answered");
        let finding = context.report(Rule::Locks, Act::Request, text);
        if method.contains("Vote") {
            finding.role = Role::Candidate; // only candidates ask for votes
        }
    }
    // Otherwise it may be handing an entry to a slow service, which some correct servers do with the lock held.
}

#[expect(clippy::cast_precision_loss, reason = "milliseconds, for people")]
pub(super) fn ms(time: Micros) -> f64 {
    time as f64 / 1000.0
}
