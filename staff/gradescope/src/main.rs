//! Packs the autograder for Gradescope, PrairieLearn or Classroom 50. `grade/PLATFORMS.md` has the recipes.
//!
//! No package contains a solution, unless the policy's `reference` or `supplied` asks for it.

mod classroom50;
mod gradescope;
mod output;
mod package;
mod prairielearn;
mod selection;
mod vendor;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{Parser, ValueEnum};
use grade::print::print;
use grade::{hash, workspace};

use crate::package::Package;

#[derive(Debug, Parser)]
#[command(about = "Packs the autograder for Gradescope, PrairieLearn or Classroom 50.")]
struct Options {
    /// The platform.
    #[arg(long = "for", value_enum, default_value_t = Platform::Gradescope)]
    platform: Platform,
    /// The workspace, or a folder in it.
    #[arg(long, default_value = ".")]
    root: PathBuf,
    /// What to write [default: target/gradescope.zip, or the folder target/PLATFORM; with --assignment, `-NAME` follows
    /// the platform].
    #[arg(long)]
    out: Option<PathBuf>,
    /// The secret of an earlier package, to keep its seeds [default: a new one].
    #[arg(long)]
    secret: Option<String>,
    /// The assignment of grade.toml to grade.
    #[arg(long, conflicts_with = "tests")]
    assignment: Option<String>,
    /// The labs, parts or tests to grade, such as `raft_3` or 3A,3B [default: the labs of grade.toml].
    #[arg(long, value_delimiter = ',')]
    tests: Vec<String>,
    /// The platform's time limit. A grading stops before it, and keeps the points so far [default: 10m; 15m for
    /// Classroom 50].
    #[arg(long, value_parser = humantime::parse_duration)]
    time_limit: Option<Duration>,
    /// For PrairieLearn: the name under which you will publish the image.
    #[arg(long, required_if_eq("platform", "prairielearn"))]
    image: Option<String>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Platform {
    Gradescope,
    Prairielearn,
    Classroom50,
}

fn main() -> Result<()> {
    let Options { platform, root, out, secret, assignment, tests, time_limit, image } =
        Options::parse();
    // All submissions have the same seeds, so that handing in unchanged work again is not a second chance.
    let secret = secret.map_or_else(hash::secret, Ok)?;
    let root = workspace::find(&root)?;
    let package = Package::new(root, secret, assignment.as_deref(), tests, time_limit)?;
    let suffix =
        package.assignment.as_ref().map(|one| format!("-{}", one.name)).unwrap_or_default();
    let out = |platform: &str, ending: &str| {
        out.unwrap_or_else(|| format!("target/{platform}{suffix}{ending}").into())
    };
    match platform {
        Platform::Gradescope => gradescope::pack(&package, &out("gradescope", ".zip"))?,
        Platform::Prairielearn => {
            let image = image.context("--image is missing")?;
            prairielearn::pack(&package, &image, &out("prairielearn", ""))?;
        }
        Platform::Classroom50 => classroom50::pack(&package, &out("classroom50", ""))?,
    }
    let secret = &package.secret;
    print(&format!(
        "--secret {secret} makes another package with the same seeds; do not show it to students\n"
    ));
    Ok(())
}
