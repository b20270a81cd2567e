//! What all methods of deciding a key take, and what they return.

use crate::history::OpId;
use crate::kv::{KvOp, KvOutput};

/// An operation as the search sees it.
#[derive(Clone, Copy)]
pub(crate) struct Item<'a> {
    pub id: OpId,
    pub op: &'a KvOp,
    /// Place of its call in the history. It takes effect after this.
    pub call: u64,
    /// Place of its return, before which it took effect. `None` if it may do so at any time after its call, or never.
    pub returned: Option<u64>,
    /// Its answer; `None` if any answer is correct.
    pub output: Option<&'a KvOutput>,
    /// Of operations called with no return between them, those of lower rank are tried first.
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

    /// Returns the text that the operation writes or reads; "" if there is none.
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
    /// The operations in an order that explains everything; all that returned are among them.
    Order(Vec<OpId>),
    /// There is no such order.
    Nothing,
    /// There is no such order, even if only the items with these indexes had returned.
    Conflict(Vec<usize>),
    /// The limit was reached before either was known.
    Undecided,
}
