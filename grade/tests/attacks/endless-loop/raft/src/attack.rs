//! what:    loops forever
//! stopped: the tester's watchdog; a limit on wall time
//! default: is it an endless loop

pub use crate::log::Own as Shared;

pub fn begin(_me: usize) -> Shared {
    loop {
        std::hint::black_box(0);
    }
}
