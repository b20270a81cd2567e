//! Stress tests, in which the seed also chooses the environment. They are worth no points by default.

use labstress::torture;
use labsystem::lab;

/// Raft's properties hold under all faults of servers and links, and a majority makes progress once its faults
/// have ended (Raft 5, Figure 3).
#[test]
fn raft() {
    torture::raft_setup(lab("torture", "torture of Raft")).run(|cluster| {
        torture::raft(cluster);
    });
}
// lab 4: from here

/// The service is linearizable under all faults of servers and links, and a majority serves clients once its
/// faults have ended (Raft 8).
#[test]
fn kv() {
    torture::kv_setup(lab("torture", "torture of the service")).run_kv(|kv| {
        torture::kv(kv);
    });
}
// lab 4: to here
