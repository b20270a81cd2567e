//! Part 6D: checks that only the right servers commit an entry, elect a leader, or campaign (dissertation 4.1 to 4.3).

use std::iter;

use labrt::rand::Rng;
use labrt::sim;
use labrt::time::Duration;
use labtester::Failure;
use labtester::text::{at, command as show, list, span};
use raftapi::{EntryId, LogIndex, ServerId, Term};
use raftext::Configuration;
use rand::seq::SliceRandom as _;

use crate::configurations::{can_decide, quorums};
use crate::leaders::STEPS_DOWN;
use crate::premises::NEW_VOTERS_DECIDE;
use crate::{ExtCluster, HEARTBEAT, TIMEOUT};

const WHO_CAMPAIGNS: &str = "which servers start an election on a timeout or on TimeoutNow: \
     spare servers must not, nor must a learner, even if its configuration is not committed \
     yet";

impl ExtCluster {
    /// Submits a command to `server`, and checks that a minority does not commit it. `side` lists the servers on the
    /// same side of a partition as `server`. If they are a majority, they may commit the command.
    ///
    /// The partition must last throughout the call, and no server may crash.
    pub fn expect_no_commit_by_a_minority(&self, server: ServerId, side: &[ServerId]) {
        let applied = self.checker().ask(|history| history.applied.progress(server));
        let Some(id) = self.propose(server) else { return };
        self.sleep(HEARTBEAT);
        self.check_committed_by(side, id, applied.unwrap_or_default());
    }

    /// Checks that a minority has not committed a configuration entry after `index`. `side` lists the servers on one
    /// side of a partition. If they are a majority, they may commit such entries.
    ///
    /// The partition must have begun before any such entry was appended, and must still be in place.
    pub fn expect_no_change_by_a_minority(&self, index: LogIndex, side: &[ServerId]) {
        let ids: Vec<_> =
            self.history().configurations.since(index).map(|entry| entry.id).collect();
        for id in ids.into_iter().filter(|id| id.index > index) {
            self.check_committed_by(side, id, id.index.prev());
        }
    }

    /// Fails the run if the servers in `side` committed the entry `id` without being a majority. They are considered to
    /// have committed it if one of them was the first to apply it.
    ///
    /// The caller must ensure that the entry cannot have reached any server outside `side`. `applied` is a log index
    /// that the leader had already applied when it appended the entry.
    fn check_committed_by(&self, side: &[ServerId], id: EntryId, applied: LogIndex) {
        let first = self.checker().ask(|history| {
            let applied = &history.applied;
            let command =
                applied.at(id.index).filter(|_| applied.term_at(id.index) == Some(id.term))?;
            Some((show(command), applied.first(id.index)?))
        });
        let Some((entry, (by, when))) = first.filter(|(_, (by, _))| side.contains(by)) else {
            return;
        };

        // Solutions differ in when a configuration takes effect. The entry may therefore have been committed under the
        // configuration at index `applied`, or under any later one.
        let possible: Vec<Configuration> = {
            let history = self.history();
            let since = history.configurations.since(applied);
            since.map(|committed| committed.configuration.clone()).collect()
        };
        if possible.iter().any(|configuration| can_decide(configuration, side)) {
            return;
        }
        let possible =
            possible.iter().map(ToString::to_string).collect::<Vec<_>>().join(", or of ");
        self.fail_given_the_faults(
            Failure::safety("an entry was committed without a majority of the voters")
                .servers([by])
                .index(id.index)
                .expected(
                    "committing an entry requires a majority of the voters; during joint \
                     consensus, a majority of each set (dissertation 4.1, 4.3)",
                )
                .observed(format!(
                    "{by} applied {entry} as {id} {}, which can only have reached {}: not a \
                     majority of {possible}",
                    at(when),
                    list(side)
                )),
        );
    }

    /// Checks that one side of a partition either makes progress or stops accepting commands. The servers in `side`
    /// make progress if one of them applies an entry beyond index `highest`.
    ///
    /// This must hold whichever configuration the servers use. A leader needs a majority to be elected and to stay in
    /// office, and that majority can also commit.
    #[doc(hidden)]
    pub fn expect_to_commit_or_refuse(&self, side: &[ServerId], highest: LogIndex) {
        let began = sim::elapsed();
        let has_committed = || {
            let is_ahead = |server: &ServerId| {
                self.checker().ask(|history| history.applied.progress(*server)) > Some(highest)
            };
            side.iter().any(is_ahead).then_some(())
        };
        while has_committed().is_none() && sim::elapsed() < began + STEPS_DOWN + TIMEOUT {
            let now = sim::elapsed();
            let accepted = side.iter().find_map(|server| Some((*server, self.propose(*server)?)));
            self.sleep(TIMEOUT / 4);
            let Some((leader, id)) = accepted.filter(|_| now > began + STEPS_DOWN) else {
                continue;
            };
            if self.wait_for(2 * TIMEOUT, has_committed).is_some() {
                return;
            }
            return self.fail_given_the_faults(
                Failure::liveness("a leader neither commits nor gives up")
                    .servers([leader])
                    .term(id.term)
                    .expected(format!(
                        "a group of servers too small to commit does not elect a leader, or \
                         keep one for more than {} (dissertation 4.3, 6.2)",
                        span(STEPS_DOWN)
                    ))
                    .observed(format!(
                        "a partition had cut off {} {}, and a change was requested there; \
                         {leader} accepted a command as {id} {}, but that side has applied \
                         nothing after {highest} {}",
                        list(side),
                        at(began),
                        at(now),
                        at(sim::elapsed())
                    )),
            );
        }
    }

    /// Checks that a majority of the current voters is both necessary and sufficient for progress.
    ///
    /// First, a minority of the voters is cut off together with all non-voters. That side must not commit anything or
    /// elect another leader. Then a bare majority of the voters must make progress alone. All servers must be up and
    /// connected before the call.
    pub fn expect_majorities_to_decide(&self, leader: ServerId, rng: &mut Rng) {
        let (configuration, mut voters) = (self.configuration(), self.voters());
        let needed = quorums(&configuration).map(labtester::Quorum::needed).max().unwrap_or(1);
        voters.shuffle(rng);
        voters.sort_by_key(|voter| *voter != leader);

        if needed > 1 {
            let side = self.all_but(&voters[needed - 1..]);
            let term = self.term_of(leader);
            self.split_off(&side);
            self.expect_no_commit_by_a_minority(leader, &side);
            self.expect_to_give_up(leader, &side);
            self.expect_no_leader_among(&side, term);
        }

        voters.shuffle(rng);
        self.expect_progress_of(&voters[..needed]);
    }

    /// Changes the voters, and checks that the change really takes effect: bare majorities of the new voters must make
    /// progress, with and without the leader. All servers must be up and connected.
    ///
    /// The new voters are the leader and the two other servers with the highest ids. Two of these three must be enough
    /// to commit. The check therefore fails a solution that still needs a majority of all peers, or a majority of the
    /// initial voters.
    ///
    /// If the cluster has three servers or fewer, the server with the highest id becomes the only voter instead.
    pub(crate) fn expect_new_voters_to_decide(&self) {
        let voters = if self.len() > 3 {
            let leader = self.expect_quiet_recovery();
            iter::once(leader).chain(self.all_but(&[leader]).into_iter().rev().take(2)).collect()
        } else {
            vec![ServerId(self.len() - 1)]
        };
        self.expect_members(&voters, &[]);
        for majority in voters.windows(voters.len() / 2 + 1) {
            self.expect_progress_of(majority);
        }
        self.witness(NEW_VOTERS_DECIDE);
    }

    /// Checks that a majority of the voters makes progress without any other server.
    fn expect_progress_of(&self, majority: &[ServerId]) {
        self.link_only(majority);
        let (majority, configuration) = (list(majority), self.configuration());
        let situation = format!("only {majority} of {configuration} are connected");
        self.expect_progress_while(&situation);
        self.heal();
    }

    /// Waits for two election timeouts, and checks that the minority `side` elects no leader in a term after `term`.
    fn expect_no_leader_among(&self, side: &[ServerId], term: Term) {
        let is_new = |(led, leader): &(Term, ServerId)| *led > term && side.contains(leader);
        let found = self.wait_for(2 * TIMEOUT, || self.leaders().into_iter().find(is_new));
        let Some((term, leader)) = found else { return };
        self.fail_given_the_faults(
            Failure::safety("a leader was elected without a majority of the voters")
                .servers([leader])
                .term(term)
                .expected(
                    "a candidate needs the votes of a majority of the voters (dissertation 4.1, \
                     4.2.1)",
                )
                .observed(format!(
                    "the configuration is {}; {leader} leads {term} {}, while only {} reach each \
                     other",
                    self.configuration(),
                    at(sim::elapsed()),
                    list(side)
                )),
        );
    }

    /// Waits for `length`, and checks that no server's term rises above `term`. The caller must ensure that no voter
    /// can reach a majority.
    pub fn expect_no_campaign(&self, term: Term, length: Duration) {
        let is_ahead = |server: &ServerId| self.term_of(*server) > term;
        let Some(server) = self.wait_for(length, || self.servers().find(is_ahead)) else { return };
        let configuration = self.configuration();
        let (title, hint) = if configuration.is_voter(server) {
            ("a term rose without the pre-votes of a majority", "")
        } else {
            ("a server that is not a voter campaigns", WHO_CAMPAIGNS)
        };
        self.fail_given_the_faults(
            Failure::liveness(title)
                .servers([server])
                .expected(
                    "only a voter starts an election, and only with the pre-votes of a majority \
                     of the voters (dissertation 4.2.1, 9.6)",
                )
                .observed(format!(
                    "the configuration is {configuration}, and no two voters reach each other; \
                     {server} went from {term} to {} {}",
                    self.term_of(server),
                    at(sim::elapsed())
                ))
                .hint(hint),
        );
    }

    /// Waits for `length`, and checks that `learner` starts no election. An election is detected when the learner's
    /// term is higher than every other server's.
    ///
    /// The learner must already have applied the configuration that makes it a learner, and all servers must be up.
    pub(crate) fn expect_no_campaign_of(&self, learner: ServerId, length: Duration) {
        let others = self.all_but(&[learner]);
        let own_term = || {
            let term = self.term_of(learner);
            others.iter().all(|other| self.term_of(*other) < term).then_some(term)
        };
        let Some(term) = self.wait_for(length, own_term) else { return };
        Failure::liveness("a server that is not a voter campaigns")
            .servers([learner])
            .term(term)
            .expected(
                "a learner never starts an election, even when delayed messages arrive \
                 (dissertation 4.2.1)",
            )
            .observed(format!(
                "{learner} has applied the configuration {}, and is the first server in {term} {}",
                self.configuration(),
                at(sim::elapsed())
            ))
            .hint(WHO_CAMPAIGNS)
            .raise();
    }

    /// Fails the run if no configuration, in any server's log, can list `leader` as a voter. That is the case if
    /// `leader` was not an initial voter, and the test never requested a change that could make it a voter.
    pub(crate) fn check_is_voter(&self, leader: ServerId, term: Term, when: Duration) {
        if !self.history().configurations.was_never_a_voter(leader) {
            return;
        }
        Failure::safety("a server that is not a voter leads")
            .servers([leader])
            .term(term)
            .expected("learners and spare servers never start an election (dissertation 4.2.1)")
            .observed(format!(
                "{leader} leads {term} {}, but no leader was ever asked to make it a voter; the \
                 configuration is {}",
                at(when),
                self.configuration()
            ))
            .hint(WHO_CAMPAIGNS)
            .always()
            .raise();
    }
}
