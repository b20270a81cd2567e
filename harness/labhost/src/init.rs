//! Creates the data folder of one of a new cluster's first servers: `raftd init`.
//!
//! An empty folder may be a lost disk or a missing mount, so `raftd serve` never founds a cluster with one. A founder's
//! folder has only `lock` and [`accepted`](crate::acceptance), and its first start chooses whether to use Lab 6.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::disk::{self, Locked};
use crate::extended::Start;
use crate::{Config, Host, acceptance, process, recovery, server};

/// Creates a founder's folder. Exits if a running peer knows this server already.
pub fn init(config: Config) -> Result<()> {
    let folder = config.data.clone();
    ensure!(
        acceptance::is_blank(&folder),
        "{} is already initialized, or cannot be read: start its server with `raftd serve`",
        folder.display()
    );
    ensure!(
        recovery::split(&config.cluster).1.is_none(),
        "a recovered cluster needs no `raftd init`: start this server with `raftd serve`"
    );
    // Asking the peers takes a data folder. Use another, so that an interruption does not leave this one half made.
    let config = Config { data: folder.join("raftd-init.new"), ..config };
    let _ = fs::remove_dir_all(&config.data);
    process::on_real_engine(move || {
        Host::open(&config, Start::Plain, None, &server::remedy(&config))
            .map(|host| host.await_verdicts())
    })?;
    create_founder(&folder)
}

/// Creates a founder's folder without any checks, for a caller that knows that the whole cluster is new.
pub fn create_founder(folder: &Path) -> Result<()> {
    let _locked = Locked::new(folder)?;
    disk::make_private(folder);
    acceptance::record_founder(folder).with_context(|| folder.display().to_string())
}
