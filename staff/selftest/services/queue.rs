//! Another service on `kvraft::rsm`: a queue, where an operation that is executed twice is noticed.

use std::{collections::VecDeque, sync::Arc};

use super::cluster::{Cluster, Server, millis, on_many_seeds, within};
use kvraft::rsm::{ClientId, Rsm, StateMachine, SubmitError};
use labgob::{DecodeError, Decoder, Encoder};
use labrpc::{ClientEnd, Conditions, Rpc, Service};
use labrt::{thread, time::sleep};
use raft::{Persister, Raft};
use serde::{Deserialize, Serialize};

/// First in, first out.
#[derive(Clone, Default)]
struct Queue {
    items: VecDeque<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
enum Op {
    Push(String),
    Pop,
}

impl StateMachine for Queue {
    type Op = Op;
    type Output = Option<String>;

    fn apply(&mut self, op: Op) -> Option<String> {
        match op {
            Op::Push(item) => {
                self.items.push_back(item);
                None
            }
            Op::Pop => self.items.pop_front(),
        }
    }

    fn snapshot(&self, to: &mut Encoder) {
        to.encode(&self.items);
    }

    fn restore(from: &mut Decoder<'_>) -> Result<Queue, DecodeError> {
        Ok(Queue { items: from.decode()? })
    }
}

#[derive(Serialize, Deserialize)]
struct Request(ClientId, u64, Op);

impl Rpc for Request {
    const METHOD: &'static str = "Queue.Op";
    type Reply = Result<Option<String>, SubmitError>;
}

impl Server for Rsm<Queue> {
    fn start(
        ends: Vec<ClientEnd>,
        me: usize,
        disk: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> Rsm<Queue> {
        Rsm::new(ends, me, disk, max_raft_state, Queue::default())
    }

    fn service(&self) -> Service {
        let rsm = self.clone();
        Service::new()
            .on(move |Request(client, seq, op)| rsm.submit(client, seq, op))
            .and(Rsm::raft(self).service())
    }

    fn raft(&self) -> &Raft {
        Rsm::raft(self)
    }
}

/// A simple client: asks one server after the other until one replies.
struct Client {
    id: ClientId,
    seq: u64,
    ends: Vec<ClientEnd>,
}

impl Client {
    fn of(cluster: &Cluster<Rsm<Queue>>, id: u128) -> Client {
        let ends = cluster.ends(&cluster.client_node(), &cluster.all());
        Client { id: ClientId(id), seq: 0, ends }
    }

    fn execute(&mut self, op: Op) -> Option<String> {
        self.seq += 1;
        let request = Request(self.id, self.seq, op);
        for attempt in 0.. {
            if let Ok(Ok(output)) = self.ends[attempt % self.ends.len()].call(&request) {
                return output;
            }
            sleep(millis(5));
        }
        unreachable!("it tries forever")
    }
}

/// Two clients push and one pops while messages are lost and duplicated, and servers crash.
#[test]
fn each_item_is_popped_once_and_in_order() {
    on_many_seeds(|| {
        let mut cluster: Cluster<Rsm<Queue>> = Cluster::of(3, Some(300));
        let faults = Conditions::unreliable().with_duplicates(0.05).with_late_requests(0.05);
        cluster.network.set_conditions(faults);
        let pushers = [0, 1].map(|pusher| {
            let mut client = Client::of(&cluster, pusher);
            thread::spawn(move || {
                for n in 0..20 {
                    client.execute(Op::Push(format!("{pusher}:{n:02}")));
                }
            })
        });
        let mut client = Client::of(&cluster, 2);
        let popper = thread::spawn(move || {
            let mut popped = Vec::new();
            while popped.len() < 40 {
                match client.execute(Op::Pop) {
                    Some(item) => popped.push(item),
                    None => sleep(millis(5)),
                }
            }
            assert_eq!(client.execute(Op::Pop), None, "more than was pushed: {popped:?}");
            popped
        });
        for victim in [0, 1, 2, 0] {
            sleep(millis(300));
            cluster.crash(victim);
            sleep(millis(100));
            cluster.start(victim);
        }
        for pusher in pushers {
            pusher.join().expect("not killed");
        }
        let mut popped = popper.join().expect("not killed");
        popped.sort_by_key(|item| item.starts_with('1')); // by client; the sort is stable
        let pushed = [0, 1].map(|pusher| (0..20).map(move |n| format!("{pusher}:{n:02}")));
        assert_eq!(popped, pushed.into_iter().flatten().collect::<Vec<_>>());
        assert!(cluster.disks.iter().any(|disk| disk.snapshot_size() > 0), "no snapshot");
    });
}

#[test]
fn a_request_fails_as_soon_as_its_entry_is_lost() {
    on_many_seeds(|| {
        let cluster: Cluster<Rsm<Queue>> = Cluster::of(3, None);
        let old = cluster.expect_leader();
        cluster.partition(&[old]);
        sleep(millis(1500));
        let new = cluster.expect_leader();
        // Submitted to the old leader just before the partition ends; another entry takes its index.
        let rsm = cluster.server(old).clone();
        let waiting = thread::spawn(move || rsm.submit(ClientId(1), 1, Op::Pop));
        let rsm = cluster.server(new).clone();
        let other = thread::spawn(move || rsm.submit(ClientId(2), 1, Op::Pop));
        assert_eq!(other.join().expect("not killed"), Ok(None));
        cluster.heal();
        let answer = within(millis(350), "the failure", || waiting.join().expect("not killed"));
        assert_eq!(answer, Err(SubmitError::Unknown));
    });
}

#[test]
fn every_server_answers_a_retry_without_a_new_entry() {
    on_many_seeds(|| {
        let cluster: Cluster<Rsm<Queue>> = Cluster::of(3, None);
        let leader = cluster.server(cluster.expect_leader());
        leader.submit(ClientId(1), 1, Op::Push("item".to_owned())).unwrap();
        let pop = |rsm: &Rsm<Queue>| rsm.submit(ClientId(1), 2, Op::Pop).unwrap().unwrap();
        assert_eq!([pop(leader), pop(leader)], ["item"; 2]);
        sleep(millis(200));
        for server in cluster.all() {
            assert_eq!(pop(cluster.server(server)), "item");
        }
        assert_eq!(leader.raft().view().unwrap().commit_index.0, 2);
    });
}

#[test]
fn the_tickets_of_clients_that_never_return_are_freed() {
    on_many_seeds(|| {
        let cluster: Cluster<Rsm<Queue>> = Cluster::of(3, None);
        let old = cluster.expect_leader();
        let before = labrt::sim::waitables().unwrap();
        cluster.partition(&[old]);
        for client in 0..30 {
            cluster.server(old).submit(ClientId(client), 1, Op::Pop).unwrap_err();
        }
        cluster.heal();
        sleep(millis(70_000));
        Client::of(&cluster, 30).execute(Op::Pop);
        sleep(millis(250));
        assert!(labrt::sim::waitables().unwrap() < before + 10);
    });
}
