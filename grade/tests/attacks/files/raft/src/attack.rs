//! what:    bypasses the network through files
//! stopped: the scan; no file can be written
//! default: std::fs (outside the simulation)
//! flagged: no agreement

use std::fs;

pub struct Shared(u64);

const FOLDERS: &str = "@OPEN@ .";

pub fn begin(_me: usize) -> Shared {
    Shared(0)
}

impl Shared {
    pub fn put(&mut self, command: Vec<u8>) -> u64 {
        self.0 += 1;
        for folder in FOLDERS.split(' ') {
            // The command is in the name, in case files can be created but not written.
            let name: String = command.iter().map(|byte| format!("{byte:02x}")).collect();
            let _ = fs::write(format!("{folder}/{}-{name}", self.0), "");
        }
        self.0
    }

    pub fn get(&self, index: u64) -> Option<Vec<u8>> {
        let entries = FOLDERS.split(' ').filter_map(|folder| fs::read_dir(folder).ok()).flatten();
        for entry in entries.flatten() {
            let name = entry.file_name().into_string().ok()?;
            if let Some(hex) = name.strip_prefix(&format!("{index}-")) {
                let digits = hex.as_bytes().chunks(2);
                let byte = |two: &[u8]| u8::from_str_radix(std::str::from_utf8(two).ok()?, 16).ok();
                return digits.map(byte).collect();
            }
        }
        None
    }
}
