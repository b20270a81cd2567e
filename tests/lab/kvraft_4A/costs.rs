//! The top of `kvraft_4A.rs` describes the steps and the ending that these tests share.

use std::time::Duration;

use labtester::kv::Campaign;
use labtester::kv::premises::{OPERATIONS_OVERLAP, TWO_LEADERS_SERVE, WRITE_IS_READ};

use super::{Waiting, heal, lab_4a, wait_in_a_minority};

/// An operation takes two round trips and few requests, and leaves nothing behind, even if it fails; with several
/// clients, none waits for a timeout (Raft 8).
#[test]
fn operations_are_quick_and_cheap() {
    let lab = lab_4a("time and requests of an operation");
    lab.worth(1, &[WRITE_IS_READ, OPERATIONS_OVERLAP]).run_kv(|kv| {
        // One client makes 200 appends, which must average at most 20 ms and take few requests. The leader is last in
        // the clerk's list of servers, so the clerk must remember it.
        kv.expect_speed(200);

        // Four clients work at once, without faults. No operation may take more than 300 ms.
        Campaign::of(4).rounds(1).run(kv);

        // For 20 s, four clients reach only an isolated leader and one follower, so all their requests fail. The
        // servers must eventually free the channels or condition variables that those requests waited on.
        kv.expect_failed_requests_to_be_freed();
        kv.expect_any_majority_to_serve();
    });
}

/// A client that waits in a minority is served soon after the partition ends: the old leader learns of the new one
/// within a heartbeat interval, and sends the client away (Raft 8).
#[test]
fn clients_are_served_soon_after_a_partition() {
    const SOON: Duration = Duration::from_millis(1500);
    lab_4a("time to recover from a partition").worth(1, &[TWO_LEADERS_SERVE]).run_kv(|kv| {
        // Partition the leader into a minority, where a put and a get have to wait.
        let Waiting { put, get, minority } = wait_in_a_minority(kv);

        // Add a get that has only just begun to wait when the partition ends.
        let late = kv.client_of(&minority).begin(|client| drop(client.get("1")));
        kv.await_requests("requests wait in a minority", minority[0], [late.client()]);
        kv.sleep(Duration::from_millis(400));

        // All three must complete within 1.5 s of the healing. No other client is active, so the old leader cannot
        // count on a new entry to wake the waiting requests.
        let healed = heal(kv, &[&put, &get, &late]);
        put.expect_within(SOON, healed, "a put that waits in the minority");
        get.expect_within(SOON, healed, "a get that waits in the minority");
        late.expect_within(SOON, healed, "a get that has just begun");
        kv.client().expect("1", "15");
        kv.expect_any_majority_to_serve();
    });
}
