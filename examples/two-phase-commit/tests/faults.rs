//! Transactions under power losses, partitions and a bad network.

use std::time::Duration;

use raftlab::rand::RngExt as _;
use raftlab::test::{
    Conditions, History, Model, ServerId, UNRELIABLE, World, lose_power, scenario, start,
};
use two_phase_commit::Request::{self, Commit, Inquire, Prepare};
use two_phase_commit::Status;

#[test]
fn transactions_are_atomic() {
    scenario("transactions are atomic").run(|world| run_scenario(world, true));
}

#[test]
#[ignore = "it fails, to show a report"]
fn a_coordinator_without_a_disk() {
    scenario("a coordinator without a disk").ignored().run(|world| run_scenario(world, false));
}

/// The specification: a transaction has one outcome, on every server.
struct OneOutcome;

impl Model for OneOutcome {
    type Op = Request;
    type Output = Status;
    type State = Option<Status>;

    fn initial(&self) -> Option<Status> {
        None
    }

    fn step(
        &self,
        outcome: &Option<Status>,
        _: &Request,
        answer: Option<&Status>,
    ) -> Option<Option<Status>> {
        match answer {
            None | Some(Status::Prepared) => Some(*outcome),
            Some(&answer) => outcome.is_none_or(|known| known == answer).then_some(Some(answer)),
        }
    }

    fn key<'a>(&self, (Commit(name) | Prepare(name) | Inquire(name)): &'a Request) -> &'a str {
        name
    }
}

fn run_scenario(world: &World, coordinator_saves: bool) {
    let servers = start(world, 3, move |me, peers| {
        two_phase_commit::start(peers, coordinator_saves || me != 0)
    });
    let (history, client) = (History::new(world, OneOutcome), world.client());
    let ask = |server, request| {
        history.perform(&client, request, |request| client.end(server).call(&request).ok())
    };
    let mut rng = world.rng("faults");

    world.set_conditions(UNRELIABLE);
    for n in 0..10 {
        ask("S0", Commit(format!("t{n}")));
        world.sleep(Duration::from_millis(rng.random_range(0..400)));
        let victim = ServerId(rng.random_range(0..servers.len()));
        match rng.random_range(0..4) {
            0 => servers.partition(|server| usize::from(server == victim)),
            1 => servers.heal(),
            _ => lose_power(&servers, victim),
        }
    }

    world.set_conditions(Conditions::reliable());
    servers.heal();
    world.sleep(Duration::from_secs(10));
    for n in 0..10 {
        for server in ["S0", "S1", "S2"] {
            assert_ne!(
                ask(server, Inquire(format!("t{n}"))),
                Some(Status::Prepared),
                "{server} is in doubt"
            );
        }
    }
    // An inquiry can abort one that is under way.
    let commits = |n| client.end("S0").call(&Commit(format!("t{n}"))) == Ok(Status::Committed);
    assert!((10..15).any(commits), "transactions commit once the faults have ended");
}
