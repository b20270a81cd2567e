//! What a power loss leaves of the unsynced changes of one file.

use std::ops::Range;

use labrt::rand::Rng;
use rand::RngExt as _;

use crate::chance::{self, Fate};
use crate::contents::Change;
use crate::sparse::Sparse;

/// The size of a block of ext4, in bytes. No sector is larger.
pub(crate) const BLOCK: u64 = 4096;

pub(crate) struct PowerLoss<'a> {
    /// The number of bytes that the disk writes atomically; 1 unless the test assumes more.
    pub(crate) sector: u64,
    pub(crate) rng: &'a mut Rng,
    /// A stream of its own, so that leaving out a torn change of size changes nothing else.
    pub(crate) size_rng: &'a mut Rng,
    /// Is told of a change of size that is about to tear, and returns `false` to leave that out.
    pub(crate) may_tear: &'a dyn Fn() -> bool,
}

impl PowerLoss<'_> {
    /// Applies changes to the disk, as their fates say. Returns `true` if a truncation was torn.
    pub(crate) fn keep(&mut self, changes: &[Change], fates: &[Fate], disk: &mut Sparse) -> bool {
        // The size of a file can reach the disk before its data.
        let size_is_ahead = self.rng.random_ratio(1, 3);
        let mut has_torn_truncation = false;
        let mut cache = disk.clone();
        for (change, fate) in changes.iter().zip(fates) {
            change.apply(&mut cache);
            let saved = match change {
                Change::Write { at, bytes } => {
                    let written = *at..at + bytes.len() as u64;
                    if size_is_ahead && *fate != Fate::Kept {
                        disk.set_len(self.size_ahead(disk.len(), written.end));
                    }
                    saved_parts(written, *fate, self.sector, self.rng)
                }
                Change::Resize(len) if *fate == Fate::Kept => {
                    disk.set_len(*len);
                    continue;
                }
                Change::Resize(len) => {
                    let zeros = self.zeros_of_truncation(*len, disk.len());
                    has_torn_truncation |= !zeros.is_empty();
                    zeros
                }
            };
            for part in saved {
                self.write_back(part, &cache, disk);
            }
        }
        has_torn_truncation
    }

    /// Returns the size of a file that grows without its data. ext4 can stop at the end of any block on the way.
    fn size_ahead(&mut self, old_len: u64, len: u64) -> u64 {
        let blocks = old_len / BLOCK + 1..len.div_ceil(BLOCK);
        if !blocks.is_empty() && self.size_rng.random_ratio(1, 3) {
            let partial = self.size_rng.random_range(blocks) * BLOCK;
            if (self.may_tear)() {
                return partial;
            }
        }
        old_len.max(len)
    }

    /// Returns where a lost truncation leaves zeros. ext4 clears the rest of the file's new last block. That is a write
    /// like any other, and can reach the disk before the new size does.
    fn zeros_of_truncation(&mut self, len: u64, old_len: u64) -> Vec<Range<u64>> {
        let cleared = len..len.next_multiple_of(BLOCK).min(old_len);
        if cleared.is_empty() {
            return Vec::new();
        }
        let fate = [Fate::Kept, Fate::Torn, Fate::Lost][self.size_rng.random_range(0..3)];
        let zeros = saved_parts(cleared, fate, self.sector, self.size_rng);
        if !zeros.is_empty() && (self.may_tear)() { zeros } else { Vec::new() }
    }

    /// Copies the sectors that hold these bytes. So a sector never has a change without the earlier ones.
    fn write_back(&self, part: Range<u64>, cache: &Sparse, disk: &mut Sparse) {
        let start = part.start - part.start % self.sector;
        let end = part.end.next_multiple_of(self.sector).min(disk.len().max(part.end));
        let len = usize::try_from(end - start).expect("the write was in memory");
        let mut bytes = cache.read(start, len).expect("the write was in memory");
        bytes.resize(len, 0);
        disk.write(start, &bytes);
    }
}

/// Returns the parts of a write that reach the disk. None of them is empty.
fn saved_parts(written: Range<u64>, fate: Fate, sector: u64, rng: &mut Rng) -> Vec<Range<u64>> {
    let mut parts = match fate {
        Fate::Kept => vec![written],
        Fate::Lost => Vec::new(),
        Fate::Torn => {
            let first = written.start / sector;
            let count = usize::try_from(written.end.div_ceil(sector) - first);
            let sectors = chance::torn(count.expect("the write was in memory"), rng);
            let position =
                |n: usize| ((first + n as u64) * sector).clamp(written.start, written.end);
            sectors.map(|part| position(part.start)..position(part.end)).to_vec()
        }
    };
    parts.retain(|part| !part.is_empty());
    parts
}
