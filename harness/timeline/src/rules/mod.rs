//! Finds violations of the protocol in a recorded run. The page lists them by rule, and the explanation of a failure
//! ([`crate::why`]) begins with them.
//!
//! The rules are the paper's properties and its rules for servers, applied to the observed states of
//! servers and to their messages. Servers without a view are judged by their messages, saves and applied entries.
//! Fields that have neither the usual names ([`crate::fields`]) nor unambiguous values are not used.

mod clients;
mod commits;
mod elections;
mod inferred_log;
mod logs;
mod persistence;
mod progress;
mod snapshots;
mod timers;
mod without_view;

use std::collections::BTreeSet;

use serde::Serialize;

use crate::hints;
use crate::messages::{History, Message};
use crate::model::{Change, Event, EventKind, Extension, Micros, Role, Run};
use crate::replay::State;
use crate::table::Table;

/// A violation of the protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// When it happened.
    pub at: Micros,
    /// The event of the run at which it happened.
    pub event: usize,
    /// The server that broke the rule; or the client, as an index into the run's peers.
    pub server: usize,
    /// Its role after the step.
    pub role: Role,
    /// What it did.
    pub act: Act,
    /// The rule that it breaks.
    pub rule: Rule,
    /// The step, as a sentence.
    pub text: String,
    /// The term that it is about.
    pub term: u64,
    /// The log index that it is about, if there is one.
    pub index: Option<u64>,
    /// What to check, as a clause after "check"; empty if the violation can only be the consequence of another one.
    #[serde(skip)]
    pub hint: &'static str,
}

impl Finding {
    /// Replaces the usual hint for its rule with a more exact one.
    fn hint(&mut self, hint: &'static str) -> &mut Finding {
        self.hint = hint;
        self
    }
}

/// What a server or a client does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Act {
    /// Grants its vote, or refuses it.
    Vote,
    /// Asks for votes.
    Campaign,
    /// Becomes leader.
    Elected,
    /// Steps down.
    Stepdown,
    /// Enters a new term.
    Term,
    /// Accepts or rejects entries.
    Append,
    /// Commits.
    Commit,
    /// Applies.
    Apply,
    /// Saves its state, or sends a message that depends on unsaved state.
    Save,
    /// Takes a snapshot of its own.
    Snapshot,
    /// Installs the leader's snapshot.
    Install,
    /// Starts from its disk.
    Restart,
    /// Accepts a command.
    Start,
    /// Updates what it knows about a follower's log.
    Progress,
    /// Sends a request.
    Request,
    /// Waits.
    Timer,
    /// Executes an applied command in its service.
    Execute,
    /// Answers a client.
    Answer,
    /// Returns from an operation, as a client.
    Return,
}

/// The rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// At most one leader in a term.
    ElectionSafety,
    /// A leader only appends to its own log.
    LeaderAppendOnly,
    /// Logs that contain the same entry are equal up to it.
    LogMatching,
    /// The log of every later leader contains all committed entries.
    LeaderCompleteness,
    /// Only one entry is ever applied at an index.
    StateMachineSafety,
    /// Terms, commit and match indexes do not go back.
    OnlyForward,
    /// One vote in a term.
    OneVote,
    /// A leader has a majority of votes.
    Majority,
    /// Votes go only to candidates whose logs are at least as up-to-date.
    BetterLog,
    /// Committed entries are stored on a majority.
    Stored,
    /// A leader commits only entries of its own term by counting replicas (Figure 8).
    OwnTerm,
    /// State that others rely on survives a crash.
    Persistence,
    /// Each index is applied once, in order.
    InOrder,
    /// Leaders of older terms are rejected.
    OldLeader,
    /// A server that learns of a newer term enters it.
    NewerTerm,
    /// Entries are appended after the entry that they follow, and only there.
    Consistency,
    /// A leader's next and match indexes are consistent with its followers' logs.
    Followers,
    /// Entries that a majority has are committed, and followers learn of this.
    Progress,
    /// A snapshot replaces only the entries that it includes.
    Compaction,
    /// Elections are held when there is no leader, and only then.
    Elections,
    /// Leaders send requests in time, and not too often.
    Speech,
    /// No server holds its lock while it waits for something.
    Locks,
    /// Each operation of a client is executed once, before it is answered.
    Clients,
}

/// Returns the rules that a correct server may break with the extensions of this run.
pub(crate) fn unchecked(run: &Run) -> Vec<Rule> {
    use Rule::{Elections, Followers, InOrder, Majority, NewerTerm, Progress, Speech, Stored};
    let broken_by = |extension: &Extension| match extension {
        // A pre-vote carries a term that nobody enters, and postpones elections without limit.
        Extension::PreVote => vec![Elections, NewerTerm],
        // The target campaigns right after a heartbeat, and the leader steps down of its own accord.
        Extension::Transfer => vec![Elections],
        // Only commands are recorded as applied.
        Extension::OtherEntries => vec![InOrder],
        // Only members count, campaign, are sent anything, or are listened to.
        _ => vec![Majority, Stored, Progress, Followers, Elections, Speech, NewerTerm],
    };
    run.extensions.iter().flat_map(broken_by).collect()
}

/// Returns `true` if the servers have a service of their own, whose calls of `start` and `snapshot` are not recorded.
pub(crate) fn has_service(run: &Run) -> bool {
    !run.operations.is_empty() || run.calls.iter().any(|call| call.from >= run.servers)
}

/// Returns the violations in a run, in order, without repetitions, and with a limit for each server and rule.
pub fn findings(run: &Run) -> Vec<Finding> {
    // A run without servers has groups, each with a run of its own.
    if run.servers == 0 {
        return Vec::new();
    }
    let messages = crate::messages::messages(run);
    let is_understood =
        run.extensions.is_empty() && crate::messages::are_understood(run, &messages);
    let mut checker = RuleChecker {
        run,
        is_understood,
        past: History::new(run),
        found: Vec::new(),
        starting: BTreeSet::new(),
        promises: persistence::Promises::default(),
        elections: elections::Elections::default(),
        logs: logs::Logs::default(),
        commits: commits::Commits::default(),
        progress: progress::Progress::default(),
        snapshots: snapshots::Snapshots::default(),
        spoken: without_view::Spoken::new(run),
        timers: timers::Timers::new(run, is_understood),
    };
    let mut messages = messages.into_iter().peekable();
    for (number, event) in run.events.iter().enumerate() {
        while let Some(message) = messages.next_if(|message| message.at < event.at) {
            checker.message(&message, number.saturating_sub(1));
        }
        checker.event(number, event);
    }
    let last = run.events.len().saturating_sub(1);
    messages.for_each(|message| checker.message(&message, last));
    checker.end(last);
    let mut found = checker.found;
    timers::excuse(run, &mut found);
    let unchecked = unchecked(run);
    found.retain(|finding| !unchecked.contains(&finding.rule));
    let (mut known, mut counts) = (BTreeSet::new(), Table::default());
    found.retain(|&Finding { server, rule, act, term, index, .. }| {
        let count = counts.or_insert((server, rule), 0);
        let is_new =
            known.insert((server, rule, act, term, index)) && *count < MAX_FINDINGS_PER_RULE;
        *count += usize::from(is_new);
        is_new
    });
    found.extend(clients::findings(run));
    // A server appends entries before it commits them (Figure 2), but is observed after it has done both.
    found.sort_by_key(|finding| (finding.at, finding.act != Act::Append, finding.event));
    found
}

/// Maximum number of findings of one rule on one server; more would hide the rest.
const MAX_FINDINGS_PER_RULE: usize = 50;

/// An action of a server within this time after an event is considered an effect of the event.
const SOON: Micros = 3_000;

struct RuleChecker<'a> {
    run: &'a Run,
    /// `true` if servers without a view can be judged by their messages.
    is_understood: bool,
    past: History,
    found: Vec<Finding>,
    /// The servers that have started and have not been observed since.
    starting: BTreeSet<usize>,
    promises: persistence::Promises,
    elections: elections::Elections,
    logs: logs::Logs,
    commits: commits::Commits,
    progress: progress::Progress,
    snapshots: snapshots::Snapshots,
    spoken: without_view::Spoken,
    timers: timers::Timers,
}

impl RuleChecker<'_> {
    fn event(&mut self, number: usize, event: &Event) {
        let Some(server) = event.server.filter(|server| *server < self.run.servers) else { return };
        self.pass(event.at, number);
        let old = self.past.replay.servers[server].clone();
        self.past.replay.step(event);
        let shown = self.run.shows(server);
        match event.what {
            EventKind::Crashed => self.past.open.retain(|_, receiver| *receiver != server),
            EventKind::State(_) => self.past.observe(event.at, server, &old.memory),
            EventKind::Saved { .. } => {
                let disk = self.past.replay.servers[server].disk.as_ref();
                if disk.is_none_or(|disk| disk.last() != old.memory.last()) {
                    self.past.unobserved.or_insert(server, event.at);
                }
            }
            _ => {}
        }
        let (run, past, found) = (self.run, &self.past, &mut self.found);
        let mut context = Context { run, past, found, at: event.at, event: number, server };
        let old_disk = old.disk.as_ref();
        let old = old.memory;
        if !shown && self.is_understood {
            self.spoken.event(&mut context, &event.what);
        }
        match &event.what {
            // States that are derived from messages only show when roles change.
            EventKind::State(_) if !shown => self.timers.state(&mut context, &old),
            EventKind::Started => {
                self.starting.insert(server);
                self.commits.started(server);
                self.logs.started(&context);
                self.snapshots.forget(server);
                self.timers.started(&context);
            }
            EventKind::State(change) => {
                let starts = self.starting.remove(&server);
                if starts {
                    self.promises.remembers(&mut context);
                    snapshots::restarts(&mut context);
                } else {
                    check_transition(&mut context, &old);
                }
                self.timers.state(&mut context, &old);
                self.elections.state(&mut context, &old);
                if !starts {
                    self.snapshots.state(&mut context, &old);
                }
                self.logs.state(&mut context, &old, change, starts);
                self.progress.state(&mut context, &old);
                self.commits.state(&mut context, &old);
            }
            EventKind::Saved { snapshot, same, disk, .. } => {
                if shown && disk.is_some() {
                    self.snapshots.saved(&mut context, old_disk, *same);
                }
                self.snapshots.resized(&mut context, *snapshot, *same);
            }
            EventKind::Snapshot { index } => {
                self.snapshots.taken(&context, *index, self.commits.term_at(*index));
            }
            EventKind::Installed { index, .. } => self.commits.installed(&mut context, *index),
            EventKind::Applied { index, term, command } => {
                self.commits.applied(&mut context, *index, *term, command);
            }
            EventKind::Closed { until } => {
                timers::closed(&mut context, *until);
                // While its lock is held, the server cannot save a snapshot in time.
                self.snapshots.forget(server);
            }
            EventKind::Command { index, term, .. } => {
                self.timers.command(&context, *index);
                logs::accepts_command(&mut context, (*index, *term));
            }
            EventKind::Refused => logs::refuses_command(&mut context),
            _ => {}
        }
    }

    /// Checks a message that leaves or arrives. Everything that it depends on has happened by now.
    fn message(&mut self, message: &Message, event: usize) {
        self.pass(message.at, event);
        let server = message.server;
        let (run, past, found) = (self.run, &self.past, &mut self.found);
        let mut context = Context { run, past, found, at: message.at, event, server };
        if !self.past.replay.servers[server].up {
            // It was sent to a server that is down.
        } else if self.run.shows(server) {
            self.timers.message(&mut context, message);
            self.elections.message(&mut context, message);
            self.logs.message(&mut context, message);
            self.progress.message(&mut context, message);
            self.commits.message(&mut context, message);
            self.promises.message(&mut context, message);
        } else if self.is_understood {
            self.timers.message(&mut context, message);
            self.spoken.message(&mut context, message);
        }
        self.commits.previous(&mut context, message, &self.snapshots);
        self.snapshots.message(&mut context, message);
        self.past.hear(message);
    }

    /// Checks what servers should have done by now.
    fn pass(&mut self, now: Micros, event: usize) {
        let (run, past, found) = (self.run, &self.past, &mut self.found);
        let mut context = Context { run, past, found, at: now, event, server: 0 };
        self.timers.pass(&mut context);
    }

    /// Checks what can only be known at the end of the run.
    fn end(&mut self, event: usize) {
        self.pass(self.run.end, event);
        let (run, past, found) = (self.run, &self.past, &mut self.found);
        let mut context = Context { run, past, found, at: run.end, event, server: 0 };
        self.snapshots.unsaved(&mut context, SOON);
        snapshots::panics(&mut context);
        let Some(verdict) = run.verdict.as_ref().filter(|_| self.is_understood) else { return };
        for server in (0..run.servers).filter(|server| !run.shows(*server)) {
            (context.at, context.server) = (verdict.at, server);
            self.spoken.end(&mut context);
        }
    }
}

/// A step of the run, and what is known when a server takes it.
struct Context<'a> {
    run: &'a Run,
    past: &'a History,
    at: Micros,
    event: usize,
    server: usize,
    found: &'a mut Vec<Finding>,
}

impl<'a> Context<'a> {
    fn memory(&self) -> &'a State {
        &self.past.replay.servers[self.server].memory
    }

    fn majority(&self) -> usize {
        self.run.servers / 2 + 1
    }

    /// Returns the leader of this server's term and its state, if that is another server and still in that term.
    fn leader(&self) -> Option<(usize, &'a State)> {
        let term = self.memory().term;
        let leader = *self.past.leaders.get(&term).filter(|leader| **leader != self.server)?;
        let state = &self.past.replay.servers[leader].memory;
        (state.term == term).then_some((leader, state))
    }

    /// Returns `true` if such a change may have happened already, and was hidden by the server's lock.
    fn turns_out(&self, is_such: impl Fn(&Change) -> bool) -> bool {
        let later =
            self.run.events[self.event..].iter().take_while(|event| event.at < self.at + SOON);
        later.filter(|event| event.at >= self.at && event.server == Some(self.server)).any(
            |event| match &event.what {
                EventKind::State(change) => is_such(change),
                what => matches!(what, EventKind::Closed { .. } | EventKind::Applied { .. }),
            },
        )
    }

    /// Returns `true` if the run violated safety. Rules that an unusual design might break apply only then.
    fn is_unsafe(&self) -> bool {
        self.run.verdict.as_ref().is_some_and(|verdict| verdict.kind == labrecord::Verdict::Safety)
    }

    /// Returns `true` if all that is known of the failure is that something did not happen in time.
    fn is_stalled(&self) -> bool {
        self.run.verdict.as_ref().is_some_and(|verdict| crate::titles::is_stall(&verdict.title))
    }

    /// Returns `true` if the run failed, and its report is about this server.
    fn is_blamed(&self, server: usize) -> bool {
        self.run.verdict.as_ref().is_some_and(|verdict| verdict.subject.servers.contains(&server))
    }

    /// Returns `true` if this server was in its present term before it can have handled the request.
    fn was_in_term(&self, message: &Message) -> bool {
        self.past.entered.get(&self.server).is_some_and(|at| *at < message.came)
    }

    /// Returns `true` if this server may just have received entries or a snapshot.
    fn is_fed(&self) -> bool {
        let fed = self.past.fed.get(&self.server);
        fed.is_some_and(|at| at + SOON > self.at)
            || self.past.open.values().any(|server| *server == self.server)
    }

    /// Returns `true` if a leader may append entries for which no call of `start` is recorded.
    fn may_append_unrecorded(&self) -> bool {
        self.past.has_service || self.run.extensions.contains(&Extension::OtherEntries)
    }

    /// Returns `true` if this server accepts a command of the test at this instant.
    fn is_commanded(&self) -> bool {
        let soon = self.run.events[self.event..].iter().take_while(|e| e.at <= self.at + SOON);
        let mut own = soon.filter(|event| event.server == Some(self.server));
        own.any(|event| matches!(event.what, EventKind::Command { .. }))
    }

    /// Adds a violation by this server at this instant, in its present term.
    fn report(&mut self, rule: Rule, act: Act, index: Option<u64>, text: String) -> &mut Finding {
        self.report_at((self.at, self.event, self.server), rule, act, index, text)
    }

    /// Adds something that a server did at another instant, and that is only now known to be a violation.
    fn report_at(
        &mut self,
        (at, event, server): (Micros, usize, usize),
        rule: Rule,
        act: Act,
        index: Option<u64>,
        text: String,
    ) -> &mut Finding {
        let State { role, term, .. } = self.past.replay.servers[server].memory;
        let hint = hints::usual(rule, act, role);
        self.found.push_mut(Finding { at, event, server, role, act, rule, text, term, index, hint })
    }
}

fn check_transition(context: &mut Context, old: &State) {
    let (server, new) = (context.server, context.memory());
    let term = new.term;
    if term < old.term {
        let text = format!("S{server} goes back from T{} to T{term}", old.term);
        context.report(Rule::OnlyForward, Act::Term, None, text);
    }
    if let Some(vote) = old.vote.filter(|_| term == old.term && new.vote != old.vote) {
        let now = new.vote.map_or("for nobody".to_owned(), |vote| format!("for S{vote}"));
        let text = format!("S{server} voted for S{vote} in T{term}; now its vote is {now}");
        context.report(Rule::OneVote, Act::Vote, None, text);
    }
    if new.commit < old.commit {
        let act = if new.base == old.base { Act::Commit } else { Act::Install };
        let text = format!(
            "S{server} moves its commit index back from i{} to i{}",
            old.commit, new.commit
        );
        context.report(Rule::OnlyForward, act, Some(old.commit), text);
    }
}
