//! Finds protocol violations in a recorded run. The timeline page lists them by rule.
//!
//! The rules are the Raft paper's safety properties and its "Rules for Servers". They are checked against the servers'
//! observed states and messages. A server that does not implement `Raft::view` is called a server *without a view*.
//! Only its messages, saves and applied entries are checked. A field is ignored if it cannot be parsed with certainty.
//!
//! `make truth` validates the results against the servers' real states.

mod clients;
mod commits;
mod context;
mod contradictions;
mod elections;
mod history;
mod inferred_log;
mod logs;
mod persistence;
mod progress;
mod snapshots;
mod timers;
mod without_view;

use std::collections::{BTreeMap, BTreeSet};

#[doc(inline)]
pub use raftapi::harness::elections::{Leader, Leaders, SHORTEST_TIMEOUT, campaigns_too_soon};
use raftapi::{LogIndex, ServerId};

use crate::fields::entry_id;
pub use crate::finding::{Act, Finding, Rule};
use crate::messages::{Message, are_understood, exchanges, is_partial, messages};
use crate::model::{Event, EventKind, Extension, Micros, Run};
use crate::replay::Server;
use context::{Context, Moment, SOON};
use history::History;

/// Maximum number of findings per rule and server. More would bury the other findings.
const MAX_FINDINGS_PER_RULE: usize = 50;

/// Returns the violations in a run, in order and without duplicates, up to a limit per server and rule.
pub fn findings(run: &Run) -> Vec<Finding> {
    // If a run is divided into server groups, `run.servers` is 0. Each group is then analysed as a separate run, so
    // there is nothing to check here.
    if run.servers == 0 || is_partial(run) {
        return Vec::new();
    }
    let mut found = check_servers(run);
    timers::excuse(run, &mut found);
    let unchecked = unchecked(run);
    found.retain(|finding| !unchecked.contains(&finding.rule));

    let mut known = BTreeSet::new();
    let mut counts = BTreeMap::new();
    found.retain(|&Finding { server, rule, act, term, index, .. }| {
        let is_new = known.insert((server, rule, act, term, index));
        let count = counts.entry((server, rule)).or_insert(0);
        *count += usize::from(is_new);
        is_new && *count <= MAX_FINDINGS_PER_RULE
    });
    found.extend(clients::findings(run));
    // A server appends entries before it commits them (Figure 2), but both changes are observed at the same instant.
    // Sort appends first to restore the real order.
    found.sort_by_key(|finding| (finding.at, finding.act != Act::Append, finding.event));
    found
}

/// Returns the rules that do not apply to this run, because its Raft extensions allow a correct server to break them.
pub(crate) fn unchecked(run: &Run) -> Vec<Rule> {
    use Rule::{Elections, Followers, InOrder, Majority, NewerTerm, Progress, Speech, Stored};
    let broken_by = |extension: &Extension| match extension {
        // A pre-vote request carries a term that no server enters. Pre-votes can also postpone elections indefinitely.
        Extension::PreVote => vec![Elections, NewerTerm],
        // In a leadership transfer, the target campaigns right after a heartbeat, and the leader steps down
        // voluntarily.
        Extension::Transfer => vec![Elections],
        // The recording shows only commands being applied. The indexes of other entries therefore appear to be skipped.
        Extension::OtherEntries => vec![InOrder],
        // The remaining extension is `Membership`. When the membership can change, only the current members count
        // towards a majority, start elections and exchange messages.
        _ => vec![Majority, Stored, Progress, Followers, Elections, Speech, NewerTerm],
    };
    run.extensions.iter().flat_map(broken_by).collect()
}

/// Feeds a run's events and messages to the rules in chronological order.
fn check_servers(run: &Run) -> Vec<Finding> {
    let exchanges = exchanges(run, Micros::MAX);
    let messages = messages(run, &exchanges);
    let mut past = History::new(run, are_understood(run, &exchanges));
    let judges_messages = past.is_understood && run.servers > 1 && run.extensions.is_empty();
    let without_view = judges_messages.then(|| without_view::WithoutView::new(run));
    let contradictions = judges_messages.then(contradictions::Contradictions::default);
    let mut rules = Rules { without_view, contradictions, ..Rules::default() };
    let mut found = Vec::new();

    let mut messages = messages.iter().peekable();
    // The appended `None` adds one more iteration, to process the messages that come after the last event.
    for (number, event) in run.events.iter().map(Some).chain([None]).enumerate() {
        while let Some(message) =
            messages.next_if(|message| event.is_none_or(|event| message.at < event.at))
        {
            let now =
                Moment { at: message.at, event: number.saturating_sub(1), server: message.server };
            let mut context = Context::new(run, &past, &mut found, now);
            rules.on_message(&mut context, message);
            past.record_message(message);
        }
        if let Some(event @ &Event { at, server: Some(server), .. }) = event
            && server < run.servers
        {
            let now = Moment { at, event: number, server: ServerId(server) };
            let old = past.record_event(now.server, event);
            rules.on_event(&mut Context::new(run, &past, &mut found, now), &event.what, &old);
        }
    }
    if let (Some(without_view), Some(verdict)) = (&mut rules.without_view, &run.verdict) {
        let end = Moment {
            at: verdict.at,
            event: run.events.len().saturating_sub(1),
            server: ServerId(0),
        };
        without_view.check_disks(&mut Context::new(run, &past, &mut found, end));
    }
    found
}

/// The state of each group of rules.
#[derive(Default)]
struct Rules {
    /// The servers that have started, but whose state has not been observed since.
    starting: BTreeSet<ServerId>,
    persistence: persistence::Persistence,
    elections: elections::Elections,
    logs: logs::Logs,
    commits: commits::Commits,
    snapshots: snapshots::Snapshots,
    timers: BTreeMap<ServerId, timers::Timing>,
    /// The rules for servers that do not implement `Raft::view`. These rules rely on messages, so this is `None` if the
    /// run has only one server, uses a Raft extension, or has messages that could not be understood.
    without_view: Option<without_view::WithoutView>,
    /// The rules that detect when a server contradicts itself. These rules also rely on messages, so this field is
    /// `None` whenever `without_view` is `None`.
    contradictions: Option<contradictions::Contradictions>,
}

impl Rules {
    /// Checks a server's event. `before` is the server's state before the event.
    fn on_event(&mut self, context: &mut Context, what: &EventKind, before: &Server) {
        let server = context.server;
        let old = &before.memory;
        if let Some(without_view) = self.without_view.as_mut().filter(|_| !context.has_view()) {
            without_view.on_event(context, what);
        }
        if let Some(contradictions) = &mut self.contradictions {
            contradictions.on_event(context, what);
        }
        match *what {
            EventKind::State(ref change) if context.has_view() => {
                let starts = self.starting.remove(&server);
                if starts {
                    self.persistence.check_restart(context);
                } else {
                    elections::check_term_and_vote_are_kept(context, old);
                    commits::check_commit_is_kept(context, old);
                }
                self.elections.on_state(context, old);
                if !starts {
                    snapshots::check_compaction(context, old);
                }
                self.logs.on_state(context, old, change, starts);
                progress::check_match_indexes(context, old);
                commits::check_commit(context, old);
            }
            EventKind::Started => {
                self.starting.insert(server);
                self.commits.on_start(server);
                self.timers.insert(server, timers::Timing::since(context.at));
            }
            EventKind::Saved { snapshot, same, .. } => {
                self.snapshots.on_save(context, before.disk.as_ref(), snapshot, !same);
            }
            EventKind::Snapshot { index } => {
                self.snapshots.on_snapshot(self.commits.applied_at(LogIndex(index)));
            }
            EventKind::Installed { index, .. } => self.commits.on_install(context, LogIndex(index)),
            EventKind::Applied { index, term, ref command } => {
                self.commits.on_apply(context, entry_id((index, term)), command);
            }
            EventKind::Command { index, term, .. } => {
                logs::check_accepted_command(context, entry_id((index, term)));
            }
            _ => {}
        }
    }

    /// Checks a message as it leaves or arrives. All events that it depends on have been processed by now.
    fn on_message(&mut self, context: &mut Context, message: &Message) {
        if !context.past.replay.servers[message.server.0].up {
            return;
        }
        self.timers.entry(message.server).or_default().on_message(context, message);
        if context.has_view() {
            self.elections.on_message(context, message);
            logs::check_reply(context, message);
            self.persistence.on_message(context, message);
        } else if let Some(without_view) = &mut self.without_view {
            without_view.on_message(context, message);
        }
        if let Some(contradictions) = &mut self.contradictions {
            contradictions.on_message(context, message);
        }
        self.commits.check_prev_term(context, message);
        self.snapshots.check_label(context, message);
    }
}
