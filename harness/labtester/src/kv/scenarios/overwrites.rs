//! Scenarios in which a new leader overwrites the entries for which requests are waiting at the old one.

use labrpc::{Conditions, DelayRange};
use labrt::event;
use labrt::rand::Rng;
use labrt::time::Duration;
use labworld::choices::Verb;
use labworld::task::poll;
use raftapi::ServerId;
use rand::RngExt as _;

use super::leadership::WITH_AN_ELECTION;
use crate::kv::premises::LEADS_AGAIN;
use crate::kv::{Begun, Client, KvCluster};

/// The number of requests that wait at the old leader.
const WAITING: usize = 4;

/// How long a scene waits for one step of replication.
const STEP: Duration = Duration::from_secs(1);

/// Enough time for a server to handle what has arrived, even if it collects a batch first.
const HANDLING: Duration = Duration::from_millis(10);

impl KvCluster {
    /// Checks that a waiting request is not answered with the result of a different entry at the same index.
    ///
    /// That entry may be a second leader's, or a later one of the same server. It may also be an equal operation of
    /// another client, or a retry.
    pub fn expect_no_answer_of_another_term(&self) {
        let mut pieces = Vec::new();
        for round in 0..12 {
            // A new clerk may need a majority before it sends its first write.
            let (first, replacing) =
                (self.expect_settled_leader(), [WAITING + 1, 1, 2, 1][round % 4]);
            let mut clients: Vec<_> =
                (0..=WAITING + replacing).map(|_| self.client_at(first)).collect();
            let mut waiting = Vec::new();
            let has_led_again = self.lead_twice(first, replacing, &mut |server, count| {
                for _ in 0..count {
                    let piece = format!("<{round}.{}>", waiting.len());
                    pieces.push(piece.clone());
                    let client = clients.pop().expect("there is a client for each write");
                    client.reach(&[server]);
                    waiting.push(client.begin(move |client| client.append("twice", &piece)));
                }
                let clients = waiting.iter().rev().take(count).map(Begun::client);
                self.await_requests("requests reach each of two leaders", server, clients);
            });
            if has_led_again {
                poll(STEP, HANDLING, || waiting.last().is_some_and(Begun::has_ended));
                self.world().witness_if(waiting.last().is_some_and(Begun::has_ended), LEADS_AGAIN);
            }
            self.serve_all(waiting);
        }
        let value = self.client().get("twice");
        for piece in pieces {
            self.expect_once_and_in_order(&value, std::iter::once(piece));
        }
        let rng = &mut self.rng("equal operations");
        for has_retries in [false, true] {
            self.repeat_at_an_old_leader(|client| client.append("equal", "x"), has_retries, rng);
            self.repeat_at_an_old_leader(|client| client.put("equal", "before"), has_retries, rng);
            self.repeat_at_an_old_leader(|client| drop(client.get("equal")), has_retries, rng);
        }
    }

    /// Lets a second leader overwrite the entries of the leader `first`, which then leads again and gets another write.
    /// Returns `true` if it does. The servers stay partitioned.
    ///
    /// `write` must begin a number of writes at a server, and return once they have arrived. The second leader gets
    /// `replacing` writes. If those are few, `first` itself reuses an index at which a write waits.
    #[doc(hidden)]
    pub fn lead_twice(
        &self,
        first: ServerId,
        replacing: usize,
        write: &mut dyn FnMut(ServerId, usize),
    ) -> bool {
        let world = self.world();
        self.split_off(&[first]);
        let Some(second) = self.other_leader(first) else { return false };

        // A write may wait for little more than an election timeout. So the old leader gets its writes last, when a
        // request of the second leader is ready to arrive.
        let late = DelayRange { min: WITH_AN_ELECTION, max: WITH_AN_ELECTION };
        let held = self.group().hold_back_messages_on(vec![(first, second), (second, first)], late);
        self.partition(|server| if server == second { first.0 } else { server.0 });
        let sent = self.bytes_sent(second, first);
        write(second, replacing);
        poll(STEP, HANDLING, || self.bytes_sent(second, first) > sent);
        write(first, WAITING);
        self.sleep(HANDLING);

        let size = |server| self.persister(server).raft_state_size();
        drop(held);
        self.deliver_early(Duration::ZERO);
        // With equal logs, only the votes differ.
        let is_replaced = || !self.leads(first) && size(first).abs_diff(size(second)) <= 8;
        world.await_moment("the entries of waiting requests are replaced", STEP, &is_replaced);
        self.sleep(HANDLING);

        // Only `first` can win in this majority, because the others lack its entries.
        let companions = self.all_but(&[first, second]);
        self.split_off(&[&[first], &companions[..self.quorum().needed() - 1]].concat());
        poll(WITH_AN_ELECTION, HANDLING / 2, || self.leads(first));
        let leads = world.count_moment("a deposed leader leads again", self.leads(first));
        if leads {
            write(first, 1);
        }
        leads
    }

    /// Lets a new leader execute `operation` and then overwrite its key. Several clients then send the same operation to
    /// the old leader, which appends it at the same indexes just before it is reconnected.
    fn repeat_at_an_old_leader(
        &self,
        operation: fn(&mut Client),
        has_retries: bool,
        rng: &mut Rng,
    ) {
        let old = self.expect_settled_leader();
        let minority = self.minority_with(old, rng);
        let mut writer = self.client().with_promise(3 * WITH_AN_ELECTION);
        writer.put("equal", "before");
        let count = rng.random_range(1..WAITING) + usize::from(has_retries);
        let clients: Vec<_> = (0..count).map(|_| self.client_at(old)).collect();
        self.split_off(&minority);
        writer.reach(&self.all_but(&minority));
        let (cluster, name) = (self.downgrade(), writer.name().to_owned());
        let set_links = move |conditions| {
            let Some(cluster) = cluster.upgrade() else { return };
            for server in cluster.servers() {
                cluster.network().set_link_conditions(&name, cluster.name_of(server), conditions);
            }
        };
        let what = format!("for a while, each request of {} arrives twice", writer.name());
        if has_retries && self.world().injects(Verb::Reorder, &what) {
            let twice = Conditions {
                duplicate: 1.0,
                duplicate_delay: DelayRange::NONE,
                ..Conditions::reliable()
            };
            set_links(Some(twice));
            // A server may fail both copies of a request, so the duplicates end long before the writer's deadline.
            let set_links = set_links.clone();
            event::after(WITH_AN_ELECTION, move || set_links(None));
        }
        for _ in 0..=clients.len() {
            operation(&mut writer);
        }
        set_links(None);
        writer.put("equal", "after");
        // The writer's own request will be replaced by one of its earlier ones.
        writer.reach(&[old]);
        let own = writer.begin(operation);
        self.await_requests("a client returns to an old leader", old, [own.client()]);
        let mut waiting: Vec<_> =
            clients.into_iter().map(|client| client.begin(operation)).collect();
        self.await_requests(
            "equal requests reach an old leader",
            old,
            waiting.iter().map(Begun::client),
        );
        waiting.push(own);
        self.sleep(2 * HANDLING);
        self.serve_all(waiting);
        self.client().get("equal");
    }
}
