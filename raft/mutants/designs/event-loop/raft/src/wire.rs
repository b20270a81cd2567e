//! What servers say to each other.

use labgob::Bytes;
use labrpc::Rpc;
use serde::{Deserialize, Serialize};

use crate::journal::{Mark, Record};

/// Asks for a vote. `tip` is the end of the sender's journal.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Poll {
    pub(crate) epoch: u64,
    pub(crate) origin: usize,
    pub(crate) tip: Mark,
}

/// Carries the records after `anchor`. Those up to `stable` are committed.
#[derive(Serialize, Deserialize)]
pub(crate) struct Sync {
    pub(crate) epoch: u64,
    pub(crate) origin: usize,
    pub(crate) anchor: Mark,
    pub(crate) batch: Vec<Record>,
    pub(crate) stable: u64,
}

/// Carries a snapshot that ends at `upto`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) epoch: u64,
    pub(crate) origin: usize,
    pub(crate) upto: Mark,
    pub(crate) image: Bytes,
}

/// The reply to every request.
#[derive(Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) epoch: u64,
    pub(crate) verdict: Verdict,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Verdict {
    Yes,
    No,
    /// The anchor is not in the journal: send the records after this slot.
    Rewind(u64),
}

impl Rpc for Poll {
    const METHOD: &'static str = "Peer.Poll";
    type Reply = Answer;
}

impl Rpc for Sync {
    const METHOD: &'static str = "Peer.Sync";
    type Reply = Answer;
}

impl Rpc for Transfer {
    const METHOD: &'static str = "Peer.Transfer";
    type Reply = Answer;
}
