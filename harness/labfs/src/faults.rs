//! The errors of a disk, which happen only if a test asks for them.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use labrt::rand::{Rng, stream};
use labrt::sim;
use rand::RngExt as _;

use crate::chance;
use crate::path::shown;
use crate::volume::{Action, Operation};

/// The longest time for which a disk is full, in milliseconds.
const LONGEST_FULL: u64 = 20;

/// A kind of disk fault. All are off by default; enable one with `raftlab::test::set_disk_fault`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum DiskFault {
    /// The disk fills up during a write, which becomes a short write if some of its data fits.
    ///
    /// For up to 20 ms, operations that need more space fail with [`ErrorKind::StorageFull`]:
    /// creating a file, and writing past the highest offset written to a file so far.
    Full,
    /// Opening or reading a file, a directory or metadata fails with an I/O error.
    ReadError,
    /// Creating, writing, resizing, renaming or removing fails with an I/O error, and has no effect.
    WriteError,
    /// A sync fails with an I/O error, and some or all of the pending writes never reach the disk.
    /// As on ext4, they remain readable until the next power loss, and retrying the sync succeeds
    /// without persisting them.
    FailedSync,
    /// A read returns fewer bytes than are requested and available, but at least one.
    ShortRead,
    /// A write accepts only some of its bytes, but at least one.
    ShortWrite,
    /// A power loss leaves random bytes in place of zeros where appended data is missing, as ext4 can with `data=writeback`.
    Garbage,
}

/// Is told of a fault that is about to happen, and returns `false` to leave it out.
pub(crate) type Gate = Box<dyn Fn(&str) -> bool + Send>;

struct Setting {
    probability: f64,
    gate: Gate,
}

pub(crate) struct Faults {
    volume: String,
    settings: BTreeMap<DiskFault, Setting>,
    /// How often each fault could have happened.
    chances: BTreeMap<DiskFault, u64>,
    full_until: Duration,
}

impl Faults {
    pub(crate) fn new(volume: &str) -> Faults {
        Faults {
            volume: volume.to_owned(),
            settings: BTreeMap::new(),
            chances: BTreeMap::new(),
            full_until: Duration::ZERO,
        }
    }

    pub(crate) fn set(&mut self, fault: DiskFault, probability: f64, gate: Gate) {
        if fault == DiskFault::Full {
            self.full_until = Duration::ZERO;
        }
        self.settings.insert(fault, Setting { probability, gate });
    }

    /// Returns `None` unless the fault happens now. `details` draws how it happens, and describes that.
    fn draw<T>(
        &mut self,
        fault: DiskFault,
        details: impl FnOnce(&mut Rng) -> (T, String),
    ) -> Option<T> {
        let setting = self.settings.get(&fault)?;
        let chance = self.chances.entry(fault).or_default();
        *chance += 1;
        let mut rng = stream(&format!("volume/{}/{fault:?}", self.volume)).at(*chance);
        let (details, what) = rng.random_bool(setting.probability).then(|| details(&mut rng))?;
        let what = format!("the disk of {} {what}", self.volume);
        (setting.gate)(&what).then(|| {
            tracing::info!(target: "fault", "{what}");
            details
        })
    }

    /// Returns an I/O error, if the operation gets one.
    pub(crate) fn io_error(&mut self, operation: Operation<'_>) -> io::Result<()> {
        let fault = match operation.action {
            Action::Sync => return Ok(()),
            Action::Open | Action::Read => DiskFault::ReadError,
            _ => DiskFault::WriteError,
        };
        let error =
            self.draw(fault, |_| (io_error(), format!("has an I/O error as it {operation}")));
        error.map_or(Ok(()), Err)
    }

    /// If this sync fails, returns the generator that decides what it loses.
    pub(crate) fn failed_sync(&mut self, path: &Path) -> Option<Rng> {
        self.draw(DiskFault::FailedSync, |rng| {
            (rng.clone(), format!("fails to sync {}", shown(path)))
        })
    }

    pub(crate) fn has_garbage(&mut self, path: &Path) -> bool {
        let what = || format!("has garbage for any appended data that {} loses", shown(path));
        self.draw(DiskFault::Garbage, |_| ((), what())).is_some()
    }

    /// Returns how many of `len` bytes a read or a write transfers.
    pub(crate) fn shorten(&mut self, operation: Operation<'_>, len: usize) -> usize {
        let (fault, verb, preposition) = match operation.action {
            _ if len < 2 => return len,
            Action::Read => (DiskFault::ShortRead, "reads", "from"),
            _ => (DiskFault::ShortWrite, "writes", "to"),
        };
        let short = self.draw(fault, |rng| {
            let (count, path) = (chance::cut(1..len, rng), shown(operation.path));
            (count, format!("{verb} only {count} of {len} bytes {preposition} {path}"))
        });
        short.unwrap_or(len)
    }

    /// Returns how many of `len` bytes fit on the disk, if the first `allocated` need no space.
    pub(crate) fn fit(&mut self, path: &Path, len: usize, allocated: usize) -> io::Result<usize> {
        let count = if allocated >= len {
            len
        } else if self.ensure_space().is_err() {
            allocated
        } else {
            let full = self.draw(DiskFault::Full, |rng| {
                let count = chance::cut(allocated..len, rng);
                let millis = rng.random_range(1..=LONGEST_FULL);
                let what = format!(
                    "is full for {millis} ms, after {count} of {len} bytes for {}",
                    shown(path)
                );
                ((count, Duration::from_millis(millis)), what)
            });
            let Some((count, length)) = full else { return Ok(len) };
            self.full_until = sim::elapsed() + length;
            count
        };
        if count == 0 { Err(ErrorKind::StorageFull.into()) } else { Ok(count) }
    }

    pub(crate) fn ensure_space(&self) -> io::Result<()> {
        if sim::elapsed() < self.full_until { Err(ErrorKind::StorageFull.into()) } else { Ok(()) }
    }
}

/// Returns `EIO`, for which std has no kind.
pub(crate) fn io_error() -> io::Error {
    io::Error::other("input/output error")
}
