//! Limits the bandwidth of the whole network, or of some links between servers.

use labdisk::ServerId;
use labrpc::Bandwidth;

use crate::choices::Verb;
use crate::{Group, World, topic};

/// # Bandwidth
impl World {
    /// Sets the bandwidth of every link, including those of clients. Each link has this much in each direction.
    ///
    /// Links are [unlimited](Bandwidth::UNLIMITED) by default. Client deadlines still apply.
    pub fn set_bandwidth(&self, bandwidth: Bandwidth) {
        let what = format!("the bandwidth of each link is now {bandwidth}");
        let is_lifted = bandwidth == Bandwidth::UNLIMITED;
        if is_lifted || self.choices().fault(Verb::Conditions, || what.clone()) {
            tracing::info!(target: topic::FAULT, "{what}");
            self.network().set_bandwidth(bandwidth);
        } else {
            // Keeping an earlier limit could make this run harsher than the original.
            self.network().set_bandwidth(Bandwidth::UNLIMITED);
        }
    }
}

/// A guard that limits the bandwidth of a link. Dropping it returns the link to the network-wide bandwidth.
#[must_use = "dropping this lifts the limit"]
pub struct BandwidthLimit {
    group: Group,
    from: ServerId,
    to: ServerId,
    /// The description of the fault, or `None` if shrinking omitted it.
    what: Option<String>,
}

/// # Bandwidth
impl Group {
    /// Sets the bandwidth of the link from `from` to `to`, until the returned guard is dropped. The other direction is
    /// a separate link. A link has one limit at a time: a second replaces the first, and dropping either guard lifts it.
    pub fn limit_bandwidth(
        &self,
        from: ServerId,
        to: ServerId,
        bandwidth: Bandwidth,
    ) -> BandwidthLimit {
        let (sender, receiver) = (self.name_of(from), self.name_of(to));
        let what = format!("limit the link from {sender} to {receiver} to {bandwidth}");
        let happens = self.world().injects(Verb::Conditions, &what);
        let limit = BandwidthLimit { group: self.clone(), from, to, what: happens.then_some(what) };
        limit.set(Some(if happens { bandwidth } else { Bandwidth::UNLIMITED }));
        limit
    }
}

impl BandwidthLimit {
    fn set(&self, bandwidth: Option<Bandwidth>) {
        let BandwidthLimit { group, from, to, .. } = self;
        let network = group.world().network();
        network.set_link_bandwidth(group.name_of(*from), group.name_of(*to), bandwidth);
    }
}

impl Drop for BandwidthLimit {
    fn drop(&mut self) {
        // If the guard is dropped during unwinding, the run is over.
        if std::thread::panicking() {
            return;
        }
        if let Some(what) = &self.what {
            tracing::info!(target: topic::FAULT, "ended: {what}");
        }
        self.set(None);
    }
}
