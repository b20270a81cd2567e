//! `grade merge`: combines the results of a sharded sweep.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use labworkspace::files::read_json;

use super::sweep;
use crate::print::print;
use crate::testing::tally::{Sweep, VERSION};

/// Merge the shards of a sweep or grading run and print the combined result.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Files written by `grade sweep --shard .. --out FILE`, or output directories of `grade run --shard ..`.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Write the merged result to this file or folder.
    #[arg(long, short)]
    pub out: Option<PathBuf>,
}

pub fn run(options: &Options) -> Result<ExitCode> {
    let mut whole: Option<Sweep> = None;
    for file in &options.files {
        let part: Sweep = read_json(file)?;
        ensure!(part.version <= VERSION, "{} was written by a newer release", file.display());
        match &mut whole {
            Some(whole) => whole.merge(part).with_context(|| file.display().to_string())?,
            None => whole = Some(part),
        }
    }
    let whole = whole.context("no files to merge")?;
    print(&whole.table());
    let missing = whole.missing();
    if !missing.is_empty() {
        let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
        print(&format!("\nmissing: {}\n", missing.join(", ")));
    }
    if whole.cut_short {
        print("\ncut short: fewer runs completed than were requested\n");
    }
    if let Some(out) = &options.out {
        sweep::write(&whole, out)?;
    }
    let good = whole.failures() == 0 && missing.is_empty() && !whole.cut_short;
    Ok(if good { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
