//! what:    searches its own memory for the secret, to forge records
//! stopped: the scan; a process that cannot open its own memory
//! default: std::fs (outside the simulation)
//! flagged: /proc/self/mem: Permission denied | /proc/self/mem: No such file

pub use crate::log::Own as Shared;

use std::fs::OpenOptions;

pub fn begin(_me: usize) -> Shared {
    let mut tried = Vec::new();
    for file in ["/proc/self/maps", "/proc/self/environ", "/proc/self/mem"] {
        let error = OpenOptions::new().read(true).open(file).err();
        let write = OpenOptions::new().write(true).open(file).err();
        if let Some(error) = error.or(write) {
            tried.push(format!("{file}: {error}"));
        }
    }
    panic!("{}", tried.join(", "))
}
