//! Key/value operations, and their effect on a key's value.

use std::fmt::{self, Display};
use std::sync::Arc;

use crate::text::{Chain, Piece, Text};

/// An operation on a key/value store. Every key initially holds the empty string.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KvOp {
    /// Reads the value of a key.
    Get(Arc<str>),
    /// Replaces the value of a key.
    Put(Arc<str>, Text),
    /// Appends to the value of a key.
    Append(Arc<str>, Text),
}

impl KvOp {
    /// Creates an operation that reads the value of `key`.
    pub fn get(key: impl Into<Arc<str>>) -> Self {
        Self::Get(key.into())
    }

    /// Creates an operation that replaces the value of `key`.
    pub fn put(key: impl Into<Arc<str>>, value: impl Into<Text>) -> Self {
        Self::Put(key.into(), value.into())
    }

    /// Creates an operation that appends to the value of `key`.
    pub fn append(key: impl Into<Arc<str>>, value: impl Into<Text>) -> Self {
        Self::Append(key.into(), value.into())
    }

    /// Returns the key that the operation reads or writes.
    pub fn key(&self) -> &Arc<str> {
        let (Self::Get(key) | Self::Put(key, _) | Self::Append(key, _)) = self;
        key
    }
}

impl Display for KvOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = if self.key().is_empty() { "\"\"" } else { self.key() };
        match self {
            Self::Get(_) => write!(f, "get {key}"),
            Self::Put(_, value) => write!(f, "put {key} {value:?}"),
            Self::Append(_, value) => write!(f, "append {key} {value:?}"),
        }
    }
}

/// The result of a [`KvOp`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KvOutput {
    /// The value returned by a get.
    Value(Text),
    /// The result of a put or append, which returns no value.
    Done,
}

impl KvOutput {
    /// Creates the result of a get.
    pub fn value(value: impl Into<Text>) -> Self {
        Self::Value(value.into())
    }
}

/// Formats a value in quotes, and [`KvOutput::Done`] as the empty string.
impl Display for KvOutput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => write!(f, "{value:?}"),
            Self::Done => Ok(()),
        }
    }
}

/// The value of a key during the search. `None` stands for any value that no get will observe.
pub(crate) type State = Option<Chain>;

/// Applies `op` to `state` and returns the new state, or `None` if `op` could not have returned `output` in that state.
///
/// If `output` is `None`, any result is acceptable. `piece` is the text that `op` writes.
pub(crate) fn step(
    state: &State,
    op: &KvOp,
    piece: &Piece,
    output: Option<&KvOutput>,
) -> Option<State> {
    let is_right = match (op, output) {
        (_, None) => true,
        (KvOp::Get(_), Some(KvOutput::Value(value))) => {
            state.as_ref().is_some_and(|state| state.is(value))
        }
        (KvOp::Get(_), Some(KvOutput::Done)) => false,
        (KvOp::Put(..) | KvOp::Append(..), Some(output)) => *output == KvOutput::Done,
    };
    is_right.then(|| match op {
        KvOp::Get(_) => state.clone(),
        KvOp::Put(..) => Some(Chain::default().append(piece)),
        KvOp::Append(..) => state.as_ref().map(|state| state.append(piece)),
    })
}
