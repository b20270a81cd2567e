//! Seeds on which the reference solution was once accused.

use crate::child::GRADED;

#[test]
fn the_reference_passes() {
    for (test, seed) in [
        ("torture::raft", "0xbef440a9"), // two tasks restarted one server
        ("torture::raft", "0x4b6eea5c"), // a pause delayed a request for votes until its sender had a leader
    ] {
        let output =
            GRADED.command().args([test, "--exact"]).env("LAB_SEED", seed).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains("1 passed"), "{printed}");
    }
}
