//! The service in real processes, with sockets and disks. Only `cargo test real` runs these, and only a grading
//! policy can give them points.

use labstress::real::RealTest;

pub(crate) const THREE: RealTest =
    RealTest { name: "three_servers", servers: 3, max_raft_state: Some(2000) };
pub(crate) const FIVE: RealTest =
    RealTest { name: "five_servers", servers: 5, max_raft_state: None };

/// With snapshots, the service is linearizable while processes and links fail, and recovers afterwards (Raft 7, 8).
#[test]
fn three_servers() {
    THREE.run();
}

/// Without snapshots, the service is linearizable while processes and links fail, and recovers afterwards (Raft 8).
#[test]
fn five_servers() {
    FIVE.run();
}
