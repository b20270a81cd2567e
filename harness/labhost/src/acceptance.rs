//! Tells a data folder that was copied or restored from one that has stayed in place.
//!
//! Peers may refuse a folder, but cannot vouch for a copy: the one that saw its later saves may be down, or have
//! forgotten them. Only the operator knows whether a copy is the latest, and says so by deleting the file `accepted`.
//! A backup may just omit it, so that counts only after a refusal, which leaves the empty file `refused`.
//!
//! `accepted` is a [`mark`]. It names its own birth time, and a new file replaces it whenever the server has saved. A copy is
//! born later, and an older mark that is written over it names another time. `chown`, `chmod` and `mv` change neither.
//!
//! In version 1, and where files have no birth time, a mark names the change time (`ctime`) of `lock`. No copying tool can
//! set that, and each start renews it. A tool that skips `lock` is revealed by the times of `positions`.

mod mark;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use anyhow::{Result, bail};
use parking_lot::Mutex;

use self::mark::{Claim, Mark};
use crate::disk::{self, LOCK};
use crate::positions::Positions;
use crate::{Config, recovery};

pub(crate) const FILE: &str = "accepted";
const REFUSED: &str = "refused";

/// A second mark, in the folder of `raftlab::fs`, which can be restored alone. Its version 2 named only the server.
const VOLUME: &str = "files/raftlab-volume";

pub(crate) struct Acceptance {
    folder: PathBuf,
    id: u64,
    server: String,
    /// Whether this server takes no part until it has met all other founders of its cluster.
    pub(crate) is_founder: bool,
    writing: Mutex<()>,
}

impl Acceptance {
    pub(crate) fn new(config: &Config, id: u64, positions: &Positions) -> Acceptance {
        let (Config { me, cluster, .. }, folder) = (config, config.data.clone());
        let was_founder = Mark::read(&folder.join(FILE)).claim().is_some_and(|it| it.is_founder);
        // After a recovery, new folders cannot be elected anyway.
        let is_founder =
            (positions.is_new() || was_founder) && recovery::split(cluster).1.is_none();
        let server = format!("S{me} in {cluster:?}");
        Acceptance { folder, id, server, is_founder, writing: Mutex::default() }
    }

    /// Fails if the folder is a copy that the operator has not accepted.
    pub(crate) fn check(&self, positions: &Positions) -> Result<()> {
        // Version 1 had no second mark, and a crash during a start may leave it half made.
        let has_all_marks = matches!(Mark::read(&self.folder.join(FILE)), Mark::Used { .. });
        let marks = self.marks().filter(|mark| has_all_marks || mark.ends_with(FILE));
        let copy = marks.filter(|mark| !self.is_original(mark, positions)).last();
        let Some(copy) = copy else { return Ok(()) };
        if !self.folder.join(FILE).exists() {
            disk::replace(&self.folder, FILE, mark::COPY.as_bytes())?; // for the operator to delete
        }
        disk::replace(&self.folder, REFUSED, b"")?;
        bail!(
            "{} was copied or restored, and an outdated copy can undo acknowledged writes. Put the original back if you \
             can. If you know that {} holds this server's latest data, or all servers go back to one moment, delete its \
             file `{FILE}`",
            copy.parent().unwrap_or(&copy).display(),
            self.folder.display()
        )
    }

    fn is_original(&self, mark: &Path, positions: &Positions) -> bool {
        let is_in_place = |time: &str| {
            birth(mark).as_deref() == Some(time)
                || (lock_time(&self.folder) == time && !positions.is_backdated())
        };
        let is_intact = |time: &str, id: Option<u64>, saves: u64| {
            is_in_place(time)
                && positions.has_state_of(saves)
                && (id == Some(self.id) || positions.is_new())
        };
        match Mark::read(mark) {
            Mark::Missing => self.folder.join(REFUSED).exists() || positions.may_predate_marks(),
            Mark::Empty => true,
            Mark::New { time } => is_intact(&time, None, 0),
            Mark::Renewing(claim) => claim.id == self.id,
            Mark::Used { time, claim } => is_intact(&time, Some(claim.id), claim.saves),
            Mark::Version1 { time, id } => is_intact(&time, Some(id), 0),
            Mark::Invalid => false,
        }
    }

    fn marks(&self) -> impl Iterator<Item = PathBuf> {
        let volume = Some(self.folder.join(VOLUME)).filter(|mark| mark.exists());
        volume.into_iter().chain([self.folder.join(FILE)])
    }

    fn claim(&self, positions: &Positions) -> String {
        let claim = Claim { id: self.id, is_founder: self.is_founder, saves: positions.saves() };
        format!("{claim} {}", self.server)
    }

    /// Makes the folder private, and records that it is accepted where it is now.
    pub(crate) fn accept(&self, positions: &Positions) -> io::Result<()> {
        let line = mark::line(mark::RENEWING, &self.claim(positions));
        disk::replace(&self.folder, FILE, line.as_bytes())?;
        let _ = fs::remove_file(self.folder.join(REFUSED));
        disk::make_private(&self.folder);
        let _ = positions.save(); // the server keeps trying, and logs the error
        let lock = File::options().write(true).open(self.folder.join(LOCK))?;
        lock.set_len(0)?; // renews the change time
        lock.sync_all()?;
        self.renew(positions, true)
    }

    /// Replaces the marks, so that every backup made until now is recognized, even if it is written back in place.
    pub(crate) fn renew(&self, positions: &Positions, is_durable: bool) -> io::Result<()> {
        let (_writing, claim) = (self.writing.lock(), self.claim(positions));
        self.marks().try_for_each(|mark| write(&self.folder, &mark, &claim, is_durable))
    }
}

/// Returns `true` if the folder holds no data, and has not just been created by `raftd init`.
pub(crate) fn is_blank(folder: &Path) -> bool {
    disk::is_unused(folder) && !matches!(Mark::read(&folder.join(FILE)), Mark::New { .. })
}

/// Records that a server may make its first start with this folder.
pub(crate) fn record_new(folder: &Path) -> io::Result<()> {
    write(folder, &folder.join(FILE), mark::FOUNDER, true)
}

fn write(folder: &Path, mark: &Path, claim: &str, is_durable: bool) -> io::Result<()> {
    let (mut file, draft) = disk::create_draft(mark)?;
    let time = birth(&draft).unwrap_or_else(|| lock_time(folder));
    file.write_all(mark::line(&time, claim).as_bytes())?;
    // Sync afterwards, since a backup tool fails if it lists a draft that is gone before it can copy it.
    fs::rename(draft, mark)?;
    if is_durable {
        file.sync_all()?;
        File::open(mark.with_file_name("."))?.sync_all()?;
    }
    Ok(())
}

fn birth(mark: &Path) -> Option<String> {
    let about = fs::metadata(mark).ok()?;
    let nanos = about.created().ok()?.duration_since(UNIX_EPOCH).ok()?.as_nanos();
    // Elsewhere, tools can set a birth time. On Linux, some file systems renumber their files at each mount.
    let inode = if cfg!(target_os = "linux") { 0 } else { about.ino() };
    (nanos > 0).then(|| format!("{nanos}/{inode}"))
}

fn lock_time(folder: &Path) -> String {
    let lock = fs::metadata(folder.join(LOCK));
    lock.map_or_default(|lock| format!("{}.{:09}", lock.ctime(), lock.ctime_nsec()))
}

#[cfg(test)]
mod tests;
