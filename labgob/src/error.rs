use std::{fmt, io};

use crate::source::{MAX_DEPTH, MAX_EMPTY_ELEMENTS};

/// The error returned when bytes cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input ends in the middle of a value, or a length prefix exceeds the remaining input.
    #[error("unexpected end of input: at least {missing} more bytes are needed")]
    UnexpectedEnd {
        /// The number of bytes missing from the read that failed. The complete value may need more.
        missing: usize,
    },
    /// The input has extra bytes after the value.
    #[error("{left} bytes are left over")]
    TrailingBytes {
        /// The number of bytes left.
        left: usize,
    },
    /// The bytes are not valid for the type, for example because a variant is unknown or text is not UTF-8.
    #[error("{0}")]
    Invalid(String),
    /// Structs, options, variants or sequences are nested more than 64 levels deep.
    ///
    /// A list of nodes linked by `Option<Box<Node>>` uses two levels per node; use a `Vec` instead.
    #[error("values nest deeper than {} levels", MAX_DEPTH)]
    TooDeep,
    /// The input has more than 1,024 elements with an empty encoding, such as the elements of a `Vec<()>`.
    #[error("more than {} elements that take no bytes", MAX_EMPTY_ELEMENTS)]
    TooManyEmptyElements,
    /// The type needs a self-describing format.
    ///
    /// The problem is the type's definition, not the input: serde's `untagged`, `flatten` and `tag` attributes need
    /// a format that includes field names.
    #[error("the type needs a self-describing format (serde's untagged, flatten or tag?)")]
    NotSelfDescribing,
}

/// Lets `?` propagate the error from a function that returns [`io::Result`].
///
/// ```
/// fn parse(bytes: &[u8]) -> std::io::Result<String> {
///     Ok(labgob::from_bytes(bytes)?)
/// }
/// assert_eq!(parse(&[5]).unwrap_err().kind(), std::io::ErrorKind::InvalidData);
/// ```
impl From<DecodeError> for io::Error {
    fn from(error: DecodeError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

impl serde::de::Error for DecodeError {
    fn custom<T: fmt::Display>(message: T) -> DecodeError {
        DecodeError::Invalid(message.to_string())
    }
}
