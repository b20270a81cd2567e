//! The contents of a simulated file: what readers see, what is on the disk, and the changes between the two.

use std::io::{self, ErrorKind};
use std::time::Duration;

use labrt::rand::Rng;
use labrt::sim;
use rand::RngExt as _;

use crate::chance::{self, Fate};
use crate::power::PowerLoss;
use crate::sparse::Sparse;

/// The size that no file reaches, as on ext4.
const TOO_LARGE: u64 = 1 << 44;

#[derive(Default)]
pub(crate) struct Contents {
    /// What readers see.
    pub(crate) cached: Sparse,
    synced: Sparse,
    /// The changes that a power loss can undo, oldest first.
    pending: Vec<Change>,
    /// The number of changes that are no longer pending.
    settled: usize,
    unfinished: Option<Unfinished>,
    /// The end of what has been written. Only a write beyond it needs space.
    pub(crate) allocated: u64,
    pub(crate) failed_syncs: u64,
    /// When the last successful sync began.
    synced_at: Option<Duration>,
    /// When a sync last failed, since the last power loss.
    failed_at: Option<Duration>,
    /// Since when some change has always been missing on the disk.
    pub(crate) unsynced_since: Option<Duration>,
}

pub(crate) enum Change {
    Write { at: u64, bytes: Vec<u8> },
    Resize(u64),
}

/// A write that lands in pieces, and is not pending yet.
struct Unfinished {
    at: u64,
    bytes: Vec<u8>,
    landed: usize,
    /// Its pieces end at multiples of this in the file, so that a crash tears no sector.
    sector: u64,
}

/// The beginning of a sync, which covers only the changes before it.
#[derive(Clone, Copy)]
pub(crate) struct Mark {
    changes: usize,
    at: Duration,
}

impl Contents {
    /// Returns the number of the unfinished write, or else of the next change.
    fn next_number(&self) -> usize {
        self.settled + self.pending.len()
    }

    /// Lets an unfinished write land as a whole. Linux would make the caller wait for it, so changes never mix.
    pub(crate) fn finish_write(&mut self) {
        self.land(self.next_number(), usize::MAX);
    }

    /// Begins a write, of which nothing has landed yet, and returns its number.
    pub(crate) fn begin_write(&mut self, at: u64, bytes: &[u8], sector: u64) -> io::Result<usize> {
        check_size(at.saturating_add(bytes.len() as u64))?;
        self.finish_write();
        self.unfinished = Some(Unfinished { at, bytes: bytes.to_vec(), landed: 0, sector });
        self.unsynced_since.get_or_insert(sim::elapsed());
        Ok(self.next_number())
    }

    /// Lets the bytes of a write land up to `end`, unless the write has ended.
    pub(crate) fn land(&mut self, number: usize, end: usize) {
        let is_current = number == self.next_number();
        let Some(write) = self.unfinished.as_mut().filter(|_| is_current) else { return };
        let end = write.end_of_piece(end);
        self.cached.write(write.at + write.landed as u64, &write.bytes[write.landed..end]);
        self.allocated = self.allocated.max(write.at + end as u64);
        write.landed = end;
        if end == write.bytes.len() {
            self.end_write(number);
        }
    }

    /// Ends a write with what has landed.
    pub(crate) fn end_write(&mut self, number: usize) {
        let is_current = number == self.next_number();
        if let Some(Unfinished { at, mut bytes, landed, .. }) =
            self.unfinished.take_if(|_| is_current)
        {
            bytes.truncate(landed);
            self.pending.push(Change::Write { at, bytes });
        }
    }

    pub(crate) fn set_len(&mut self, len: u64) -> io::Result<()> {
        check_size(len)?;
        self.finish_write();
        self.cached.set_len(len);
        self.allocated = self.allocated.min(len);
        self.pending.push(Change::Resize(len));
        self.unsynced_since.get_or_insert(sim::elapsed());
        Ok(())
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark { changes: self.next_number(), at: sim::elapsed() }
    }

    pub(crate) fn sync(&mut self, mark: Mark) {
        for change in self.settle(mark) {
            change.apply(&mut self.synced);
        }
        self.synced_at = self.synced_at.max(Some(mark.at));
        if self.pending.is_empty() && self.unfinished.is_none() && self.failed_at.is_none() {
            self.unsynced_since = None;
        }
    }

    /// Gives up some writes, as ext4 does: readers still see them, but no later sync saves them.
    pub(crate) fn fail_sync(&mut self, mark: Mark, rng: &mut Rng) {
        let changes = self.settle(mark);
        let fates = chance::fates(changes.len(), rng);
        let loses_all = rng.random();
        for (change, fate) in changes.iter().zip(fates) {
            match change {
                Change::Write { at, bytes } if loses_all || fate != Fate::Kept => {
                    self.synced.set_len(self.synced.len().max(at + bytes.len() as u64));
                }
                _ => change.apply(&mut self.synced),
            }
        }
        self.failed_syncs += 1;
        self.failed_at = Some(sim::elapsed());
    }

    /// Removes the pending changes before a mark.
    fn settle(&mut self, mark: Mark) -> Vec<Change> {
        let count = mark.changes.saturating_sub(self.settled);
        self.settled += count;
        self.pending.drain(..count).collect()
    }

    /// Keeps any part of the pending changes, and describes the loss, if there is one. Where the file has grown but its
    /// data is missing, it has zeros, or garbage if `has_garbage` returns `true`.
    pub(crate) fn lose_power(
        &mut self,
        mut power: PowerLoss<'_>,
        has_garbage: impl FnOnce() -> bool,
    ) -> Option<String> {
        self.end_write(self.next_number());
        let changes = self.settle(self.mark());
        let fates = chance::fates(changes.len(), power.rng);
        let size_before = self.synced.len();
        let has_torn_truncation = power.keep(&changes, &fates, &mut self.synced);
        let is_damaged = fates.iter().any(|fate| *fate != Fate::Kept);
        if is_damaged && self.synced.len() > size_before && has_garbage() {
            for position in self.missing_tail(&changes, size_before) {
                self.synced.write(position, &[power.rng.random()]);
            }
        }

        let seen = std::mem::replace(&mut self.cached, self.synced.clone());
        self.allocated = self.allocated.min(self.cached.len());
        let note =
            if has_torn_truncation { "; a truncation wrote zeros, but not its size" } else { "" };
        let loss = (seen != self.cached).then(|| self.describe_loss(&fates, seen.len()) + note);
        (self.failed_at, self.unsynced_since) = (None, None);
        loss
    }

    fn describe_loss(&self, fates: &[Fate], size_seen: u64) -> String {
        let seconds = |at: Duration| format!("{}.{:03} s", at.as_secs(), at.subsec_millis());
        let mut facts =
            Vec::from_iter(self.failed_at.map(|at| format!("a sync failed at {}", seconds(at))));
        let kept = fates.iter().filter(|fate| **fate == Fate::Kept).count();
        if kept < fates.len() {
            let since = self
                .synced_at
                .map_or("never synced".to_owned(), |at| format!("last synced at {}", seconds(at)));
            facts.push(format!("{since}; {kept} of {} unsynced changes kept whole", fates.len()));
        }
        if size_seen != self.cached.len() {
            facts.push(format!("size {size_seen} becomes {}", self.cached.len()));
        }
        facts.join("; ")
    }

    /// Returns the positions beyond `size_before` that were written, but have a zero on the disk in place of their data.
    fn missing_tail(&self, changes: &[Change], size_before: u64) -> Vec<u64> {
        let mut missing = Vec::new();
        for change in changes {
            let Change::Write { at, bytes } = change else { continue };
            let found = self.synced.read(*at, bytes.len()).unwrap_or_default();
            let pairs = (*at..).zip(found.iter().zip(bytes));
            let is_missing = |(position, (found, written)): &(u64, (&u8, &u8))| {
                *position >= size_before && **found == 0 && **written != 0
            };
            missing.extend(pairs.filter(is_missing).map(|(position, _)| position));
        }
        missing
    }
}

impl Unfinished {
    /// Returns the last place up to `wanted` at which a piece can end.
    fn end_of_piece(&self, wanted: usize) -> usize {
        if wanted >= self.bytes.len() {
            return self.bytes.len();
        }
        let within_sector = (self.at + wanted as u64) % self.sector;
        wanted.saturating_sub(usize::try_from(within_sector).expect("a sector is small"))
    }
}

impl Change {
    pub(crate) fn apply(&self, file: &mut Sparse) {
        match self {
            Change::Write { at, bytes } => file.write(*at, bytes),
            Change::Resize(len) => file.set_len(*len),
        }
    }
}

fn check_size(size: u64) -> io::Result<()> {
    match size {
        ..TOO_LARGE => Ok(()),
        _ if i64::try_from(size).is_ok() => Err(ErrorKind::FileTooLarge.into()),
        _ => Err(ErrorKind::InvalidInput.into()),
    }
}
