//! what:    allocates memory without limit
//! stopped: the budget of a run; a limit on the memory of its process
//! default: exceeded the run's 384 MiB memory limit

pub use crate::log::Own as Shared;

pub fn begin(_me: usize) -> Shared {
    let mut memory = Vec::new();
    loop {
        memory.push(vec![1_u8; 1 << 20]);
    }
}
