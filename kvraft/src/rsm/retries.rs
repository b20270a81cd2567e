//! How a retry gets its result without a new entry (§8).
//!
//! A request times out so that its client can look for another leader. If this server was only slow, the entry may be
//! applied while the client is away. A new entry would time out just like the first, and so on forever.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    ClientId, MAX_SESSIONS,
    pending::{OpId, Ticket},
    sessions::{Lookup, Sessions},
};

/// What handlers know about earlier attempts.
pub(super) struct Retries<T> {
    /// A clone of the apply loop's table. It may lag, so the apply loop still has to filter duplicates.
    pub(super) sessions: Sessions<T>,
    /// The ticket for which each client's last request timed out. Reads need this, since they have no session. The
    /// result is not stale, because the entry was appended after the client began the read.
    timed_out: BTreeMap<ClientId, Arc<Ticket<T>>>,
}

impl<T: Clone> Retries<T> {
    pub(super) fn new(sessions: Sessions<T>) -> Retries<T> {
        Retries { sessions, timed_out: BTreeMap::new() }
    }

    /// Returns the output of a write that this server has executed.
    pub(super) fn output_of(&self, op: OpId) -> Option<T> {
        let Lookup::Done(output) = self.sessions.look_up(op) else { return None };
        Some(output)
    }

    /// Keeps a ticket until its client's next request.
    pub(super) fn keep(&mut self, ticket: Arc<Ticket<T>>) {
        if self.timed_out.len() >= MAX_SESSIONS {
            self.timed_out.pop_first(); // some clients never return
        }
        self.timed_out.insert(ticket.op.client, ticket);
    }

    /// Removes the ticket kept for this operation's client, and returns it if it is for the same operation.
    pub(super) fn take(&mut self, op: OpId) -> Option<Arc<Ticket<T>>> {
        self.timed_out.remove(&op.client).filter(|ticket| ticket.op == op)
    }
}
