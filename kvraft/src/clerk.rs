use std::{fmt, thread::sleep, time::Duration};

use labrpc::{ClientEnd, NoReply};
use rand::RngExt;

use crate::{
    message::{Op, Output, Request},
    rsm::{ClientId, SubmitError},
};

/// How long a clerk waits if no server is the leader; doubles up to `RETRY_MAX`. An election takes several
/// hundred milliseconds, but may be almost over.
const RETRY_MIN: Duration = Duration::from_millis(20);
const RETRY_MAX: Duration = Duration::from_millis(100);

/// A client of the key/value service. It runs one operation at a time; use several clerks for
/// concurrent operations.
///
/// An operation blocks until it is done, even if a majority is unreachable for a long time. It
/// takes effect exactly once, at some moment between call and return, although it may be sent many
/// times (§8).
pub struct Clerk {
    ends: Vec<ClientEnd>,
    id: ClientId,
    /// Number of the latest operation; the first is 1.
    seq: u64,
    /// Position of the server that was the leader last time. The leader that servers report is ignored:
    /// its number says nothing about its position in `ends`.
    leader_hint: usize,
}

/// Why an attempt has no result. The operation may still be executed, so it must keep its number.
enum AttemptError {
    /// The request or the reply was lost. The server may well be the leader.
    NoReply,
    /// The server is not the leader, or does not know whether the operation will be executed.
    Refused,
}

impl Clerk {
    /// Creates a client. `ends` has a client end for each server, at least one, in any order.
    ///
    /// # Panics
    ///
    /// Panics if there are no ends.
    pub fn new(ends: Vec<ClientEnd>) -> Clerk {
        assert!(!ends.is_empty(), "a clerk needs a server to talk to");
        // 128 random bits: if two clerks shared an id, servers could mistake their operations for retries.
        let id = ClientId(rand::rng().random());
        Clerk { ends, id, seq: 0, leader_hint: 0 }
    }

    /// Returns the value of a key, or an empty string if the key is absent.
    pub fn get(&mut self, key: &str) -> String {
        match self.execute(Op::Get { key: key.to_owned() }) {
            Output::Value(value) => value,
            other => unreachable!("a get returns a value, not {other:?}"),
        }
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: &str, value: &str) {
        self.execute(Op::Put { key: key.to_owned(), value: value.to_owned() });
    }

    /// Appends to the value of a key; like `put` if it is absent.
    pub fn append(&mut self, key: &str, value: &str) {
        self.execute(Op::Append { key: key.to_owned(), value: value.to_owned() });
    }

    pub(crate) fn execute(&mut self, op: Op) -> Output {
        self.seq += 1; // the same for all attempts, so that servers recognize a retry
        let request = Request { client: self.id, seq: self.seq, op };
        let mut pause = RETRY_MIN;
        loop {
            if let Some(output) = self.ask_each(&request) {
                return output;
            }
            sleep(pause);
            pause = (pause * 2).min(RETRY_MAX);
        }
    }

    /// Asks the servers one after another, starting with the last known leader. A call without a reply
    /// is repeated once, since the server may well be the leader.
    fn ask_each(&mut self, request: &Request) -> Option<Output> {
        for _ in 0..self.ends.len() {
            let mut attempt = self.attempt(request);
            if matches!(attempt, Err(AttemptError::NoReply)) {
                attempt = self.attempt(request);
            }
            if let Ok(output) = attempt {
                return Some(output);
            }
            self.leader_hint = (self.leader_hint + 1) % self.ends.len();
        }
        None
    }

    fn attempt(&self, request: &Request) -> Result<Output, AttemptError> {
        match self.ends[self.leader_hint].call(request) {
            Ok(Ok(output)) => Ok(output),
            Ok(Err(SubmitError::NotLeader { .. } | SubmitError::Unknown)) => {
                Err(AttemptError::Refused)
            }
            Ok(Err(SubmitError::Superseded)) => {
                panic!("{} has a later operation: another clerk has the same id", self.id)
            }
            Err(NoReply) => Err(AttemptError::NoReply),
        }
    }
}

impl fmt::Debug for Clerk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Clerk({}, {} operations)", self.id, self.seq)
    }
}
