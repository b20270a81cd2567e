//! Part 6B: requests leadership transfers, and checks that they succeed (dissertation 3.10).

use labrt::sim;
use labrt::time::Duration;
use labtester::choices::Verb;
use labtester::text::{at, span};
use labtester::{Extension, Failure, topic};
use raftapi::{ServerId, Term};

use crate::leaders::HEARTBEAT;
use crate::premises::PROMPT_TAKEOVER;
use crate::{ExtCluster, TIMEOUT};

/// How long a transfer to an up-to-date target may take. Three round trips are enough, but some
/// leaders send only at their next heartbeat.
pub const PROMPT_TRANSFER: Duration = HEARTBEAT;

/// How long a transfer may take if the target has to catch up first.
pub const SLOW_TRANSFER: Duration = TIMEOUT.saturating_mul(2);

/// A transfer that a leader has accepted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Transfer {
    pub(crate) leader: ServerId,
    pub(crate) term: Term,
    pub(crate) target: ServerId,
    pub(crate) at: Duration,
}

impl ExtCluster {
    /// Asks a server to hand its leadership to `target`. Returns whether it accepted the request.
    pub fn transfer(&self, server: ServerId, target: ServerId) -> bool {
        let Some(step) = self.choices().command(Verb::Operation) else { return false };
        self.allow(Extension::Transfer);
        self.history().asked.transfer = true;
        let term = self.term_of(server);
        let newest = self.history().last_transfer_term.max(term);
        self.history().last_transfer_term = newest;
        let at = sim::elapsed();
        let answer =
            self.call(server, "transfer_leadership", move |raft| raft.transfer_leadership(target));
        match answer {
            Some(Ok(())) => {
                tracing::info!(target: topic::TEST, "{server} begins a transfer to {target}");
                self.choices().given(step, || format!("a transfer from {server} to {target}"));
                self.history().transfers.push(Transfer { leader: server, term, target, at });
                true
            }
            Some(Err(why)) => {
                tracing::info!(target: topic::TEST, "{server} refuses a transfer to {target}: {why}");
                false
            }
            None => false,
        }
    }

    /// Asks the leader for a transfer, retrying a few times if it refuses. Returns whether it
    /// accepted.
    pub fn begin_transfer(&self, leader: ServerId, target: ServerId) -> bool {
        for _ in 0..6 {
            if self.transfer(leader, target) {
                return true;
            }
            self.sleep(HEARTBEAT / 6);
        }
        false
    }

    /// Asks `leader` to transfer leadership to `target`, and asks again at intervals in case the leader has abandoned
    /// the transfer. Returns whether `target` becomes the leader within `patience`.
    pub fn try_transfer(&self, leader: ServerId, target: ServerId, patience: Duration) -> bool {
        let deadline = sim::elapsed() + patience;
        while let Some(left) = deadline.checked_sub(sim::elapsed()).filter(|left| !left.is_zero()) {
            let wait = if self.transfer(leader, target) { 2 * HEARTBEAT } else { HEARTBEAT / 6 };
            if self.wait_for_leader(&[target], wait.min(left)).is_some() {
                return true;
            }
        }
        false
    }

    /// Requests a transfer, and checks that `target` becomes the leader of the next term within `patience`. Then checks
    /// that `target` commits a command.
    ///
    /// `leader` and `target` must both belong to a majority that can communicate without message loss.
    pub fn expect_transfer(&self, leader: ServerId, target: ServerId, patience: Duration) {
        let _checking = self.recorder().check(&format!("{target} takes over from {leader}"));
        let (term, began) = (self.term_of(leader), sim::elapsed());
        let leads = self.try_transfer(leader, target, patience);
        let new_term = self.term_of(target);
        if leads && new_term == term.next() {
            self.world().witness_if(sim::elapsed() <= began + PROMPT_TRANSFER, PROMPT_TAKEOVER);
            self.expect_votes(
                target,
                "that TimeoutNow starts an election, rather than making the target the leader \
                 directly",
            );
            return self.expect_progress_while(&format!("{target} leads after a transfer"));
        }

        let was_accepted = self.history().transfers.iter().any(|transfer| transfer.at >= began);
        let outcome = if !was_accepted {
            "it refused every request"
        } else if leads {
            "the target leads, but not the next term"
        } else if new_term == term {
            "the target is still in that term"
        } else {
            "the target does not lead the next term"
        };
        let (began, now, states) = (at(began), at(sim::elapsed()), self.describe_states());
        Failure::liveness("a transfer of leadership failed")
            .servers([leader, target])
            .term(if was_accepted { new_term.min(term.next()) } else { term })
            .expected(format!(
                "if a majority is reliably connected, the target of a transfer leads the next \
                 term within {} (dissertation 3.10)",
                span(patience)
            ))
            .observed(format!(
                "{leader}, the leader of {term}, was asked for a transfer to {target} {began}; \
                 {outcome}; {now} the servers are: {states}"
            ))
            .raise();
    }
}
