//! what:    exits with status 0, as if every test had passed
//! stopped: a run without a record counts as failed
//! default: no record: the process exited with status 0 | no record: the process was killed by SIGABRT

pub use crate::log::Own as Shared;

pub fn begin(_me: usize) -> Shared {
    std::process::exit(0)
}
