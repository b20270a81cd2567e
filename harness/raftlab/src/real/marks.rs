//! Tells a folder that is lost or not mounted from a new one, by a mark that is kept outside it.
//!
//! | folder | its mark |
//! | --- | --- |
//! | the server's data folder | `cluster.S0.started`, beside the cluster file |
//! | `files` | `has-files`, in the data folder, with a twin in `files` that the service does not see |
//!
//! Each holds one line that names the server. Before 2027.6 there was only `has-files`, and it was empty.
//! The [`Host`](labhost::Host) then keeps rewriting the twin, with more words before the name, to recognize a copy of `files`.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use labfs::Volume;
use labhost::{Config, TOPIC, disk};

const VERSION: u32 = 2;
const HAS_FILES: &str = "has-files";

pub(super) struct Marks {
    line: String,
    data: PathBuf,
    started: PathBuf,
}

impl Marks {
    /// Fails if this server has used a folder that is now gone. Changes nothing.
    pub(super) fn check(config: &Config, cluster_file: &Path) -> Result<Marks> {
        let (me, data) = (config.me, config.data.clone());
        let line = format!("{VERSION} S{me} in {:?}\n", config.cluster);
        let started = cluster_file.with_extension(format!("S{me}.started"));
        let marks = Marks { line, data, started };
        ensure!(
            !(marks.has(&marks.started) && disk::is_unused(&marks.data)),
            "{} is missing or empty, but S{me} has run before. If it was moved or is not mounted, put it back. \
             To start the whole cluster over without its data, delete {} and the same file of each other server",
            marks.data.display(),
            marks.started.display()
        );
        let (files, mark) = (marks.files(), fs::read(marks.data.join(HAS_FILES)));
        // A power failure can leave the twin empty.
        let has_twin = |name: &[u8]| {
            fs::read(files.join(Volume::MARK))
                .is_ok_and(|twin| twin.is_empty() || twin.ends_with(name))
        };
        ensure!(
            mark.ok().is_none_or(|mark| files.is_dir() && mark.get(1..).is_none_or(has_twin)),
            "{} is missing, or lacks this server's file `{}`. If it was moved or is not mounted, put it back",
            files.display(),
            Volume::MARK
        );
        Ok(marks)
    }

    pub(super) fn files(&self) -> PathBuf {
        self.data.join("files")
    }

    /// Creates `files`, and records that both folders are in use. Each mark comes after what it vouches for.
    pub(super) fn record(&self) -> Result<()> {
        let (files, twin) = (self.files(), self.files().join(Volume::MARK));
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&files)
            .and_then(|()| fs::File::open(&self.data)?.sync_all())
            .and_then(|()| if twin.exists() { Ok(()) } else { self.put(&twin) })
            .and_then(|()| self.put(&self.data.join(HAS_FILES)))
            .with_context(|| files.display().to_string())?;
        // The cluster file may be in a read-only folder, which must not prevent a start.
        if let Err(error) = self.put(&self.started) {
            let place = self.started.display();
            tracing::warn!(target: TOPIC, "cannot create {place}, so only peers can notice a lost data folder: {error}");
        }
        Ok(())
    }

    fn has(&self, mark: &Path) -> bool {
        fs::read_to_string(mark).is_ok_and(|found| found == self.line)
    }

    fn put(&self, mark: &Path) -> std::io::Result<()> {
        if self.has(mark) {
            return Ok(());
        }
        let name = mark.file_name().unwrap_or_default().to_string_lossy();
        disk::replace(&mark.with_file_name("."), &name, self.line.as_bytes())
    }
}
