//! How a retry gets its result without a new entry (§8).
//!
//! A request times out so that its client can look for another leader. If this server was cut off only briefly, the entry
//! may be applied while the client is away. A new entry could time out just like the first, and so on forever.

use std::time::{Duration, Instant};
use std::{collections::BTreeMap, sync::Arc};

use super::{
    ClientId,
    pending::{OpId, Ticket},
    sessions::{Lookup, Sessions},
};

/// A client that has not returned after this time is probably gone. Its ticket may hold a large result.
const KEEP_FOR: Duration = Duration::from_mins(1);

/// What handlers know about earlier attempts.
pub(super) struct Retries<T> {
    /// A clone of the apply loop's table. It may lag, so the apply loop still has to filter duplicates.
    pub(super) sessions: Sessions<T>,
    /// The ticket for which each client's last request timed out. Reads need this, since they have no session. The
    /// result is not stale, because the entry was appended after the client began the read.
    timed_out: BTreeMap<ClientId, (Arc<Ticket<T>>, Instant)>,
    swept_at: Instant,
}

impl<T: Clone> Retries<T> {
    pub(super) fn new(sessions: Sessions<T>) -> Retries<T> {
        Retries { sessions, timed_out: BTreeMap::new(), swept_at: Instant::now() }
    }

    /// Takes the apply loop's latest table, and occasionally drops old tickets.
    pub(super) fn on_applied(&mut self, sessions: Sessions<T>) {
        self.sessions = sessions;
        if !self.timed_out.is_empty() && self.swept_at.elapsed() > KEEP_FOR / 10 {
            self.timed_out.retain(|_, (_, since)| since.elapsed() < KEEP_FOR);
            self.swept_at = Instant::now();
        }
    }

    /// Returns the output of a write that this server has executed.
    pub(super) fn output_of(&self, op: OpId) -> Option<T> {
        let Lookup::Done(output) = self.sessions.look_up(op) else { return None };
        Some(output)
    }

    /// Keeps a ticket until its client's next request.
    pub(super) fn keep(&mut self, ticket: Arc<Ticket<T>>) {
        self.timed_out.insert(ticket.op.client, (ticket, Instant::now()));
    }

    /// Removes the ticket kept for this operation's client, and returns it if it is for the same operation.
    pub(super) fn take(&mut self, op: OpId) -> Option<Arc<Ticket<T>>> {
        self.timed_out.remove(&op.client).map(|(ticket, _)| ticket).filter(|ticket| ticket.op == op)
    }
}
