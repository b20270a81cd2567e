//! Deadlines for client operations, which turn a hung service into a liveness failure.
//!
//! No deadline applies while servers are crashing or the network is partitioned, because a client has to wait when
//! there is no majority. Once the faults end, every operation must complete in time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labrt::sim;
use labrt::time::{self, Duration, Instant};

use crate::report::Failure;
use crate::task;
use crate::text::{at, span};
use crate::world::World;

/// The default timeout for an operation while all servers are up and connected. It allows for
/// elections and for 10% message loss.
pub const PATIENCE: Duration = Duration::from_secs(10);

/// The minimum timeout for a clerk's first operation, when it still has to find the leader. It is long enough for a
/// clerk that tries servers at random and pauses briefly after each rejected request.
const FIRST: Duration = Duration::from_secs(2);

/// The operation timeout in tests ported from MIT's Go labs. The Go tests limit only the duration of the whole test,
/// not that of each operation.
const AS_IN_GO: Duration = Duration::from_mins(2);

pub(super) struct Deadlines {
    /// The start of the current fault-free period, or `None` while faults are being injected.
    calm: Option<Instant>,
    limit: Duration,
    /// Whether timeouts are relaxed to match the Go tests.
    as_in_go: bool,
    /// The pending operations, keyed by operation number.
    under_way: BTreeMap<u64, UnderWay>,
    is_watched: bool,
    /// The hint to report if an operation times out.
    hint: &'static str,
}

pub(super) struct UnderWay {
    pub(super) client: Arc<str>,
    pub(super) what: String,
    pub(super) since: Instant,
    /// The operation's timeout, enforced even during faults. If `None`, the operation has a deadline only in fault-free
    /// periods.
    pub(super) promise: Option<Duration>,
    pub(super) is_first: bool,
    /// `true` while the client can reach only some of the servers.
    pub(super) is_confined: Arc<AtomicBool>,
}

/// An operation that has missed its deadline.
pub(super) struct Overdue {
    pub(super) failure: Failure,
    /// `true` if the client can reach only some of the servers.
    pub(super) is_confined: bool,
}

impl Default for Deadlines {
    fn default() -> Deadlines {
        Deadlines {
            calm: Some(Instant::now()),
            limit: PATIENCE,
            as_in_go: false,
            under_way: BTreeMap::new(),
            is_watched: false,
            hint: "",
        }
    }
}

impl Deadlines {
    pub(super) fn begin(&mut self, number: u64, operation: UnderWay) {
        self.under_way.insert(number, operation);
    }

    /// Marks an operation as complete. Returns a failure if it missed its deadline.
    pub(super) fn end(&mut self, number: u64) -> Option<Overdue> {
        let operation = self.under_way.remove(&number)?;
        self.judge(&operation, "it returned")
    }

    fn overdue(&self) -> Option<Overdue> {
        self.under_way.values().find_map(|operation| self.judge(operation, "it was still pending"))
    }

    fn judge(&self, operation: &UnderWay, how: &str) -> Option<Overdue> {
        let UnderWay { client, what, since, promise, is_first, is_confined } = operation;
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
        let failure = Failure::liveness(labrecord::SLOW_OPERATION)
            .about(client)
            .expected(format!("an operation ends within {} when {why}", span(limit)))
            .observed(format!(
                "{client} called {what} {} earlier; {how} {}",
                span(since.elapsed()),
                at(sim::elapsed())
            ))
            .hint(self.hint);
        Some(Overdue { failure, is_confined: is_confined.load(Ordering::Relaxed) })
    }
}

impl World {
    pub(super) fn miss_deadline(&self, overdue: Overdue) -> ! {
        // A confined client can reach only some servers, so it makes progress only if one of them is the leader. The
        // scenario uses faults to make one of them the leader. So if shrinking has removed any fault, the missed
        // deadline proves nothing.
        if overdue.is_confined {
            self.rely_on_all_faults();
        }
        self.fail(overdue.failure)
    }

    /// Starts enforcing client deadlines again, until the next crash or partition.
    ///
    /// Call this once the scenario has ended its faults; it does not end any faults itself.
    /// Deadlines are also enforced at the start of a run.
    pub fn settle(&self) {
        self.shared.clients.deadlines.lock().calm = Some(Instant::now());
    }

    /// Suspends client deadlines until [`settle`](Self::settle) is called.
    pub fn disturb(&self) {
        self.shared.clients.deadlines.lock().calm = None;
    }

    /// Sets the timeout for operations while there are no faults. The default is [`PATIENCE`].
    pub fn set_patience(&self, limit: Duration) {
        self.shared.clients.deadlines.lock().limit = limit;
    }

    /// Sets the hint that the report shows when an operation misses its deadline.
    pub fn set_deadline_hint(&self, hint: &'static str) {
        self.shared.clients.deadlines.lock().hint = hint;
    }

    /// Gives every operation a two-minute timeout, to match the Go tests. The test's overall time
    /// limit must allow for this.
    pub fn use_deadlines_of_go(&self) {
        self.shared.clients.deadlines.lock().as_in_go = true;
    }

    /// Returns `true` if [`use_deadlines_of_go`](Self::use_deadlines_of_go) has been called.
    pub fn has_deadlines_of_go(&self) -> bool {
        self.shared.clients.deadlines.lock().as_in_go
    }

    /// Starts the watchdog task, unless it is already running. The watchdog detects operations that never return. All
    /// other operations are checked when they return.
    ///
    /// This method is called automatically when the first [`client`](Self::client) is created. Do not call this method
    /// from a server's node.
    pub fn watch_deadlines(&self) {
        if std::mem::replace(&mut self.shared.clients.deadlines.lock().is_watched, true) {
            return;
        }
        let world = self.clone();
        task::start("patience", move || {
            loop {
                time::sleep(Duration::from_millis(250));
                let overdue = world.shared.clients.deadlines.lock().overdue();
                if let Some(overdue) = overdue {
                    world.miss_deadline(overdue);
                }
            }
        });
    }
}
