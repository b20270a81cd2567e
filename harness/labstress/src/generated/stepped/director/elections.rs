//! The steps with which stepped scenes force elections.

use labrt::sim;
use labtester::Failure;
use labtester::expect::PROGRESS;
use labtester::text::{at, list, span};
use raftapi::{ServerId, Term};

use super::{Director, without};
use crate::generated::clocks::{LONGEST_JUMP, jump};
use crate::generated::links::HEARTBEAT;
use crate::generated::stage::TIMEOUT;
use crate::generated::stepped::network::Delayed;

impl Director<'_> {
    /// Returns one more than the highest term that any of these servers is in.
    pub(in super::super) fn next_term(&self, servers: &[ServerId]) -> Term {
        let newest = servers.iter().map(|server| self.network.term(*server)).max();
        Term(newest.unwrap_or_default().0.saturating_add(1))
    }

    /// Makes a server a candidate in `term`, and leaves its vote requests pending. If it sends pre-vote requests first,
    /// those are delivered to `voters`.
    #[track_caller]
    pub(in super::super) fn nominate(
        &self,
        candidate: ServerId,
        term: Term,
        voters: &[ServerId],
    ) -> Option<()> {
        let _step = self.step(|| format!("make {candidate} a candidate in {term}"));
        let network = &self.network;
        // The candidate may need several timeouts to reach `term`. Drop its messages before each one, so that only the
        // last timeout's requests stay pending.
        for _ in 0..term.0.saturating_sub(network.term(candidate).0).min(4) {
            let (before, false) = self.cluster.look(candidate)? else { return None };
            network.lose(|message| message.from == candidate);
            self.time_out(candidate);
            (!network.is_interrupted()).then_some(())?;
            if network.term(candidate) == before && self.asks_for_pre_votes(candidate, before) {
                // The voters grant a pre-vote only after they have timed out themselves. A paused one may be unable to
                // report its term.
                let paused = network.paused_server();
                let mut voters = without(voters, candidate);
                voters.retain(|voter| Some(*voter) == paused || network.term(*voter) < term);
                self.expire(&without(&voters, paused.unwrap_or(candidate)));
                network.exchange_until(candidate, &voters, || network.term(candidate) > before);
            }
        }
        (network.term(candidate) == term).then_some(())
    }

    /// Finds out why a candidate has sent a request without leaving `term`. Either it asks for pre-votes, or it has
    /// only retried an old call. In the second case, this method advances its clock until it does campaign.
    fn asks_for_pre_votes(&self, candidate: ServerId, term: Term) -> bool {
        let network = &self.network;
        if !self.has_pre_vote.get() && network.paused_server() != Some(candidate) {
            let has_moved_on = || network.is_interrupted() || network.term(candidate) > term;
            jump(self.cluster, candidate, LONGEST_JUMP, has_moved_on);
            self.has_pre_vote.set(!has_moved_on());
        }
        self.has_pre_vote.get()
    }

    /// Makes `servers` time out, and drops the messages that they send. Afterwards, none of them will refuse a vote on
    /// the grounds that it has recently heard from a leader.
    ///
    /// If one of them is a leader and the solution implements check-quorum, that leader steps down.
    #[track_caller]
    pub(in super::super) fn expire(&self, servers: &[ServerId]) {
        let _step = self.step(|| format!("make {} time out, unheard", list(servers)));
        for &server in servers {
            if self.cluster.leads(server) {
                jump(self.cluster, server, TIMEOUT, || !self.cluster.leads(server));
            } else {
                self.time_out(server);
            }
        }
        self.network.lose(|message| servers.contains(&message.from));
    }

    /// Makes a leader step down by delivering a reply with a newer term from one of the `others`.
    #[track_caller]
    pub(in super::super) fn depose(&self, leader: ServerId, others: &[ServerId]) -> Option<()> {
        let _step = self.step(|| format!("tell {leader} of a newer term, if it leads"));
        let Some((term, true)) = self.cluster.look(leader) else { return Some(()) };
        let others = without(others, leader);
        let messenger = *others.iter().max_by_key(|server| self.network.term(**server))?;
        if self.network.term(messenger) <= term {
            self.nominate(messenger, self.next_term(&[leader]), &self.all_but(&[]))?;
        }
        self.network.lose(|_| true);
        self.exchange_until(leader, &[messenger], || !self.cluster.leads(leader))
    }

    /// Lets a server ask these voters for their votes in a new term. If it wins, its first heartbeats stay pending.
    #[track_caller]
    pub(in super::super) fn elect(&self, candidate: ServerId, voters: &[ServerId]) -> Option<()> {
        let _step = self.step(|| format!("let {candidate} campaign among {}", list(voters)));
        self.depose(candidate, voters)?;
        self.network.lose(|_| true);
        let electorate = [voters, &[candidate]].concat();
        let term = self.next_term(&electorate);
        // The other servers enter the term either when they hear of it, or as candidates that lose.
        for loser in self.all_but(&electorate) {
            if self.chance(0.3) && self.nominate(loser, term, &[]).is_some() {
                self.network.lose(|message| message.from == loser);
            }
        }
        self.nominate(candidate, term, voters)?;
        self.collect_votes(candidate, voters)
    }

    /// Delivers a candidate's vote requests to `voters`, and delivers their replies. Returns `None` if the candidate
    /// does not win.
    #[track_caller]
    pub(in super::super) fn collect_votes(
        &self,
        candidate: ServerId,
        voters: &[ServerId],
    ) -> Option<()> {
        let _step = self.step(|| format!("let {candidate} collect votes from {}", list(voters)));
        self.network.exchange_until(candidate, voters, || self.cluster.leads(candidate));
        self.cluster.leads(candidate).then_some(())
    }

    /// Makes these servers campaign one by one until one wins, and returns the winner. If the winner wrongly lacks a
    /// committed entry, its next command will overwrite that entry.
    #[track_caller]
    pub(in super::super) fn elect_among(&self, group: &[ServerId]) -> Option<ServerId> {
        let _step = self.step(|| format!("let {} campaign until one wins", list(group)));
        group.iter().copied().find(|server| self.elect(*server, group).is_some())
    }

    /// Like [`nominate`](Self::nominate), but also delays the vote requests to `receivers`.
    #[track_caller]
    pub(in super::super) fn delay_campaign(
        &self,
        candidate: ServerId,
        term: Term,
        voters: &[ServerId],
        receivers: &[ServerId],
    ) -> Option<Delayed> {
        let _step = self.step(|| {
            format!("delay {candidate}'s vote requests for {term} to {}", list(receivers))
        });
        self.network.delay_prompted(candidate, receivers, || self.nominate(candidate, term, voters))
    }

    /// Tries to make `leader` lead all servers, with no messages pending. Returns the term that it ends up in.
    #[track_caller]
    pub(in super::super) fn install_leader(&self, leader: ServerId) -> Term {
        let _step = self.step(|| format!("make {leader} the leader"));
        let all = self.all_but(&[]);
        self.network.clear();
        if self.next_term(&[leader]) < self.next_term(&all) || self.heartbeat(leader).is_none() {
            self.elect(leader, &all);
        }
        self.network.exchange(leader, &all);
        self.network.term(leader)
    }

    /// Checks that a server that is not the leader campaigns once it hears from nobody. It may be the only server that
    /// can win. This drops all messages.
    #[track_caller]
    pub(in super::super) fn expect_campaign(&self, server: ServerId) {
        let _step = self.step(|| format!("expect {server} to campaign, unless it leads"));
        self.network.clear();
        let Some((term, false)) = self.cluster.look(server) else { return };
        let since = sim::elapsed();
        let served = || self.cluster.network().requests_served(self.cluster.name_of(server));
        // Shrinking may let a heartbeat through, which resets even a correct timer.
        let served_before = served();
        let is_alone = || {
            self.cluster.all_faults_applied()
                && (!self.cluster.world().is_shrunk() || served() == served_before)
        };
        self.time_out(server);
        // The jump only saves time. The verdict depends on time that has really passed.
        while !self.cluster.has_called_since(server, since) && is_alone() {
            if sim::elapsed() > since + PROGRESS {
                Failure::liveness("a server never starts an election")
                    .servers([server])
                    .term(term)
                    .expected("a follower or candidate that hears from no leader starts an election (Raft 5.2, Figure 2)")
                    .observed(format!(
                        "{server} was in {term} {}, and was not the leader. In the next {}, it received no message and sent no request",
                        at(since),
                        span(PROGRESS)
                    ))
                    .hint("that the election timer still runs after a server steps down, loses an election or gets a late vote")
                    .raise();
            }
            self.network.clear();
            self.cluster.sleep(HEARTBEAT);
        }
    }
}
