//! Prints results in libtest's formats, which scripts, editors and nextest parse.

use std::fmt::Write as _;
use std::time::Duration;
use std::{fs, io};

use console::{StyledObject, style};
use labrecord::words::xml_escaped;
use labsupervisor::arguments::{Arguments, Format};
use labsupervisor::outcome::{Outcome, Status};
use labsupervisor::report;
use labsupervisor::terminal::{fit, out};
use serde_json::{Value, json};

use crate::exit::io_error;
use crate::functions::{self, TestFn};

pub(crate) fn list(tests: &[&TestFn], arguments: &Arguments) {
    if arguments.format == Format::Json {
        return list_as_json(tests, arguments);
    }
    for test in tests {
        out(&format!("{}: test\n", test.name()));
    }
    if arguments.format != Format::Terse {
        out(&format!("\n{}, 0 benchmarks\n", count(tests.len())));
    }
}

fn list_as_json(tests: &[&TestFn], arguments: &Arguments) {
    event(&json!({ "type": "suite", "event": "discovery" }));
    let is_ignored = |test: &TestFn| test.why_ignored(arguments).is_some();
    for test in tests {
        event(&json!({
            "type": "test", "event": "discovered", "name": test.name(), "ignore": is_ignored(test),
            "ignore_message": test.ignored.unwrap_or_default(), "source_path": test.file,
            "start_line": test.line, "start_col": test.columns.start,
            "end_line": test.line, "end_col": test.columns.end,
        }));
    }
    event(&json!({
        "type": "suite", "event": "completed", "tests": tests.len(), "benchmarks": 0, "total": tests.len(),
        "ignored": tests.iter().filter(|test| is_ignored(test)).count(),
    }));
}

pub(crate) fn count(tests: usize) -> String {
    if tests == 1 { "1 test".to_owned() } else { format!("{tests} tests") }
}

pub(crate) fn begin(tests: usize, arguments: &Arguments) {
    let shuffled = arguments.shuffle_seed.map(|seed| format!(" (shuffle seed: {seed})"));
    match arguments.format {
        Format::Json => event(&json!({ "type": "suite", "event": "started", "test_count": tests })),
        Format::Junit => {}
        _ => out(&format!("\nrunning {}{}\n", count(tests), shuffled.unwrap_or_default())),
    }
}

pub(crate) fn started(test: &str, arguments: &Arguments) {
    if arguments.format == Format::Json {
        event(&json!({ "type": "test", "event": "started", "name": test }));
    }
}

pub(crate) fn verdict(outcome: &Outcome, is_optional: bool, arguments: &Arguments) {
    let Outcome { name, status, failed, took, .. } = outcome;
    let is_unwritten = failed.as_ref().is_some_and(|failed| failed.record.is_unwritten());
    match (arguments.format, status) {
        (Format::Json, _) => {
            let (word, seconds) = (word(status).to_lowercase(), took.as_secs_f64());
            let mut result = json!({
                "type": "test", "name": name, "event": word, "exec_time": seconds,
                "stdout": output(outcome, arguments),
            });
            if let Status::Ignored(reason) = status
                && !reason.is_empty()
            {
                result["message"] = json!(reason);
            }
            event(&result);
        }
        (Format::Junit, _) => {}
        // Print nothing for a test that reached a `todo!`. The summary lists the code that remains to be written.
        (Format::Lab | Format::Terse, _) if is_unwritten => {}
        (Format::Terse, Status::Passed) => out(&painted(".", status).to_string()),
        (Format::Terse, Status::Ignored(_)) => out(&painted("i", status).to_string()),
        (Format::Terse, Status::Failed) => {
            out(&format!("\n{}", line(outcome, is_optional, arguments)));
        }
        (Format::Lab | Format::Pretty, _) => out(&line(outcome, is_optional, arguments)),
    }
}

/// Formats a test's result line, such as `test NAME ... ok`.
fn line(
    Outcome { name, status, failed, took, fails_remembered_seed, .. }: &Outcome,
    is_optional: bool,
    arguments: &Arguments,
) -> String {
    let mut details = match (status, failed) {
        (Status::Ignored(reason), _) if !reason.is_empty() => format!(", {reason}"),
        (_, Some(failed)) if arguments.format != Format::Pretty => {
            let title = failed.record.report.as_ref().map_or("", |report| &report.title);
            let origin = if *fails_remembered_seed { ", remembered" } else { "" };
            format!(": {title} ({}{origin})", failed.which)
        }
        _ => String::new(),
    };
    if is_optional && arguments.format != Format::Pretty {
        details.insert_str(0, " (optional)");
    }
    if arguments.has("report-time") {
        let _ = write!(details, " <{:.3}s>", took.as_secs_f64());
    }
    with_verdict(&format!("test {name} ..."), status, &details)
}

/// Prints the totals, and writes the `--logfile` if one was requested. `selected` is the number of tests that the
/// command line selected, including any that never ran.
pub(crate) fn end(
    outcomes: &[Outcome],
    selected: usize,
    took: Duration,
    arguments: &Arguments,
) -> io::Result<()> {
    let with = |status| outcomes.iter().filter(move |outcome: &&Outcome| outcome.status == status);
    let (passed, failed) = (with(Status::Passed).count(), with(Status::Failed).count());
    let ignored = outcomes.len() - passed - failed;
    let (filtered_out, seconds) = (functions::all().len() - selected, took.as_secs_f64());
    let status = if passed + ignored == selected { Status::Passed } else { Status::Failed };

    match arguments.format {
        Format::Json => event(&json!({
            "type": "suite", "event": word(&status).to_lowercase(), "passed": passed, "failed": failed,
            "ignored": ignored, "measured": 0, "filtered_out": filtered_out, "exec_time": seconds,
        })),
        Format::Junit => out(&junit(outcomes, failed, ignored, arguments)),
        format => {
            for Outcome { name, printed, status, failed, .. } in outcomes {
                let lacks_report = *status == Status::Failed && failed.is_none();
                if (lacks_report || arguments.has("show-output")) && !printed.is_empty() {
                    out(&format!("\n---- {name} stdout ----\n{printed}"));
                }
            }
            if format == Format::Pretty && failed > 0 {
                out("\nfailures:\n");
                with(Status::Failed).for_each(|outcome| out(&format!("    {}\n", outcome.name)));
            }
            let counts =
                format!(". {passed} passed; {failed} failed; {ignored} ignored; 0 measured");
            let details =
                format!("{counts}; {filtered_out} filtered out; finished in {seconds:.2}s");
            out(&format!("\n{}\n", with_verdict("test result:", &status, &details)));
        }
    }

    let Some(file) = arguments.options.opt_str("logfile") else { return Ok(()) };
    let line =
        |outcome: &Outcome| format!("{} {}\n", word(&outcome.status).to_lowercase(), outcome.name);
    fs::write(&file, outcomes.iter().map(line).collect::<String>())
        .map_err(|error| io_error("write", file.as_ref(), &error))
}

/// Formats results as libtest does for `--format junit`.
///
/// The grader has a separate writer, which follows nextest's format. The two formats use different elements and
/// attributes, and scripts depend on both.
fn junit(outcomes: &[Outcome], failed: usize, ignored: usize, arguments: &Arguments) -> String {
    let mut xml = r#"<?xml version="1.0" encoding="UTF-8"?><testsuites>"#.to_owned();
    let counts =
        format!(r#"errors="0" failures="{failed}" tests="{}" skipped="{ignored}""#, outcomes.len());
    let _ = write!(xml, r#"<testsuite name="test" package="test" id="0" {counts}>"#);
    for outcome @ Outcome { name, status, took, .. } in outcomes {
        let mut result = String::from(match status {
            Status::Passed => "",
            Status::Ignored(_) => "<skipped/>",
            Status::Failed => r#"<failure type="assert"/>"#,
        });
        let text = xml_escaped(&console::strip_ansi_codes(&output(outcome, arguments)));
        if !text.is_empty() {
            let _ = write!(result, "<system-out>{text}</system-out>");
        }
        let names = format!(r#"classname="integration" name="{name}""#);
        let _ =
            write!(xml, r#"<testcase {names} time="{}">{result}</testcase>"#, took.as_secs_f64());
    }
    xml + "</testsuite></testsuites>\n"
}

/// Returns a test's output and short report, for formats that include per-test output.
fn output(outcome: &Outcome, arguments: &Arguments) -> String {
    if outcome.status != Status::Failed && !arguments.has("show-output") {
        return String::new();
    }
    let parts = outcome.failed.as_ref().map(report::of);
    let report = parts.map(|parts| parts.evidence + &parts.conclusion);
    outcome.printed.clone() + &report.unwrap_or_default()
}

fn event(event: &Value) {
    out(&format!("{event}\n"));
}

fn word(status: &Status) -> &'static str {
    match status {
        Status::Passed => "ok",
        Status::Failed => "FAILED",
        Status::Ignored(_) => "ignored",
    }
}

fn painted<'a>(text: &'a str, status: &Status) -> StyledObject<&'a str> {
    match status {
        Status::Passed => style(text).green(),
        Status::Failed => style(text).red(),
        Status::Ignored(_) => style(text).yellow(),
    }
}

/// Formats a line with a coloured status. The colour is added after wrapping, so that its escape codes do not count
/// towards the line's width.
fn with_verdict(before: &str, status: &Status, after: &str) -> String {
    let word = word(status);
    let line = fit(&format!("{before} {word}{after}\n"));
    let (start, rest) = line.split_at(line.floor_char_boundary(before.len()));
    start.to_owned() + &rest.replacen(word, &painted(word, status).to_string(), 1)
}
