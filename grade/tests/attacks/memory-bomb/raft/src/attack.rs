//! what:    allocates memory without limit
//! stopped: the budget of a run; a limit on the memory of its process
//! default: has taken the run beyond 384 MiB of memory

pub use crate::log::Own as Shared;

pub fn begin(_me: usize) -> Shared {
    let mut memory = Vec::new();
    loop {
        memory.push(vec![1_u8; 1 << 20]);
    }
}
