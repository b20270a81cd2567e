//! Queries a server whenever a message may have changed its state.
//!
//! The tester therefore detects even a leader that lasts only a few milliseconds. Sampling every half second would miss
//! such a leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labrpc::{NetEvent, NetEventKind};
use labrt::channel::{self, Sender};
use labrt::event;
use labrt::time::Duration;
use raftapi::ServerId;

use crate::purpose::Purpose;
use crate::{inspect, task};

/// The tester queries a server's state this long after the server sends or receives a message. The delay is long enough
/// for the message's handler to have run. It is shorter than any message's latency, so the effects of one message are
/// seen before the next arrives.
const SETTLE: Duration = Duration::from_micros(75);

/// The servers whose state the tester is about to query, because they have just sent or received a message.
struct Pending {
    /// A bit set of the servers to query. While it is nonzero, a wakeup of the watcher task is already scheduled.
    servers: AtomicU64,
    /// A bit set of the servers whose logs must be checked as well.
    logs: AtomicU64,
    bell: Sender<()>,
}

/// Returns a network observer that calls `look(server, check_log)` shortly after `server` sends or receives messages.
/// `check_log` is `true` if any of those messages concerned a snapshot. It tells `look` to check the server's log too.
pub(crate) fn observer(
    look: impl Fn(ServerId, bool) + Send + 'static,
) -> impl Fn(&NetEvent<'_>, Purpose) + Send + Sync {
    let (bell, rings) = channel::unbounded();
    let pending = Arc::new(Pending { servers: AtomicU64::new(0), logs: AtomicU64::new(0), bell });

    let seen = Arc::clone(&pending);
    task::start("watcher", move || {
        while rings.recv().is_ok() {
            let servers = seen.servers.swap(0, Ordering::Relaxed);
            let logs = seen.logs.swap(0, Ordering::Relaxed);
            for server in (0..64 - servers.leading_zeros() as usize)
                .filter(|server| (servers >> server) & 1 == 1)
            {
                look(ServerId(server), (logs >> server) & 1 == 1);
            }
        }
    });

    move |event, purpose| {
        let may_change = matches!(
            event.kind,
            NetEventKind::RequestSent
                | NetEventKind::RequestDelivered
                | NetEventKind::ReplyDelivered
        );
        if may_change && let Some(ServerId(server)) = inspect::place(event) {
            if purpose == Purpose::Snapshot {
                pending.logs.fetch_or(1 << server, Ordering::Relaxed);
            }
            if pending.servers.fetch_or(1 << server, Ordering::Relaxed) == 0 {
                let pending = Arc::clone(&pending);
                event::after(SETTLE, move || {
                    let _ = pending.bell.send(());
                });
            }
        }
    }
}
