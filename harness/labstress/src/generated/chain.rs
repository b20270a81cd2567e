//! Chains: scenes that are cut short, so that each one starts before the cluster has recovered from the last.
//!
//! A scene may inherit divergent logs, a split vote, a half-repaired log or old messages in flight. The cluster is not
//! healed between scenes, and the scenes themselves expect no particular outcome.
//!
//! Labs 3 and 6 share these scenes. Each lab issues its own [`Requests`] between the steps of a scene.

use labrpc::MessageKind;
use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::cluster::LinkConditions;
use labtester::{Cluster, topic};
use raftapi::ServerId;
use rand::RngExt as _;

use super::clocks::hurry;
use super::links::{HEARTBEAT, HELD, MOMENT, deliver_early, links};
use super::setting::pick;
use super::stage::TIMEOUT;

/// The lab-specific client requests, such as new commands, that a [`Chain`] sends to the servers.
pub trait Requests {
    /// Submits a command to `leader`, or makes some other request that extends the leader's log or ends its term.
    fn give(&mut self, leader: ServerId, rng: &mut Rng);

    /// Optionally makes a client request that involves `server`, which need not be the leader.
    fn visit(&mut self, server: ServerId, rng: &mut Rng);

    /// Tries to make `server` take over from a leader that is still working.
    fn promote(&mut self, server: ServerId);

    /// Waits up to `patience` for one of the given servers to be the leader. A leader counts only if none of the other
    /// given servers has a newer term. Returns the leader, or `None` on timeout.
    fn await_leader(&self, among: &[ServerId], patience: Duration) -> Option<ServerId>;
}

/// The faults that a [`Chain`] may inject in addition to link faults.
#[derive(Debug, Clone, Copy)]
pub struct Means {
    /// Whether a server's clock may jump ahead, so that its election timeout expires early.
    pub clock_jumps: bool,
    /// Whether servers may be crashed and restarted.
    pub restarts: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scene {
    Divergence,
    HalfRepair,
    SplitVote,
    SlowMotion,
    SecondTerm,
    Stragglers,
}

/// A sequence of scenes, each of which starts from the state that the previous one left behind.
pub struct Chain<'a> {
    cluster: Cluster,
    means: Means,
    requests: &'a mut dyn Requests,
    rng: &'a mut Rng,
    /// The links that currently drop or delay messages.
    cut: Option<LinkConditions>,
    /// The leader that was most recently cut off from the majority, if any.
    stranded: Option<ServerId>,
}

impl Chain<'_> {
    /// Runs the scenes, then restores all links and delivers all delayed messages.
    pub fn play(cluster: &Cluster, means: Means, requests: &mut dyn Requests, rng: &mut Rng) {
        use Scene::{Divergence, HalfRepair, SecondTerm, SlowMotion, SplitVote, Stragglers};
        let cluster = cluster.clone();
        let mut chain = Chain { cluster, means, requests, rng, cut: None, stranded: None };
        let mut last = Stragglers;
        for left in (0..chain.rng.random_range(6..11)).rev() {
            let weights = [
                (4, Divergence),
                (if last == Divergence { 15 } else { 1 }, HalfRepair),
                (2, SplitVote),
                (3, SlowMotion),
                // Prefer `SecondTerm` as the last scene. That scene can mislead a leader with stale replies. The bug
                // shows only if the leader stays in office, and a later scene could depose the leader.
                (if left == 0 { 15 } else { 1 }, SecondTerm),
                (if last == Stragglers { 0 } else { 2 }, Stragglers),
            ];
            last = pick(chain.rng, &weights);
            chain.play_scene(last);
        }
        chain.cut = None;
        chain.cluster.sleep(MOMENT);
        chain.release(|_, _, _| true);
    }

    fn play_scene(&mut self, scene: Scene) {
        let (name, play): (_, fn(&mut Self) -> Option<()>) = match scene {
            Scene::Divergence => ("a leader is cut off, and the others go on", Self::diverge),
            Scene::HalfRepair => ("a log is repaired message by message", Self::half_repair),
            Scene::SplitVote => ("a split vote", Self::split_vote),
            Scene::SlowMotion => ("a request in slow motion", Self::slow_motion),
            Scene::SecondTerm => {
                ("a leader returns while its requests are late", Self::second_term)
            }
            Scene::Stragglers => ("old messages arrive", Self::stragglers),
        };
        tracing::info!(target: topic::TEST, "scene: {name}");
        play(self);
        let probability = pick(self.rng, &[(12, 0.0), (4, 0.3), (1, 1.0)]);
        for server in self.cluster.servers() {
            self.maybe_restart(server, probability);
        }
    }

    /// Cuts the leader off from the majority, sometimes together with one follower. Then sends client requests to both
    /// sides of the partition, so that their logs diverge.
    fn diverge(&mut self) -> Option<()> {
        let old = self.leader()?;
        let mut side = vec![old];
        if self.cluster.len() > 3 && self.rng.random_bool(0.3) {
            side.push(self.other_than(old));
        }
        let is_across = |from, to| side.contains(&from) != side.contains(&to);
        if self.rng.random_bool(0.5) {
            self.hold(is_across);
        } else {
            self.lose(is_across);
        }
        self.stranded = Some(old);
        for _ in 0..pick(self.rng, &[(1, 0), (2, 1), (2, 3), (3, 8)]) {
            self.requests.give(old, self.rng);
        }

        let new = self.elect(&self.cluster.all_but(&side))?;
        self.requests.visit(new, self.rng);
        for _ in 0..self.rng.random_range(0..6) {
            self.requests.give(new, self.rng);
            self.cluster.sleep(MOMENT);
            self.requests.visit(old, self.rng);
        }
        Some(())
    }

    /// Starts to repair a follower's log by delivering the leader's requests one at a time, in any order. Stops before
    /// the repair is complete.
    fn half_repair(&mut self) -> Option<()> {
        let leader = self.leader()?;
        let follower = self.stranded.filter(|server| *server != leader);
        let follower = follower.unwrap_or_else(|| self.other_than(leader));
        self.hold(|_, to| to == follower);
        let is_request =
            |kind, from, to| kind == MessageKind::Request && (from, to) == (leader, follower);
        for _ in 0..self.rng.random_range(1..4) {
            if self.count(is_request) == 0 {
                self.cluster.sleep(HEARTBEAT);
            }
            let waiting = self.count(is_request);
            let (chosen, mut seen) = (self.rng.random_range(0..waiting.max(1)), 0);
            let chosen = pick(self.rng, &[(1, chosen + 1), (1, waiting)]);
            self.release(|kind, from, to| {
                seen += usize::from(is_request(kind, from, to));
                is_request(kind, from, to) && seen == chosen
            });
            self.requests.visit(follower, self.rng);
            // Deliver the replies to any requests that the follower has sent.
            self.cluster.sleep(2 * MOMENT);
            self.release(|kind, _, to| kind == MessageKind::Reply && to == follower);
            self.maybe_restart(follower, 0.1);
        }
        if self.rng.random_bool(0.4) {
            self.lose(|from, to| from == leader || to == leader);
            let mut others = self.cluster.all_but(&[leader]);
            others.sort_by_key(|server| *server != follower);
            self.stranded = Some(leader);
            let next = self.elect(&others)?;
            self.requests.visit(next, self.rng);
            self.requests.give(next, self.rng);
        }
        Some(())
    }

    /// Makes several servers time out together, and delivers only some of their messages.
    fn split_vote(&mut self) -> Option<()> {
        let last = self.cluster.servers().last()?;
        self.hold(|_, _| true);
        if !self.means.clock_jumps {
            self.cluster.sleep(TIMEOUT.mul_f64(self.rng.random_range(0.4..1.0)));
        }
        for server in self.cluster.servers() {
            if server == last || self.rng.random_bool(0.7) {
                self.time_out(server);
            }
        }
        self.trickle();
        Some(())
    }

    /// Sends a client request to the leader. May also make a second request, involving a random server. Then delivers
    /// only some of the resulting messages.
    fn slow_motion(&mut self) -> Option<()> {
        self.cut = None;
        let leader = self.leader()?;
        if self.rng.random_bool(0.7) {
            self.cluster.sleep(2 * MOMENT);
        }
        self.hold(|_, _| true);
        self.requests.give(leader, self.rng);
        let server = self.anybody();
        self.requests.visit(server, self.rng);
        self.trickle();
        Some(())
    }

    /// Delays a leader's requests to one follower. Then deposes the leader, re-elects it, and finally delivers the
    /// delayed requests from its earlier term.
    fn second_term(&mut self) -> Option<()> {
        self.cut = None;
        let leader = self.leader()?;
        let follower = self.other_than(leader);
        let is_its_link = |from, to| (from, to) == (leader, follower);
        self.release(|_, from, to| from == leader || to == leader);
        self.hold(is_its_link);
        for _ in 0..pick(self.rng, &[(1, 1), (2, 4), (2, 11)]) {
            self.requests.give(leader, self.rng);
        }
        self.cluster.sleep(HEARTBEAT);

        self.lose(is_its_link);
        let rival = if self.rng.random_bool(0.5) { follower } else { self.other_than(leader) };
        self.requests.promote(rival);
        self.requests.promote(leader);
        self.requests.visit(leader, self.rng);
        self.release(|_, _, _| true);
        Some(())
    }

    /// Delivers messages left over from earlier scenes while a leader is handling a new request.
    fn stragglers(&mut self) -> Option<()> {
        self.cut = None;
        let leader = self.leader()?;
        self.requests.give(leader, self.rng);
        self.trickle();
        Some(())
    }

    /// Delivers a random subset of the delayed messages in each of a few rounds. After each round, a random server may
    /// get a client request or be restarted.
    fn trickle(&mut self) {
        let share = pick(self.rng, &[(1, 0.3), (2, 0.6), (2, 0.9)]);
        let mut fates = self.cluster.rng(&format!("chain/{}", self.rng.random::<u32>()));
        self.cluster.sleep(MOMENT);
        for _ in 0..self.rng.random_range(1..7) {
            self.release(|_, _, _| fates.random_bool(share));
            let server = self.anybody();
            self.requests.visit(server, self.rng);
            self.maybe_restart(server, 0.05);
        }
    }

    /// Returns the leader of the newest term. If that term has no leader, restores the links and holds an election.
    fn leader(&mut self) -> Option<ServerId> {
        let all = self.cluster.shuffled(self.rng);
        self.requests.await_leader(&all, Duration::ZERO).or_else(|| {
            self.cut = None;
            self.elect(&all)
        })
    }

    /// Makes these servers time out in turn, until one is elected. In some solutions, a server refuses to vote until
    /// its own election timeout has expired. So if nobody wins in the first pass, each server gets a second attempt.
    fn elect(&self, among: &[ServerId]) -> Option<ServerId> {
        let force_election = |server: &ServerId| {
            self.time_out(*server);
            self.requests.await_leader(among, MOMENT)
        };
        let candidates = if self.means.clock_jumps { among } else { &[] };
        let leader = self.requests.await_leader(among, Duration::ZERO);
        leader.or_else(|| candidates.iter().chain(candidates).find_map(force_election)).or_else(
            || {
                let patience = if self.means.clock_jumps { HEARTBEAT } else { TIMEOUT };
                self.requests.await_leader(among, patience)
            },
        )
    }

    fn time_out(&self, server: ServerId) {
        if self.means.clock_jumps && !self.cluster.leads(server) {
            hurry(&self.cluster, server);
        }
    }

    fn maybe_restart(&mut self, server: ServerId, probability: f64) {
        if self.rng.random_bool(probability) && self.means.restarts {
            self.cluster.reboot(server);
        }
    }

    fn anybody(&mut self) -> ServerId {
        ServerId(self.rng.random_range(0..self.cluster.len()))
    }

    fn other_than(&mut self, server: ServerId) -> ServerId {
        self.cluster.after(server, self.rng.random_range(1..self.cluster.len()))
    }

    /// Delays messages on each link for which `is_cut(from, to)` is `true`, and restores all other links.
    fn hold(&mut self, is_cut: impl Fn(ServerId, ServerId) -> bool) {
        self.cut = None; // dropping the old cut restores its links, so do that before making the new one
        self.cut = Some(self.cluster.hold_back_messages_on(links(&self.cluster, is_cut), HELD));
    }

    /// Like [`hold`](Self::hold), but drops the messages instead of delaying them.
    fn lose(&mut self, is_cut: impl Fn(ServerId, ServerId) -> bool) {
        self.cut = None;
        self.cut = Some(self.cluster.lose_messages_on(links(&self.cluster, is_cut)));
    }

    /// Delivers the chosen delayed messages, and gives their receivers time to react.
    fn release(&self, is_chosen: impl FnMut(MessageKind, ServerId, ServerId) -> bool) {
        deliver_early(&self.cluster, is_chosen);
        self.cluster.sleep(MOMENT);
    }

    /// Counts the delayed messages that match `is_counted`, without delivering any.
    fn count(&self, is_counted: impl Fn(MessageKind, ServerId, ServerId) -> bool) -> usize {
        let mut count = 0;
        deliver_early(&self.cluster, |kind, from, to| {
            count += usize::from(is_counted(kind, from, to));
            false
        });
        count
    }
}
