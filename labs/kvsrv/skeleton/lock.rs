use std::{fmt, sync::Arc};

use kvapi::KvClerk;
#[allow(unused_imports, reason = "in case you need a random number")]
use rand::RngExt as _;

/// One client's handle on a lock. Of all handles with the same name, at most one holds the lock.
///
/// Handles share nothing but the server, which they use through `get` and `put`. A client that holds a lock
/// never crashes.
pub struct Lock {
    clerk: Arc<dyn KvClerk>,
    name: String,
    // Part 2B: add what else a handle needs. `rand::rng().random()` returns a random number.
}

impl Lock {
    /// Creates a handle on the lock `name`, without acquiring it. Locks with different names are
    /// independent, even if they share a clerk.
    pub fn new(clerk: Arc<dyn KvClerk>, name: &str) -> Lock {
        Lock { clerk, name: name.to_owned() }
    }

    /// Blocks until this handle holds the lock. Waiting clients may be served in any order.
    ///
    /// While another handle holds it, wait a little (`std::thread::sleep`) between your attempts.
    pub fn acquire(&mut self) {
        let _ = &self.clerk;
        todo!("Part 2B: take the lock once it is free")
    }

    /// Releases the lock. Callers call this only while this handle holds it.
    pub fn release(&mut self) {
        todo!("Part 2B: make the lock free")
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Lock({:?})", self.name)
    }
}
