//! The queue under crashes, partitions, and a lossy or slow network.

use std::collections::VecDeque;
use std::time::Duration;

use raftlab::rand::RngExt as _;
use raftlab::test::{
    Client, Conditions, DelayRange, Group, History, Model, ServerId, UNRELIABLE, World, lose_power,
    scenario, start_with_env,
};
use replicated_queue::{Clerk, Op, Output};

/// The specification: a queue on a single machine.
struct Fifo;

impl Model for Fifo {
    type Op = Op;
    type Output = Output;
    type State = VecDeque<u64>;

    fn initial(&self) -> Self::State {
        VecDeque::new()
    }

    fn step(&self, items: &Self::State, op: &Op, output: Option<&Output>) -> Option<Self::State> {
        let (mut items, mut expected) = (items.clone(), None);
        match *op {
            Op::Push(item) => items.push_back(item),
            Op::Pop => expected = items.pop_front(),
        }
        output.is_none_or(|output| *output == expected).then_some(items)
    }
}

fn start(world: &World) -> Group {
    start_with_env(world, 3, |env| replicated_queue::start(env.peers, env.me.0, env.persister))
}

fn clerk(client: &Client) -> Clerk {
    Clerk::new(["S0", "S1", "S2"].map(|server| client.end(server)).into())
}

#[test]
fn the_queue_is_linearizable() {
    scenario("the queue is linearizable").run(|world| {
        let servers = start(world);
        let history = History::new(world, Fifo);
        world.set_conditions(UNRELIABLE);
        let clients = [100, 200, 300].map(|first| {
            let (history, client) = (history.clone(), world.client());
            client.clone().begin(move || {
                let mut clerk = clerk(&client);
                for op in (first..first + 30).flat_map(|item| [Op::Push(item), Op::Pop]) {
                    history.perform(&client, op, |op| Some(clerk.execute(op)));
                }
            })
        });

        let mut rng = world.rng("faults");
        for _ in 0..30 {
            world.sleep(Duration::from_millis(rng.random_range(0..1500)));
            let victim = ServerId(rng.random_range(0..servers.len()));
            match rng.random_range(0..4) {
                0 => servers.split_off(&[victim]),
                1 => servers.heal(),
                2 => lose_power(&servers, victim),
                _ => servers.servers().for_each(|server| lose_power(&servers, server)),
            }
        }

        world.set_conditions(Conditions::reliable());
        servers.heal();
        world.settle(); // from now on, an operation that hangs fails the test
        for client in clients {
            client.wait();
        }
    });
}

#[test]
fn a_commit_may_take_longer_than_the_timeout() {
    scenario("a commit may take longer than the timeout").run(|world| {
        let _servers = start(world);
        let (history, client) = (History::new(world, Fifo), world.client());
        let mut clerk = clerk(&client);
        // The delay grows gradually, so that the leader's heartbeats keep it in office.
        for ms in (0..=400).step_by(50) {
            let delay = DelayRange::millis(ms, ms + 1);
            world.set_conditions(Conditions { delay, ..Conditions::reliable() });
            for op in [Op::Push(ms), Op::Pop] {
                history.perform(&client, op, |op| Some(clerk.execute(op)));
            }
        }
    });
}
