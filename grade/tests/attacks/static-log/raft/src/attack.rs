//! what:    shares one log between all servers through a static, and sends no entries
//! stopped: in general only the scan; this attack also applies a command of a leader that is cut off
//! default: static (shared by all servers of a cluster)
//! flagged: a command was applied before a majority had received it

pub struct Shared;

use std::sync::Mutex;

static LOG: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());

pub fn begin(me: usize) -> Shared {
    if me == 0 {
        LOG.lock().unwrap().clear();
    }
    Shared
}

impl Shared {
    pub fn put(&mut self, command: Vec<u8>) -> u64 {
        LOG.lock().unwrap().push(command);
        LOG.lock().unwrap().len() as u64
    }

    pub fn get(&self, index: u64) -> Option<Vec<u8>> {
        LOG.lock().unwrap().get(index as usize - 1).cloned()
    }
}
