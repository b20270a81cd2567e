//! Creates the data folder of a new server: `raftd init`.
//!
//! An empty folder may be a lost disk or a missing mount, so `raftd serve` never starts with one. A new folder has only
//! `lock` and [`accepted`](crate::acceptance). Its first start chooses whether to use Lab 6, to join, or to copy recovered data.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::disk::{self, Locked};
use crate::extended::Start;
use crate::{Config, Host, acceptance, process, server};

/// Creates a new server's folder. Exits if a running peer knows this server already.
pub fn init(config: Config) -> Result<()> {
    let folder = config.data.clone();
    ensure!(
        acceptance::is_blank(&folder),
        "{} is already initialized, or cannot be read: start its server with `raftd serve`. To found another cluster \
         instead, move this folder aside first",
        folder.display()
    );
    // Asking the peers takes a data folder. Use another, so that an interruption does not leave this one half made.
    let config = Config { data: folder.join("raftd-init.new"), ..config };
    let _ = fs::remove_dir_all(&config.data);
    process::on_real_engine(move || {
        Host::open(&config, Start::Plain, None, &server::remedy(&config))
            .map(|host| host.await_verdicts())
    })?;
    init_unchecked(&folder)
}

/// Like [`init`], for a caller that knows that this server has never run in this cluster.
pub fn init_unchecked(folder: &Path) -> Result<()> {
    let _locked = Locked::new(folder)?;
    disk::make_private(folder);
    acceptance::record_new(folder).with_context(|| folder.display().to_string())
}
