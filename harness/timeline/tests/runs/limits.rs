//! Checks that `timeline` rejects an input file that exceeds a limit. It must print a short error, even when little
//! memory is available.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use timeline::run_of_file;

const STORED: &str = include_str!("version-2.json");

fn scratch(name: &str, contents: &str) -> PathBuf {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&file, contents).unwrap();
    file
}

/// Runs `timeline` with its address space limited to 256 MiB, asserts that it fails, and returns its error message.
#[track_caller]
fn refusal(input: &Path, output: &Path) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"ulimit -v 262144; exec "$@""#, "sh", env!("CARGO_BIN_EXE_timeline")]);
    let output = shell.arg(input).arg("--html").arg(output).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(1) && error.len() < 600, "{}: {error}", output.status);
    error
}

#[test]
fn numbers_that_no_run_has_are_refused() {
    let call = r#"{"from":0,"to":7,"method":0,"request":{"sent":0,"bytes":0}}"#;
    let own_call = r#""peers":["S0"],"calls":[{"from":0,"to":0,"method":0,
        "request":{"sent":0,"bytes":0,"content":3}}]"#;
    let group = r#"{"name":"G","run":{"servers":600}}"#;
    for (fields, why) in [
        (r#""servers":1000000000000"#.to_owned(), "more than 1000 servers"),
        (format!(r#""groups":[{group},{group}]"#), "more than 1000 servers"),
        (r#""events":[{"at":0,"server":5,"what":"started"}]"#.to_owned(), "names S5"),
        (format!(r#""peers":["S0"],"calls":[{call}]"#), "names peer 7"),
        (own_call.to_owned(), "names method 0"),
        (format!(r#""methods":["m"],{own_call}"#), "names content 3"),
        (format!(r#""end":{}"#, u64::MAX), "microseconds"),
        (format!(r#""end":"{}""#, "x".repeat(100_000)), "expected u64"),
    ] {
        let error = run_of_file(&format!(r#"{{"version":2,{fields}}}"#)).unwrap_err().to_string();
        assert!(error.contains(why) && error.len() < 400, "{why}: {error}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn files_that_need_too_much_memory_are_refused() {
    // Build a decompression bomb in base64: a zlib header, followed by many copies of a deflate block that expands to
    // 20,000 zeros.
    let block = "7MExAQAAAMKg9U9tDQ+gAAAAAAAAAAAAAAAAAAAAAAAAAHgwAAAA//8AAAD//wAAAP//";
    let data = format!("eJwAAAD//wAAAP//{}", block.repeat(100_000));
    let bomb = scratch("bomb.html", &format!(r#"<script id="data">{data}</script>"#));
    let nowhere = Path::new("/dev/null");
    assert!(refusal(&bomb, nowhere).contains("inflates to more than the limit of 512 MiB"));

    let groups = r#"{"name":"","run":{}},"#.repeat(1_000_000);
    let many = scratch("many.json", &format!(r#"{{"version":2,"groups":[{groups}"#));
    assert!(refusal(&many, nowhere).contains("of memory"));
    assert!(refusal(Path::new("/dev/zero"), nowhere).contains("memory"));
}

#[test]
fn no_other_file_is_replaced() {
    let run = scratch("input.json", STORED);
    assert!(refusal(&scratch("other.json", STORED), &run).contains("not written by --html"));
    assert_eq!(fs::read_to_string(run).unwrap(), STORED);

    for format in ["html", "json", "story", "cause"] {
        let (input, output) = (scratch("again.json", STORED), scratch("output", ""));
        let mut timeline = Command::new(env!("CARGO_BIN_EXE_timeline"));
        timeline.arg(input).arg(format!("--{format}")).arg(output);
        assert!((0..2).all(|_| timeline.status().unwrap().success()), "{format}");
    }
}
