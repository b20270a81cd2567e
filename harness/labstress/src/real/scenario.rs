//! Replays a real-process run in the simulator, with the same faults and commands. A failure in the replay is
//! reproducible and can be shrunk.

use labrpc::{Conditions, DelayRange};
use labrt::channel::{self, Sender};
use labrt::time::{self, Duration, Instant};
use labtester::choices::Verb;
use labtester::kv::{Begun, KvCluster};
use labtester::topic;
use raftapi::ServerId;

use super::{CLIENTS, KEYS, Link, Op, Rank, Schedule, Step};

/// Replays `schedule` on a simulated cluster. Then heals the cluster and reads all keys, as a real-process run does.
pub fn follow(kv: &KvCluster, schedule: &Schedule) {
    let clients = (0..kv.len() * CLIENTS).map(|_| client(kv)).collect();
    let mut run = Run { kv, clients, leader: ServerId(0), paused: Vec::new(), links: Vec::new() };
    kv.disturb();
    kv.allow_long_logs(); // a leader may be cut off for any length of time, and log every retry
    let began = Instant::now();
    for (at, step) in &schedule.0 {
        time::sleep_until(began + Duration::from_millis(*at));
        run.step(step);
    }
    run.step(&Step::Heal);
    kv.settle();
    let mut reader = kv.client().unshrinkable();
    for key in KEYS {
        reader.get(key);
    }
    for (commands, client) in run.clients {
        drop(commands);
        client.wait();
    }
}

fn client(kv: &KvCluster) -> (Sender<Op>, Begun<()>) {
    let (send, commands) = channel::bounded(1);
    let begun = kv.client_with(&kv.all_but(&[])).unshrinkable().begin(move |client| {
        for op in &commands {
            match op {
                Op::Get(key) => drop(client.get(&key)),
                Op::Put(key, value) => client.put(&key, &value),
                Op::Append(key, value) => {
                    client.append(&key, &value);
                    client.get(&key); // shows a lost or repeated append before a put can hide it
                }
            }
        }
    });
    (send, begun)
}

struct Run<'a> {
    kv: &'a KvCluster,
    /// Each client's command queue and task. There are [`CLIENTS`] clients per server, in server order.
    clients: Vec<(Sender<Op>, Begun<()>)>,
    leader: ServerId,
    paused: Vec<ServerId>,
    /// The links that have a fault.
    links: Vec<(ServerId, ServerId)>,
}

impl Run<'_> {
    fn step(&mut self, step: &Step) {
        let (kv, leader) = (self.kv, self.leader);
        let server = |rank: &Rank| kv.after(leader, *rank);
        match step {
            Step::FindLeader => self.leader = kv.leader_now().map_or(leader, |(_, leader)| leader),
            Step::Command(rank, client, op) => {
                let (commands, client) = &self.clients[server(rank).0 * CLIENTS + client];
                // Shrinking identifies a command by its number. Assign the number here rather than in the client,
                // because the order in which clients execute commands changes during shrinking.
                if let Some(name) = kv.choices().command(Verb::Operation)
                    && commands.try_send(op.clone()).is_ok()
                {
                    kv.choices().given(name, || format!("{op:?} by {}", client.client()));
                }
            }
            Step::Kill(rank) => kv.crash(server(rank)),
            Step::PowerLoss => kv.servers().for_each(|server| kv.crash(server)),
            Step::Pause(rank) => {
                let server = server(rank);
                if kv.choices().fault(Verb::Pause, || server.to_string()) {
                    tracing::info!(target: topic::FAULT, "{server} is paused");
                    kv.recorder().paused(server);
                    kv.node(server).pause();
                    self.paused.push(server);
                }
            }
            Step::Links(from, to, link) => {
                for from in from.iter().map(server) {
                    for to in to.iter().map(server).filter(|to| *to != from) {
                        if kv.choices().fault(Verb::OneWay, || format!("{from} to {to}: {link:?}"))
                        {
                            self.set_link(from, to, *link);
                            self.links.push((from, to));
                        }
                    }
                }
            }
            Step::Heal => {
                for server in self.paused.drain(..) {
                    kv.recorder().resumed(server);
                    kv.node(server).resume();
                }
                for (from, to) in std::mem::take(&mut self.links) {
                    self.set_link(from, to, Link::Up);
                }
                kv.servers()
                    .filter(|server| !kv.is_up(*server))
                    .for_each(|server| kv.start_again(server));
            }
        }
    }

    /// Sets the condition of a one-way link between two servers. In a real cluster, clerks run inside the servers'
    /// processes. The condition therefore also applies between either server's clients and the other server.
    fn set_link(&self, from: ServerId, to: ServerId, link: Link) {
        tracing::info!(target: topic::FAULT, "{from} to {to}: {link:?}");
        let up = Conditions::reliable();
        let conditions = match link {
            Link::Up => None,
            Link::Cut => Some(Conditions { no_path_delay: DelayRange::millis(5, 10), ..up }),
            Link::HalfOpen => {
                Some(Conditions { no_path_delay: DelayRange::millis(1000, 1000), ..up })
            }
            Link::Lossy => Some(Conditions { request_loss: 0.2, reply_loss: 0.2, ..up }),
            Link::Delayed => Some(Conditions { delay: DelayRange::millis(1, 300), ..up }),
            Link::Slow => Some(Conditions { per_kilobyte: Duration::from_millis(100), ..up }),
        };
        let is_up = !matches!(link, Link::Cut | Link::HalfOpen);
        self.kv.recorder().link(from, to, is_up);
        let set = |from: &str, to: &str| {
            self.kv.network().set_link_conditions(from, to, conditions);
            self.kv.network().set_link(from, to, is_up);
        };
        set(&from.to_string(), &to.to_string());
        for client in 0..CLIENTS {
            set(self.clients[from.0 * CLIENTS + client].1.client(), &to.to_string());
            set(&from.to_string(), self.clients[to.0 * CLIENTS + client].1.client());
        }
    }
}
