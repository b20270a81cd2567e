//! What differs between systematic exploration and a hunt: which choices there are, and how servers are observed.

use labrpc::MessageKind::Request;
use labrt::channel::Sender;
use labrt::rand::stream;
use labrt::time::Duration;
use labrt::{event, sim};
use labtester::cluster::Cluster;
use labtester::forced::Choice::{
    self, CheckDisks, Crash, Deafen, Delay, Isolate, Lag, Lose, Preempt, Propose, Restart, Stall,
};
use labtester::forced::Trigger;
use labtester::report::Failure;
use labtester::text::at;
use raftapi::{RaftView, ServerId};
use rand::RngExt as _;

use super::state::{Server, hash_of};

#[derive(Clone)]
pub(super) enum Scope {
    /// Few choices, because all combinations are tried.
    Search { preempts: bool },
    /// All choices. A message on the channel asks a client for a command.
    Hunt(Sender<()>),
}

impl Scope {
    pub(super) fn is_hunt(&self) -> bool {
        matches!(self, Scope::Hunt(_))
    }

    /// Returns the choices at an event, except the default that nothing happens.
    pub(super) fn choices(&self, what: Trigger, servers: &[Server]) -> &'static [Choice] {
        let (search, hunt): (&[Choice], &[Choice]) = match what {
            // A leader has no election timer that could fire before a request arrives.
            Trigger::Message { kind: Request, to, .. } if !servers[to.0].leads => {
                (&[Deafen, Lose, Delay], &[Deafen, Lose, Delay, Lag, Isolate, Propose])
            }
            Trigger::Message { .. } | Trigger::Client { .. } => {
                (&[Lose, Delay], &[Lose, Delay, Lag, Isolate, Propose])
            }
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

    /// Updates what is known of the servers. A hunt observes only the one that acts, and checks what it shows.
    pub(super) fn observe(&self, cluster: &Cluster, what: Trigger, servers: &mut [Server]) {
        for (server, known) in cluster.servers().zip(servers) {
            let is_wanted = match what {
                // A server that saves holds its lock, and a failed observation is expensive.
                Trigger::Saved { server: saver, .. } => !self.is_hunt() && server != saver,
                Trigger::Message { .. } | Trigger::Applied { .. } => {
                    !self.is_hunt() || server == what.server()
                }
                _ => !self.is_hunt(),
            };
            let Some(seen) = is_wanted.then(|| cluster.observe(server)).flatten() else { continue };
            let still_leads = known.leads && seen.state == (known.term, true);
            (known.term, known.leads) = seen.state;
            if known.view == seen.view {
                continue;
            }
            let before = std::mem::replace(&mut known.view, seen.view.clone());
            if self.is_hunt() {
                if still_leads && let Some((before, view)) = before.as_ref().zip(seen.view.as_ref())
                {
                    expect_growing_match_indexes(server, before, view);
                }
                cluster.checker().observed_view(server, seen);
            }
        }
    }

    pub(super) fn propose(&self) {
        if let Scope::Hunt(clients) = self.clone() {
            event::after(Duration::ZERO, move || _ = clients.send(())); // sending here could switch tasks
        }
    }
}

/// Graded tests check only the effect of this mistake, which is that entries are sent again.
fn expect_growing_match_indexes(leader: ServerId, before: &RaftView, view: &RaftView) {
    for (old, new) in before.followers.iter().zip(&view.followers) {
        if old.server == new.server && new.match_index < old.match_index {
            let (follower, old, new, now) =
                (new.server, old.match_index, new.match_index, at(sim::elapsed()));
            Failure::safety("matchIndex decreased")
                .servers([leader, follower])
                .expected("within a term, matchIndex increases monotonically (Raft Figure 2)")
                .observed(format!(
                    "{leader}'s matchIndex for {follower} went from {old} to {new}, {now}"
                ))
                .hint("what a late reply does to matchIndex; or view() itself")
                .always()
                .raise();
        }
    }
}

/// Returns how long a message is late or a service stalls: 4 ms to 4 s, equally often in each power of two.
///
/// Like the other parameters, it does not depend on the number of the point, so it survives shrinking.
pub(super) fn lag(what: Trigger) -> Duration {
    let mut dice = stream("hunt/lag").at(hash_of(&what.unnumbered()));
    let least: u64 = 1 << dice.random_range(2..12);
    Duration::from_millis(dice.random_range(least..2 * least))
}

pub(super) fn isolation(what: Trigger) -> Duration {
    Duration::from_millis(
        stream("hunt/isolation").at(hash_of(&what.unnumbered())).random_range(200..3000),
    )
}

pub(super) fn snapshot_interval(server: ServerId) -> u64 {
    stream("hunt/snapshots").at(server.0 as u64).random_range(1..6)
}
