//! Tests that a server saves before it answers (Raft Figure 2, "Persistent state").
//!
//! A save normally takes no time, so a server that answers first and saves next beats any crash. On a slow disk, it is
//! still saving when its answer arrives, and a crash at that moment loses what the answer promised.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use labrpc::NetEventKind::{ReplyDelivered, RequestDelivered};
use labrt::sim;
use labrt::time::{self, Duration};
use labworld::token::Token;
use raftapi::ServerId;
use raftapi::harness::Disk as _;

use crate::choices::Verb;
use crate::premises::SLOW_SERVER_CRASHED;
use crate::task::poll;
use crate::text::{at, span};
use crate::{Cluster, Purpose};

/// How long each save takes. Three in a row stay below [`SURELY_SAVED`](crate::elections::SURELY_SAVED).
const SLOW_SAVE: Duration = Duration::from_millis(15);

impl Cluster {
    /// Makes each save of `server` take 15 ms, calls `ask`, and crashes the server as soon as its answer to a request
    /// with this `purpose` has arrived. The server restarts with a fast disk, and stays disconnected.
    ///
    /// The crash also comes when `is_relied_on` shows that the cluster counts on the save, or after `patience`. That
    /// function must not query the slow server, which might not respond until its save is done.
    pub fn restart_on_answer(
        &self,
        server: ServerId,
        purpose: Purpose,
        patience: Duration,
        ask: impl FnOnce(),
        mut is_relied_on: impl FnMut() -> bool,
    ) {
        let name = self.name_of(server).to_owned();
        let what = format!("each save of {name} takes {}", span(SLOW_SAVE));
        let is_slow = self.world().injects(Verb::HoldUp, &what);
        let has_method = self.purposes().knows(purpose);
        let [is_asked, has_answered] = [false; 2].map(|flag| Arc::new(AtomicBool::new(flag)));
        let (token, saving) = (Token::default(), Token::default());
        let active = token.hold();

        let (watching, asked, saves) = (token.clone(), Arc::clone(&is_asked), saving.clone());
        self.persister(server).before_save(move |_| {
            // If no method has the purpose, as in a design with a single method, any request that causes a save counts.
            asked.fetch_or(!has_method, Relaxed);
            if is_slow && watching.is_held() {
                let _saving = saves.hold();
                time::sleep(SLOW_SAVE);
            }
        });

        let (cluster, answered) = (self.downgrade(), Arc::clone(&has_answered));
        self.observe_messages(move |event| {
            let Some(cluster) = cluster.upgrade().filter(|_| token.is_held()) else { return };
            if event.kind == RequestDelivered && event.to == name {
                is_asked.fetch_or(cluster.purpose(event.method) == purpose, Relaxed);
            }
            let is_answer = if cluster.answers_are_calls() {
                event.kind == RequestDelivered && event.from == name
            } else {
                event.kind == ReplyDelivered && event.to == name
            };
            answered.fetch_or(is_answer && is_asked.load(Relaxed), Relaxed);
        });

        ask();
        let mut is_due = false;
        poll(patience, Duration::from_millis(1), || {
            is_due = has_answered.load(Relaxed) || is_relied_on();
            is_due
        });
        self.world().witness_if(is_due, SLOW_SERVER_CRASHED);
        drop(active);
        let (was_saving, restarts, now) = (saving.is_held(), self.restarts(), sim::elapsed());
        self.restart(server);
        // Shrinking may have omitted the crash. The note gives no advice, since a correct server can be saving too.
        if was_saving && self.restarts() > restarts {
            self.measures().note_on_failure(&format!(
                "{server} crashed during a slow save, {}, so that save was lost",
                at(now)
            ));
        }
    }
}
