//! Part 6D: requests membership changes, and checks that they complete (dissertation 4).

use std::collections::BTreeSet;

use labrt::sim;
use labrt::time::Duration;
use labtester::choices::Verb;
use labtester::expect::{AGREEMENT, PROGRESS};
use labtester::text::{at, span};
use labtester::{Extension, Failure, topic};
use raftapi::{LogIndex, ServerId};
use raftext::{Change, Configuration, Refused};

use crate::configurations::{Request, describe};
use crate::leaders::STEPS_DOWN;
use crate::premises::{LEADER_REMOVED, LEARNER_FOLLOWS};
use crate::{ExtCluster, SLOW_TRANSFER, TIMEOUT};

/// The interval between retries of a membership request while the change is incomplete.
const ASK_AGAIN: Duration = Duration::from_millis(50);

/// The number of retries for each command that the tester submits while it waits for a change.
const RETRIES_PER_COMMAND: u32 = 10;

/// Returns the configuration with these voters and these learners.
pub fn configuration(voters: &[ServerId], learners: &[ServerId]) -> Configuration {
    let learners = learners.iter().copied().collect();
    Configuration { learners, ..Configuration::of_voters(voters.iter().copied()) }
}

/// Returns the request that makes a server a learner.
pub fn add_learner(server: ServerId) -> Change {
    Change::AddLearner { server, address: server.to_string() }
}

impl ExtCluster {
    /// Returns the latest configuration that any server has delivered.
    pub fn configuration(&self) -> Configuration {
        self.history().configurations.latest().configuration.clone()
    }

    /// Returns the voters of the latest configuration that any server has delivered to its service.
    pub fn voters(&self) -> Vec<ServerId> {
        self.configuration().voters.into_iter().collect()
    }

    /// Returns the [voters](Self::voters) other than `server`.
    pub fn other_voters(&self, server: ServerId) -> Vec<ServerId> {
        self.voters().into_iter().filter(|voter| *voter != server).collect()
    }

    /// Asks a server for a membership change, without retrying. Returns whether the server accepted the request.
    pub fn change(&self, server: ServerId, change: &Change) -> bool {
        let Some(step) = self.choices().command(Verb::Operation) else { return false };
        let is_accepted = self.request(server, change) == Some(Ok(()));
        // Record the request even if it was refused, because a refusal can have side effects, such as appending a
        // no-op.
        let outcome = if is_accepted { "" } else { ", but refuses" };
        self.choices()
            .given(step, || format!("{server} is asked to {}{outcome}", describe(change)));
        is_accepted
    }

    /// Asks `server` to change the voters to `voters`, without waiting for the change. Returns whether the server
    /// accepted the request.
    ///
    /// If the solution changes only one voter at a time, this requests only the first addition or removal. A refused
    /// request is retried only if the refusal reveals that the solution works this way.
    pub fn change_voters(&self, server: ServerId, voters: &[ServerId]) -> bool {
        let change = Change::SetVoters(voters.iter().copied().collect());
        let asked = self.history().takes_single_steps;
        if self.change(server, &self.small_enough(server, change.clone())) {
            return true;
        }
        // This refusal may be the first sign that the solution changes only one voter at a time. If so, retry with a
        // request that adds or removes a single voter.
        !asked
            && self.history().takes_single_steps
            && self.change(server, &self.small_enough(server, change))
    }

    /// Returns the first single-voter step of `change` if the solution changes only one voter at a time. Otherwise
    /// returns `change` unmodified.
    fn small_enough(&self, leader: ServerId, change: Change) -> Change {
        let (Change::SetVoters(target), true) = (&change, self.history().takes_single_steps) else {
            return change;
        };
        let mut voters = self.configuration().voters;
        let added = target.difference(&voters).next().copied();
        // Remove the leader last, so that the others need only one election.
        let removed = voters.difference(target).copied().min_by_key(|server| *server == leader);
        match (added, removed) {
            (Some(added), _) => _ = voters.insert(added),
            (None, Some(removed)) => _ = voters.remove(&removed),
            (None, None) => {}
        }
        Change::SetVoters(voters)
    }

    /// Calls `change_membership`. Returns `None` if the server is down or paused, or crashes.
    fn request(&self, server: ServerId, change: &Change) -> Option<Result<(), Refused>> {
        let (term, _) = self.look(server)?;
        // A leader may hand over its leadership before it removes itself.
        self.allow(Extension::Transfer);
        self.allow(Extension::Membership);
        self.history().asked.change = true;
        let applied_term =
            self.checker().ask(|history| history.applied.term_at(history.applied.highest()));
        let call = self.history().configurations.begin_request(Request {
            server,
            term: None,
            change: change.clone(),
            at: sim::elapsed(),
            applied_term: applied_term.unwrap_or_default(),
        });
        let asked = change.clone();
        let answer =
            self.call(server, "change_membership", |raft| raft.change_membership(asked))?;
        let is_same_term = self.look(server) == Some((term, true));

        let mut history = self.history();
        match answer {
            Ok(()) => {
                tracing::info!(target: topic::TEST, "{server} is asked to {}", describe(change));
                if is_same_term {
                    history.configurations.accept_request(call, term);
                }
            }
            Err(why) => {
                tracing::debug!(target: topic::TEST, "{server} refuses to {}: {why}", describe(change));
                history.configurations.refuse_request(call);
                history.takes_single_steps |= why == Refused::OneAtATime;
            }
        }
        Some(answer)
    }

    /// Moves the cluster to the configuration `target`. Like an operator, it keeps asking the leader for the next
    /// change until some server has delivered `target`.
    ///
    /// # Errors
    ///
    /// If `patience` runs out, returns a phrase for the failure report that says what happened to the last request.
    pub fn reconfigure(&self, target: &Configuration, patience: Duration) -> Result<(), String> {
        let Some(step) = self.choices().command(Verb::Agree) else { return Ok(()) };
        self.choices().given(step, || format!("the configuration {target}"));
        let deadline = sim::elapsed() + patience;
        let mut last = "no server led".to_owned();
        let (applied_before, mut helped) = (self.highest_applied(), 0);
        for attempt in 1.. {
            let Some(change) = next_change(&self.configuration(), target) else { return Ok(()) };
            if sim::elapsed() >= deadline {
                break;
            }
            let before = self.history().configurations.latest().id;
            if let Some((_, leader)) = self.leaders().last().copied() {
                let change = self.small_enough(leader, change);
                let asked = format!("the last request, to {}, was", describe(&change));
                match self.request(leader, &change) {
                    Some(Ok(())) => last = format!("{asked} accepted by {leader}"),
                    Some(Err(why)) => last = format!("{asked} refused by {leader}: {why}"),
                    None => {}
                }
                // A leader that does not append a no-op needs a new command before it can commit a change from an
                // earlier term.
                if attempt % RETRIES_PER_COMMAND == 0 {
                    self.help(leader);
                    helped += 1;
                }
            }
            let has_changed =
                || (self.history().configurations.latest().id != before).then_some(());
            self.wait_for(ASK_AGAIN, has_changed);
        }
        // This loop's own commands are not load, nor are a few no-ops and configurations.
        let applied = self.highest_applied().0.saturating_sub(applied_before.0);
        if applied > 2 * helped.max(10) {
            last = format!(
                "the cluster was under load, and applied {applied} entries meanwhile; {last}"
            );
        }
        Err(last)
    }

    /// Limits the extra commands that the tester submits to help membership changes complete. This lasts for the rest
    /// of the run.
    ///
    /// Normally, the tester submits an occasional command while it waits for a change. After this call, it does so only
    /// until the leader has committed an entry in its own term. From then on, the leader must complete the change
    /// without further commands.
    pub fn withhold_commands(&self) {
        self.history().withholds_commands = true;
    }

    /// Submits a command to `leader`, which lets it commit entries from earlier terms. After a call to
    /// [`withhold_commands`](Self::withhold_commands), this does nothing if the leader has already committed an entry
    /// in its own term.
    fn help(&self, leader: ServerId) {
        let has_committed = || {
            let term =
                self.checker().ask(|history| history.applied.term_at(history.applied.highest()));
            term == Some(self.term_of(leader))
        };
        let withholds_commands = self.history().withholds_commands;
        if !(withholds_commands && has_committed()) {
            self.propose(leader);
        }
    }

    /// Changes the cluster to these voters and learners, and checks that all connected members then apply a new
    /// command. Returns the leader after the change.
    pub fn expect_members(&self, voters: &[ServerId], learners: &[ServerId]) -> ServerId {
        self.expect_change_to(voters, learners);
        self.expect_removed_leader_to_yield();
        self.expect_members_to_follow();
        self.expect_calm()
    }

    /// Checks that any membership change that began during the faults completes. The faults must have ended.
    pub(crate) fn expect_changes_to_end(&self) {
        let Configuration { voters, learners, .. } = self.configuration();
        self.expect_members(&Vec::from_iter(voters), &Vec::from_iter(learners));
    }

    /// Requests changes until a server delivers the configuration with these voters and learners. Fails the run if this
    /// takes more than 30 s.
    pub fn expect_change_to(&self, voters: &[ServerId], learners: &[ServerId]) {
        let target = configuration(voters, learners);
        let _checking = self.recorder().check(&format!("the configuration {target}"));
        let began = sim::elapsed();
        let leader = self.checker().ask(|history| history.elections.leaders().pop());
        let removes_leader = leader.is_some_and(|(_, leader, _)| {
            self.configuration().is_voter(leader) && !target.is_voter(leader)
        });
        if let Err(last) = self.reconfigure(&target, PROGRESS) {
            let (reached, states) = (self.configuration(), self.describe_states());
            Failure::liveness("a change of membership is not completed")
                .expected(format!(
                    "a change that the caller keeps retrying is delivered within {}, if \
                     majorities of the old and the new voters are connected (dissertation 4)",
                    span(PROGRESS)
                ))
                .observed(format!(
                    "the test asked for {target} {}; {} the configuration is {reached}; {last}; \
                     the servers are: {states}",
                    at(began),
                    at(sim::elapsed())
                ))
                .hint(if reached.is_joint() { STAYS_JOINT } else { "" })
                .raise();
        }
        self.world().witness_if(removes_leader, LEADER_REMOVED);
    }

    /// Checks that a voter knows the latest configuration. All members must be up and connected.
    ///
    /// The tester can observe a server's configuration only while that server is the leader. This method therefore
    /// transfers leadership to `voter`, then requests a small change and reverts it. No other change may appear in the
    /// configurations that the servers deliver.
    pub fn expect_to_know_the_members(&self, voter: ServerId) {
        let leader = self.expect_calm();
        if leader != voter && !self.try_transfer(leader, voter, 2 * SLOW_TRANSFER) {
            let (configuration, states) = (self.configuration(), self.describe_states());
            return self.fail_given_the_faults(
                Failure::liveness("a voter does not take over")
                    .servers([voter])
                    .expected(
                        "every voter can be the target of a transfer (dissertation 3.10, 4.1)",
                    )
                    .observed(format!(
                        "the configuration is {configuration}; {leader} was asked for a transfer \
                         to {voter} again and again; {} the servers are: {states}",
                        at(sim::elapsed())
                    )),
            );
        }
        self.expect_members_to_follow();

        let Configuration { voters, learners, .. } = self.configuration();
        let (voters, learners) = (Vec::from_iter(voters), Vec::from_iter(learners));
        let spare = self.all_but(&[&voters[..], &learners].concat());
        match (spare.first(), voters.iter().find(|other| **other != voter)) {
            _ if !learners.is_empty() => self.expect_change_to(&voters, &learners[1..]),
            (Some(&spare), _) => self.expect_change_to(&voters, &[spare]),
            (None, Some(&other)) => self.expect_change_to(&self.all_but(&[other]), &[]),
            (None, None) => {}
        }
        self.expect_change_to(&voters, &learners);
    }

    /// Checks that a leader steps down in time after it is removed from the voters. The check also passes if any voter
    /// has a newer term than the removed leader.
    fn expect_removed_leader_to_yield(&self) {
        let (voters, began) = (self.voters(), sim::elapsed());
        let outsider = || {
            let newest = self.leaders().pop()?;
            let is_replaced = voters.iter().any(|voter| self.term_of(*voter) > newest.0);
            (!voters.contains(&newest.1) && !is_replaced).then_some(newest)
        };
        self.wait_for(STEPS_DOWN, || outsider().is_none().then_some(()));
        let Some((term, leader)) = outsider() else { return };
        Failure::liveness("a leader stays although it was removed")
            .servers([leader])
            .term(term)
            .expected(format!(
                "a leader that is no longer a voter steps down within {} after its removal is \
                 committed (dissertation 4.2.2)",
                span(STEPS_DOWN)
            ))
            .observed(format!(
                "{} had been delivered {}; {leader} still leads {term} {}",
                self.configuration(),
                at(began),
                at(sim::elapsed())
            ))
            .hint("what a leader does when it commits a configuration in which it has no vote")
            .raise();
    }

    /// Checks that a new command reaches every connected member, learners included.
    pub fn expect_members_to_follow(&self) {
        let configuration = self.configuration();
        self.expect_progress_while(&format!("the configuration is {configuration}"));
        self.expect_to_apply(&configuration, self.highest_applied(), AGREEMENT);
    }

    /// Checks that every connected member applies everything that any server has applied. The
    /// deadline allows for faults that have only just ended.
    pub(crate) fn expect_members_to_catch_up(&self) {
        self.expect_to_apply(&self.configuration(), self.highest_applied(), PROGRESS);
    }

    fn expect_to_apply(&self, configuration: &Configuration, index: LogIndex, patience: Duration) {
        let deadline = sim::elapsed() + patience + self.repairs();
        for server in
            configuration.members().into_iter().filter(|member| self.is_connected(*member))
        {
            if self.reaches(server, index, deadline) {
                self.world().witness_if(configuration.learners.contains(&server), LEARNER_FOLLOWS);
                continue;
            }
            // The server may have been removed during the wait, because a leader is allowed to queue requests.
            if !self.configuration().is_member(server) {
                continue;
            }
            let has = self.checker().ask(|history| history.applied.progress(server));
            self.fail_given_the_faults(
                Failure::liveness("a member does not apply a committed entry")
                    .servers([server])
                    .index(index)
                    .expected(
                        "every leader replicates its log to all voters and learners (dissertation \
                         4.1, 4.2.1)",
                    )
                    .observed(format!(
                        "the configuration is {configuration}; {} {server} has applied up to {}, \
                         and not {index}; the servers are: {}",
                        at(sim::elapsed()),
                        has.unwrap_or_default(),
                        self.describe_states()
                    )),
            );
        }
    }

    /// Waits until a server has applied `index`. Returns `false` if the deadline passes or the server is removed first.
    fn reaches(&self, server: ServerId, index: LogIndex, deadline: Duration) -> bool {
        while !self.wait_until_applied(server, index, TIMEOUT) {
            if sim::elapsed() >= deadline || !self.configuration().is_member(server) {
                return false;
            }
            // A new leader that does not append a no-op needs a new command before it can learn the commit index.
            if let Some((_, leader)) = self.leaders().pop() {
                self.help(leader);
            }
        }
        true
    }
}

/// Returns the next request needed to get from `current` to `target`, or `None` if they are the
/// same.
pub(crate) fn next_change(current: &Configuration, target: &Configuration) -> Option<Change> {
    // A joint configuration means that a change is unfinished, so request that change again. In some solutions, a new
    // leader completes its predecessor's change only when asked.
    if current.is_joint() {
        return Some(Change::SetVoters(current.voters.clone()));
    }
    let first = |servers: BTreeSet<ServerId>| servers.first().copied();
    // Add each missing member as a learner. This is also the second step of demoting a voter to a learner. First,
    // `SetVoters` below removes the voter from the cluster. A later call to this function then adds it back here.
    if let Some(server) = first(&target.members() - &current.members()) {
        return Some(add_learner(server));
    }
    if current.voters != target.voters {
        return Some(Change::SetVoters(target.voters.clone()));
    }
    first(&current.learners - &target.learners).map(Change::RemoveLearner)
}

const STAYS_JOINT: &str = "the leader's log. If it lacks the new configuration, does the leader know that the joint one \
    is committed, even after an election or a snapshot? If it has it, what should commit it?";
