//! Interruptions, the most common scene in Labs 3 and 6: a server's term, role or configuration changes while it is in
//! the middle of a message exchange.
//!
//! ```text
//!  an exchange begins ─▶ one part of it  ─▶ one or two ─▶ it is ─▶ a bare majority ─▶ and then
//!                        is held back       changes occur released  elects and commits  another one
//!
//!   partner, ... ─── subject ─── rival, ...
//!  └────── near majority ──┘
//!                   └── far majority ──────┘
//! ```
//!
//! If a server makes a mistake in a fully connected cluster, the others outvote it and repair it. So before the cluster
//! heals, two minimal majorities take turns to commit. Both majorities need the interrupted server, the *subject*. They
//! share as few other servers as possible. The subject exchanges messages with the *partner*, a server in the near
//! majority. The *rival*, a server in the far majority, may compete with the subject or the partner for leadership.
//!
//! The scene observes only the sender and receiver of each message, so it does not depend on RPC names.

mod plan;
mod steps;
mod weights;

use labrt::rand::Rng;
use labtester::cluster::{LinkConditions, ServiceKind, Stall};
use labtester::text::list;
use labtester::{Cluster, topic};
use raftapi::{LogIndex, ServerId};
use rand::RngExt as _;

use self::plan::{Change, Exchange, Held, InitialLog, Plan};
use self::steps::Traffic;
use super::chain::{Means, Requests};
use super::links::{HEARTBEAT, MOMENT};
use super::setting::pick;
use super::stage::TIMEOUT;
use crate::faults::injector::{StoppedTasks, Trap, Traps};

/// The lab-specific operations that an [`Interruption`] needs.
pub trait Majorities: Requests {
    /// Returns `true` if these servers can elect a leader and commit under the latest committed configuration.
    fn can_decide(&self, servers: &[ServerId]) -> bool;

    /// Returns `true` if servers must refuse to vote while they hear from a leader.
    fn protects_leaders(&self) -> bool;

    /// Submits a command to a leader.
    fn command(&mut self, leader: ServerId, rng: &mut Rng);

    /// Sends `leader` a request, such as a command, a read or a membership change. The kind of request depends on which
    /// part of the lab is being tested. The request is chosen so that `majority` can complete it without the other
    /// servers.
    fn request(&mut self, leader: ServerId, majority: &[ServerId], rng: &mut Rng);

    /// Checks that `majority` commits a command without the other servers. Skips the check if the run has other faults
    /// that could prevent this.
    fn expect_commit(&mut self, majority: &[ServerId]);

    /// Returns a handle for pausing a server's tasks, or `None` if this run's interruptions delay messages instead.
    fn traps(&self) -> Option<Traps>;
}

/// A scene that suspends a message exchange between servers, changes the cluster's state, and then resumes the
/// exchange.
///
/// Two minimal majorities then take turns to commit. Both depend on the interrupted server (the *subject*), so any
/// mistake by that server is exposed.
pub struct Interruption<'a> {
    cluster: Cluster,
    means: Means,
    lab: &'a mut dyn Majorities,
    rng: &'a mut Rng,
    subject: ServerId,
    /// All servers except `subject`. The first is the *partner*, with which `subject` exchanges messages. `near` builds
    /// a majority from the front of this list, and `far` builds one from the back.
    others: Vec<ServerId>,
    /// The links that currently drop or delay messages.
    cuts: Vec<LinkConditions>,
    /// The services that are stalled until the exchange resumes.
    stalls: Vec<Stall>,
}

impl Interruption<'_> {
    /// Runs an interruption, and returns the server that was interrupted, or `None` if no leader was elected in time.
    ///
    /// Afterwards all links are restored, and all delayed messages have been delivered.
    pub fn play(
        cluster: &Cluster,
        means: Means,
        lab: &mut dyn Majorities,
        rng: &mut Rng,
    ) -> Option<ServerId> {
        let plan = Plan::draw(lab.traps().is_some(), means.restarts, rng);
        let mut others = cluster.shuffled(rng);
        let leader = lab.await_leader(&others, 2 * TIMEOUT)?;
        others.retain(|server| *server != leader);
        others.sort_by_key(|server| !cluster.quorum().has(server.0));
        // Choose the subject (the server to interrupt) so that the setup needs no extra election. Some of the scene's
        // roles begin with a campaign. Do not give such a role to the current leader, since leaders never campaign.
        let subject = match (plan.initial_log, plan.exchange) {
            (InitialLog::Diverged, _)
            | (_, Exchange::Leads)
            | (InitialLog::UpToDate, Exchange::Votes) => leader,
            (_, Exchange::Follows | Exchange::Campaigns) => {
                std::mem::replace(&mut others[0], leader)
            }
            (_, Exchange::Votes) => {
                others.push(leader);
                others.remove(0)
            }
        };
        let (cluster, cuts, stalls) = (cluster.clone(), Vec::new(), Vec::new());
        Interruption { cluster, means, lab, rng, subject, others, cuts, stalls }.run(&plan, leader);
        Some(subject)
    }

    fn run(&mut self, plan: &Plan, leader: ServerId) {
        self.send_heartbeats(leader, 1);
        match plan.initial_log {
            InitialLog::UpToDate => {}
            InitialLog::Behind => self.leave_behind(leader, plan.exchange),
            InitialLog::Diverged => self.diverge(),
        }
        let stopped = self.begin(plan.exchange, plan.held);
        for &change in &plan.changes {
            self.change(change);
        }
        let applied = self.highest_applied();
        self.release(stopped);

        // The scene has two minimal majorities, `near()` and `far()`. If `near()` has just committed an entry, let
        // `far()` commit next. This checks that the entry survives in `far()`.
        if self.highest_applied() > applied || self.rng.random_bool(weights::FAR_MAJORITY_FIRST) {
            self.commit_with(self.far());
            self.commit_with(self.near());
        } else {
            self.commit_with(self.near());
            self.commit_with(self.far());
        }
        self.cuts.clear();
        self.deliver(&self.cluster.all_but(&[]));
    }

    /// Isolates the subject, and lets the other servers commit entries that it misses.
    fn leave_behind(&mut self, leader: ServerId, exchange: Exchange) {
        self.link(&[self.subject], Traffic::Free);
        let commands = self.some_commands();
        self.write(leader, commands);
        match exchange {
            Exchange::Follows if self.rng.random_bool(weights::NEW_TERM_WHEN_BEHIND) => {
                self.elect_the_partner_again(true);
            }
            // The current leader and the partner (`others[0]`) will later compete for the subject's vote. Restart the
            // leader, so that it becomes a follower. Both servers can then campaign in the same term.
            Exchange::Votes if self.means.restarts => self.cluster.reboot(leader),
            _ => {}
        }
    }

    /// Makes the subject's log diverge. As leader, the subject commits some entries, and then appends more while it is
    /// isolated. The partner is then elected, and appends a different entry in place of the uncommitted ones.
    fn diverge(&mut self) {
        let (subject, others) = (self.subject, self.others.clone());
        // Sometimes commit the entries on just one minimal majority, `near()`. The subject is then the only server in
        // the other majority, `far()`, that has the entries.
        let is_bare = self.rng.random_bool(if self.has_snapshots() {
            weights::BARE_COMMIT_WITH_SNAPSHOTS
        } else {
            weights::BARE_COMMIT
        });
        if is_bare {
            self.link(&self.near(), Traffic::Free);
        }
        let _stall = (!is_bare).then(|| self.stall(subject));
        let commands = self.some_commands();
        self.write(subject, commands);
        if !is_bare {
            self.stalls = others.iter().filter_map(|server| self.stall(*server)).collect();
        }

        self.link(&[subject], Traffic::Free);
        let commands = self.rng.random_range(0..4);
        self.submit(subject, commands);
        self.lab.request(subject, &self.near(), self.rng);
        self.elect_the_partner(!is_bare);
        if self.rng.random_bool(weights::NEW_TERM_WHEN_DIVERGED) {
            self.elect_the_partner_again(!is_bare);
        }
        if self.rng.random_bool(weights::RESTART_WHEN_DIVERGED) && self.means.restarts {
            self.cluster.reboot(subject);
        }
    }

    /// Lets the partner win an election without the subject, and gives it a command. If `commits` is `false`, the
    /// partner is isolated first, so that it cannot commit the command.
    fn elect_the_partner(&mut self, commits: bool) {
        let others = self.others.clone();
        if self.campaign(others[0], &others) {
            let reached = if commits { &others } else { &others[..1] };
            self.link(reached, Traffic::Free);
            self.deliver(reached);
            self.write(others[0], 1);
        }
    }

    /// Deposes and re-elects the partner (`others[0]`). As a new leader, the partner no longer knows which entries the
    /// subject lacks. The subject will therefore reject the partner's first `AppendEntries` of the new term.
    fn elect_the_partner_again(&mut self, commits: bool) {
        let others = self.others.clone();
        self.campaign(self.far()[0], &others);
        self.elect_the_partner(commits);
    }

    /// Begins the exchange, and leaves it unfinished. If this run's interruptions pause tasks, returns a guard.
    /// Dropping the guard resumes the tasks.
    fn begin(&mut self, exchange: Exchange, held: Held) -> Option<StoppedTasks> {
        let (subject, near) = (self.subject, self.near());
        let partner = near[0];
        tracing::info!(target: topic::TEST, "scene: an exchange of {subject} is interrupted");
        let caller = match exchange {
            Exchange::Follows | Exchange::Votes => partner,
            Exchange::Leads | Exchange::Campaigns => subject,
        };
        let leads = self.cluster.leads(caller);
        if !leads && self.lab.protects_leaders() {
            self.fall_silent(&near);
        }
        let trap = self.lab.traps().map(|traps| traps.set(subject, self.rng));
        match held {
            Held::Messages { .. } => self.link(&near, Traffic::Held),
            Held::Copies => self.link(&near, Traffic::Copied),
            Held::Tasks => self.cuts.clear(),
        }
        if let Held::Messages { hops } = held {
            self.expire_timer(caller);
            if leads {
                self.lab.request(caller, &near, self.rng);
                self.send_heartbeats(caller, 1);
            }
            for hop in 1..=hops {
                self.deliver(&[subject, partner]);
                // Odd hops deliver requests, and even hops deliver replies. After a reply, the leader may have sent a
                // retry. Make the leader send heartbeats while that retry is still in flight.
                if hop.is_multiple_of(2) {
                    self.send_heartbeats(caller, 2);
                }
            }
        } else {
            if !leads {
                self.expire_timer(caller);
            }
            let commands = self.rng.random_range(1..5);
            self.submit(caller, commands);
            self.catch_up();
        }
        trap.map(Trap::close)
    }

    fn change(&mut self, change: Change) {
        let (subject, far, all) = (self.subject, self.far(), self.cluster.all_but(&[]));
        let (partner, rival) = (self.others[0], far[0]);
        let commands = self.some_commands();
        match change {
            Change::RivalCampaigns => _ = self.campaign(rival, &far),
            Change::RivalLeads => {
                // The subject may already have voted for the partner in this term. The rival therefore requests votes
                // beyond its own majority (`far`), from every server except the partner.
                if self.campaign(rival, &self.cluster.all_but(&[partner])) {
                    self.link(&far, Traffic::Free);
                    self.deliver(&far);
                    self.write(rival, commands);
                }
            }
            Change::OthersCommit => self.commit_without_subject(commands),
            Change::SubjectCampaigns => _ = self.campaign(subject, &far),
            Change::LeaderCommits => {
                self.cuts.clear();
                if let Some(leader) = self.leader_of(&all) {
                    self.submit(leader, commands);
                    // Let the followers catch up before making the request below. In Lab 6, it may ask to promote a
                    // learner, and a lagging learner cannot be promoted.
                    self.catch_up();
                    self.lab.request(leader, &self.near(), self.rng);
                    self.cluster.sleep(2 * MOMENT);
                }
            }
            Change::Silence => self.fall_silent(&self.near()),
            Change::Restart => self.cluster.reboot(subject),
        }
        if self.rng.random_bool(weights::REQUEST_AFTER_CHANGE) {
            self.lab.visit(subject, self.rng);
        }
    }

    /// Lets the other servers elect a leader and commit without the subject. Afterwards, the subject either catches up
    /// with the new leader's log, or learns only the new term.
    fn commit_without_subject(&mut self, commands: u32) {
        let others: Vec<_> = self.others.iter().rev().copied().collect();
        self.link(&others, Traffic::Free);
        self.lab.command(self.subject, self.rng);
        let Some(leader) = self.elect(&others) else { return };
        self.write(leader, commands);
        if !self.cluster.leads(self.subject)
            || self.rng.random_bool(weights::DEPOSED_LEADER_CATCHES_UP)
        {
            self.cuts.clear();
            self.catch_up();
        }
    }

    /// Resumes the interrupted exchange. A leader in the exchange may be unaware of what happened during the
    /// interruption. Even so, it must not commit an entry that conflicts with what happened.
    fn release(&mut self, stopped: Option<StoppedTasks>) {
        let near = self.near();
        self.link(&near, Traffic::Free);
        self.deliver(&near);
        for &server in &near {
            self.send_heartbeats(server, 2);
        }
        drop(stopped);
        self.stalls.clear();
        self.cluster.sleep(MOMENT);
    }

    /// Lets a majority elect a leader and commit.
    fn commit_with(&mut self, mut majority: Vec<ServerId>) {
        tracing::info!(target: topic::TEST, "scene: only {} work together", list(&majority));
        if self.rng.random_bool(weights::SUBJECT_CAMPAIGNS_FIRST) {
            majority.sort_by_key(|server| *server != self.subject);
        }
        let leader = self.elect(&majority);
        let next = self.highest_applied().next();
        if let Some(leader) = leader {
            self.write(leader, 1);
        }
        if !self.cluster.applied_within(next, 1, HEARTBEAT) {
            self.lab.expect_commit(&majority);
        }
    }

    /// Returns the *near* majority. This minimal majority combines the subject with servers from the front of `others`.
    /// The first server in the result is the *partner*, with which the subject exchanges messages.
    fn near(&self) -> Vec<ServerId> {
        self.bare_majority(self.others.clone())
    }

    /// Returns the *far* majority. This minimal majority combines the subject with servers from the back of `others`.
    /// The first server in the result is the *rival*, which may compete with the subject or its partner for leadership.
    fn far(&self) -> Vec<ServerId> {
        self.bare_majority(self.others.iter().rev().copied().collect())
    }

    /// Returns a minimal majority. The result lists some of `servers`, and then the subject. Unneeded servers are
    /// removed from last to first, so earlier ones are preferred.
    fn bare_majority(&self, mut servers: Vec<ServerId>) -> Vec<ServerId> {
        servers.push(self.subject);
        for place in (0..self.others.len()).rev() {
            let server = servers.remove(place);
            if !self.lab.can_decide(&servers) {
                servers.insert(place, server);
            }
        }
        servers
    }

    fn highest_applied(&self) -> LogIndex {
        self.cluster.checker().ask(|history| history.applied.highest())
    }

    /// Stalls a server's service so that it takes no snapshots, which makes the servers' logs begin at different
    /// indexes. Returns `None` if the run has no snapshots.
    fn stall(&self, server: ServerId) -> Option<Stall> {
        self.has_snapshots().then(|| self.cluster.stall_service(server))
    }

    fn has_snapshots(&self) -> bool {
        matches!(self.cluster.setup().service, ServiceKind::Tester { snapshots: true })
    }

    fn some_commands(&mut self) -> u32 {
        pick(self.rng, weights::COMMANDS)
    }
}
