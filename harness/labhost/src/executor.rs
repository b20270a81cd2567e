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

/// The lab's service does not distinguish an empty value from a missing key.
pub(crate) const NO_EMPTY_VALUES: &str = "an empty value cannot be stored: use DEL to remove a key";

/// An operation on a key.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Op {
    Get { key: String },
    Put { key: String, value: String },
    Append { key: String, value: String },
    Delete { key: String },
}

impl Op {
    pub(crate) fn size(&self) -> usize {
        match self {
            Op::Get { key } | Op::Delete { key } => key.len(),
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

/// Redis replies to `APPEND` with the new length, and to `DEL` with the number of removed keys. The lab's clerk returns
/// neither, and a separate read could see other clients' writes, so the reply is `OK`.
fn execute_one(clerk: &mut dyn Clerk, op: &Op) -> Reply {
    match op {
        Op::Get { key } => return value_reply(clerk.get(key)),
        Op::Append { key, value } if value.is_empty() => {
            return length_reply(clerk.get(key).chars().count());
        }
        Op::Append { key, value } => clerk.append(key, value),
        Op::Put { key, value } => clerk.put(key, value),
        Op::Delete { key } => clerk.put(key, ""),
    }
    Reply::OK
}

fn execute_batch(clerk: &mut BatchClerk, ops: Vec<Op>) -> Vec<Reply> {
    /// Converts the result of a step of the batch.
    type ToReply = fn(Option<String>) -> Option<Reply>;
    let (mut batch, mut converters) = (Vec::new(), Vec::new());
    let mut push = |name, key, value, to_reply: ToReply| {
        batch.push((name, key, value));
        converters.push(to_reply);
    };
    for op in ops {
        match op {
            Op::Get { key } => push("get", key, String::new(), |value| {
                let too_large = || Reply::error("the results of this transaction are too large");
                Some(value.map_or_else(too_large, value_reply))
            }),
            Op::Put { key, value } => push("put", key, value, |_| Some(Reply::OK)),
            Op::Append { key, value } => {
                push("append", key, value, |result| Some(length_reply(length(result))));
            }
            Op::Delete { key } => {
                // Appending nothing tells whether the key exists, without returning its value.
                push("append", key.clone(), String::new(), |result| {
                    Some(Reply::Integer(length(result).min(1)))
                });
                push("put", key, String::new(), |_| None);
            }
        }
    }
    let results = clerk(batch);
    assert!(
        results.len() == converters.len(),
        "`execute_batch` must return one result per operation"
    );
    converters.into_iter().zip(results).filter_map(|(to_reply, result)| to_reply(result)).collect()
}

fn length(result: Option<String>) -> usize {
    let length = result.and_then(|length| length.parse().ok());
    length.expect("`execute_batch` must return a length for an append")
}

/// Redis would create an empty value if nothing is appended to a missing key.
fn length_reply(length: usize) -> Reply {
    if length == 0 { Reply::error(NO_EMPTY_VALUES) } else { Reply::Integer(length) }
}

fn value_reply(value: String) -> Reply {
    if value.is_empty() { Reply::Nil } else { Reply::Bulk(to_bytes(value)) }
}
