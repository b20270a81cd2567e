//! Correct code of a student, with habits that may make it slow.

use labrpc::{ClientEnd, Rpc};
use labrt::time::{self, Duration};
use raftapi::{Persister, SnapshotWrite};

pub(crate) const POLLS_AT: u32 = line!() + 3;
pub(crate) fn poll(pause: Duration) {
    loop {
        time::sleep(pause);
    }
}

pub(crate) fn retry(server: &ClientEnd, request: &impl Rpc, pause: Duration) {
    while server.call(request).is_err() {
        time::sleep(pause);
    }
}

pub(crate) const SAVES_AT: u32 = line!() + 4;
pub(crate) fn save(megabytes: usize) {
    let persister = Persister::new();
    for _ in 0..megabytes {
        persister.save(vec![0; 1_000_000], SnapshotWrite::Keep);
    }
}
