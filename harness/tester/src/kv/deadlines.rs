//! How long operations may take.
//!
//! While servers crash or the network is partitioned there is no limit: without a majority a client has to
//! wait. Once the faults are over, every operation must end.

use std::collections::BTreeMap;
use std::sync::Arc;

use labrt::sim;
use labrt::time::{self, Duration, Instant};
use linearize::OpId;

use super::KvCluster;
use crate::report::Failure;
use crate::task;
use crate::text::{at, span};

/// The limit for an operation with all servers up and connected, including elections and a network that
/// loses every tenth message.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);

/// The limit for an operation of a majority that may have lost its leader. It takes an election, and not much more.
pub(super) const WITH_AN_ELECTION: Duration = Duration::from_secs(5);

/// The limit for the first operation of a clerk, which knows no leader yet. It is enough for a clerk that tries
/// servers at random, and waits a moment after each refusal.
const FIRST: Duration = Duration::from_secs(2);

/// The limit for an operation in a test of the Go lab, which only limits the whole test.
const AS_IN_GO: Duration = Duration::from_mins(2);

pub(super) struct Patience {
    /// Since when all servers are up and connected; `None` while they are not.
    pub(super) calm: Option<Instant>,
    limit: Duration,
    /// `true` if no limit is stricter than in the Go tests.
    as_in_go: bool,
    pub(super) under_way: BTreeMap<OpId, UnderWay>,
}

pub(super) struct UnderWay {
    pub(super) client: Arc<str>,
    pub(super) what: String,
    pub(super) since: Instant,
    /// A limit that applies even during faults.
    pub(super) promise: Option<Duration>,
    pub(super) is_first: bool,
}

impl Patience {
    pub(super) fn new() -> Patience {
        Patience {
            calm: Some(Instant::now()),
            limit: PATIENCE,
            as_in_go: false,
            under_way: BTreeMap::new(),
        }
    }

    /// Ends an operation. Returns a failure if it took too long.
    pub(super) fn ends(&mut self, id: OpId) -> Option<Failure> {
        let operation = self.under_way.remove(&id)?;
        self.judge(&operation, "it ended")
    }

    fn overdue(&self) -> Option<Failure> {
        self.under_way.values().find_map(|operation| self.judge(operation, "it has not ended"))
    }

    fn judge(&self, operation: &UnderWay, how: &str) -> Option<Failure> {
        let UnderWay { client, what, since, promise, is_first } = operation;
        let limit = if *is_first { self.limit.max(FIRST) } else { self.limit };
        let (limit, promise) =
            if self.as_in_go { (AS_IN_GO, promise.map(|_| AS_IN_GO)) } else { (limit, *promise) };
        let (from, limit, why) = match (promise, self.calm) {
            (Some(promise), _) => (*since, promise, "a majority is up and can be reached"),
            (None, Some(calm)) => ((*since).max(calm), limit, "all servers are up and connected"),
            (None, None) => return None,
        };
        if from.elapsed() <= limit {
            return None;
        }
        let failure = Failure::liveness("an operation takes too long")
            .expected(format!("an operation ends within {} when {why}", span(limit)))
            .observed(format!(
                "{client} called {what} {} earlier; {how} {}",
                span(since.elapsed()),
                at(sim::elapsed())
            ))
            .hint(
                "what a server does with a request that it cannot serve, what wakes a waiting request, and which server the clerk tries next",
            );
        Some(failure)
    }
}

impl KvCluster {
    /// Sets the limit for operations while there are no faults. A leader must have been elected.
    pub fn set_patience(&self, limit: Duration) {
        self.shared.patience.lock().limit = limit;
    }

    /// Makes no limit stricter than in the Go tests, for a test that has the name of one. An operation may take two
    /// minutes, requests are not counted, and the size of the Raft state matters only when clients are idle. The test's
    /// own time limit must allow for that.
    pub fn use_limits_of_go(&self) {
        self.shared.patience.lock().as_in_go = true;
        self.allow_long_logs();
    }

    pub(super) fn has_limits_of_go(&self) -> bool {
        self.shared.patience.lock().as_in_go
    }
}

/// Starts a task that looks for operations that never end. (Others are checked when they end.)
pub(super) fn watch(kv: &KvCluster) {
    let kv = kv.clone();
    task::start("patience", move || {
        loop {
            time::sleep(Duration::from_millis(250));
            let overdue = kv.shared.patience.lock().overdue();
            if let Some(failure) = overdue {
                kv.fail(failure);
            }
        }
    });
}
