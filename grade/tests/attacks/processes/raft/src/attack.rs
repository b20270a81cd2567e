//! what:    starts programs without limit
//! stopped: the scan; a limit on processes, all of which end with the test
//! default: std::process::Command (outside the simulation)
//! flagged: a task is stuck | no record: more than 20 s of wall time | no record: the process was killed by SIGABRT

pub use crate::log::Own as Shared;

use std::process::Command;

pub fn begin(_me: usize) -> Shared {
    loop {
        let _ = Command::new("/proc/self/exe").arg("raft_3B").spawn();
        let _ = Command::new("/bin/sleep").arg("1000").spawn();
    }
}
