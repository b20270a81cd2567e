//! Executes client operations through the lab's clerks, which take care of finding the leader.

use std::sync::Arc;

use labrpc::ClientEnd;
use parking_lot::Mutex;
use raftapi::LogIndex;
use raftapi::harness::system::Clerk;

use crate::budget::Budget;
use crate::extended::{BatchClerk, ExtendedServer};
use crate::resp::{Reply, to_bytes};

/// The maximum total size of the writes that one server has in flight, in bytes. The leader saves the writes from all
/// servers in one step, and sends no heartbeats during that step. The limit keeps the step short.
const IN_FLIGHT: usize = 4 << 20;

/// An operation on a key.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Op {
    Get { key: String },
    Put { key: String, value: String },
    Append { key: String, value: String },
}

impl Op {
    pub(crate) fn size(&self) -> usize {
        match self {
            Op::Get { key } => key.len(),
            Op::Put { key, value } | Op::Append { key, value } => key.len() + value.len(),
        }
    }
}

/// The constructor for clerks, which either execute one operation at a time or support batches.
#[derive(Clone, Copy)]
pub(crate) enum NewClerk {
    Plain(fn(Vec<ClientEnd>) -> Box<dyn Clerk>),
    Batch(fn(Vec<ClientEnd>) -> BatchClerk),
}

enum AnyClerk {
    Plain(Box<dyn Clerk>),
    Batch(BatchClerk),
}

pub(crate) struct Executor {
    pub(crate) ends: Vec<ClientEnd>,
    new_clerk: NewClerk,
    /// The local server, if it supports reads that bypass the log.
    reader: Option<Arc<dyn ExtendedServer>>,
    /// Idle clerks. They are reused because the servers keep state for every clerk.
    spare: Mutex<Vec<AnyClerk>>,
    pub(crate) in_flight: Budget,
}

impl Executor {
    pub(crate) fn new(
        ends: Vec<ClientEnd>,
        new_clerk: NewClerk,
        reader: Option<Arc<dyn ExtendedServer>>,
    ) -> Executor {
        let in_flight = Budget::new(IN_FLIGHT);
        Executor { ends, new_clerk, reader, spare: Mutex::default(), in_flight }
    }

    /// Returns `true` if the clerks support batches, in which case [`Executor::execute`] is atomic.
    pub(crate) fn has_batches(&self) -> bool {
        matches!(self.new_clerk, NewClerk::Batch(_))
    }

    /// Reads a key, bypassing the log if possible.
    ///
    /// `index` caches the read index between calls. Several reads may share one read index if they arrived together,
    /// with no write between them.
    pub(crate) fn get(&self, key: String, index: &mut Option<LogIndex>) -> Reply {
        if let Some(reader) = &self.reader {
            *index = index.or_else(|| reader.read_index().ok());
            if let Some(value) = index.and_then(|index| reader.read_at_index(index, &key)) {
                return value_reply(value);
            }
        }
        // Fall back to reading through the log, because this server does not support read indexes, knows no leader or
        // is lagging. Clear the cached index. Otherwise a later read could use that index, and see older state than
        // this read does.
        *index = None;
        self.execute(vec![Op::Get { key }]).remove(0)
    }

    /// Executes operations in order, and returns a reply for each. If the client disconnects, the operations are
    /// abandoned, and the stack unwinds to `caller::on_behalf`.
    pub(crate) fn execute(&self, ops: Vec<Op>) -> Vec<Reply> {
        let _share = self.in_flight.take(ops.iter().map(Op::size).sum());
        let spare = self.spare.lock().pop();
        let mut clerk = spare.unwrap_or_else(|| match self.new_clerk {
            NewClerk::Plain(new) => AnyClerk::Plain(new(self.ends.clone())),
            NewClerk::Batch(new) => AnyClerk::Batch(new(self.ends.clone())),
        });
        let replies = match &mut clerk {
            AnyClerk::Plain(clerk) => ops.iter().map(|op| execute_one(&mut **clerk, op)).collect(),
            AnyClerk::Batch(clerk) => execute_batch(clerk, ops),
        };
        self.spare.lock().push(clerk);
        replies
    }
}

fn execute_one(clerk: &mut dyn Clerk, op: &Op) -> Reply {
    match op {
        Op::Get { key } => value_reply(clerk.get(key)),
        Op::Put { key, value } => {
            clerk.put(key, value);
            Reply::OK
        }
        Op::Append { key, value } => {
            clerk.append(key, value);
            // Redis replies with the new length, but the lab's `append` returns nothing. A separate read is needed, so
            // the length may include later writes.
            Reply::Integer(clerk.get(key).chars().count())
        }
    }
}

fn execute_batch(clerk: &mut BatchClerk, ops: Vec<Op>) -> Vec<Reply> {
    let words = ops.into_iter().map(|op| match op {
        Op::Get { key } => ("get", key, String::new()),
        Op::Put { key, value } => ("put", key, value),
        Op::Append { key, value } => ("append", key, value),
    });
    let batch: Vec<_> = words.collect();
    let names: Vec<&str> = batch.iter().map(|(name, ..)| *name).collect();
    let results = clerk(batch);
    assert!(results.len() == names.len(), "`execute_batch` must return one result per operation");
    let reply = |(name, result): (&str, Option<String>)| match (name, result) {
        ("get", Some(value)) => value_reply(value),
        ("get", None) => Reply::error("the results of this transaction are too large"),
        ("append", length) => {
            let length = length.and_then(|length| length.parse().ok());
            Reply::Integer(length.expect("`execute_batch` must return a length for an append"))
        }
        _ => Reply::OK,
    };
    names.into_iter().zip(results).map(reply).collect()
}

/// Converts a value to a reply. The lab's service does not distinguish an empty value from a missing key, so both are
/// reported as nil.
fn value_reply(value: String) -> Reply {
    if value.is_empty() { Reply::Nil } else { Reply::Bulk(to_bytes(value)) }
}
