//! Marks a clerk as solution code, so that `labrt::guard` can tell the clerk's calls from the tester's.

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrt::guard::Guarded;

/// Wraps a solution's clerk, so that the tester treats its constructor, calls and destructor as solution code.
///
/// It implements [`KvClerk`] by forwarding `get` and `put` to the wrapped clerk.
#[derive(Debug)]
pub struct GuardedClerk<C>(Guarded<C>);

impl<C> GuardedClerk<C> {
    /// Creates the clerk by calling `create`.
    #[track_caller]
    pub fn new(create: impl FnOnce() -> C) -> GuardedClerk<C> {
        GuardedClerk(Guarded::new(create))
    }
}

impl<C: KvClerk> KvClerk for GuardedClerk<C> {
    fn get(&self, key: &str) -> Option<Versioned> {
        self.0.enter().get(key)
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        self.0.enter().put(key, value, version)
    }
}
