//! The differences between systematic exploration and a hunt: the available choices, and how servers are observed.

use labrpc::MessageKind::Request;
use labrt::channel::Sender;
use labrt::rand::stream;
use labrt::time::{self, Duration};
use labrt::{event, sim};
use labtester::Extension;
use labtester::cluster::Cluster;
use labtester::forced::Choice::{
    self, CheckDisks, Crash, Cut, Deafen, Delay, Hold, Isolate, Lag, Lose, Preempt, Propose,
    Rejoin, Restart, Stall,
};
use labtester::forced::Trigger;
use labtester::views::VIEW_LAG;
use raftapi::{LogIndex, RaftView, ServerId, Term};
use rand::RngExt as _;

use super::checks;
use super::shape::Log;
use super::state::{RunState, hash_of};

#[derive(Clone)]
pub(super) enum Scope {
    /// Systematic exploration, which offers only a few choices because it tries all combinations. `preempts` says
    /// whether tasks can be preempted.
    Search { preempts: bool },
    /// A hunt, which offers every choice. Sending on the channel asks a client to submit a command.
    Hunt(Sender<()>),
}

impl Scope {
    pub(super) fn is_hunt(&self) -> bool {
        matches!(self, Scope::Hunt(_))
    }

    /// Returns the choices that can be forced at an event. The default, in which no fault occurs, is not included.
    pub(super) fn choices(&self, what: Trigger, run: &RunState) -> &'static [Choice] {
        let (search, hunt): (&[Choice], &[Choice]) = match what {
            // Do not offer `Deafen` for a leader: it simulates an election timeout, and leaders have none.
            Trigger::Message { kind: Request, to, .. } if !run.servers[to.0].leads => {
                (&[Deafen, Lose, Delay], &[Deafen, Lose, Delay, Lag, Isolate, Cut, Hold, Propose])
            }
            Trigger::Message { .. } => {
                (&[Lose, Delay], &[Lose, Delay, Lag, Isolate, Cut, Hold, Propose])
            }
            Trigger::Client { server, .. } | Trigger::Saved { server, .. }
                if run.is_left_behind(server) =>
            {
                (&[], &[Rejoin])
            }
            Trigger::Client { .. } => (&[], &[Lose, Delay, Lag, Isolate, Propose]),
            Trigger::Saved { .. } | Trigger::Answered { .. } => {
                (&[Crash, Restart], &[Crash, Restart, Isolate])
            }
            Trigger::Applied { .. } => {
                (&[Crash, Restart], &[Crash, Restart, Isolate, Stall, CheckDisks])
            }
            Trigger::Gap { .. } => (&[Preempt], &[Preempt]),
        };
        if self.is_hunt() { hunt } else { search }
    }

    /// Updates `run` with the servers' current state. A hunt observes only the server at which the event occurs, and
    /// also checks that server's view.
    pub(super) fn observe(&self, cluster: &Cluster, what: Trigger, run: &mut RunState) {
        for (server, known) in cluster.servers().zip(&mut run.servers) {
            let is_wanted = match what {
                // Skip the server that is saving. It holds its lock, so an attempt to observe it would fail, and failed
                // attempts are expensive.
                Trigger::Saved { server: saver, .. } => !self.is_hunt() && server != saver,
                Trigger::Message { .. } | Trigger::Applied { .. } => {
                    !self.is_hunt() || server == what.server()
                }
                _ => !self.is_hunt(),
            };
            let Some(seen) = is_wanted.then(|| cluster.observe(server)).flatten() else { continue };
            let still_leads = known.leads && seen.state == (known.term, true);
            if known.leads != seen.state.1 {
                run.shape = None;
            }
            (known.term, known.leads) = seen.state;
            if self.is_hunt() && known.leads && !still_leads {
                if stream("hunt/new leaders").at(known.term.0).random_bool(0.7) {
                    self.propose();
                }
                // In some solutions, `Raft::view` omits votes or reports the wrong term. So count the new leader's
                // votes only if its own view shows that it voted for itself in this term.
                let vote = seen.view.as_ref().map(|view| (view.current_term, view.voted_for));
                // Skip the election check if membership can change. The servers' views do not show which set of voters
                // the winner needed a majority of.
                if vote == Some((known.term, Some(server)))
                    && !cluster.allows(Extension::Membership)
                {
                    check_election_soon(cluster, server, known.term);
                }
            }
            if known.view == seen.view {
                continue;
            }
            let before = std::mem::replace(&mut known.view, seen.view.clone());
            let Some(view) = known.view.as_ref().filter(|_| self.is_hunt()) else { continue };
            let bounds = |view: &RaftView| (view.last_included, view.last());
            if before.as_ref().map(bounds) != Some(bounds(view)) {
                (known.log, run.shape) = (Log::of(view), None);
            }
            if let Some(before) = before.filter(|_| still_leads)
                && let can_change = cluster.allows(Extension::Membership)
                && let Err(failure) =
                    checks::progress(server, &before, view, can_change, sim::elapsed())
            {
                failure.always().raise();
            }
            cluster.checker().observed_view(server, seen);
        }
    }

    pub(super) fn propose(&self) {
        if let Scope::Hunt(clients) = self.clone() {
            event::after(Duration::ZERO, move || _ = clients.send(())); // a direct send could switch tasks
        }
    }
}

/// Checks the votes for a new leader, after allowing time for the voters' views to show them.
fn check_election_soon(cluster: &Cluster, leader: ServerId, term: Term) {
    let cluster = cluster.downgrade();
    event::after(VIEW_LAG, move || {
        let Some(cluster) = cluster.upgrade() else { return };
        let view = |server| {
            let seen = cluster.observe(server)?;
            seen.view.filter(|view| view.current_term == seen.state.0)
        };
        let views: Vec<_> = cluster.servers().map(view).collect();
        if let Err(failure) = checks::election(leader, term, &views, sim::elapsed()) {
            failure.always().raise();
        }
    });
}

/// Returns how long a message is delayed or a service stalls: 4 ms to 4 s, with each power of two equally likely.
///
/// The duration must not depend on which choice point this is in the run, because shrinking renumbers the points. The
/// same goes for every other fault parameter.
pub(super) fn lag(what: Trigger) -> Duration {
    let mut rng = stream("hunt/lag").at(hash_of(&what.unnumbered()));
    let least: u64 = 1 << rng.random_range(2..12);
    Duration::from_millis(rng.random_range(least..2 * least))
}

pub(super) fn outage(what: Trigger) -> Duration {
    Duration::from_millis(
        stream("hunt/outage").at(hash_of(&what.unnumbered())).random_range(200..2000),
    )
}

/// Simulates the time that a service takes to execute a command. In some runs, many commands are slow, so that the
/// services often lag behind Raft. In the other runs, this does nothing.
pub(super) fn execute(server: ServerId, index: LogIndex) {
    let mut rng = stream("hunt/service").at(hash_of(&(server, index)));
    if stream("hunt/slow services").at(0).random_bool(0.4) && rng.random_bool(0.3) {
        time::sleep(Duration::from_millis(rng.random_range(0..300)));
    }
}

/// Returns the number of entries between a server's snapshots. Some intervals are long, because frequent snapshots can
/// hide replication bugs. If log replication failed to repair a follower, a snapshot would repair it instead.
pub(super) fn snapshot_interval(server: ServerId) -> u64 {
    [1, 2, 3, 5, 8, 100][stream("hunt/snapshots").at(server.0 as u64).random_range(0..6)]
}
