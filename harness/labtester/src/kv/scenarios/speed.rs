//! Checks how much virtual time, how many messages and how much memory an operation needs. Some of the checks
//! repeatedly pause the leader, or leave the cluster without a leader.
//!
//! The Go tests instead expect thirty operations per second of real time, a rate that depends more on the machine than
//! on the service.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labrpc::NetEventKind;
use labrt::node::Node;
use labrt::rand::stream;
use labrt::time::{Duration, Instant};
use labrt::{event, sim};
use labworld::Gaps;
use labworld::choices::Verb;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::Resource;
use crate::kv::premises::{ASKED_WITHOUT_A_LEADER, LEADER_STUTTERS};
use crate::kv::{Client, KvCluster};
use crate::report::Failure;
use crate::text::{at, span};

/// The limit on the mean latency of an operation, in virtual time. An operation needs two round trips, or about 1.2 ms.
/// The limit allows for batching and polling, but not for waiting until the next heartbeat.
const MEAN: Duration = Duration::from_millis(20);

/// The Go tests' limit on the mean latency of an operation. It also applies to runs in real time, where speed depends
/// on the machine.
const MEAN_IN_GO: Duration = Duration::from_micros(33_334);

/// The limit on the latency of a single operation. An operation that takes longer must have waited for a timeout.
const LONGEST: Duration = Duration::from_millis(300);

/// The maximum number of requests that a client may send per ten operations. Each operation needs only one request.
const CALLS_FOR_TEN: u64 = 13;

/// How long the leader is paused after it sends a request. This is long enough for the reply to arrive in the meantime.
const STUTTER: Duration = Duration::from_millis(2);

/// The longest delay that the tester injects into one of the service's tasks. It is long enough for a command to commit
/// in the meantime, even if the Raft implementation batches commands.
const HOLD_UP: Duration = Duration::from_millis(30);

/// The number of channels and condition variables that a solution may leak for every ten operations.
const LEFT_BY_TEN: usize = 1;

/// The limit on a client's requests per second while there is no leader. A refused request takes 0.6 ms, so a client
/// that never pauses sends about 1,600 per second.
const REQUESTS_WITHOUT_A_LEADER: u64 = 1000;

/// The number of requests that one operation may cause, per server in the cluster. An operation needs only one request
/// from the client and one to each follower. The limit also allows for heartbeats, and for a second round that
/// announces the commit index.
const REQUESTS_FOR_EACH_SERVER: u64 = 3;

impl KvCluster {
    /// Runs sequential appends from one client to one key. Each append must be executed once, in order, quickly and
    /// with few messages. The servers must free any channel or condition variable that they create for an append.
    ///
    /// The leader is last in the clerk's list of servers, so the clerk has to remember which server is the leader.
    pub fn expect_speed(&self, operations: u32) {
        let leader = self.expect_settled_leader();
        let mut servers = self.all_but(&[leader]);
        servers.push(leader);
        let mut client = self.client_with(&servers);
        client.get("x");
        self.expect_no_timeouts();

        let began = Instant::now();
        let calls = self.count_requests(client.name(), 0);
        let of_servers = || self.stats().requests.saturating_sub(self.requests_of_clients());
        let earlier = of_servers();
        let waitables = sim::waitables();
        let mut expected = String::new();
        for n in 0..operations {
            let value = format!("{n} ");
            client.append("x", &value);
            expected.push_str(&value);
        }
        let took = began.elapsed();
        let (calls, requests) = (calls(), of_servers().saturating_sub(earlier));
        client.expect("x", &expected);

        let is_strict = self.time_is_free() && !self.world().has_deadlines_of_go();
        let mean = if is_strict { MEAN } else { MEAN_IN_GO };
        if took > mean * operations {
            Failure::budget("operations are slow")
                .resource(Resource::Time)
                .expected(format!(
                    "{operations} sequential operations take at most {}, or {} each: two round \
                     trips plus a few milliseconds",
                    span(mean * operations),
                    span(mean)
                ))
                .observed(format!(
                    "{}'s operations took {}, and finished {}",
                    client.name(),
                    span(took),
                    at(sim::elapsed())
                ))
                .raise();
        }
        if self.world().has_deadlines_of_go() {
            return;
        }
        let more = sim::waitables().zip(waitables).map(|(now, before)| now.saturating_sub(before));
        if let Some(more) = more.filter(|more| *more > operations as usize * LEFT_BY_TEN / 10) {
            Failure::budget("channels or condition variables pile up")
                .expected(
                    "the channel or condition variable of a request is freed once it is answered",
                )
                .observed(format!(
                    "after {operations} operations there are {more} more channels and condition \
                     variables than before, {}",
                    at(sim::elapsed())
                ))
                .hint(
                    "that a request is removed from the table of waiting requests when its entry \
                     is applied or abandoned",
                )
                .raise();
        }
        let operations = u64::from(operations);
        self.expect_within_budget(
            Resource::Requests,
            "requests of a client",
            calls,
            operations * CALLS_FOR_TEN / 10,
            "a clerk first tries the server that answered last, which answers again on a healthy \
             network",
        );
        self.expect_within_budget(
            Resource::Requests,
            "requests",
            calls + self.without_answers(requests),
            operations * REQUESTS_FOR_EACH_SERVER * self.len() as u64,
            "an operation needs one request from the client, and one or two to each follower",
        );
    }

    /// Checks that an operation is answered promptly even if its entry commits before the leader starts waiting for it.
    ///
    /// One client writes throughout. After each request that the leader sends, the tester pauses the leader with a
    /// probability of 50%. The reply arrives during the pause. When the leader resumes, the task that sent the request
    /// races with the handling of the reply. In every third operation, a task in the leader's service is also delayed.
    pub fn expect_speed_of_a_leader_that_stutters(&self, operations: u32) {
        let leader = self.expect_settled_leader();
        let mut client = self.client();
        client.get("x");
        self.expect_no_timeouts();
        let what = format!("from now on, {leader} is often held up after it sends a request");
        let over = Arc::new(AtomicBool::new(!self.world().injects(Verb::HoldUp, &what)));
        let (node, is_over) = (self.node(leader), Arc::clone(&over));
        let (name, fate) = (leader.to_string(), stream("test/stutter"));
        let measures = Arc::clone(self.world().measures());
        self.network().observe(move |event| {
            if event.kind == NetEventKind::RequestSent
                && event.from == name
                && !is_over.load(Ordering::Relaxed)
                && fate.at(event.call).random_bool(0.5)
            {
                measures.witness(LEADER_STUTTERS);
                node.pause();
                let node = node.clone();
                event::after(STUTTER, move || node.resume());
            }
        });
        let is_due = self.hold_up_on_demand(leader);
        for n in 0..operations {
            is_due.store(n % 3 == 0, Ordering::Relaxed);
            client.put("x", &n.to_string());
        }
        is_due.store(false, Ordering::Relaxed);
        over.store(true, Ordering::Relaxed);
        client.get("x");
    }

    /// Returns a flag that requests a delay. Soon after the flag is set, one task of this server's service is delayed
    /// while it holds no lock, and the flag is cleared.
    fn hold_up_on_demand(&self, server: ServerId) -> Arc<AtomicBool> {
        let flag = Arc::new(AtomicBool::new(false));
        let (is_due, name) = (Arc::clone(&flag), server.to_string());
        let mut rng = self.rng("hold-ups");
        let length = move || {
            let is_hit = is_due.load(Ordering::Relaxed)
                && *Node::current().name() == *name
                && rng.random_bool(0.3);
            is_hit.then(|| {
                is_due.store(false, Ordering::Relaxed);
                HOLD_UP.mul_f64(rng.random())
            })
        };
        let tasks = format!("tasks of {server}");
        self.world().hold_up(&tasks, Gaps::PausePoints("kvraft/src"), Box::new(length));
        flag
    }

    /// Checks that a clerk pauses between retries while there is no leader. To prevent elections, this method isolates
    /// and restarts every server. It heals the partition afterwards.
    pub fn expect_few_requests_without_a_leader(&self) {
        self.disturb();
        self.servers().for_each(|server| self.crash(server));
        self.partition(|server| server.0);
        self.servers().for_each(|server| self.start_again(server));
        let client = self.client();
        let sent = self.count_requests(client.name(), 0);
        let get = client.begin(|client| client.get("x"));
        self.sleep(Duration::from_millis(500));
        let before = sent();
        self.sleep(Duration::from_secs(1));
        let requests = sent() - before;
        self.expect_under_way(&get, "a get");
        self.world().witness_if(sent() > 0, ASKED_WITHOUT_A_LEADER);
        self.expect_at_most(
            Resource::Requests,
            "requests without a leader",
            requests,
            REQUESTS_WITHOUT_A_LEADER,
            "a clerk that has tried all servers without success should pause before retrying, \
             since an election takes a few hundred milliseconds",
            "what a clerk does when there is no leader",
        );
        self.heal();
        self.settle();
        get.wait();
    }

    /// Waits for a leader, sets a short operation timeout, and returns a client. The scenario must not inject faults
    /// while that timeout is in effect.
    pub fn expect_prompt_answers(&self) -> Client {
        self.expect_settled_leader();
        let mut client = self.client();
        client.get("");
        self.expect_no_timeouts();
        client
    }

    /// Sets a short deadline for each operation. An operation that waits for one of the solution's own timeouts misses
    /// this deadline and fails. Does nothing in real time, where a busy machine can delay operations.
    fn expect_no_timeouts(&self) {
        if self.time_is_free() {
            self.set_patience(LONGEST);
        }
    }
}
