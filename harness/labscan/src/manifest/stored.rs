//! Completes the manifests in lab folders and grading runs of 2027.5 or earlier, where Labs 3 and 4 do not list MIT's tests.

use super::Lab;

/// Adds MIT's tests to a manifest of Lab 3 or 4 that lists none of them.
pub(super) fn add_mits_tests(lab: &mut Lab) {
    if !lab.mit.iter().any(|test| MIT.contains(&&**test)) {
        let own: Vec<&str> = MIT.into_iter().filter(|test| lab.is_named_by(test)).collect();
        lab.mit.splice(..0, own.into_iter().map(str::to_owned));
    }
}

const MIT: [&str; 51] = [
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
