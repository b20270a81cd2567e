//! Prints code that uses every item of a documented API, one use per line: `/* NAME */ const _: () = { CODE };`.
//!
//! Usage: `api-uses FOLDER CRATE... < EARLIER`
//!
//! `FOLDER` contains the rustdoc JSON of every library in the workspace, including hidden items. The `CRATE`s are the
//! documented ones, and `EARLIER` is this program's output for the earlier releases.
//!
//! - [`api`] finds the public items and chooses their names.
//! - [`syntax`] prints types and bounds with those names.
//! - [`uses`] writes the code for each kind of item.

mod api;
mod syntax;
mod uses;

use std::path::Path;
use std::{env, fs, io};

use anyhow::{Context as _, Result, ensure};
use rustdoc_types::{Crate, FORMAT_VERSION};
use serde_json::Value;

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let (folder, documented) =
        arguments.split_first().context("usage: api-uses FOLDER CRATE... < EARLIER")?;

    let mut crates = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {folder}"))? {
        let file = entry?.path();
        if file.extension().is_some_and(|extension| extension == "json") {
            crates.push(read(&file).with_context(|| format!("cannot read {}", file.display()))?);
        }
    }

    let api = api::Api::new(&crates, documented, &io::read_to_string(io::stdin())?)?;
    for line in uses::all(&api) {
        println!("{line}");
    }
    Ok(())
}

fn read(file: &Path) -> Result<Crate> {
    let json: Value = serde_json::from_slice(&fs::read(file)?)?;
    let version = &json["format_version"];
    ensure!(
        *version == FORMAT_VERSION,
        "rustdoc wrote format {version}, not {FORMAT_VERSION}: update rustdoc-types to 0.{version}"
    );
    Ok(serde_json::from_value(json)?)
}
