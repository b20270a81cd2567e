use std::time::Duration;

use labtester::kv::Campaign;

use super::{lab_4a, wait_in_a_minority};

/// An operation takes two round trips and few requests, and leaves nothing behind; with several clients, none waits for
/// a timeout (Raft 8).
#[test]
fn operations_are_quick_and_cheap() {
    lab_4a("time and requests of an operation").points(1).run_kv(|kv| {
        kv.expect_speed(200);
        Campaign::of(4).rounds(1).run(kv);
    });
}

/// A client that waits in a minority is served soon after the partition ends: the old leader learns of the new one
/// within a heartbeat interval, and sends the client away (Raft 8).
#[test]
fn clients_are_served_soon_after_a_partition() {
    lab_4a("time to recover from a partition").points(1).run_kv(|kv| {
        wait_in_a_minority(kv, Duration::from_millis(1500));
    });
}
