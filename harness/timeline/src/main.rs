//! The `timeline` command: renders a recorded run as an HTML page, compares two runs, or exports a run as JSON.

use std::env;
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;

use labrecord::finding::choose;
use labrecord::labelled_line;
use timeline::compare::{Difference, parts};
use timeline::model::Micros;
use timeline::rules::findings;
use timeline::why::Postmortem;
use timeline::{Run, all_findings};

const USAGE: &str = "\
Render, explain or compare recorded runs

Usage: timeline RUN [--html FILE] [--json FILE] [--story FILE] [--cause FILE]
       timeline compare RUN OTHER [--html FILE]

RUN and OTHER are timeline pages (`target/lab/<test>-<seed>.html`) or their JSON exports. The first
form requires at least one option. `compare` shows two runs side by side, usually a failing RUN and
a passing OTHER. It also prints each run's violations, and the first event that differs.
An output never replaces RUN or OTHER.

Options:
  --html FILE   Write the timeline page (default for `compare`: compare.html)
  --json FILE   Write the recorded run as JSON
  --story FILE  Write the violations and the steps that led to the failure, as JSON
  --cause FILE  Write the part of the failure report that explains the cause";

const PASSED: &str = "the run has passed\n";

/// The number of violations that `compare` prints for each run. The page has all of them.
const VIOLATIONS: usize = 5;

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
    let inputs = &files[usize::from(other.is_some())..];
    for (format, path) in &outputs {
        if let Some(input) = inputs.iter().find(|input| is_same_file(input, path)) {
            return Err(format!(
                "--{format} {path} would overwrite the input {input}: choose another file"
            ));
        }
    }
    for (format, path) in &outputs {
        let text = match (format.as_str(), &other) {
            ("html", Some(other)) => Ok(timeline::page_beside(&run, other)),
            ("html", None) => Ok(timeline::page(&run, &Postmortem::of(&run))),
            ("json", None) => serde_json::to_string(&run),
            ("story", None) => serde_json::to_string_pretty(&Postmortem::of(&run)),
            ("cause", None) => Ok(cause(&run)),
            _ => return Err(USAGE.to_owned()),
        };
        let text = text.map_err(|error| error.to_string())?;
        if is_in_the_way(Path::new(path), format) {
            return Err(format!(
                "{path} exists and was not written by --{format}: move it, or choose another file"
            ));
        }
        fs::write(path, text).map_err(|error| format!("{path}: {error}"))?;
    }
    if let Some(other) = &other {
        let page = labelled_line("timeline", &outputs[0].1);
        writeln!(io::stdout(), "{}{page}", comparison(inputs, [&run, other]))
            .map_err(|error| error.to_string())?;
    }
    Ok(())
}

fn is_same_file(a: &str, b: &str) -> bool {
    // The comparison opens both paths, which would block on a named pipe.
    let are_files = Path::new(a).is_file() && Path::new(b).is_file();
    are_files && same_file::is_same_file(a, b).unwrap_or(false)
}

/// Describes how each of two runs ended, the rules that it broke, and where the runs first differ.
fn comparison(paths: &[&str], runs: [&Run; 2]) -> String {
    let mut lines = Vec::new();
    for (path, run) in paths.iter().zip(runs) {
        lines.push(format!("{path} ({}, seed {}): {}", run.test, run.seed, cause(run).trim_end()));
        let mut violations = Vec::new();
        for (prefix, part) in parts(run).filter(|(_, part)| part.is_raft()) {
            let own = findings(part).into_iter();
            violations.extend(own.map(|found| (found.at, format!("{prefix}{}", found.text))));
        }
        violations.sort_by_key(|(at, _)| *at);
        for (at, text) in violations.iter().take(VIOLATIONS) {
            lines.push(labelled_line("violation", &timed(*at, text)));
        }
        if violations.len() > VIOLATIONS {
            lines.push(labelled_line("", &format!("and {} more", violations.len() - VIOLATIONS)));
        }
        lines.push(String::new());
    }
    let Difference { summary, next } = Difference::between(runs[0], runs[1]);
    lines.push(labelled_line("compared", &summary));
    if next.iter().any(Option::is_some) {
        for (label, next) in ["first run", "second run"].into_iter().zip(next) {
            let text = next.map_or("has ended".to_owned(), |next| timed(next.at, &next.text));
            lines.push(labelled_line(label, &text));
        }
    }
    lines.join("\n") + "\n"
}

/// Shows microseconds, because two runs may differ by no more than one.
fn timed(at: Micros, text: &str) -> String {
    format!("{}.{:06} s {text}", at / 1_000_000, at % 1_000_000)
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
