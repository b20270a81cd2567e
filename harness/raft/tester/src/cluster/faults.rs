//! The faults that need to know Raft. All others are those of a [`Group`](labworld::Group).

use labrpc::Conditions;
use labworld::group::Nemesis;
use raftapi::ServerId;

use super::Cluster;
use crate::choices::Verb;
use crate::fault::Fault;
use crate::stall::{Stall, Stalls};
use crate::topic;

impl Cluster {
    /// Like [`set_conditions`](Self::set_conditions), but from now on calls over a dead link fail within a tenth of a
    /// second. For stories that would otherwise be unfair to a server that waits for one call before it makes the next.
    pub fn set_conditions_without_long_delays(&self, conditions: Conditions) {
        self.world().set_long_delays(false);
        self.set_conditions(conditions);
    }

    /// Keeps this server's service from receiving anything from its apply channel.
    pub fn stall_service(&self, server: ServerId) -> Stall {
        let name = self.name_of(server);
        let happens = self.choices().fault(Verb::Stall, || format!("the service of {name}"));
        if happens {
            tracing::info!(target: topic::FAULT, "the service of {name} stalls");
        }
        Stalls::begin(&self.shared.stalls, server, happens && !Fault::Stall.is_dead())
    }

    /// Crashes servers with this probability just after they have answered a request of this method. They restart
    /// immediately, and are connected again. A name of the hand-out stands for any method with the same
    /// [purpose](crate::purpose).
    pub fn crash_after_replies(&self, method: &'static str, probability: f64) -> Nemesis {
        let cluster = self.downgrade();
        self.crash_after_replies_to(method, probability, move |reply| {
            let Some(cluster) = cluster.upgrade() else { return false };
            cluster.purpose(reply.method).usual_name().unwrap_or(reply.method) == method
        })
    }
}
