use std::{fmt, sync::Arc, thread::sleep, time::Duration};

use kvapi::{KvClerk, Versioned};
use rand::RngExt;

/// The value of a lock's key while nobody holds it. An absent key reads the same.
const FREE: &str = "";

/// How long a client waits before it reads a held lock again.
const POLL_PAUSE: Duration = Duration::from_millis(10);

/// One client's handle on a lock. Of all handles with the same name, at most one holds the lock.
///
/// The lock is a key, whose value is the id of its holder. A put may end with `Maybe`, and then
/// only that id tells a client whether it was its own put that took the lock.
pub struct Lock {
    clerk: Arc<dyn KvClerk>,
    name: String,
    id: String,
}

impl Lock {
    /// Creates a handle on the lock `name`, without acquiring it. Locks with different names are
    /// independent, even if they share a clerk.
    pub fn new(clerk: Arc<dyn KvClerk>, name: &str) -> Lock {
        // 64 random bits: two handles with the same id would both believe that they hold the lock.
        let id = format!("{:016x}", rand::rng().random::<u64>());
        Lock { clerk, name: name.to_owned(), id }
    }

    /// Blocks until this handle holds the lock. Waiting clients are served in no particular order.
    pub fn acquire(&mut self) {
        loop {
            let Versioned { value: holder, version } = self.read();
            if holder == self.id {
                return;
            }
            if holder != FREE {
                sleep(POLL_PAUSE);
                continue;
            }
            // After an error, the next read shows who won.
            if self.clerk.put(&self.name, &self.id, version).is_ok() {
                return;
            }
        }
    }

    /// Releases the lock.
    ///
    /// # Panics
    ///
    /// Panics if this handle does not hold the lock.
    pub fn release(&mut self) {
        let Versioned { value: holder, version } = self.read();
        assert_eq!(holder, self.id, "only the holder of {:?} may release it", self.name);
        // Only the holder writes to a held lock, so even `Maybe` means that this put took effect.
        let _ = self.clerk.put(&self.name, FREE, version);
    }

    fn read(&self) -> Versioned {
        self.clerk.get(&self.name).unwrap_or_default()
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Lock({:?}, id {})", self.name, self.id)
    }
}
