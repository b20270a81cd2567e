//! Ten transactions under crashes and a bad network, and five without. All `LAB_` variables work here.

use std::sync::Arc;
use std::time::Duration;

use labrun::Test;
use labworld::{Env, Failure, Running, ServerId, UNRELIABLE, World};
use rand::RngExt as _;
use two_phase_commit::{Request, Server, Status};

#[test]
fn transactions_are_atomic() {
    Test::new("2PC", "transactions are atomic").run(|world| story(world, true));
}

#[test]
#[ignore = "it fails, to show a report"]
fn a_coordinator_without_a_disk() {
    Test::new("2PC", "a coordinator without a disk").ignored().run(|world| story(world, false));
}

fn story(world: &World, coordinator_saves: bool) {
    let group = world.start_group("", 3, move |env: Env| -> Arc<dyn Running> {
        let saves = coordinator_saves || env.me != ServerId(0);
        Arc::new(Server::start(env, saves))
    });
    let client = world.client();
    let coordinator = client.end("S0");
    let mut dice = world.dice("faults");

    let mut committed = Vec::new();
    let mut commit = |n| {
        let outcome =
            client.operation(format!("commit {n}"), || coordinator.call(&Request::Commit(n)));
        if outcome == Some(Ok(Status::Committed)) {
            committed.push(n);
        }
    };

    world.set_conditions(UNRELIABLE);
    for n in 0..10 {
        commit(n);
        world.sleep(Duration::from_millis(dice.random_range(0..400)));
        let victim = ServerId(dice.random_range(0..group.len()));
        group.restart(victim);
        group.connect(victim);
    }
    world.set_conditions(labrpc::Conditions::reliable());
    (10..15).for_each(commit);
    world.sleep(Duration::from_secs(10));

    if committed.is_empty() {
        Failure::liveness("no transaction was committed")
            .expected("transactions commit once the faults have ended")
            .observed("all were aborted, or got no answer")
            .hint("that participants answer `Prepare`")
            .raise();
    }
    for participant in group.all_but(&[ServerId(0)]) {
        let statuses = group.running::<Server>(participant).expect("it is up").statuses();
        if let Some(n) = committed.iter().find(|n| statuses.get(n) != Some(&Status::Committed)) {
            let status = statuses.get(n).map_or("unknown".to_owned(), |it| format!("{it:?}"));
            Failure::safety("a committed transaction was lost")
                .expected("every participant commits what the client was told is committed")
                .observed(format!("transaction {n} is {status} on {participant}"))
                .hint("that the coordinator saves its decision before it tells anyone")
                .servers([participant])
                .always()
                .raise();
        }
    }
}
