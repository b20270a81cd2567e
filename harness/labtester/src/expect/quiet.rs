//! Checks that a cluster recovers without any new command. A new command would trigger another round of replication,
//! which would hide the leader's failure to resend earlier entries.

use labrecord::raft::titles;
use labrt::sim;
use labrt::time::Duration;
use raftapi::{LogIndex, ServerId, Term};

use super::{PROGRESS, describe};
use crate::cluster::Cluster;
use crate::marks;
use crate::report::Failure;
use crate::text::{at, list, seconds, span};

/// The interval at which the servers' state is polled.
const LOOK: Duration = Duration::from_millis(50);

/// The reason why the connected servers have not converged yet.
enum Unrest {
    NoLeader,
    /// A server is not in the leader's term.
    OtherTerm {
        server: ServerId,
        leader: ServerId,
    },
    /// The leader has accepted a command in its current term, but has not applied it yet.
    Uncommitted {
        leader: ServerId,
        term: Term,
        index: LogIndex,
    },
    /// A follower has applied fewer entries than its leader.
    Behind {
        server: ServerId,
        has: LogIndex,
        leader: ServerId,
        index: LogIndex,
    },
}

impl Cluster {
    /// Waits for the connected servers to converge without any new command, and returns the leader. The connected
    /// servers must form a majority, and their faults must have ended.
    ///
    /// The servers have converged when one of them is leader, all are in the leader's term, and all have applied these
    /// entries:
    ///
    /// - Every entry that the leader has applied.
    /// - Every entry that the leader has accepted in this term.
    ///
    /// Other entries need not be applied, because a leader cannot commit them without an entry from its own term (Raft
    /// 5.4.2). That includes entries which the leader got only in a snapshot, since Figure 13 does not raise
    /// `commitIndex`: this method waits for the followers to apply them, but excuses a follower that stores them.
    pub fn expect_quiet_recovery(&self) -> ServerId {
        let _checking = self.recorder().check("recovery without a command");
        let (began, patience) = (sim::elapsed(), PROGRESS + self.repairs());
        loop {
            let states = self.states();
            let is_late = sim::elapsed() >= began + patience;
            match self.leader_at_rest(&states, is_late) {
                Ok(leader) => return leader,
                Err(_) if !is_late => self.sleep(LOOK),
                Err(unrest) => self.not_at_rest(&unrest, &states, began, patience).raise(),
            }
        }
    }

    fn leader_at_rest(
        &self,
        states: &[(ServerId, Term, bool)],
        is_late: bool,
    ) -> Result<ServerId, Unrest> {
        let leaders = states.iter().filter(|(.., leads)| *leads);
        let &(leader, term, _) =
            leaders.max_by_key(|(_, term, _)| *term).ok_or(Unrest::NoLeader)?;
        if let Some(&(server, ..)) = states.iter().find(|(_, own, _)| *own != term) {
            return Err(Unrest::OtherTerm { server, leader });
        }
        let saved = |server| self.persister(server).read_raft_state();
        let disks: Vec<_> = self.servers().filter(|_| is_late).map(saved).collect();
        self.checker().ask(|history| {
            let applied = &history.applied;
            let index = applied.delivered(leader);
            // A leader may restart and remain leader in the same term. Its snapshot may then cover commands accepted
            // before the restart. Those commands never appear on the new apply channel, so count them as applied.
            let done = applied.known_progress(leader).unwrap_or(applied.highest());
            if let Some(accepted) = applied.last_accepted(term).filter(|last| *last > done) {
                return Err(Unrest::Uncommitted { leader, term, index: accepted });
            }
            for &(server, ..) in states {
                let is_excused = is_late
                    && !applied.at(index).is_some_and(|command| lacks(&disks, server, command));
                let index = if is_excused { applied.last_command(leader) } else { index };
                if let Some(has) = applied.known_progress(server).filter(|has| *has < index) {
                    return Err(Unrest::Behind { server, has, leader, index });
                }
            }
            Ok(leader)
        })
    }

    fn not_at_rest(
        &self,
        unrest: &Unrest,
        states: &[(ServerId, Term, bool)],
        began: Duration,
        patience: Duration,
    ) -> Failure {
        let (connected, patience) = (list(&self.reachable()), span(patience));
        let since = format!("{connected} have been connected since {} s", seconds(began));
        let (now, states) = (at(sim::elapsed()), describe(states));
        match *unrest {
            Unrest::NoLeader => Failure::liveness(titles::NO_LEADER)
                .expected(format!(
                    "one of {connected} becomes leader within {patience} after the faults end \
                     (Raft 5.2)"
                ))
                .observed(format!("{since}; {now}: {states}{}", self.passing_leaders(began))),
            Unrest::OtherTerm { server, leader } => Failure::liveness(titles::TERMS_DIFFER)
                .servers([server, leader])
                .expected(format!(
                    "all connected servers are in the leader's term within {patience} after the \
                     faults end (Raft 5.1)"
                ))
                .observed(format!("{since}; {now}: {states}")),
            Unrest::Uncommitted { leader, term, index } => Failure::liveness(titles::NOT_APPLIED)
                .servers([leader])
                .index(index)
                .expected(format!(
                    "a leader that can reach a majority commits its own term's entries within \
                     {patience}, even if no new command arrives (Raft 5.3)"
                ))
                .observed(format!(
                    "{since}; {leader} leads {term} and accepted a command{} at {index}, but \
                     {now} it has not applied that since it last started",
                    self.if_unusual(term, index)
                )),
            Unrest::Behind { server, has, leader, index } => {
                Failure::liveness(titles::FOLLOWER_BEHIND)
                    .servers([server, leader])
                    .index(has.next())
                    .expected(format!(
                        "a connected follower applies what its leader has applied within \
                         {patience}, even if no new command arrives (Raft 5.3, 7)"
                    ))
                    .observed(format!(
                        "{since}; {now} the leader {leader} has applied everything up to {index}, \
                         and {server} only up to {has}"
                    ))
            }
        }
    }

    /// Looks for the first unapplied command from `term` that is empty or very large. Returns a phrase for the report,
    /// such as " of 0 bytes". Returns an empty string if there is no such command.
    fn if_unusual(&self, term: Term, last: LogIndex) -> String {
        const LARGE: usize = 10_000;
        let is_unusual = |(_, bytes): &(LogIndex, usize)| *bytes == 0 || *bytes > LARGE;
        match self
            .checker()
            .ask(|history| history.applied.unapplied_sizes(term).filter(is_unusual).min())
        {
            Some((index, bytes)) if index == last => format!(" of {bytes} bytes"),
            Some((index, bytes)) => format!(" of {bytes} bytes at {index} and another"),
            None => String::new(),
        }
    }
}

/// Returns `true` if a server's saved state certainly lacks a command. A solution may encode commands in any way, so this
/// is known only if another disk shows the command, and it is too long to occur there by chance.
fn lacks(disks: &[Vec<u8>], server: ServerId, command: &[u8]) -> bool {
    let has = |disk: &Vec<u8>| marks::contains(disk, command);
    command.len() >= 3 && !has(&disks[server.0]) && disks.iter().any(has)
}
