//! Observes servers as they send and receive messages, without affecting the run.
//!
//! A server can be observed whenever it sends or receives a request or a reply. To keep runs fast, the tester checks
//! views at only a sample of these events. If a violation is visible only through `view`, the run gets a
//! warning instead of failing. A failed run is recorded in full, so its timeline may reveal an earlier
//! violation that the sampling missed.

use std::sync::atomic::Ordering;

use labrecord::model::Extension;
use labrpc::{NetEvent, NetEventKind};
use labrt::node::Node;
use labrt::sim;
use labrt::time::Duration;
use parking_lot::Mutex;
use raftapi::harness::elections::SHORTEST_TIMEOUT;
use raftapi::{RaftView, RoleView, ServerId, Term};

use crate::checker::History;
use crate::cluster::Cluster;
use crate::following::Following;
use crate::nemesis::server;
use crate::purpose::Purpose;
use crate::report::Failure;
use crate::requirements::ELECTION_TIMER;
use crate::views::{Seen, Views};
use crate::votes::Votes;

/// A server's observable state at one instant.
pub struct Observation {
    /// The number of the server's incarnation.
    pub incarnation: u32,
    /// What `get_state` returned.
    pub state: (Term, bool),
    /// What `view` returned.
    pub view: Option<RaftView>,
}

/// The base number of network events to skip between two view checks.
///
/// A longer log makes a view check more expensive, so one more event is skipped for each entry in the log that was
/// last checked. This keeps the checks to one percent of a run's cost.
const EVENTS_PER_LOOK: u64 = 64;

/// The state that has been inferred from the servers' messages.
struct Inspector {
    views: Views,
    votes: Votes,
    /// The number of events to skip before the next view is checked.
    pause: u64,
}

/// Returns a network observer that checks two rules. A server must not change its vote after announcing it, and must
/// not start an election just after replying to its leader. The observer returns each message's purpose.
pub(crate) fn observer(
    cluster: &Cluster,
) -> impl Fn(&NetEvent<'_>) -> Purpose + Send + Sync + use<> {
    let servers = cluster.len();
    let inspector =
        Mutex::new(Inspector { views: Views::new(servers), votes: Votes::new(servers), pause: 0 });
    // Use a weak handle to avoid a reference cycle, since the cluster owns the network.
    let cluster = cluster.downgrade();
    move |event| {
        let inspector = &mut *inspector.lock();
        let is_due = inspector.pause == 0;
        inspector.pause = inspector.pause.saturating_sub(1);
        let (Some(who), Some(cluster)) = (place(event), cluster.upgrade()) else {
            return Purpose::Other;
        };
        let purpose = cluster.purpose_at(event);
        if is_due && cluster.checks_views() {
            cluster.view_shows(check_view(inspector, &cluster, who, event.at));
        }
        let sender = match event.kind {
            NetEventKind::RequestDelivered => server(event.from),
            NetEventKind::ReplyDelivered => server(event.to),
            _ => None,
        };
        if let Some(sender) = sender {
            cluster.checker().majorities.lock().on_delivered(sender, who, event.at);
        }
        if event.kind == NetEventKind::ReplyDelivered {
            cluster.replies().on_delivered(purpose, event.bytes);
            return purpose;
        }
        let checked = check_election_timer(&mut cluster.following(), &cluster, event, purpose);
        // Do not report an early election if the solution sends its responses as separate RPCs. Such a response looks
        // like a vote request to the tester, so the failure could be a false alarm.
        if let Err(failure) = checked
            && !cluster.answers_are_calls()
        {
            cluster.falls_short(ELECTION_TIMER, failure);
        }
        let is_vote = purpose == Purpose::Vote;
        if (is_vote || cluster.is_new(who) && is_sending(event)) && cluster.checks_views() {
            cluster.view_shows(check_votes(&mut inspector.votes, &cluster, who, event, is_vote));
        }
        purpose
    }
}

/// Returns `true` if a server sends something at this event.
fn is_sending(event: &NetEvent<'_>) -> bool {
    matches!(event.kind, NetEventKind::RequestSent | NetEventKind::ReplySent)
}

/// Checks a server's view, and sets the number of events to skip before the next check.
#[cold]
fn check_view(
    inspector: &mut Inspector,
    cluster: &Cluster,
    who: ServerId,
    now: Duration,
) -> Result<(), Failure> {
    let Some(observed) = cluster.observe(who) else { return Ok(()) };
    cluster.view_checks().have_begun.store(true, Ordering::Relaxed);
    let length = observed.view.as_ref().map_or(0, |view| view.entries.len() as u64);
    inspector.pause = EVENTS_PER_LOOK + length;
    let outcome = sim::observe(|| {
        cluster.checker().ask(|History { elections, applied, .. }| {
            inspector.views.check(who, observed, elections, applied, now)
        })
    });
    *cluster.measures().remarks.lock() = inspector.views.remarks();
    outcome.unwrap_or(Ok(())) // `None` if the history is locked at this instant
}

/// Returns the server that has just sent or received this message.
pub(crate) fn place(event: &NetEvent<'_>) -> Option<ServerId> {
    server(match event.kind {
        NetEventKind::RequestSent | NetEventKind::ReplyDelivered => event.from,
        NetEventKind::RequestDelivered | NetEventKind::ReplySent | NetEventKind::ReplyDiscarded => {
            event.to
        }
        _ => return None,
    })
}

/// Checks that a server does not start an election just after replying to its leader.
fn check_election_timer(
    following: &mut Following,
    cluster: &Cluster,
    event: &NetEvent<'_>,
    purpose: Purpose,
) -> Result<(), Failure> {
    let [Some(from), Some(to)] = [event.from, event.to].map(server) else { return Ok(()) };
    let state = |server| cluster.observe_state(server);
    match (event.kind, purpose) {
        (NetEventKind::RequestSent, Purpose::Append) => {
            following.on_append_sent(from, event.call, state, event.at);
        }
        (NetEventKind::ReplySent, Purpose::Append) => {
            following.on_append_answered(to, from, event.call, state, event.at);
        }
        // Record when the server handles a request, because the check allows an election right after that. Include
        // vote requests, because some solutions respond to a vote request by sending a separate request.
        (
            NetEventKind::RequestDelivered | NetEventKind::ReplySent | NetEventKind::ReplyDiscarded,
            _,
        ) => following.on_request_handled(to, event.at),
        (NetEventKind::RequestSent, Purpose::Vote) => {
            if let Some(contents) = labrpc::harness::start_of_request(cluster.network(), event.call)
            {
                following.on_vote_sent(from, event.call, &contents);
            }
            if following.is_repeat(event.call) {
                return Ok(());
            }
            // Exempt a server that has only just resumed from a pause. The server may have decided on this election
            // before it replied to its leader. The pause may then have delayed its vote requests.
            let was_paused =
                Node::current().resumed_at().is_some_and(|at| event.at < at + SHORTEST_TIMEOUT);
            let is_held_up = was_paused || cluster.relaxes_deadlines();
            // If leadership transfer is enabled, the leader may have told the server to start an election.
            let is_exempt = is_held_up || cluster.allows(Extension::Transfer);
            let state = state(from).filter(|_| !is_exempt);
            return following.on_vote_requested(from, state.map(|(term, _)| term), event.at);
        }
        _ => {}
    }
    Ok(())
}

/// Checks that a server never changes or forgets its vote after announcing it, even across a crash.
fn check_votes(
    votes: &mut Votes,
    cluster: &Cluster,
    who: ServerId,
    event: &NetEvent<'_>,
    is_vote: bool,
) -> Result<(), Failure> {
    let observed = cluster.observe(who);
    if observed.as_ref().is_some_and(|observed| observed.view.is_none()) {
        cluster.clear_new(who);
    }
    let incarnation = observed.as_ref().map(|observed| observed.incarnation);
    let seen = observed.and_then(|Observation { incarnation, state, view }| {
        // Ignore a view that contradicts `get_state`.
        let view =
            view.filter(|view| (view.current_term, view.role == RoleView::Leader) == state)?;
        Some(Seen { server: who, incarnation, view, when: event.at })
    });
    if is_sending(event)
        && let Some(seen) = &seen
    {
        cluster.clear_new(who);
        votes.acts_on(seen)?;
    }
    let Some(from) = server(event.from).filter(|_| is_vote) else { return Ok(()) };
    match (event.kind, seen) {
        // A retry, or a request from a task that was held up, may belong to an earlier term than the view shows.
        (NetEventKind::RequestSent, Some(seen))
            if !cluster.relaxes_deadlines() && !cluster.following().is_repeat(event.call) =>
        {
            votes.asks(&seen)?;
        }
        (NetEventKind::RequestDelivered, seen) => {
            votes.asked((who, incarnation), event.call, seen.as_ref().map(|seen| &seen.view));
        }
        (NetEventKind::ReplySent, seen) => {
            votes.answered(who, (event.call, from), seen.as_ref())?;
        }
        (NetEventKind::ReplyDiscarded, _) => votes.answered(who, (event.call, from), None)?,
        _ => {}
    }
    Ok(())
}
