//! Scenarios in which clients contact deposed leaders, and candidates that cannot win.
//!
//! These clients must get correct results, and must not wait long for them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use labrpc::{DelayRange, NetEventKind};
use labrt::rand::Rng;
use labrt::time::{self, Duration, Instant};
use labrt::{event, sim};
use labworld::Premise;
use labworld::choices::Verb;
use labworld::client::PATIENCE;
use labworld::task::poll;
use parking_lot::Mutex;
use raftapi::{ApplyMsg, ServerId};
use rand::RngExt as _;

use crate::cluster::LinkConditions;
use crate::kv::premises::{CANDIDATE_ASKED, OLD_LEADER_ASKED, SERVICE_HELD_UP};
use crate::kv::{Begun, Client, KvCluster};
use crate::report::Failure;
use crate::service::Hooks;
use crate::text::{at, span};

/// The timeout for an operation when the majority may first have to elect a new leader. This leaves time for one
/// election and little more.
pub(super) const WITH_AN_ELECTION: Duration = Duration::from_secs(5);

/// The longest delay of replies to the old leader. A new leader has usually been elected by then.
const LATE: Duration = Duration::from_secs(3);

/// How long to wait for a leader that has lost its majority to give up on a client's request. If the request is still
/// pending by then, the test assumes that the solution never gives up on requests.
const LONGEST_KEPT: Duration = Duration::from_secs(2);

/// Half the length of the leader's pause. The pause is centred on the moment when the leader would abandon a request.
const AROUND: Duration = Duration::from_millis(8);

/// The time allowed for a get to reach an old leader and be answered.
const A_MOMENT: Duration = Duration::from_millis(100);

impl KvCluster {
    /// Checks that a clerk finds the leader even if it first asks an isolated server, which campaigns
    /// without success. That server must refuse the request, so that the clerk asks the others.
    pub fn expect_an_answer_past_a_candidate(&self) {
        let leader = self.expect_settled_leader();
        let candidate = self.after(leader, 1);
        let majority = self.all_but(&[leader, candidate]);
        let ends: Vec<ServerId> = [&[leader, candidate], &majority[..]].concat();
        let mut client = self.client_with(&ends);
        client.put("candidate", "with the leader");
        client.reach(&[candidate]);
        let state = self.look(candidate);
        let began = sim::elapsed();
        self.partition(|server| match server {
            server if server == leader => 1,
            server if server == candidate => 2,
            _ => 0,
        });
        // With pre-vote, its calls are the only sign.
        let campaigns =
            || self.look(candidate) != state || self.has_called_since(candidate, began + A_MOMENT);
        self.world().await_moment("an isolated server campaigns", WITH_AN_ELECTION, &campaigns);
        self.other_leader(leader);
        let append = self.begin_at(candidate, client, CANDIDATE_ASKED, |client| {
            client.append("candidate", ", and past a candidate");
        });
        append.reach(&ends[1..]);
        append.expect_within(
            WITH_AN_ELECTION,
            Instant::now(),
            "an append whose client reaches a candidate and a majority",
        );
        self.heal();
        self.settle();
        self.client().expect("candidate", "with the leader, and past a candidate");
    }

    /// Checks that a clerk tries other servers when its calls to an isolated leader return without a result. A single
    /// call that never returns is tolerated, as in the Go lab.
    pub fn expect_a_clerk_to_leave_an_isolated_leader(&self) {
        let leader = self.expect_settled_leader();
        let minority = self.minority_with(leader, &mut self.rng("isolated leader"));
        // The minority comes first, so that the clerk also asks a follower that still believes in the old leader.
        let mut client = self.client_with(&[&minority[..], &self.all_but(&minority)].concat());
        client.put("isolated", "with the leader");
        self.split_off(&minority);
        let value = ", and without".repeat(20);
        let bytes = value.len();
        let append = client.begin(move |client| client.append("isolated", &value));
        self.expect_to_leave(leader, append.client(), bytes, &|| append.has_ended());
        self.serve_all(vec![append]);
    }

    /// Returns a leader and, usually, as many random followers as fit in a minority with it.
    #[doc(hidden)]
    pub fn minority_with(&self, leader: ServerId, rng: &mut Rng) -> Vec<ServerId> {
        let mut servers = self.shuffled(rng);
        servers.sort_by_key(|server| *server != leader);
        let largest = self.len() - self.quorum().needed();
        servers.truncate(if rng.random_bool(0.8) { largest.max(1) } else { 1 });
        servers
    }

    /// Checks that a write completes although its client also reaches `leader`, which is in a minority. The value has
    /// `bytes` bytes, enough to tell its requests from anything else that the clerk sends.
    #[doc(hidden)]
    pub fn expect_to_leave(
        &self,
        leader: ServerId,
        client: &str,
        bytes: usize,
        has_ended: &dyn Fn() -> bool,
    ) {
        /// The number of unsuccessful calls after which a clerk should have found the new leader. This is enough for a
        /// clerk that picks servers at random, or tries each one a few times.
        const CALLS: u64 = 10;
        const WITHIN: Duration = Duration::from_mins(1);
        let requests = self.count_requests(client, bytes);
        poll(WITHIN / 2, Duration::from_millis(100), has_ended);
        let early_calls = requests();
        poll(WITHIN / 2, Duration::from_millis(100), has_ended);
        let calls = requests();
        // A clerk that has stopped calling is waiting for the old leader, which need not reply.
        if !has_ended() && calls >= CALLS && calls > early_calls && self.all_faults_applied() {
            let failure = Failure::liveness("a clerk keeps resending one write")
                .servers([leader])
                .about(client)
                .expected(format!(
                    "a clerk that gets no result from one server tries the others, and is served \
                     within {} (Raft 8)",
                    span(WITHIN)
                ))
                .observed(format!(
                    "{client} can reach all servers, but the old leader {leader} is cut off from the \
                     majority; {} the clerk had sent at least {calls} requests for one write",
                    at(sim::elapsed())
                ));
            self.fail(failure);
        }
    }

    /// Crashes all servers for a long time. The get and the write that `begin` then starts must wait for them, however
    /// many attempts that takes. Create their clients beforehand, because a clerk's constructor may wait for the servers.
    #[doc(hidden)]
    pub fn outlast_an_outage(&self, begin: impl FnOnce() -> [labworld::Begun<()>; 2]) {
        let began = Instant::now();
        self.servers().for_each(|server| self.crash(server));
        let [get, write] = begin();
        self.sleep(labworld::LONG_OUTAGE);
        self.expect_waiting(&get, "a get");
        self.expect_waiting(&write, "a write");

        self.servers().for_each(|server| self.start_again(server));
        self.world().settle_after_outage(began, &|| get.has_ended() && write.has_ended());
        get.wait();
        write.wait();
    }

    /// Checks that servers keep working when the leader repeatedly abandons a request just as the request's entry is
    /// applied.
    ///
    /// The test first delays the followers' replies to measure the leader's request timeout. It then sends more
    /// requests and stalls the service, so that the first request is applied exactly when the timeout expires. The test
    /// also pauses the leader briefly around that moment, so that either the apply or the timeout can come first.
    pub fn expect_progress_after_abandoned_requests(&self) {
        const ROUNDS: usize = 8;
        self.set_patience(PATIENCE);
        let Some(kept) = self.how_long_requests_are_kept() else { return };
        let delay = Arc::new(ApplyDelay::default());
        self.set_hooks(Box::new(Arc::clone(&delay)));
        for _ in 0..ROUNDS {
            self.abandon(kept, &delay);
        }
        self.settle();
        let mut client = self.client();
        client.put("abandoned", "goes on");
        client.expect("abandoned", "goes on");
    }

    fn how_long_requests_are_kept(&self) -> Option<Duration> {
        let leader = self.expect_settled_leader();
        let client = self.client_at(leader);
        let times = Arc::new(Mutex::new((None, None)));
        let (name, seen) = (client.name().to_owned(), Arc::clone(&times));
        self.network().observe(move |event| {
            let (came, left) = &mut *seen.lock();
            let time = match event.kind {
                NetEventKind::RequestDelivered if event.from == name => came,
                NetEventKind::ReplySent if event.from == name => left,
                _ => return,
            };
            time.get_or_insert_with(Instant::now);
        });
        self.disturb();
        let late_replies = self.answer_late(leader, LONGEST_KEPT * 2);
        self.sleep(Duration::from_millis(20));
        let put = client.begin(|client| client.put("abandoned", "measured"));
        self.sleep(LONGEST_KEPT);
        drop(late_replies);
        self.serve_all(vec![put]);
        let (came, left) = *times.lock();
        Some(left? - came?)
    }

    fn abandon(&self, kept: Duration, delay: &ApplyDelay) {
        const CLIENTS: usize = 8;
        let leader = self.expect_settled_leader();
        let node = self.node(leader);
        let clients: Vec<Client> = (0..CLIENTS).map(|_| self.client_at(leader)).collect();
        self.disturb();
        *delay.0.lock() = Some((leader, kept));
        let put = |(n, client): (usize, Client)| {
            client.begin(move |client| client.put("abandoned", &n.to_string()))
        };
        let puts = clients.into_iter().enumerate().map(put).collect();
        let is_held = || delay.0.lock().is_none();
        self.world().await_moment("a service is slow while requests wait", LATE, &is_held);
        self.sleep(kept.saturating_sub(AROUND));
        if node.is_alive()
            && self
                .world()
                .injects(Verb::HoldUp, &format!("{leader} is held up for {}", span(AROUND * 2)))
        {
            node.pause();
            event::after(AROUND * 2, move || node.resume());
        }
        self.sleep(AROUND * 3);
        self.world().witness_if(delay.0.lock().take().is_none(), SERVICE_HELD_UP);
        self.serve_all(puts);
    }

    /// Checks that late replies do not cause a deposed leader to serve stale reads.
    ///
    /// The test holds back the replies to a leader, and then disconnects the leader. The replies arrive as soon as a
    /// new leader has executed a put. The old leader must not take them as proof that it still leads: they prove only
    /// that it was leader when they were sent.
    pub fn expect_nothing_stale_by_late_answers(&self) {
        let rng = &mut self.rng("late replies");
        // Over a long time, replies of every kind pile up. After a short one, the leader is still waiting for them.
        for most in [1000, 20, 20, 20] {
            self.answer_after_a_write(Duration::from_millis(rng.random_range(most / 4..most)), rng);
        }
    }

    /// Holds back replies for `length` before the leader is cut off.
    fn answer_after_a_write(&self, length: Duration, rng: &mut Rng) {
        let old = self.expect_settled_leader();
        self.client().put("late", &format!("old {}", at(sim::elapsed())));
        let readers: Vec<_> = (0..rng.random_range(1..5)).map(|_| self.client_at(old)).collect();
        let last_reader = self.client_at(old);
        self.sleep(A_MOMENT.mul_f64(rng.random())); // to any point between two heartbeats
        self.disturb();
        let late_replies = self.answer_late(old, LATE);
        let over = Arc::new(AtomicBool::new(false));
        let keep_reading = |reader: Client| {
            let over = Arc::clone(&over);
            reader.begin(move |client| {
                while !over.load(Ordering::Relaxed) {
                    client.get("late");
                    time::sleep(Duration::from_millis(10));
                }
            })
        };
        let mut readers: Vec<_> = readers.into_iter().map(keep_reading).collect();
        self.sleep(length);

        self.split_off(&[old]);
        let (new, mut others) = (self.other_leader(old), self.all_but(&[old]));
        others.sort_by_key(|server| Some(*server) != new);
        let writer = self.client_with(&[&others[..], &[old]].concat());
        writer.reach(&others);
        writer.with_promise(WITH_AN_ELECTION).put("late", "new");
        // The other readers may be stuck in gets that began before the put. Those gets may legally return the old
        // value. Start one more get after the put, so that this get is waiting when the late replies arrive.
        readers.push(self.read_at(old, last_reader, "late"));
        self.deliver_early(Duration::from_millis(rng.random_range(1..15)));
        self.sleep(A_MOMENT);
        over.store(true, Ordering::Relaxed);
        drop(late_replies);
        self.serve_all(readers);
    }

    /// Checks that an old leader does not serve stale reads when it reconnects.
    ///
    /// Reconnects the old leader to its followers just as a new leader acknowledges its first put. The followers have
    /// stored the put, but do not yet know that it is committed. A get sent to the old leader must still see the put.
    pub fn expect_nothing_stale_from_a_returning_leader(&self) {
        const ROUNDS: usize = 3;
        for round in 0..ROUNDS {
            let old = self.expect_settled_leader();
            self.client().put("return", &format!("old {round}"));
            let reader = self.client_at(old);
            self.split_off(&[old]);
            let mut writer = self.client_of(&self.all_but(&[old])).with_promise(WITH_AN_ELECTION);
            writer.put("return", &format!("new {round}"));
            let new = self.leader_now().map(|(_, leader)| leader);
            self.split_off(new.as_slice());
            let get = self.read_at(old, reader, "return");
            self.sleep(A_MOMENT);
            self.serve_all(vec![get]);
        }
    }

    /// Checks that a leader does not serve stale reads after a pause.
    ///
    /// The test pauses the leader just after it sends an entry to a majority. The other servers elect a new leader and
    /// execute more operations. When the old leader resumes, it sees that a majority has stored its entry and that a
    /// read is waiting. By then, the old leader's data is out of date.
    pub fn expect_nothing_stale_from_a_sleeper(&self) {
        let sleeper = self.expect_settled_leader();
        let node = self.node(sleeper);
        let others = self.all_but(&[sleeper]);
        let mut before = self.client_at(sleeper);
        before.reach(&self.all_but(&[]));
        before.put("sleep", "before");
        let reader = self.client_at(sleeper);
        let what =
            format!("{sleeper} is held up once it has sent its next entry, until it is replaced");
        if !self.world().injects(Verb::HoldUp, &what) {
            return;
        }

        self.disturb();
        let (name, paused) = (sleeper.to_string(), node.clone());
        let client = before.name().to_owned();
        let (asked, sent, enough) =
            (AtomicBool::new(false), AtomicUsize::new(0), self.quorum().needed() - 1);
        let is_paused = Arc::new(AtomicBool::new(false));
        let has_paused = Arc::clone(&is_paused);
        self.network().observe(move |event| {
            if event.kind == NetEventKind::RequestDelivered && event.from == client {
                asked.store(true, Ordering::Relaxed);
            }
            if event.kind == NetEventKind::RequestSent
                && event.from == name
                && asked.load(Ordering::Relaxed)
                && sent.fetch_add(1, Ordering::Relaxed) + 1 == enough
            {
                has_paused.store(true, Ordering::Relaxed);
                paused.pause();
            }
        });
        let begun = before.begin(|client| client.append("sleep", ", sent"));
        let is_paused = || is_paused.load(Ordering::Relaxed);
        self.world().await_moment(
            "a leader is paused as it replicates",
            WITH_AN_ELECTION,
            &is_paused,
        );

        let mut writer = self.client_of(&others).with_promise(WITH_AN_ELECTION);
        writer.append("sleep", ", after");
        let get = self.read_at(sleeper, reader, "sleep");
        self.sleep(Duration::from_millis(50));
        node.resume();
        self.sleep(A_MOMENT);
        self.serve_all(vec![get, begun]);
    }

    /// Starts a get from a client that can reach only the old leader, and waits for the request to arrive there.
    fn read_at(&self, old: ServerId, client: Client, key: &'static str) -> Begun<()> {
        self.begin_at(old, client, OLD_LEADER_ASKED, |client| drop(client.get(key)))
    }

    /// Starts an operation, and waits for one of its requests to reach `server`. If one does, records `premise` as met.
    fn begin_at(
        &self,
        server: ServerId,
        client: Client,
        premise: Premise,
        operation: impl FnOnce(&mut Client) + Send + 'static,
    ) -> Begun<()> {
        let begun = client.begin(operation);
        let moment = "a request reaches a server that must refuse it";
        self.world().witness_if(self.await_requests(moment, server, [begun.client()]), premise);
        begun
    }

    /// Delays all replies to `leader` by the given time, plus up to a millisecond.
    fn answer_late(&self, leader: ServerId, by: Duration) -> Vec<LinkConditions> {
        let by = DelayRange { min: by, max: by + Duration::from_millis(1) };
        let others = self.all_but(&[leader]).into_iter();
        others.map(|other| self.delay_replies(other, leader, by)).collect()
    }

    pub(super) fn serve_all(&self, begun: Vec<Begun<()>>) {
        self.heal();
        self.settle();
        let all: Vec<ServerId> = self.servers().collect();
        for waiting in &begun {
            waiting.reach(&all);
        }
        begun.into_iter().for_each(Begun::wait);
    }

    pub(super) fn other_leader(&self, than: ServerId) -> Option<ServerId> {
        let deadline = Instant::now() + WITH_AN_ELECTION;
        while Instant::now() < deadline {
            if let Some((_, leader)) = self.leader_now().filter(|(_, leader)| *leader != than) {
                return Some(leader);
            }
            self.sleep(Duration::from_millis(5));
        }
        None
    }
}

/// Makes one server's service wait for the given time before it applies its next command.
#[derive(Default)]
struct ApplyDelay(Mutex<Option<(ServerId, Duration)>>);

impl Hooks for Arc<ApplyDelay> {
    fn on_message(&self, server: ServerId, message: &ApplyMsg) {
        let is_command = matches!(message, ApplyMsg::Command { .. });
        let kept = self.0.lock().take_if(|(whom, _)| is_command && *whom == server);
        if let Some((_, length)) = kept {
            time::sleep(length);
        }
    }
}
