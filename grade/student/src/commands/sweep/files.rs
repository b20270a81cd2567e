//! Writes a sweep's result file and log, taking care not to overwrite or append to unrelated files.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use labrecord::Record;
use labworkspace::files::read_json;
use serde_json::{Value, json};

use crate::ledger;
use crate::testing::tally::Sweep;

/// The maximum number of bytes to read from an existing file's first line when checking that the file is a sweep log.
const LONGEST_LINE: u64 = 1 << 20;

/// Fails if writing the result to `file` would overwrite an unrelated or edited file. This is checked up front because
/// a sweep can take hours.
pub(super) fn check_free(file: &Path) -> Result<()> {
    if is_stream(file) {
        return Ok(());
    }
    let (ledger, name) = ledger::beside(file)?;
    // Result files from earlier releases have no checksum stamp in the ledger, so recognize them by their contents.
    if ledger.is_unknown(name) && read_json::<Sweep>(file).is_ok() {
        ledger.adopt(name, &[fs::read(file)?])?;
    }
    ensure!(
        !ledger.is_theirs(name)?,
        "{} is not a sweep result file, or was edited; move it or choose another --out",
        file.display()
    );
    Ok(())
}

pub(crate) fn write(sweep: &Sweep, file: &Path) -> Result<()> {
    let text = serde_json::to_string_pretty(sweep)? + "\n";
    if is_stream(file) {
        return fs::write(file, text).with_context(|| file.display().to_string());
    }
    check_free(file)?;
    ledger::save(file, text)
}

/// Returns `true` for a pipe or a device, such as `/dev/stdout`.
fn is_stream(file: &Path) -> bool {
    file.starts_with("/dev")
        || file.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// Opens a log for appending.
pub(super) fn open_log(file: &Path) -> Result<File> {
    let name = file.display();
    if !is_stream(file) && file.is_file() {
        let start = File::open(file).with_context(|| name.to_string())?.take(LONGEST_LINE);
        let mut line = Vec::new();
        BufReader::new(start).read_until(b'\n', &mut line).with_context(|| name.to_string())?;
        let is_run = |run: Value| run.get("seed").is_some() && run.get("verdict").is_some();
        ensure!(
            line.is_empty() || serde_json::from_slice(&line).is_ok_and(is_run),
            "{name} is not a sweep log; choose another --log"
        );
    }
    File::options().create(true).append(true).open(file).with_context(|| name.to_string())
}

/// Appends a run to the log. Uses a single write, so that lines from different processes do not interleave.
pub(super) fn write_line(mut log: &File, record: &Record) -> Result<()> {
    let mut line = json!({ "test": record.test, "seed": record.seed, "verdict": record.verdict });
    if let Some(environment) = &record.environment {
        line["environment"] = json!(environment);
    }
    if !record.coverage.is_empty() {
        line["coverage"] = json!(record.coverage);
    }
    log.write_all(format!("{line}\n").as_bytes()).context("failed to write the log")
}
