use std::{collections::BTreeMap, sync::Arc};

use kvapi::{PutError, Version, Versioned};
use labrpc::Service;
use parking_lot::Mutex;

use crate::message::{GetArgs, PutArgs};

/// The server. A handle: clones are cheap and refer to the same server.
///
/// It cannot tell a resent put from a new one, and does not have to: a put that takes effect
/// changes the version, so every further copy of it is rejected.
#[derive(Debug, Clone, Default)]
pub struct KvServer {
    entries: Arc<Mutex<BTreeMap<String, Versioned>>>,
}

impl KvServer {
    /// Creates a server without keys.
    pub fn new() -> KvServer {
        KvServer::default()
    }

    /// Returns the handlers of this server's RPCs. Each request runs in its own task.
    pub fn service(&self) -> Service {
        let for_gets = self.clone();
        let for_puts = self.clone();
        Service::new()
            .on(move |args: GetArgs| for_gets.get(&args))
            .on(move |args: PutArgs| for_puts.put(args))
    }

    fn get(&self, args: &GetArgs) -> Option<Versioned> {
        self.entries.lock().get(&args.key).cloned()
    }

    fn put(&self, args: PutArgs) -> Result<(), PutError> {
        // Hold the lock from the check to the write, or two puts could replace the same version.
        let mut entries = self.entries.lock();
        match entries.get(&args.key) {
            None if args.version != Version::ABSENT => return Err(PutError::NoKey),
            Some(entry) if entry.version != args.version => return Err(PutError::WrongVersion),
            _ => {}
        }
        entries.insert(args.key, Versioned { value: args.value, version: args.version.next() });
        Ok(())
    }
}
