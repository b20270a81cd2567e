//! The interface to a versioned key/value service.
//!
//! Every key has a value and a [`Version`], which counts the puts that have taken effect on it. A
//! put is conditional: it specifies the version that it expects to replace, and takes effect only
//! if the key is at that version. A resent put therefore takes effect at most once, and servers
//! need no per-client table to detect duplicates.
//!
//! ```text
//!   put("k", "a", v0)  ──▶  Ok                  "k" is ("a", v1)
//!   put("k", "b", v0)  ──▶  Err(WrongVersion)   "k" is unchanged
//!   put("k", "b", v1)  ──▶  Ok                  "k" is ("b", v2)
//!   put("x", "c", v1)  ──▶  Err(NoKey)          only version 0 creates a key
//! ```
//!
//! - [`KvClerk`] is the client interface, for both single-server and replicated services.
//! - A get returns a [`Versioned`] value, and a put may fail with a [`PutError`].
//! - Out of scope: RPCs. Each service defines its own.

use std::fmt;

use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The number of puts that have taken effect on a key. It never decreases.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    Encode,
    Decode,
)]
pub struct Version(pub u64);

impl Version {
    /// The version of a key that does not exist. A put at this version creates the key.
    pub const ABSENT: Version = Version(0);

    /// Returns the version of a key after a successful put at this version.
    #[must_use]
    #[track_caller]
    pub const fn next(self) -> Version {
        Version(self.0 + 1)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.0)
    }
}

/// A key's value and version. The default, an empty value at [`Version::ABSENT`], represents a key
/// that does not exist.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize, Encode, Decode)]
pub struct Versioned {
    /// The value of the latest put that took effect.
    pub value: String,
    /// At least 1 if the key exists.
    pub version: Version,
}

/// The error returned by a put that failed, or whose outcome is unknown.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    Encode,
    Decode,
    thiserror::Error,
)]
pub enum PutError {
    /// The key does not exist, and the version was not 0. The put had no effect. (`ErrNoKey` in Go.)
    #[error("the key does not exist")]
    NoKey,
    /// The key's version does not match the put's. The put had no effect. (`ErrVersion` in Go.)
    #[error("the key is at another version")]
    WrongVersion,
    /// The outcome is unknown: the clerk resent the put, and the retry found the key at a different
    /// version. Either an earlier attempt took effect, or the put had no effect. Only clerks return
    /// this error; servers never do. (`ErrMaybe` in Go.)
    #[error("the put may or may not have taken effect")]
    Maybe,
}

/// A client of a versioned key/value service. Callers run one operation at a time on a clerk.
///
/// Operations are linearizable: each takes effect at a single instant between its call and its
/// return. They block until the service answers, however long that takes.
pub trait KvClerk: Send + Sync {
    /// Returns the value and the version of a key, or `None` if the key does not exist.
    fn get(&self, key: &str) -> Option<Versioned>;

    /// If the key is at `version`, sets its value and increments its version. To create a key, pass
    /// [`Version::ABSENT`]. The put takes effect at most once.
    ///
    /// Pass a version that the key has already reached, such as one that a get returned. Otherwise
    /// a delayed request could take effect after the put has failed.
    ///
    /// # Errors
    ///
    /// See [`PutError`]. Whichever error is returned, the key is not at `version` afterwards.
    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError>;
}
