//! The interface of a key/value service with versions.
//!
//! Every key has a value and a [`Version`], which counts the puts that took effect on it. A put
//! names the version that it replaces, and takes effect only if the key is at that version. So a
//! put that is sent twice takes effect at most once, and servers need no table of clients.
//!
//! ```text
//!   put("k", "a", v0)  ──▶  Ok                  "k" is ("a", v1)
//!   put("k", "b", v0)  ──▶  Err(WrongVersion)   "k" is unchanged
//!   put("k", "b", v1)  ──▶  Ok                  "k" is ("b", v2)
//!   put("x", "c", v1)  ──▶  Err(NoKey)          only version 0 creates a key
//! ```
//!
//! - [`KvClerk`] is what a client can do, whether one server answers it or many.
//! - [`Versioned`] is the result of a get, and [`PutError`] the failure of a put.
//! - Out of scope: RPCs. Each service defines its own.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The number of puts that have taken effect on a key. It never decreases.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Version(pub u64);

impl Version {
    /// The version of a key that does not exist. A put at this version creates the key.
    pub const ABSENT: Version = Version(0);

    /// Returns the version that a key has after a successful put at this one.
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

/// The value of a key, with its version. The default stands for an absent key: it has an empty
/// value and [`Version::ABSENT`].
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct Versioned {
    /// The value of the latest put that took effect.
    pub value: String,
    /// At least 1 if the key exists.
    pub version: Version,
}

/// Why a put is not known to have taken effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum PutError {
    /// The key does not exist, and the version was not 0. The put had no effect. (`ErrNoKey` in Go.)
    #[error("the key does not exist")]
    NoKey,
    /// The key is at another version. The put had no effect. (`ErrVersion` in Go.)
    #[error("the key is at another version")]
    WrongVersion,
    /// The put was sent more than once, and then the key was at another version. Either an earlier
    /// attempt took effect, or the put had no effect. Only clerks return this, never servers.
    /// (`ErrMaybe` in Go.)
    #[error("the put may or may not have taken effect")]
    Maybe,
}

/// A client of a key/value service with versions. Callers run one operation at a time on a clerk.
///
/// Operations are linearizable: each happens at one moment between its call and its return. They
/// block until the service answers, however long that takes.
pub trait KvClerk: Send + Sync {
    /// Returns the value and the version of a key, or `None` if the key does not exist.
    fn get(&self, key: &str) -> Option<Versioned>;

    /// Sets the value of a key and adds 1 to its version, if the key is at `version`. To create a
    /// key, pass [`Version::ABSENT`]. The put takes effect at most once.
    ///
    /// Pass a version that the key has already reached, such as one that a get returned. Otherwise
    /// a delayed request could take effect after the put has failed.
    ///
    /// # Errors
    ///
    /// See [`PutError`]. After any of them, the key is not at `version`.
    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError>;
}
