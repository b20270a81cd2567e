//! The "short reigns" scene, which elects dozens of leaders in a row. A *reign* is one leader's time in office. Each
//! leader has only a bare majority, and lasts for only a few *hops* (rounds of message delivery).
//!
//! These leaders rarely have time to repair a follower's log, so the logs stay divergent, as in Figures 7 and 8 of the
//! Raft paper. If an entry is applied too early, there is usually a server that could be elected and overwrite it.

use labrpc::harness::LateAction;
use labtester::text::list;
use labtester::topic;
use raftapi::ServerId;

use super::director::{Director, without};
use super::network::{DELIVER, Delayed};
use crate::faults::durability::try_votes;
use crate::generated::setting::Part;

const REIGNS: usize = 30;

/// The probabilities of the scene's random events. They vary between runs, because one kind of event can mask the
/// effect of another.
struct Rates {
    /// The probability that the leader gets a command, per round of message delivery.
    command: f64,
    /// The probability that a server takes a snapshot, per round of message delivery.
    snapshot: f64,
    /// The probability that a given server restarts after a reign.
    restart: f64,
    /// The probability that most of a reign's undelivered messages stay in flight, and can arrive during a later reign.
    stragglers: f64,
    /// The probability that a leader is replaced as soon as a new entry is applied. The old leader is not part of the
    /// majority that elects the new one.
    takeover: f64,
}

struct Reigns<'a, 'b> {
    director: &'a Director<'b>,
    rates: Rates,
    last_leader: Option<ServerId>,
}

pub(in crate::generated) fn short_reigns(director: &mut Director<'_>) {
    let part = director.part;
    let rate = |is_taught: bool, rates: &[f64]| {
        if is_taught { rates[director.draw(0..rates.len())] } else { 0.0 }
    };
    let rates = Rates {
        command: rate(true, &[0.2, 0.3, 0.5]),
        snapshot: rate(part == Part::Snapshots, &[0.1, 0.3, 0.6]),
        restart: rate(part.has_crashes(), &[0.03, 0.1, 0.3]),
        stragglers: rate(true, &[0.1, 0.3, 0.7]),
        // From part 3C on, fewer takeovers are needed, because the durability checks simulate takeovers too. Those
        // checks restart a majority of the servers from copies of their disks, while the real leader keeps running.
        takeover: if part.has_crashes() { 0.2 } else { 0.7 },
    };
    let mut reigns = Reigns { director, rates, last_leader: None };
    for _ in 0..REIGNS {
        reigns.reign();
    }
}

impl Reigns<'_, '_> {
    fn reign(&mut self) {
        let director = self.director;
        let mut group = self.draw_majority();
        tracing::info!(target: topic::TEST, "scene: only {} work together", list(&group));
        let Some((leader, rival)) = self.elect(&group) else { return self.end() };
        self.last_leader = Some(leader);

        if director.chance(0.3) {
            group = director.shuffled();
            group.sort_by_key(|server| *server != leader);
            group.truncate(director.draw(2..group.len() + 1));
        }
        let applied = director.highest_applied();
        let takes_over = director.chance(self.rates.takeover);
        for _ in 0..director.draw(0..10) {
            self.hop(leader, &group);
            if takes_over && director.highest_applied() > applied {
                return self.take_over(leader);
            }
        }
        // Usually leave the leader with commands that it never replicates.
        if director.chance(0.7) {
            director.start(leader, 1 + usize::from(director.chance(0.2)));
        }
        if director.chance(0.05) {
            director.expire(&[leader]);
        }
        self.try_votes(leader, &group);
        self.end();
        if let Some((rival, requests)) = rival {
            director.network.release(requests);
            director.collect_votes(rival, &director.all_but(&[]));
        }
    }

    /// Picks a bare majority. The previous leader is usually left out, so that its entries may be overwritten.
    fn draw_majority(&self) -> Vec<ServerId> {
        let mut servers = self.director.shuffled();
        if self.director.chance(0.8) {
            servers.sort_by_key(|server| Some(*server) == self.last_leader);
        }
        servers.truncate(self.director.majority());
        servers
    }

    /// Lets the members of `group` campaign one by one until one is elected, and returns that leader.
    ///
    /// Sometimes a rival outside the group also campaigns in the leader's term, and its vote requests are delayed. The
    /// second element of the result then holds the rival and those requests.
    fn elect(&self, group: &[ServerId]) -> Option<(ServerId, Option<(ServerId, Delayed)>)> {
        let director = self.director;
        let leader = group.iter().copied().find(|&candidate| {
            let term = director.next_term(group);
            director.cluster.leads(candidate) && director.next_term(&[candidate]) == term
                || director.nominate(candidate, term, group).is_some()
                    && director.collect_votes(candidate, group).is_some()
        })?;
        let outsiders = director.all_but(group);
        let rival = outsiders.get(director.draw(0..4 * outsiders.len() + 1)).and_then(|&rival| {
            director.nominate(rival, director.network.term(leader), &outsiders)?;
            Some((rival, director.network.delay(&[rival], group)?))
        });
        Some((leader, rival))
    }

    /// Delivers one round of messages within the leader's group. Before the round, this method may submit a command,
    /// make a member take a snapshot, or restart a member.
    fn hop(&self, leader: ServerId, group: &[ServerId]) {
        let Reigns { director, rates, .. } = self;
        if director.chance(rates.command) {
            director.start(leader, 1);
        }
        let member = group[director.draw(0..group.len())];
        if director.chance(rates.snapshot) {
            director
                .compact_before(member, if director.chance(0.3) { director.draw(1..3) } else { 0 });
        }
        if member != leader && director.chance(rates.restart / 4.0) {
            director.restart(&[member]);
        }

        let network = &director.network;
        if !network.is_pending(|message| message.goes(group, group)) {
            director.time_out(leader);
        }
        let absent =
            (member != leader && group.len() > 2 && director.chance(0.5)).then_some(member);
        network.act(|message| {
            let is_present =
                [message.from, message.to].iter().all(|server| Some(*server) != absent);
            if !(message.goes(group, group) && is_present) {
                // Occasionally deliver a message whose sender is outside `group`. This exposes the group to stale
                // messages from earlier leaders.
                let arrives = !group.contains(&message.from) && director.chance(0.15);
                return if arrives { DELIVER } else { LateAction::Wait };
            }
            match director.draw(0..20) {
                0 => LateAction::Lose,
                1 => LateAction::Abandon,
                _ => DELIVER,
            }
        });
    }

    /// Picks a bare majority that excludes `leader`. Lets those servers elect a new leader and commit a command.
    fn take_over(&mut self, leader: ServerId) {
        let director = self.director;
        let mut group = without(&director.shuffled(), leader);
        // Prefer the servers with the oldest terms. They have heard least from the leader, so they are the most likely
        // to lack its entries.
        group.sort_by_cached_key(|server| director.network.term(*server));
        group.truncate(director.majority());
        tracing::info!(target: topic::TEST, "scene: {} try to take over", list(&group));
        self.last_leader = director.elect_among(&group);
        if let Some(leader) = self.last_leader {
            director.commit(leader, &group);
        }
    }

    /// Occasionally checks that the votes for `leader` were saved. The check copies the disks of a majority and starts
    /// new servers from the copies. The run fails if those servers elect a different leader for the same term.
    fn try_votes(&self, leader: ServerId, group: &[ServerId]) {
        let director = self.director;
        if !director.part.has_crashes() || !director.chance(0.1) {
            return;
        }
        let term = director.network.term(leader);
        let mut servers = director.shuffled();
        servers.sort_by_cached_key(|server| {
            (director.next_term(&[*server]) != term, group.contains(server))
        });
        if director.next_term(&servers[..1]) == term {
            try_votes(director.cluster, &director.faults.coverage, &servers);
        }
    }

    /// Ends a reign by dropping most messages and restarting some servers.
    fn end(&self) {
        let Reigns { director, rates, .. } = self;
        let leaves_stragglers = director.chance(rates.stragglers);
        director.network.lose(|_| !leaves_stragglers || director.chance(0.3));
        let mut restarted = director.all_but(&[]);
        restarted.retain(|_| director.chance(rates.restart));
        if !restarted.is_empty() {
            director.restart(&restarted);
        }
    }
}
