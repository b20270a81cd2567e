//! A crash just before a save exposes a server that announces a number before it has saved it.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftlab::boot::SnapshotWrite;
use raftlab::codec::{from_bytes, to_bytes};
use raftlab::net::{Rpc, Service};
use raftlab::test::{ServerId, World, scenario, start_with_env};
use raftlab::{sync::Mutex, thread, time::Duration};

#[derive(serde::Serialize, serde::Deserialize)]
struct Number(u64);

impl Rpc for Number {
    const METHOD: &'static str = "Number";
    type Reply = ();
}

fn announce(world: &World, saves_first: bool) {
    let all = Arc::new(Mutex::new(BTreeSet::new()));
    let heard = Arc::clone(&all);
    let servers = start_with_env(world, 2, move |env| {
        thread::spawn(move || {
            while env.me == ServerId(0) {
                thread::sleep(Duration::from_millis(3));
                let n = from_bytes::<u64>(&env.persister.read_raft_state()).unwrap_or(0) + 1;
                if saves_first {
                    env.persister.save(to_bytes(&n), SnapshotWrite::Keep);
                }
                env.peers[1].send(&Number(n));
                if !saves_first {
                    env.persister.save(to_bytes(&n), SnapshotWrite::Keep);
                }
            }
        });
        let heard = Arc::clone(&heard);
        Service::new().on(move |Number(n)| assert!(heard.lock().insert(n), "a number is reused"))
    });
    let _crashes = servers.crash_before_saves(0.2);
    world.sleep(Duration::from_millis(300));
    assert!(all.lock().len() > 30, "a lost save is never retried successfully");
}

#[test]
fn only_a_server_that_sends_first_fails() {
    scenario("sends first").expect_failure("a number is reused", |world| announce(world, false));
    scenario("saves first").run(|world| announce(world, true));
}
