//! Forces a clerk to retry a request that has already been executed. Random faults cause such duplicates only
//! occasionally, and rarely long after the original request.

use std::sync::Arc;

use labrpc::NetEventKind;
use labrt::time::{Duration, Instant};
use labworld::choices::Verb;
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::kv::premises::WRITE_IS_RETRIED;
use crate::kv::{Begun, Client, KvCluster};

/// The value that is appended.
const PIECE: &str = "retried ";

/// How long the servers have to execute the append.
const EXECUTED_WITHIN: Duration = Duration::from_secs(3);

/// The maximum number of requests that a clerk may send before its append is executed. Nearly all clerks need just one.
const MOST_REQUESTS: u64 = 3;

/// The timeout for the retry, which matches the Go tests' limit.
const ANSWERED_WITHIN: Duration = Duration::from_mins(2);

/// An append that has been executed, but whose client is paused and has not received the reply.
struct Held {
    key: String,
    append: Begun<()>,
    replies: Arc<Mutex<Replies>>,
}

/// Whether the servers' replies currently reach the client.
#[derive(Clone, Copy, PartialEq)]
enum Replies {
    /// Replies arrive until the client has sent this many more requests.
    ArriveUntil(u64),
    Lost,
    /// Replies are no longer being dropped, and one has arrived.
    ArriveAgain,
}

impl KvCluster {
    /// Lets an append execute, but drops the reply. The append's client stays paused while `scenario` runs, and then
    /// retries. Checks that the servers answer the retry without executing the append again.
    ///
    /// All servers must be up and connected before and after `scenario`.
    pub fn hold_a_retry_during(&self, scenario: impl FnOnce()) {
        let mut reader = self.client();
        let held = (1..=MOST_REQUESTS).find_map(|request| self.hold(request, &mut reader));
        scenario();
        let Some(Held { key, append, replies }) = held else { return };

        self.answer(append);
        self.world().witness_if(*replies.lock() == Replies::ArriveAgain, WRITE_IS_RETRIED);
        // Check linearizability now, before `PIECE` is appended again below. Once two appends have the same value, a
        // report can no longer tell which append was executed twice.
        if reader.get(&key).contains(PIECE) {
            self.expect_linearizable();
        }
        // The next append has the same key and value as the retry. It is a new operation, so it must be executed.
        reader.append(&key, PIECE);
        reader.get(&key);
    }

    /// Starts an append, and begins to drop replies when the clerk sends request number `request`. Returns `Some` only
    /// if the append was executed but the clerk got no answer.
    fn hold(&self, request: u64, reader: &mut Client) -> Option<Held> {
        let mut client = self.client();
        let key = format!("retry{request}");
        client.put(&key, "put ");
        // The key is empty if shrinking has omitted the put or the get.
        if reader.get(&key).is_empty() {
            return None;
        }

        let what = format!(
            "the reply to {}'s next append is lost, and its retry is held back",
            client.name()
        );
        if !self.world().injects(Verb::DeafenClient, &what) {
            return None;
        }
        let replies = self.lose_replies_from(request, client.name());
        let appended = key.clone();
        let append = client.begin(move |client| client.append_at_leisure(&appended, PIECE));
        let deadline = Instant::now() + EXECUTED_WITHIN;
        let mut is_executed = false;
        while !is_executed && Instant::now() < deadline {
            self.sleep(Duration::from_millis(10));
            is_executed = reader.get(&key).contains(PIECE);
        }
        self.expect_linearizable();
        if !is_executed || append.has_ended() {
            *replies.lock() = Replies::ArriveAgain;
            self.answer(append);
            return None;
        }

        append.node().pause();
        // Overwrite the value, so that it no longer reveals that the append was executed.
        reader.put(&key, "overwritten ");
        Some(Held { key, append, replies })
    }

    /// Starts dropping all replies to `client` when it sends its `request`-th request, counting from now.
    fn lose_replies_from(&self, request: u64, client: &str) -> Arc<Mutex<Replies>> {
        let replies = Arc::new(Mutex::new(Replies::ArriveUntil(request)));
        let (state, client, cluster) = (Arc::clone(&replies), client.to_owned(), self.downgrade());
        self.network().observe(move |event| {
            if event.from != client {
                return;
            }
            let before = *state.lock();
            let after = match (before, event.kind) {
                (Replies::ArriveUntil(1), NetEventKind::RequestSent) => Replies::Lost,
                (Replies::ArriveUntil(n), NetEventKind::RequestSent) => Replies::ArriveUntil(n - 1),
                (Replies::Lost, NetEventKind::ReplyDelivered) => Replies::ArriveAgain,
                _ => return,
            };
            *state.lock() = after;
            if let Some(cluster) = cluster.upgrade().filter(|_| after == Replies::Lost) {
                cut_replies(&cluster, &client);
            }
        });
        replies
    }

    /// Reconnects and resumes the append's client, and waits for the append to complete.
    fn answer(&self, append: Begun<()>) {
        append.reach(&self.all_but(&[]));
        append.node().resume();
        append.expect_within(ANSWERED_WITHIN, Instant::now(), "the retry of an append");
    }
}

fn cut_replies(cluster: &Cluster, client: &str) {
    for server in cluster.servers() {
        cluster.network().set_link(cluster.name_of(server), client, false);
    }
}
