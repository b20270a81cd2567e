//! Link faults: partitions, one-way links, flapping links, and brief isolation of a server.

use labrpc::Conditions;
use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::choices::Verb;
use labtester::coverage::Situation;
use labtester::fault;
use labtester::topic;
use labworld::group::driver::Split;
use raftapi::ServerId;
use rand::RngExt as _;

use super::FaultInjector;
use crate::faults::environment::Every;

fn involves(server: ServerId) -> impl Fn(ServerId, ServerId) -> bool {
    move |from, to| from == server || to == server
}

impl FaultInjector {
    pub(super) fn part(&self, every: Every, rng: &mut Rng) {
        let effects = &self.shared.effects;
        let half = self.cluster.len().div_ceil(2);
        self.driver.repeat(every, rng, |rng| {
            let Split { sides, cut_off } =
                self.driver.split(self.shared.environment.isolate_leader, half, rng);
            let aimed_at = effects.last_event();
            self.cluster.partition(|server| sides[server.0]);
            let since = effects.last_event();
            Some(move || {
                effects.count_cut(Situation::Partitions, since, |from, to| {
                    sides[from.0] != sides[to.0]
                });
                if let Some(leader) = cut_off {
                    effects.count_cut(Situation::LeadersCutOff, aimed_at, involves(leader));
                }
                self.cluster.heal();
            })
        });
    }

    pub(super) fn one_way(&self, every: Every, rng: &mut Rng) {
        self.driver.repeat(every, rng, |rng| {
            let victim = self.driver.victim(self.shared.environment.isolate_leader, rng);
            let other = self.cluster.after(victim, rng.random_range(1..self.cluster.len()));
            let others = self.cluster.servers().filter(|other| *other != victim);
            let (what, links): (_, Vec<_>) = match rng.random_range(0..3) {
                0 => ("receives nothing", others.map(|other| (other, victim)).collect()),
                1 => ("cannot send", others.map(|other| (victim, other)).collect()),
                _ => ("cannot send to one server", vec![(victim, other)]),
            };
            if !self.cluster.world().injects(Verb::OneWay, &format!("{victim} {what}")) {
                return None;
            }
            let dead = Conditions {
                request_loss: 1.0,
                reply_loss: 1.0,
                ..self.shared.environment.conditions
            };
            self.set_links(&links, (!fault::is_dead("OneWay")).then_some(dead));
            let since = self.shared.effects.last_event();
            Some(move || {
                let is_cut = |from, to| links.contains(&(from, to));
                self.shared.effects.count_cut(Situation::OneWay, since, is_cut);
                tracing::info!(target: topic::FAULT, "the links of {victim} work again");
                self.set_links(&links, None);
            })
        });
    }

    fn set_links(&self, links: &[(ServerId, ServerId)], conditions: Option<Conditions>) {
        let conditions = conditions.map(fault::that_work);
        for (from, to) in links {
            let (from, to) = (from.to_string(), to.to_string());
            self.cluster.network().set_link_conditions(&from, &to, conditions);
        }
    }

    pub(super) fn flap(&self, every: Every, rng: &mut Rng) {
        let mut usual = self.driver.victim(0.5, rng);
        self.driver.repeat(every, rng, |rng| {
            if rng.random_bool(0.1) {
                usual = self.driver.victim(0.5, rng);
            }
            let victim = Some(usual).filter(|victim| self.cluster.is_up(*victim))?;
            let since = self.shared.effects.last_event();
            self.cluster.disconnect(victim);
            Some(move || {
                self.shared.effects.count_cut(Situation::Flaps, since, involves(victim));
                if self.cluster.is_up(victim) {
                    self.cluster.connect(victim);
                }
            })
        });
    }

    pub(super) fn cut_off(&self, server: ServerId, length: Duration) {
        if self.shared.is_over() || !self.cluster.is_connected(server) {
            return;
        }
        let since = self.shared.effects.last_event();
        self.cluster.disconnect(server);
        self.start(&format!("{server} is back"), move |injector, _| {
            injector.sleep(length);
            let effects = &injector.shared.effects;
            effects.count_cut(Situation::LeadersCutOffAtApply, since, involves(server));
            if injector.cluster.is_up(server) {
                injector.cluster.connect(server);
            }
        });
    }
}
