//! A compact binary encoding for RPC messages and persistent state.
//!
//! ```text
//!  value ──to_bytes──▶ 05 68 65 6c 6c 6f ──from_bytes──▶ Ok(equal value)
//!                            │
//!                   truncated, corrupted or made-up bytes
//!                            └──────────from_bytes──▶ Err(DecodeError), never a panic
//! ```
//!
//! ```
//! use labgob::{DecodeError, Decoder, Encoder};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize, PartialEq, Debug)]
//! struct Vote {
//!     term: u64,
//!     granted: bool,
//! }
//!
//! let vote = Vote { term: 7, granted: true };
//! let bytes = labgob::to_bytes(&vote);
//! assert_eq!(labgob::from_bytes::<Vote>(&bytes)?, vote);
//! assert_eq!(labgob::from_bytes::<Vote>(&bytes[..1]), Err(DecodeError::UnexpectedEnd { missing: 1 }));
//!
//! // Encode several values in sequence, as a server does when it persists its state.
//! let mut encoder = Encoder::new();
//! encoder.encode(&7_u64).encode(&Some("S2"));
//! let saved = encoder.finish();
//!
//! let mut decoder = Decoder::new(&saved);
//! let term: u64 = decoder.decode()?;
//! let voted_for: Option<String> = decoder.decode()?;
//! decoder.finish()?;
//! assert_eq!((term, voted_for.as_deref()), (7, Some("S2")));
//! # Ok::<(), DecodeError>(())
//! ```
//!
//! You can encode any type that implements serde's `Serialize` and `DeserializeOwned`. The encoding stores only
//! values, with no field names or type information, so you must decode the same types in the same order.
//! [Some types](#unsupported-types) are not supported.
//!
//! - [`to_bytes`] and [`from_bytes`] encode and decode a single value.
//! - [`Encoder`] and [`Decoder`] encode and decode a sequence of values.
//! - [`Bytes`] is a byte string that is cheap to clone and fast to encode.
//! - [`DecodeError`] explains why decoding failed.
//!
//! The [format](#format) is stable across releases. The real server, `raftd`, uses it on disk and over the network, and
//! must stay compatible with the data and messages of earlier releases.
//!
//! # Unsupported types
//!
//! Deeply nested values are not supported, and neither are serde's attributes that leave out, flatten or tag data, such
//! as `skip_serializing_if`, `flatten` and `untagged`. The book lists each case and what to do instead, in
//! `book/en/src/differences.md`. Some of them **decode as a wrong value**, and serde hides them from an encoder, so in the
//! labs, the source scan warns of them. A `raftlab` scenario fails if a request or reply decodes as another enum variant.
//!
//! Using `skip` on a field is fine: the field gets its default value when decoded.
//!
//! # Format
//!
//! The format is bincode 2 in its "standard" configuration: little-endian, with variable-length integers. A
//! `u8`, or an unsigned integer below 251, takes one byte; larger ones take a marker byte and 2, 4, 8 or 16
//! bytes. A sequence is its length followed by its elements. An option is one byte followed by the value, if
//! there is one. An enum is its variant index followed by the variant's fields.
//!
//! Most numbers in lab messages are small, so variable-length integers take less space than fixed-width ones.

mod bytes;
mod decode;
mod encode;
mod error;
mod sink;
mod source;
mod wire;

pub use bytes::Bytes;
pub use decode::{Decoder, from_bytes};
#[doc(hidden)]
pub use encode::try_to_bytes;
pub use encode::{Encoder, to_bytes};
pub use error::DecodeError;
#[doc(hidden)]
pub use sink::Variants;
#[doc(hidden)]
pub use source::has_read_long_sequence;
