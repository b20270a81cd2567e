//! Generates the book's diagrams from simulated runs of the reference Raft.
//!
//! ```text
//!  split_vote.rs ...   a scenario, written like a graded test, and its required outcome
//!        │ play.rs     runs it in the simulation, and records it
//!        ▼
//!  timeline::Run ──┬── figure/  book/figures/runs/*.svg, which are committed
//!                  └── its page target/book/runs/*.html, built with the book
//! ```
//!
//! `make scenarios` regenerates all figures. If a scenario's seed no longer produces the required
//! outcome, the command prints the unmet condition; use `labbook scenarios seek NAME` to find a new seed.
//! `cargo test -p labbook` fails if the committed figures are out of date.

mod extensions;
mod figure;
mod figure_8;
mod partition;
mod play;
mod repair;
mod scenario;
mod snapshot;
mod split_vote;

use std::fs;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use labbase::Root;
use play::about;
use scenario::Scenario;

static ALL: [Scenario; 9] = [
    split_vote::SCENARIO,
    repair::SCENARIO,
    figure_8::LOST,
    figure_8::SAVED,
    snapshot::SCENARIO,
    partition::SCENARIO,
    extensions::PRE_VOTE,
    extensions::TRANSFER,
    extensions::READ_INDEX,
];

#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Write all figures to book/figures/runs.
    Draw,
    /// Write each scenario's timeline to a folder.
    Pages { folder: PathBuf },
    /// Find the first seed that produces a scenario's required outcome.
    Seek { name: String },
    /// Run a scenario like a graded test, honoring the `LAB_` variables.
    Play { name: String },
}

pub(crate) fn run(root: &Root, action: &Action) -> Result<(), String> {
    match action {
        Action::Draw => draw(root),
        Action::Pages { folder } => pages(folder),
        Action::Seek { name } => find(name).and_then(seek),
        Action::Play { name } => find(name).map(|scenario| (scenario.play)()),
    }
}

fn draw(root: &Root) -> Result<(), String> {
    for scenario in &ALL {
        for (file, svg) in drawn(scenario)?.1 {
            write(&root.join("book/figures/runs").join(file), &svg)?;
        }
    }
    Ok(())
}

fn pages(folder: &Path) -> Result<(), String> {
    for scenario in &ALL {
        write(&folder.join(format!("{}.html", scenario.name)), &drawn(scenario)?.0)?;
    }
    Ok(())
}

fn find(name: &str) -> Result<&'static Scenario, String> {
    let names = || ALL.each_ref().map(|scenario| scenario.name).join(", ");
    let found = ALL.iter().find(|scenario| scenario.name == name);
    found.ok_or_else(|| format!("unknown scenario `{name}`: expected one of {}", names()))
}

/// Runs a scenario. Returns its page, and the names and contents of its figures.
fn drawn(scenario: &Scenario) -> Result<(String, Vec<(String, String)>), String> {
    let Scenario { name, seed, draw, .. } = scenario;
    let (run, page) = play::play(scenario, *seed)?.ok_or_else(|| {
        format!(
            "{name}: the scenario fails on seed {seed:#x}; `labbook scenarios play {name}` with LAB_SEED={seed:#x} shows where"
        )
    })?;
    let figures = draw(&run).map_err(|problem| format!("{name}: {problem}"))?.into_iter();
    let file = |part| match part {
        "" => format!("{name}.svg"),
        part => format!("{name}-{part}.svg"),
    };
    Ok((page, figures.map(|(part, svg)| (file(part), svg)).collect()))
}

fn seek(scenario: &Scenario) -> Result<(), String> {
    const TRIES: u64 = 20_000;
    for seed in 1..=TRIES {
        let Some((run, _)) = play::play(scenario, seed)? else { continue };
        let Err(problem) = (scenario.draw)(&run) else {
            eprintln!("{} occurs on seed {seed}", scenario.name);
            return Ok(());
        };
        eprintln!("{seed}: {problem}");
    }
    Err(format!("{} did not occur on any of {TRIES} seeds", scenario.name))
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    let folder = path.parent().unwrap_or(Path::new("."));
    let written = fs::create_dir_all(folder).and_then(|()| fs::write(path, text));
    written.map_err(about(path))?;
    eprintln!("wrote {}", path.display());
    Ok(())
}
