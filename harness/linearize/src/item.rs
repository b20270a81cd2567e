//! The input and result types shared by all the methods that check a single key.

use crate::history::OpId;
use crate::kv::{KvOp, KvOutput};

/// An operation, in the form that the single-key checks work with.
#[derive(Clone, Copy)]
pub(crate) struct Item<'a> {
    pub id: OpId,
    pub op: &'a KvOp,
    /// The position of the operation's call in the history. The operation cannot take effect before it.
    pub call: u64,
    /// The position in the history at which the operation returned. The operation took effect before this position.
    ///
    /// `None` if the operation is pending. It may then take effect at any time after its call, or never.
    pub returned: Option<u64>,
    /// The result that the operation returned, or `None` if any result is acceptable.
    pub output: Option<&'a KvOutput>,
    /// A hint for the order in which the search tries operations. If several operations are called back to back in the
    /// history, the search first tries the operation with the lowest rank.
    pub rank: u64,
}

impl<'a> Item<'a> {
    /// Returns the same operation as if it had never returned.
    pub(crate) fn open(self) -> Self {
        Self { returned: None, output: None, ..self }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.returned.is_none()
    }

    pub(crate) fn is_get(&self) -> bool {
        matches!(self.op, KvOp::Get(_))
    }

    /// Returns the text that the operation wrote or read, or the empty string if there is none.
    pub(crate) fn text(&self) -> &'a str {
        match (self.op, self.output) {
            (KvOp::Put(_, text) | KvOp::Append(_, text), _) | (_, Some(KvOutput::Value(text))) => {
                text.as_str()
            }
            _ => "",
        }
    }
}

/// The result of a search.
pub(crate) enum Found {
    /// A valid linearization, which includes every operation that returned.
    Order(Vec<OpId>),
    /// No linearization exists.
    Nothing,
    /// No linearization exists, and the items at these indexes are enough to prove that. They would still conflict if
    /// every other item were treated as pending.
    Conflict(Vec<usize>),
    /// The budget ran out before the search reached a conclusion.
    Undecided,
}
