//! Detects a server whose data folder has gone back to an older copy of itself.
//!
//! A disk's *position* is its number of durable saves, so no crash lowers it. Servers add their position to each
//! message, and remember those of their peers. **A server is behind if it started below a position that a peer saw in
//! one of its earlier runs.**
//!
//! The positions of peers are saved ten times a second, as a [`frame`] with the number 1. Losing them can hide a server
//! that is behind, but cannot accuse a healthy one.
//!
//! A backup from before this file existed leaves it in place when it is unpacked over the folder, and its positions would
//! then accuse healthy peers. So version 2 adds a second frame, with a random *stamp* and this server's own position. The
//! file counts only if the stamp is also in the file `used`, which such a backup empties. The position only tells
//! that the folder [was restored](crate::acceptance), and must not invalidate the file: a backup of a running server copies
//! its files at different moments, and such backups are the ones to refuse. Release 2027.3 reads only the first frame, so a
//! downgraded server still remembers its peers. Version 3 has the same fields, and means that the folder has had the file `accepted`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::disk::{CURRENT, USED, create_like};
use crate::frame;

const FILE: &str = "positions";
const VERSION: u64 = 3;

/// The most by which a write leaves a file's change time ahead of its modification time, in milliseconds.
const SAME_TIME_MS: i64 = 50;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// A random number that identifies one run of a server's process.
    pub(crate) run: u64,
    pub(crate) saves: u64,
}

/// What two servers tell each other when they connect.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) now: Position,
    /// The number of saves that the sender found on its disk when it started.
    pub(crate) start: u64,
    /// The furthest that the sender has seen the receiver.
    pub(crate) seen: Position,
    /// Set while the sender only asks for a verdict. Its folder may yet be removed, so nobody may record its ID.
    pub(crate) is_probe: bool,
}

impl Report {
    /// Returns `true` if the sender of this report has lost saves that the sender of `other` has seen.
    pub(crate) fn is_behind(&self, other: &Report) -> bool {
        other.seen.run != self.now.run && other.seen.saves > self.start
    }
}

/// The positions of peers, by the IDs of their data folders.
type Seen = BTreeMap<u64, Position>;

pub(crate) struct Positions {
    folder: PathBuf,
    stamp: u64,
    run: u64,
    start: u64,
    durable: Arc<AtomicU64>,
    pub(crate) is_probing: AtomicBool,
    seen: Mutex<Seen>,
    /// This server's position according to the file, when the process started.
    recorded: u64,
    /// Whether that file had the latest version.
    is_latest: bool,
    /// What this process has last written.
    saved: Mutex<Option<(Seen, u64)>>,
}

impl Positions {
    pub(crate) fn open(
        folder: &Path,
        run: u64,
        (start, durable): (u64, Arc<AtomicU64>),
    ) -> Positions {
        let stamp = read_stamp(folder).unwrap_or(run);
        let bytes = fs::read(folder.join(FILE)).unwrap_or_default();
        let (seen, recorded, is_latest) = parse(&bytes, stamp).unwrap_or_default();
        Positions {
            folder: folder.to_owned(),
            stamp,
            run,
            start,
            durable,
            is_probing: true.into(),
            recorded,
            is_latest,
            saved: Mutex::default(),
            seen: Mutex::new(seen),
        }
    }

    /// Returns `true` if the service had saved nothing when the process started. Creating the state file is one save.
    pub(crate) fn is_new(&self) -> bool {
        self.start <= 1
    }

    /// Returns `false` if the state file started with fewer than `saves`, or than this file has recorded.
    pub(crate) fn has_state_of(&self, saves: u64) -> bool {
        self.start >= self.recorded.max(saves)
    }

    /// Returns `true` if a tool has set this file's modification time back, or has changed its owner or mode.
    pub(crate) fn is_backdated(&self) -> bool {
        fs::metadata(self.folder.join(FILE)).is_ok_and(|file| {
            let (seconds, nanos) =
                (file.ctime() - file.mtime(), file.ctime_nsec() - file.mtime_nsec());
            1000 * seconds + nanos / 1_000_000 > SAME_TIME_MS
        })
    }

    /// Returns `true` if the folder may never have had the file `accepted`, and shows no sign of being a copy.
    pub(crate) fn may_predate_marks(&self) -> bool {
        !self.is_latest && !self.is_backdated() && self.has_state_of(0)
    }

    pub(crate) fn saves(&self) -> u64 {
        self.durable.load(SeqCst)
    }

    /// Returns the report for the peer whose data folder has this ID.
    pub(crate) fn report(&self, peer: Option<u64>) -> Report {
        let seen = peer.and_then(|peer| self.seen.lock().get(&peer).copied()).unwrap_or_default();
        Report {
            now: Position { run: self.run, saves: self.saves() },
            start: self.start,
            seen,
            is_probe: self.is_probing.load(SeqCst),
        }
    }

    pub(crate) fn see(&self, peer: u64, position: Position) {
        let mut seen = self.seen.lock();
        let furthest = seen.entry(peer).or_default();
        if position.saves > furthest.saves {
            *furthest = position;
        }
    }

    /// Writes the positions, unless this process has written the same ones before.
    pub(crate) fn save(&self) -> io::Result<()> {
        let (mut saved, now) = (self.saved.lock(), (self.seen.lock().clone(), self.saves()));
        if saved.as_ref() != Some(&now) {
            if read_stamp(&self.folder) != Some(self.stamp) {
                fs::write(self.folder.join(USED), self.stamp.to_string())?;
            }
            let mut bytes = frame::encode(1, &[&labgob::to_bytes(&now.0)])?;
            bytes.extend(frame::encode(VERSION, &[&labgob::to_bytes(&(self.stamp, now.1))])?);
            let path = self.folder.join(FILE);
            let file = File::options().write(true).open(&path);
            let file = file.or_else(|_| create_like(&path, &self.folder.join(CURRENT)))?;
            file.write_all_at(&bytes, 0)?;
            file.sync_data()?;
            *saved = Some(now);
        }
        Ok(())
    }
}

fn read_stamp(folder: &Path) -> Option<u64> {
    fs::read_to_string(folder.join(USED)).ok()?.parse().ok()
}

/// Returns the positions of the peers and of this server, and whether the version is the latest. Returns `None` if the
/// file is damaged, or does not belong to a folder with this stamp.
fn parse(bytes: &[u8], stamp: u64) -> Option<(Seen, u64, bool)> {
    let (mut rest, mut seen, mut body) = (bytes, Vec::new(), Vec::new());
    frame::read(&mut rest, bytes.len(), &mut seen).ok().filter(|number| *number == 1)?;
    let version = frame::read(&mut rest, bytes.len(), &mut body).unwrap_or(1);
    let (its_stamp, saves) = if version > 1 { labgob::from_bytes(&body).ok()? } else { (stamp, 0) };
    (its_stamp == stamp).then_some((labgob::from_bytes(&seen).ok()?, saves, version >= VERSION))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzz::mutations;

    /// The fixture of version 1: the folder with ID 9 had made 300 saves in run 7.
    const SAVED: &[u8] = b"\x06\0\0\0\x01\0\0\0\0\0\0\0\xda\xdcTX\x01\x09\x07\xfb\x2c\x01";
    /// The fixture of version 2: the same, with stamp 1, in a folder that had made 50 saves.
    const STAMPED: &[u8] =
        b"\x06\0\0\0\x01\0\0\0\0\0\0\0\xda\xdcTX\x01\x09\x07\xfb\x2c\x01\x02\0\0\0\x02\0\0\0\0\0\0\0\x96\x0d\xec\xe5\x01\x32";
    /// The fixture of version 3, with the same contents.
    const LATEST: &[u8] =
        b"\x06\0\0\0\x01\0\0\0\0\0\0\0\xda\xdcTX\x01\x09\x07\xfb\x2c\x01\x02\0\0\0\x03\0\0\0\0\0\0\0\xa8\x66\x2e\x0a\x01\x32";

    #[test]
    fn a_server_is_behind_only_what_was_seen_in_an_earlier_run() {
        let [ours, theirs] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let start = |folder: &Path, run, saves| {
            Positions::open(folder, run, (saves, Arc::new(saves.into())))
        };
        let witness = start(ours.path(), 1, 50);
        for saves in [300, 200] {
            witness.see(9, Position { run: 7, saves });
        }
        witness.save().unwrap();
        assert_eq!(fs::read(ours.path().join(FILE)).unwrap(), LATEST);
        assert!(LATEST.starts_with(SAVED), "release 2027.3 can read it");

        let witness = start(ours.path(), 2, 50).report(Some(9));
        let is_behind =
            |run, saves| start(theirs.path(), run, saves).report(None).is_behind(&witness);
        assert_eq!([is_behind(7, 0), is_behind(8, 300), is_behind(8, 299)], [false, false, true]);

        // A backup of a running server may have an older or a newer state file.
        let seen = |saves| start(ours.path(), 3, saves).report(Some(9)).seen.saves;
        assert_eq!([seen(49), seen(1000)], [300, 300]);
        fs::write(ours.path().join(FILE), STAMPED).unwrap();
        assert_eq!(seen(50), 300);
        // A backup from an older release is unpacked over the folder.
        fs::write(ours.path().join(USED), "").unwrap();
        assert_eq!(seen(1000), 0);
        fs::write(ours.path().join(FILE), SAVED).unwrap();
        assert_eq!(seen(0), 300);
    }

    #[test]
    fn a_damaged_file_accuses_nobody() {
        for bytes in mutations(&[SAVED.into(), STAMPED.into(), LATEST.into()]) {
            assert_eq!(parse(&bytes, 1).is_some(), bytes.starts_with(SAVED));
        }
    }
}
