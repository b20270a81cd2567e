//! The tests of MIT 6.5840's labs of 2024, by their names here.

use crate::labs::Lab;
use crate::labs::test_names::crate_and_part;

/// Returns MIT's tests of a lab. Those of Labs 3 and 4 are listed here, because workspaces without manifests need them.
pub(super) fn tests_of(lab: &Lab) -> Vec<&str> {
    let is_of_lab = |test: &&str| {
        crate_and_part(test).is_some_and(|(_, part)| lab.parts.iter().any(|own| own == part))
    };
    TESTS.into_iter().filter(is_of_lab).chain(lab.mit.iter().map(String::as_str)).collect()
}

pub(super) const TESTS: [&str; 51] = [
    "raft_3A::initial_election",
    "raft_3A::re_election",
    "raft_3A::many_elections",
    "raft_3B::basic_agree",
    "raft_3B::rpc_bytes",
    "raft_3B::follower_failure",
    "raft_3B::leader_failure",
    "raft_3B::fail_agree",
    "raft_3B::fail_no_agree",
    "raft_3B::concurrent_starts",
    "raft_3B::rejoin",
    "raft_3B::backup",
    "raft_3B::count",
    "raft_3C::persist_1",
    "raft_3C::persist_2",
    "raft_3C::persist_3",
    "raft_3C::figure_8",
    "raft_3C::unreliable_agree",
    "raft_3C::figure_8_unreliable",
    "raft_3C::reliable_churn",
    "raft_3C::unreliable_churn",
    "raft_3D::snapshot_basic",
    "raft_3D::snapshot_install",
    "raft_3D::snapshot_install_unreliable",
    "raft_3D::snapshot_install_crash",
    "raft_3D::snapshot_install_un_crash",
    "raft_3D::snapshot_all_crash",
    "raft_3D::snapshot_init",
    "kvraft_4A::basic",
    "kvraft_4A::speed",
    "kvraft_4A::concurrent",
    "kvraft_4A::unreliable",
    "kvraft_4A::unreliable_one_key",
    "kvraft_4A::one_partition",
    "kvraft_4A::many_partitions_one_client",
    "kvraft_4A::many_partitions_many_clients",
    "kvraft_4A::persist_one_client",
    "kvraft_4A::persist_concurrent",
    "kvraft_4A::persist_concurrent_unreliable",
    "kvraft_4A::persist_partition",
    "kvraft_4A::persist_partition_unreliable",
    "kvraft_4A::persist_partition_unreliable_linearizable",
    "kvraft_4B::snapshot_rpc",
    "kvraft_4B::snapshot_size",
    "kvraft_4B::speed",
    "kvraft_4B::snapshot_recover",
    "kvraft_4B::snapshot_recover_many_clients",
    "kvraft_4B::snapshot_unreliable",
    "kvraft_4B::snapshot_unreliable_recover",
    "kvraft_4B::snapshot_unreliable_recover_concurrent_partition",
    "kvraft_4B::snapshot_unreliable_recover_concurrent_partition_linearizable",
];
