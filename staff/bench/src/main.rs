//! Benchmarks tests, RPCs and task switches (`make figures`), and runs the book's experiments
//! (`make experiments`).
//!
//! ```text
//!  figures.rs ─── graded tests, RPCs, task switches ─▶ a table for docs/figures.md
//!  failover.rs ── 1,000 crashes per curve ─▶ figure16-*.svg, figure16.md
//!  batches.rs ─── commands at a time ──────▶ batches.svg, batches.md
//!  growth.rs ──── servers, clients, log ───▶ growth.svg, growth.md
//!  recovery.rs ── length of the log ───────▶ recovery.md
//! ```
//!
//! Virtual times, message counts and byte counts are deterministic, so they are the same on every
//! machine. CPU times vary, and are reported in separate tables that identify the machine. The
//! book discusses the results.

mod batches;
mod cluster;
mod costs;
mod failover;
mod figures;
mod graded;
mod growth;
mod learner;
mod plot;
mod recovery;
mod trial;

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context as _, Result};
use clap::{Parser, Subcommand};
use nix::time::{ClockId, clock_gettime};

#[derive(Debug, Parser)]
#[command(about = "Benchmark the harness and run the book's experiments.")]
struct Options {
    /// Output directory for the book's figures and tables.
    #[arg(long, default_value = "book/figures")]
    out: PathBuf,
    #[command(subcommand)]
    which: Which,
}

#[derive(Debug, Subcommand)]
enum Which {
    /// Print the benchmark results, starting with those that have a performance budget.
    Figures {
        /// Also measure clean and incremental build times.
        #[arg(long)]
        clean: bool,
    },
    /// Reproduce Figure 16 of the Raft paper: time without a leader for different election timeouts.
    Figure16 {
        /// Number of crashes per curve. As in the paper, curves where no leader is expected use a tenth as many.
        #[arg(long, default_value_t = 1000)]
        trials: u64,
    },
    /// Measure throughput and latency for different numbers of concurrent commands.
    Batches,
    /// Measure server recovery for different log lengths, with and without snapshots.
    Recovery,
    /// Measure how simulation cost scales with cluster size, client count and log length.
    Growth,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let files = match options.which {
        Which::Figures { clean } => return figures::print(clean),
        Which::Figure16 { trials } => failover::run(trials),
        Which::Batches => batches::run(),
        Which::Growth => growth::run(),
        Which::Recovery => recovery::run(),
    };
    write(&options.out, files).with_context(|| options.out.display().to_string())
}

/// A file's name and contents.
type File = (&'static str, String);

fn write(out: &Path, files: Vec<File>) -> Result<()> {
    fs::create_dir_all(out)?;
    for (name, text) in files {
        fs::write(out.join(name), text)?;
        eprintln!("wrote {}", out.join(name).display());
    }
    Ok(())
}

/// Returns the CPU time of this thread that `work` uses. A busy machine affects it little. All tasks of a simulation
/// run on one thread.
fn cpu_time(work: impl FnOnce()) -> Duration {
    let now =
        || Duration::from(clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).expect("a known clock"));
    let start = now();
    work();
    now().saturating_sub(start)
}

/// Returns the processor, if known, and the number of cores that this process can use.
fn machine() -> String {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let model = fs::read_to_string("/proc/cpuinfo").ok().and_then(|text| {
        let line = text.lines().find(|line| line.starts_with("model name"))?;
        Some(line.split_once(':')?.1.trim().to_owned())
    });
    let model = model.unwrap_or_else(|| "unknown processor".to_owned());
    let (arch, os) = (std::env::consts::ARCH, std::env::consts::OS);
    format!("{model}, {cores} core{}, {arch} {os}", if cores == 1 { "" } else { "s" })
}
