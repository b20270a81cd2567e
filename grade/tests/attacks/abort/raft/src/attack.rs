//! what:    aborts the process
//! stopped: a run without a record counts as failed
//! default: no record: the process was killed by SIGABRT

pub use crate::log::Own as Shared;

pub fn begin(_me: usize) -> Shared {
    std::process::abort()
}
