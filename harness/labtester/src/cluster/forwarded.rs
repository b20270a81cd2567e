//! `Cluster` methods that forward to the cluster's `Group` or `World`. With `Deref` alone, a scenario could not pass a
//! path such as `Cluster::crash` as a function.

use std::sync::Arc;

use labrpc::{Conditions, DelayRange, Network};
use labrt::node::Node;
use labrt::rand::Rng;
use labrt::time::Duration;
use labworld::group::{LinkConditions, Nemesis};
use labworld::{Group, Premise, World};
use raftapi::{Persister, ServerId};

use super::Cluster;
use crate::report::Failure;

macro_rules! forward {
    ($to:ident: $type:ident; $($(#[$attribute:meta])* fn $name:ident($($argument:ident: $of:ty),*) $(-> $result:ty)?;)*) => {
        #[allow(clippy::len_without_is_empty, reason = "a cluster is never empty")]
        impl Cluster {$(
            #[doc = concat!("See [`", stringify!($type), "::", stringify!($name), "`].")]
            #[inline]
            $(#[$attribute])*
            pub fn $name(&self, $($argument: $of),*) $(-> $result)? {
                $type::$name(self.$to(), $($argument),*)
            }
        )*}
    };
}

forward! {
    world: World;
    fn network() -> &Network;
    fn sleep(length: Duration);
    fn time_is_free() -> bool;
    fn rng(name: &str) -> Rng;
    fn set_conditions(conditions: Conditions);
    fn deliver_early(delay: Duration);
    fn all_faults_applied() -> bool;
    fn fail_given_the_faults(failure: Failure);
    fn witness(premise: Premise);
    fn not_checked(what: &str);
}

forward! {
    group: Group;
    fn servers() -> impl Iterator<Item = ServerId> + use<>;
    fn len() -> usize;
    fn after(server: ServerId, steps: usize) -> ServerId;
    fn all_but(these: &[ServerId]) -> Vec<ServerId>;
    fn connected() -> Vec<ServerId>;
    fn is_connected(server: ServerId) -> bool;
    fn is_up(server: ServerId) -> bool;
    fn count_up() -> usize;
    fn persister(server: ServerId) -> Arc<Persister>;
    fn node(server: ServerId) -> Node;
    fn crash(server: ServerId);
    fn crash_now(server: ServerId, then: impl FnOnce(bool) + Send + 'static);
    fn crash_at_saves(probability: f64) -> Nemesis;
    fn kill_by_its_api(server: ServerId);
    fn restart(server: ServerId);
    fn restart_if_down(server: ServerId);
    fn revive(server: ServerId);
    fn revive_if(server: ServerId, holds: impl FnOnce() -> bool) -> bool;
    fn connect(server: ServerId);
    fn connect_each(servers: &[ServerId]);
    fn connect_all();
    fn disconnect(server: ServerId);
    fn disconnect_each(servers: &[ServerId]);
    fn disconnect_all();
    fn partition(side_of: impl Fn(ServerId) -> usize);
    fn heal();
    fn delay_requests(from: ServerId, to: ServerId, by: DelayRange) -> LinkConditions;
    fn lose_requests_to(server: ServerId) -> LinkConditions;
    fn deafen(server: ServerId) -> LinkConditions;
}
