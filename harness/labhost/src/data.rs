//! A server's data folder, and the policy for a folder that its peers do not accept.
//!
//! A server that has lost saves has forgotten votes and entries that it acknowledged, so it must not rejoin the cluster.
//! [`identity`](crate::identity) detects a folder that was emptied, and [`positions`](crate::positions) one that was restored. A start that
//! is refused, for whatever reason, leaves the folder as it found it, unless the service has already used it.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow};
use parking_lot::Mutex;
use raftapi::Persister;
use raftapi::harness::Disk as _;

use crate::acceptance::Acceptance;
use crate::disk::{self, Damaged, Locked, Missing, StateFile};
use crate::extended::Start;
use crate::identity::Identity;
use crate::log::{self, TOPIC};
use crate::positions::{Positions, Report};
use crate::{Config, process, recovery};

/// Returns the owner that a server's state file names.
pub(crate) fn owner(me: usize, size: usize, cluster: &str) -> String {
    format!("S{me} of {size} in {cluster:?}")
}

pub(crate) struct Data {
    pub(crate) identity: Identity,
    pub(crate) positions: Positions,
    pub(crate) file: StateFile,
    pub(crate) acceptance: Acceptance,
    /// Whether this process has found the folder unused.
    is_new: bool,
    pub(crate) folder: PathBuf,
    me: usize,
    missing: Missing,
    is_in_use: Mutex<bool>,
    /// What to tell the operator if this server has lost its data.
    advice: String,
}

impl Data {
    /// Locks and reads the folder. `remedy` tells the operator what to do if the data is lost.
    pub(crate) fn open(
        config: &Config,
        start: Start,
        can_extend: bool,
        remedy: &str,
    ) -> Result<(Arc<Data>, Arc<Persister>)> {
        let (me, size, folder) = (config.me, config.servers.len(), config.data.clone());
        let advice = format!(
            "S{me} cannot rejoin without its latest data. The other servers keep working if they form a majority. \
             If its folder was moved or is not mounted, put it back. {remedy}"
        );
        let run = process::random()?;
        let (locked, missing) = Locked::new(&folder)?;
        let is_new = disk::is_unused(&folder);
        let is_recovered = recovery::split(&config.cluster).1.is_some();
        let identity = Identity::open(&folder, is_new, start, can_extend, is_recovered)
            .inspect_err(|_| missing.remove())?;
        let opened = locked.open(&owner(me, size, &config.cluster));
        let (file, disk) = opened.map_err(|error| {
            identity.undo(|_| missing.remove());
            if error.is::<Damaged>() { anyhow!("{error:#}. {advice}") } else { error }
        })?;
        let (state, snapshot) = (disk.contents().0.len(), disk.snapshot_size());
        if state > 0 {
            let place = folder.display();
            tracing::info!(
                target: TOPIC,
                "recovers {state} bytes of Raft state and {snapshot} bytes of snapshot from {place}"
            );
        }
        let (positions, is_in_use) = (Positions::open(&folder, run, file.saves()), false.into());
        let acceptance = Acceptance::new(config, identity.id, &positions);
        let data = Data {
            identity,
            positions,
            file,
            acceptance,
            is_new,
            folder,
            me,
            missing,
            is_in_use,
            advice,
        };
        Ok((Arc::new(data), disk))
    }

    /// Prepares the folder for the service's first save.
    pub(crate) fn begin_use(&self) -> Result<()> {
        *self.is_in_use.lock() = true;
        self.file.recover()?;
        let accepted = self.acceptance.accept(&self.positions);
        accepted.with_context(|| format!("cannot write to {}", self.folder.display()))
    }

    /// Saves the positions of the peers, and renews the folder's marks if this server may have saved.
    pub(crate) fn checkpoint(&self, has_saved: bool) -> Result<()> {
        let (positions, folder) = (&self.positions, self.folder.display());
        let renewed = if has_saved { self.acceptance.renew(positions, true) } else { Ok(()) };
        renewed.and(positions.save()).with_context(|| format!("cannot write to {folder}"))
    }

    /// Makes a last checkpoint before a clean stop, unless the service has not used the folder.
    pub(crate) fn close(&self) {
        if *self.is_in_use.lock()
            && let Err(error) = self.checkpoint(true)
        {
            log::warn(&format!("{error:#}"));
        }
    }

    /// Leaves the folder as this process found it, and runs `finish`.
    pub(crate) fn undo<T>(&self, finish: impl FnOnce() -> T) -> T {
        self.identity.undo(|is_ours| {
            if is_ours {
                self.missing.remove();
            }
            finish()
        })
    }

    /// Exits the process, because `witness` remembers another data folder ID for this server.
    pub(crate) fn stop_as_replaced(&self, witness: usize) -> ! {
        let (me, folder) = (self.me, self.folder.display());
        self.stop(&format!(
            "S{witness} reports that S{me} previously ran with different data than is in {folder}"
        ))
    }

    /// Exits the process, because this server is behind what `witness` has seen.
    pub(crate) fn stop_as_behind(&self, witness: usize, ours: &Report, theirs: &Report) -> ! {
        let (me, folder, seen, found) =
            (self.me, self.folder.display(), theirs.seen.saves, ours.start);
        self.stop(&format!(
            "S{witness} reports that S{me} had made {seen} saves, but it started with only {found} in {folder}: \
             the folder is an older copy, or its disk has lost synced writes. To roll all servers back to one moment, \
             restore their backups into empty folders"
        ))
    }

    fn stop(&self, cause: &str) -> ! {
        let is_in_use = self.is_in_use.lock();
        let mut line = format!("{cause}. {}", self.advice);
        if !*is_in_use {
            self.undo(|| log::exit_with_line(2, &line));
        }
        if self.is_new {
            line += ". This run has created the folder and used it, so move it aside before you put another back";
        }
        log::exit_with_line(2, &line)
    }
}
