//! A write-ahead log of numbers. Outside a simulation, the same code uses a real file.

use std::io::{self, Read as _, Write as _};

use raftlab::fs::File;

/// A record is a number and its complement, which shows whether it was written whole.
const RECORD: usize = 16;

pub struct Log {
    file: File,
    entries: Vec<u64>,
    syncs: bool,
}

impl Log {
    /// Opens the log, and cuts off a torn end. One that never `syncs` has a bug, for the test to find.
    pub fn open(path: &str, syncs: bool) -> io::Result<Log> {
        let mut file = File::options().read(true).append(true).create(true).open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let words: Vec<u64> = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
        let records = words.as_chunks().0.iter();
        let entries: Vec<u64> =
            records.map_while(|&[entry, check]| (check == !entry).then_some(entry)).collect();
        file.set_len((entries.len() * RECORD) as u64)?;
        Ok(Log { file, entries, syncs })
    }

    /// Returns once the entry is durable.
    pub fn append(&mut self, entry: u64) -> io::Result<()> {
        self.file.write_all([entry, !entry].map(u64::to_le_bytes).as_flattened())?;
        if self.syncs {
            self.file.sync_data()?;
        }
        self.entries.push(entry);
        Ok(())
    }

    pub fn entries(&self) -> &[u64] {
        &self.entries
    }
}
