//! A retry that certainly is a duplicate. Random faults cause one only now and then, and seldom long after the request.

use std::sync::Arc;

use labrpc::NetEventKind;
use labrt::time::{Duration, Instant};
use labworld::choices::StoryFault;
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::kv::premises::WRITE_IS_RETRIED;
use crate::kv::{Begun, Client, KvCluster};

/// What is appended.
const PIECE: &str = "retried ";

/// How long the servers have to execute the append.
const EXECUTED_WITHIN: Duration = Duration::from_secs(3);

/// The number of requests that a clerk may need for an append. Nearly all need one.
const MOST_REQUESTS: u64 = 3;

/// The limit for the retry. It is as long as the Go tests allow.
const ANSWERED_WITHIN: Duration = Duration::from_mins(2);

/// An append that the servers have executed. Its client has no reply, and is paused.
struct Held {
    key: String,
    append: Begun<()>,
    replies: Arc<Mutex<Replies>>,
}

/// What happens to the replies to a client.
#[derive(Clone, Copy, PartialEq)]
enum Replies {
    /// They arrive until it has sent this many more requests.
    ArriveUntil(u64),
    Lost,
    /// They are not lost any more, and one has arrived.
    ArriveAgain,
}

impl KvCluster {
    /// Drops the reply to an executed append, and pauses its client while `story` runs. Then checks that the client's
    /// retry is answered without being executed again. All servers must be up and connected before and after `story`.
    pub fn hold_a_retry_during(&self, story: impl FnOnce()) {
        let mut reader = self.client();
        let held = (1..=MOST_REQUESTS).find_map(|request| self.hold(request, &mut reader));
        story();
        let Some(Held { key, append, replies }) = held else { return };

        self.answer(append);
        if *replies.lock() == Replies::ArriveAgain {
            self.world().witness(WRITE_IS_RETRIED);
        }
        // Reports name a repeated piece only as long as no two are equal.
        if reader.get(&key).contains(PIECE) {
            self.expect_linearizable();
        }
        // This is no retry, although it looks the same.
        reader.append(&key, PIECE);
        reader.get(&key);
    }

    /// Begins an append, and loses all replies from this request of the clerk on. Returns `None` if that does not leave
    /// it executed and unanswered.
    fn hold(&self, request: u64, reader: &mut Client) -> Option<Held> {
        let mut client = self.client();
        let key = format!("retry{request}");
        client.put(&key, "put ");
        // Shrinking may have left an operation out.
        if reader.get(&key).is_empty() {
            return None;
        }

        let what = format!(
            "the reply to {}'s next append is lost, and its retry is held back",
            client.name()
        );
        if !self.world().injects(StoryFault::DEAFEN_CLIENT, &what) {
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
        // Now the value does not show that the append was executed.
        reader.put(&key, "overwritten ");
        Some(Held { key, append, replies })
    }

    /// Cuts the links to a client when it has sent this many more requests.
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

    /// Lets the client of an append go on, and waits for it.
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
