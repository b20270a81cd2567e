//! Checks that the problem matchers in `.vscode/tasks.json` find the source locations in failure reports.

use std::fs;

use labrecord::{About, Record, RenderOptions, Report, RunRecord, Seed};
use regex::Regex;
use serde_json::Value;

/// Returns the patterns of each problem matcher that `tasks.json` defines. VS Code's built-in matchers are skipped.
fn matchers() -> Vec<Vec<Value>> {
    let text = fs::read_to_string("../.vscode/tasks.json").unwrap();
    let is_comment = |line: &&str| line.trim_start().starts_with("//");
    let json: String = text.lines().filter(|line| !is_comment(line)).collect();
    let tasks: Value = serde_json::from_str(&json).unwrap();
    let tasks = tasks["tasks"].as_array().unwrap();
    let patterns = tasks[0]["problemMatcher"].as_array().unwrap().iter().filter_map(|matcher| {
        let pattern = matcher.get("pattern")?;
        Some(pattern.as_array().cloned().unwrap_or_else(|| vec![pattern.clone()]))
    });
    patterns.collect()
}

/// Applies the matchers to `output` as VS Code does, with each matcher's patterns matching consecutive lines. Returns
/// the file, line and message of each problem.
fn problems(output: &str) -> Vec<String> {
    let lines: Vec<&str> = output.lines().collect();
    let mut found = Vec::new();
    for patterns in matchers() {
        let regex = |pattern: &Value| Regex::new(pattern["regexp"].as_str().unwrap()).unwrap();
        let regexes: Vec<Regex> = patterns.iter().map(regex).collect();
        for window in lines.windows(patterns.len()) {
            let matches = regexes.iter().zip(window).map(|(regex, line)| regex.captures(line));
            let Some(matches) = matches.collect::<Option<Vec<_>>>() else { continue };
            let field = |name: &str| {
                let mut groups = patterns.iter().zip(&matches);
                let group = groups.find_map(|(pattern, groups)| {
                    groups.get(usize::try_from(pattern[name].as_u64()?).ok()?)
                });
                group.unwrap().as_str()
            };
            found.push(format!("{}:{}: {}", field("file"), field("line"), field("message")));
        }
    }
    found
}

#[test]
fn each_snapshot_of_a_panic_becomes_a_problem_at_its_line() {
    let mut panics = 0;
    for file in fs::read_dir("../staff/selftest/e2e/snapshots/reports").unwrap() {
        let report = fs::read_to_string(file.unwrap().path()).unwrap();
        let found = problems(&report);
        if let Some((_, conclusion)) = report.split_once("\na server panicked\n") {
            let (_, hint) = conclusion.split_once("  hint       ").unwrap();
            let place = format!("{}: ", hint.lines().next().unwrap());
            assert!(matches!(&found[..], [it] if it.starts_with(&place)), "{found:?}\n{report}");
            panics += 1;
        } else {
            assert!(found.is_empty(), "{found:?}\n{report}");
        }
    }
    assert!(panics > 0);
}

#[test]
fn reports_become_problems_at_their_lines() {
    let report = |title: &str, observed: &str, hint: &str| Report {
        title: title.to_owned(),
        expected: "no panic".to_owned(),
        observed: observed.to_owned(),
        hint: hint.to_owned(),
        rerun: "LAB_SEED=0x1 cargo test raft_3A::re_election -- --exact".to_owned(),
    };
    let failed =
        report("no leader", "at 5.1 s: S0 in T0", "election timeouts: how they are chosen");
    let (test, lab, part, title) = Default::default();
    let record = Record::new(&About { test, lab, part, title, points: 1 }, Seed(1));
    let options =
        RenderOptions { place: Some("tests/lab/raft_3A.rs:38"), ..RenderOptions::default() };
    let rendered = RunRecord::new(Record { report: Some(failed), ..record }).render(options);
    let failed = rendered.evidence + &rendered.conclusion;
    assert_eq!(problems(&failed), ["tests/lab/raft_3A.rs:38: the code of this test begins here"]);

    let hint = "raft/src/election.rs:42; to do in part 3A:\nraft/src/election.rs:42  vote\n\
                raft/src/election.rs:60  count";
    let unwritten = report("part 3A is not written yet", "S0 came here", hint);
    let expected = [
        "raft/src/election.rs:42: S0 came here",
        "raft/src/election.rs:42: vote",
        "raft/src/election.rs:60: count",
    ];
    assert_eq!(problems(&unwritten.to_string()), expected);
}
