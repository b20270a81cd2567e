//! Runs a word count with the Lab 1 MapReduce solution, on real processes and files.
//!
//! The main process is the coordinator. It starts each worker as a child process of the same
//! executable.

#![expect(clippy::print_stdout, reason = "a program")]

mod inputs;
mod wire;

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::num::NonZeroUsize;
use std::path::{self, PathBuf};
use std::process::{self, Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::Parser;
use labrt::sim::{self, Config, Engine};
use mr::Coordinator;
use mrapi::{App, WordCount, output_name};

use crate::inputs::Inputs;
use crate::wire::Address;

/// The exit code after an error or a panic. A worker that ends in another way has been killed.
const FAILED: i32 = 2;

/// Count the words in text files, running your coordinator and workers as real processes. Try
/// killing a worker during the job.
#[derive(Parser)]
struct Options {
    /// Input files. Each becomes one map task, or several if it is large.
    #[arg(required_unless_present = "worker")]
    files: Vec<PathBuf>,
    /// Output directory, which must be new or empty [default: target/wordcount/NUMBER].
    #[arg(long)]
    out: Option<PathBuf>,
    /// Number of workers. Killed workers are replaced.
    #[arg(long, default_value = "3")]
    workers: NonZeroUsize,
    /// Number of reduce tasks.
    #[arg(long, default_value = "10")]
    reduces: NonZeroUsize,
    /// Delay each map task, to give you time to kill its worker.
    #[arg(long, value_name = "SECONDS", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..9))]
    slow: u64,
    /// Run as a worker for the coordinator on this port.
    #[arg(long, hide = true)]
    worker: Option<u16>,
}

fn main() {
    let options = Options::parse();
    // Workers must not draw the same names for their files.
    let seed = getrandom::u64().expect("the system has random numbers");
    let outcome = sim::run(Config { engine: Engine::Real, ..Config::with_seed(seed) }, move || {
        exit(options.worker.map_or_else(|| coordinate(&options), |port| work(port, options.slow)));
    });
    exit(outcome.result.map_err(|failure| anyhow!("{failure}")));
}

/// Ends the process without waiting for its other tasks.
fn exit(result: Result<()>) -> ! {
    process::exit(
        result.inspect_err(|error| eprintln!("wordcount: {error:#}")).map_or(FAILED, |()| 0),
    )
}

fn coordinate(options: &Options) -> Result<()> {
    let unused = || {
        (1..u32::MAX)
            .map(|n| PathBuf::from(format!("target/wordcount/{n}")))
            .find(|folder| !folder.exists())
    };
    let out = options.out.clone().or_else(unused).context("use --out")?;
    fs::create_dir_all(&out).with_context(|| out.display().to_string())?;
    ensure!(
        fs::read_dir(&out)?.next().is_none(),
        "{} is not empty: choose a new folder",
        out.display()
    );
    let mut inputs = Inputs::default();
    for file in &options.files {
        let added = inputs.add(&path::absolute(file)?, &path::absolute(&out)?);
        added.with_context(|| file.display().to_string())?;
    }
    let program = path::absolute(env::current_exe()?)?;
    env::set_current_dir(&out)?;

    let coordinator = Coordinator::new(inputs.names.clone(), options.reduces.get());
    let Address { port, secret } = wire::serve(coordinator.service())?;
    let start = || -> Result<Child> {
        let arguments = [format!("--worker={port}"), format!("--slow={}", options.slow)];
        let worker = Command::new(&program).args(arguments).stdin(Stdio::piped()).spawn()?;
        writeln!(
            worker.stdin.as_ref().context("cannot open the worker's standard input")?,
            "{secret}"
        )?;
        Ok(worker)
    };
    let mut workers = (0..options.workers.get()).map(|_| start()).collect::<Result<Vec<_>>>()?;
    while !coordinator.done() {
        labrt::time::sleep(Duration::from_millis(50));
        for worker in &mut workers {
            let Some(status) = worker.try_wait()?.filter(|status| !status.success()) else {
                continue;
            };
            ensure!(status.code() != Some(FAILED), "worker {} failed", worker.id());
            println!("worker {} exited ({status}); starting another", worker.id());
            *worker = start()?;
        }
    }

    let outputs = (0..options.reduces.get()).flat_map(|n| fs::read_to_string(output_name(n)));
    let words: usize = outputs.map(|text| text.lines().count()).sum();
    println!(
        "{words} different words counted; the results are in {}",
        out.join("mr-out-*").display()
    );
    Ok(())
}

fn work(port: u16, slow: u64) -> Result<()> {
    let secret = io::stdin().lines().next().context("the coordinator has exited")??.parse()?;
    // The input closes when the coordinator ends, in whichever way.
    thread::spawn(|| exit(io::read_to_string(io::stdin()).map(drop).map_err(Into::into)));
    let coordinator =
        labrpc::harness::client_end("coordinator", Arc::new(Address { port, secret }));
    let app: Arc<dyn App> = Arc::new(Announced(Duration::from_secs(slow)));
    Ok(mr::worker(&coordinator, &app)?)
}

/// Word count, with maps that name their process, and take this much longer.
///
/// A map adds up its own counts, as the paper's combiner does (4.3). Otherwise a reduce would hold a pair for each
/// occurrence of its words in all files.
struct Announced(Duration);

impl App for Announced {
    fn map(&self, file: &str, contents: &str) -> Vec<(String, String)> {
        println!("worker {} maps {file}", process::id());
        labrt::time::sleep(self.0);
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for (word, _) in WordCount.map(file, contents) {
            *counts.entry(word).or_default() += 1;
        }
        counts.into_iter().map(|(word, count)| (word, count.to_string())).collect()
    }

    fn reduce(&self, _word: &str, counts: &[String]) -> String {
        let parse = |count: &String| {
            count.parse::<u64>().expect("reduce should only receive values that map returned")
        };
        counts.iter().map(parse).sum::<u64>().to_string()
    }
}
