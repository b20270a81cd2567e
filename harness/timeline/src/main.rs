//! The `timeline` command: renders a recorded run as an HTML page, compares two runs, or exports a run as JSON.

use std::env;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use labrecord::finding::choose;
use labrecord::labelled_line;
use timeline::why::Postmortem;
use timeline::{Run, all_findings};

const USAGE: &str = "\
Render, explain or compare recorded runs

Usage: timeline RUN [--html FILE] [--json FILE] [--story FILE] [--cause FILE]
       timeline compare RUN OTHER [--html FILE]

RUN and OTHER are timeline pages (`target/lab/<test>-<seed>.html`) or their JSON exports. The first
form requires at least one option. `compare` shows two runs side by side, usually a failing RUN and
a passing OTHER, and marks the first event that differs.

Options:
  --html FILE   Write the timeline page (default for `compare`: compare.html)
  --json FILE   Write the recorded run as JSON
  --story FILE  Write the violations and the steps that led to the failure, as JSON
  --cause FILE  Write the part of the failure report that explains the cause";

const PASSED: &str = "the run has passed\n";

fn main() -> ExitCode {
    match work(env::args().skip(1)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("{problem}");
            ExitCode::FAILURE
        }
    }
}

fn work(mut arguments: impl Iterator<Item = String>) -> Result<(), String> {
    let (mut files, mut outputs) = (Vec::new(), Vec::new());
    while let Some(argument) = arguments.next() {
        match argument.strip_prefix("--") {
            Some(format) => outputs.push((format.to_owned(), arguments.next().ok_or(USAGE)?)),
            None => files.push(argument),
        }
    }
    let files: Vec<&str> = files.iter().map(String::as_str).collect();
    let (run, other) = match files[..] {
        ["compare", run, other] => (read(run)?, Some(read(other)?)),
        [run] if !outputs.is_empty() => (read(run)?, None),
        _ => return Err(USAGE.to_owned()),
    };
    if outputs.is_empty() {
        outputs.push(("html".to_owned(), "compare.html".to_owned()));
    }
    for (format, path) in outputs {
        let text = match (format.as_str(), &other) {
            ("html", Some(other)) => Ok(timeline::page_beside(&run, other)),
            ("html", None) => Ok(timeline::page(&run, &Postmortem::of(&run))),
            ("json", None) => serde_json::to_string(&run),
            ("story", None) => serde_json::to_string_pretty(&Postmortem::of(&run)),
            ("cause", None) => Ok(cause(&run)),
            _ => return Err(USAGE.to_owned()),
        };
        let text = text.map_err(|error| error.to_string())?;
        if is_in_the_way(Path::new(&path), &format) {
            return Err(format!(
                "{path} exists and was not written by --{format}: move it, or choose another file"
            ));
        }
        fs::write(&path, text).map_err(|error| format!("{path}: {error}"))?;
    }
    Ok(())
}

/// Returns `true` if writing to `path` would overwrite an unrelated file. This command's earlier output may be
/// overwritten, provided that it has the same format.
fn is_in_the_way(path: &Path, format: &str) -> bool {
    if !path.is_file() || path.starts_with("/dev") {
        return false;
    }
    let Ok(text) = labrecord::read_text(path) else { return true };
    let is_earlier = match format {
        "html" => text.contains("id=\"data\">"),
        "json" => text.starts_with("{\"version\":"),
        "story" => text.starts_with("{\n  \"findings\":"),
        _ => {
            text == PASSED
                || text.lines().nth(1).is_some_and(|line| line.starts_with("  observed "))
        }
    };
    !is_earlier && !text.is_empty()
}

/// Explains a run's failure. The explanation comes from this release's analysis, even if an earlier release recorded
/// the run.
fn cause(run: &Run) -> String {
    let Some(verdict) = &run.verdict else { return PASSED.to_owned() };
    let findings =
        if run.is_raft() && run.groups.is_empty() { all_findings(run) } else { Vec::new() };
    let choice = choose(&findings);
    let cause = choice.cause;
    // The report may have had more to go on, such as the start of a long run.
    let hint = cause.map_or(&verdict.hint, |found| &found.hint);
    let lines = [
        ("observed", verdict.observed.lines().next()),
        ("", cause.filter(|_| cause != choice.earlier).map(|found| &*found.evidence)),
        ("earlier", choice.earlier.map(|found| &*found.evidence)),
        ("check", Some(hint.trim_start_matches("check "))),
    ];
    let lines = lines.map(|(label, text)| {
        text.filter(|text| !text.is_empty()).map(|text| labelled_line(label, text) + "\n")
    });
    format!("{}\n{}", verdict.title, lines.into_iter().flatten().collect::<String>())
}

fn read(path: &str) -> Result<Run, String> {
    let text = labrecord::read_text(Path::new(path)).map_err(|error| format!("{path}: {error}"))?;
    timeline::run_of_file(&text)
        .map_err(|error| format!("{path} cannot be read as a recorded run: {error}"))
}
