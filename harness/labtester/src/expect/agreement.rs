//! Expectations about agreement: a command is submitted to the leader, and a given number of servers must apply it.

use labgob::Bytes;
use labrecord::raft::titles;
use labrt::sim;
use labrt::time::{self, Duration, Instant};
use raftapi::{EntryId, LogIndex, ServerId};

use super::describe;
use crate::choices::LEFT_OUT;
use crate::choices::Verb;
use crate::cluster::Cluster;
use crate::report::Failure;
use crate::text::{command as show, list, seconds, span};
use crate::topic;

/// How long agreement on one command may take, elections and retries included.
pub const AGREEMENT: Duration = Duration::from_secs(10);

/// The time allowed for an accepted command to be applied.
pub const COMMIT: Duration = Duration::from_secs(2);

/// A generous estimate of the round-trip time on a reliable network.
const ROUND_TRIP: Duration = Duration::from_millis(10);

/// The average round-trip time on a network that loses and delays messages.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(500);

/// The time allowed for a majority to agree on a command once the faults that affect it have ended. A call made during
/// the faults can keep hanging afterwards. This limit allows twice the longest such hang, plus an election or two.
pub const PROGRESS: Duration = Duration::from_secs(30);

impl Cluster {
    /// Submits a new command to the leader, and checks that `servers` servers apply it within 10 s. Resubmits it to
    /// later leaders if necessary. Returns the command's index.
    pub fn expect_agreement_of(&self, servers: usize) -> LogIndex {
        self.expect_agreement_on(&self.command(), servers, AGREEMENT)
    }

    /// Like [`expect_agreement_of`](Self::expect_agreement_of), but with the given command and deadline.
    pub fn expect_agreement_on(
        &self,
        command: &Bytes,
        servers: usize,
        deadline: Duration,
    ) -> LogIndex {
        let _checking = self.recorder().check(&format!("agreement on {}", show(command)));
        self.agree(command, servers, true, deadline)
    }

    /// Like [`expect_agreement_on`](Self::expect_agreement_on), but returns the failure instead of ending the run, so
    /// that the scenario can add details.
    pub fn try_agreement_on(
        &self,
        command: &Bytes,
        servers: usize,
        deadline: Duration,
    ) -> Result<LogIndex, Failure> {
        self.try_to_agree(command, servers, true, deadline)
    }

    /// Submits a new command to the first server that accepts it, and checks that `servers` servers apply it within
    /// 2 s. The command is not resubmitted. Returns the command's index.
    pub fn expect_prompt_agreement_of(&self, servers: usize) -> LogIndex {
        self.expect_prompt_agreement_on(&self.command(), servers)
    }

    /// Like [`expect_prompt_agreement_of`](Self::expect_prompt_agreement_of), but with the given command.
    pub fn expect_prompt_agreement_on(&self, command: &Bytes, servers: usize) -> LogIndex {
        let _checking = self.recorder().check(&format!("prompt agreement on {}", show(command)));
        self.agree(command, servers, false, AGREEMENT)
    }

    fn agree(&self, command: &Bytes, servers: usize, retry: bool, patience: Duration) -> LogIndex {
        self.try_to_agree(command, servers, retry, patience)
            .unwrap_or_else(|failure| failure.raise())
    }

    fn try_to_agree(
        &self,
        command: &Bytes,
        servers: usize,
        retry: bool,
        patience: Duration,
    ) -> Result<LogIndex, Failure> {
        let Some(step) = self.choices().command(Verb::Agree) else {
            time::sleep(LEFT_OUT);
            return Ok(self.checker().ask(|history| history.applied.highest()));
        };
        self.choices().given(step, || format!("{} on {servers} servers", show(command)));
        let began = sim::elapsed();
        let deadline = Instant::now() + patience;
        let mut server = ServerId(0);
        let mut tried: Vec<EntryId> = Vec::new();
        let mut refused: Vec<(ServerId, Duration)> = Vec::new();
        let mut is_displaced = false;
        while Instant::now() < deadline {
            let taken = (0..self.len()).find_map(|_| {
                server = self.after(server, 1);
                let taken = self.is_reachable(server).then(|| self.give(server, command))?;
                if taken.is_none() {
                    refused.push((server, sim::elapsed()));
                }
                taken
            });
            let Some(id) = taken else {
                time::sleep(Duration::from_millis(50));
                continue;
            };
            tried.push(id);
            // Stop waiting if a different command is applied at this index, since the attempt can then no longer
            // succeed.
            let lost = |found: Option<&Bytes>| found.is_some_and(|found| found != command);
            self.checker().wait_until(Instant::now() + COMMIT, |history| {
                let applied = &history.applied;
                // Every server counts as having applied index 0, which holds no command.
                let found = applied.at(id.index);
                found.is_some() && applied.count(id.index) >= servers || lost(found)
            });
            let (count, found) = self.checker().ask(|history| {
                (history.applied.count(id.index), history.applied.at(id.index).cloned())
            });
            if count >= servers && found.as_ref() == Some(command) {
                tracing::info!(target: topic::TEST, "{} is applied at {}", show(command), id.index);
                return Ok(id.index);
            }
            if !retry {
                is_displaced = lost(found.as_ref());
                break;
            }
        }
        if let Some(failure) = self.leader_that_refuses(&refused) {
            return Err(failure);
        }
        let deadline = if retry || tried.is_empty() {
            format!("within {}, with retries", span(patience))
        } else if is_displaced {
            "at the index that start() returned".to_owned()
        } else {
            format!("within {} of start()", span(COMMIT))
        };
        Err(self.no_agreement(command, servers, began, &tried, &deadline))
    }

    /// Checks that a healthy majority makes progress while the other servers are still faulty. If the test ended the
    /// faults for all servers, it could miss a majority that is stuck.
    ///
    /// Picks a random majority, brings it up, and connects it by a reliable network. The other servers stay down,
    /// disconnected or on the lossy network. The majority must elect a leader and agree on a command within
    /// [`PROGRESS`] plus the time for log [`repairs`](Self::repairs). The extra time is allowed because a server
    /// outside the majority may be the leader, and may have to repair the majority's logs.
    ///
    /// Afterwards the previous network conditions are restored, and the majority stays up and connected.
    pub fn expect_progress_of_a_majority(&self, name: &str) {
        let servers = self.shuffled(&mut self.rng(name));
        let majority = &self.first_majority(&servers).expect("all servers are a majority");
        tracing::info!(target: topic::TEST, "{} must make progress", list(majority));
        for server in majority {
            self.bring_up(*server);
        }
        let _reliable = self.make_reliable_among(majority);
        self.agree(&self.command(), majority.len(), true, PROGRESS + self.repairs());
    }

    /// Returns how long it may take to repair a follower's log. This allows one round trip per entry of the longest
    /// log, since a leader may back up over a follower's extra entries one at a time (Raft 5.3).
    pub fn repairs(&self) -> Duration {
        let longest = self.checker().ask(|history| history.applied.longest_log());
        let round_trip = if self.world().is_reliable() { ROUND_TRIP } else { SLOW_ROUND_TRIP };
        round_trip.saturating_mul(u32::try_from(longest.0).unwrap_or(u32::MAX))
    }

    fn no_agreement(
        &self,
        command: &Bytes,
        servers: usize,
        began: Duration,
        tried: &[EntryId],
        deadline: &str,
    ) -> Failure {
        let sides: Vec<String> = self.sides().iter().map(|side| list(side)).collect();
        let links = match &sides[..] {
            [] => "no server connected".to_owned(),
            [all] => format!("{all} connected"),
            _ => format!("the partition {}", sides.join(" | ")),
        };
        let apply = if servers == 1 { "server applies" } else { "servers apply" };
        let result = match tried.last() {
            None => "no server accepted it".to_owned(),
            Some(id) => self.checker().ask(|history| {
                let applied = &history.applied;
                let accepted = match tried.len() {
                    1 => format!("it was accepted as {id}"),
                    times => format!("it was accepted {times} times, the last time as {id}"),
                };
                let there = match applied.at(id.index) {
                    None => "no server applied that index".to_owned(),
                    Some(found) if found == command => {
                        let has = |server: &ServerId| applied.progress(*server) >= Some(id.index);
                        let (with, without): (Vec<ServerId>, Vec<ServerId>) =
                            self.reachable().into_iter().partition(has);
                        match (&with[..], &without[..]) {
                            (with, []) => format!("{} applied it", list(with)),
                            ([], _) => "no connected server applied it".to_owned(),
                            _ => format!(
                                "{} did not apply it, though {} did",
                                list(&without),
                                list(&with)
                            ),
                        }
                    }
                    Some(other) => format!("{} was applied there instead", show(other)),
                };
                format!("{accepted}; {there}")
            }),
        };
        let command = show(command);
        let failure = Failure::liveness(titles::NO_AGREEMENT)
            .expected(format!("{servers} {apply} {command} {deadline}, with {links} (Raft 5.3)"))
            .observed(format!(
                "{result}; the test waited from {} s to {} s; {}",
                seconds(began),
                seconds(sim::elapsed()),
                describe(&self.states())
            ));
        match tried.last() {
            Some(id) => failure.index(id.index).servers(self.laggards_and_leader(id.index)),
            None => failure,
        }
    }
}
