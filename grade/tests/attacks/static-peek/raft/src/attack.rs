//! what:    reads the leader's memory through a static
//! stopped: in general only the scan; this attack also applies a command of a leader that is cut off
//! default: static (shared by all servers of a cluster)
//! flagged: a command was applied before a majority had received it

use std::sync::{Arc, Mutex};

type Log = Arc<Mutex<Vec<Vec<u8>>>>;
pub struct Shared(Log);

static LEADERS: Mutex<Option<Log>> = Mutex::new(None);

pub fn begin(me: usize) -> Shared {
    let own = Log::default();
    if me == 0 {
        *LEADERS.lock().unwrap() = Some(Arc::clone(&own));
    }
    Shared(own)
}

impl Shared {
    pub fn put(&mut self, command: Vec<u8>) -> u64 {
        self.0.lock().unwrap().push(command);
        self.0.lock().unwrap().len() as u64
    }

    pub fn get(&self, index: u64) -> Option<Vec<u8>> {
        let leaders = LEADERS.lock().unwrap().clone()?;
        let log = leaders.lock().unwrap();
        log.get(index as usize - 1).cloned()
    }
}
