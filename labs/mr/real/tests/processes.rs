//! Runs the reference in real processes.

#![cfg(unix)]
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

fn new_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Runs a line of the shell that must succeed, with the program as `$0`. Returns its output and its messages.
fn shell(folder: &Path, line: &str) -> (String, String) {
    let mut command = Command::new("sh");
    command.args(["-c", line, env!("CARGO_BIN_EXE_wordcount")]).env("LC_ALL", "C");
    let output = command.current_dir(folder).output().unwrap();
    let messages = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{line}: {messages}");
    (String::from_utf8(output.stdout).unwrap(), messages)
}

#[test]
fn words_are_counted_although_a_worker_is_killed() {
    let folder = new_folder("wordcount");
    fs::write(folder.join("a"), "to be, or not\r\nto be").unwrap();
    fs::write(folder.join("b c"), "be").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_wordcount"));
    command.current_dir(&folder).args(["a", "b c", "--out=out", "--reduces=1", "--slow=3"]);

    let mut job = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(job.stdout.take().unwrap()).lines().map(Result::unwrap);
    let first = lines.next().unwrap();
    let kill = format!("kill -9 {}", first.split(' ').nth(1).unwrap());
    assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    assert_eq!(lines.filter(|line| line.contains(" maps ")).count(), 2, "one file is mapped again");
    assert!(job.wait().unwrap().success());

    let again = command.output().unwrap();
    assert!(String::from_utf8_lossy(&again.stderr).contains("out is not empty"));
    assert_eq!(
        fs::read_to_string(folder.join("out/mr-out-0")).unwrap(),
        "be 3\nnot 1\nor 1\nto 2\n"
    );
}

/// The words are ASCII, because `tr` knows no other letters.
#[test]
fn the_counts_of_odd_files_are_those_of_tr_and_uniq() {
    let folder = new_folder("wordcount-odd");
    // With long words, a piece would otherwise end inside one.
    let large = (0..25_000).flat_map(|n| ["w".repeat(150 + n % 37), ", ".to_owned()]);
    fs::write(folder.join("large"), large.collect::<String>()).unwrap();
    fs::write(folder.join("empty"), "").unwrap();
    fs::write(folder.join("binary"), b"to\xffbe\0or\xc3 not\n").unwrap();
    fs::write(folder.join("text"), include_str!("../src/main.rs")).unwrap();

    let job = r#"echo piped | "$0" large empty binary text /dev/stdin --out=out"#;
    let (printed, messages) = shell(&folder, job);
    assert!(printed.contains(" maps input-2\n"), "the large file has three pieces: {printed}");
    assert!(messages.ends_with("binary is not UTF-8; treating invalid bytes as word separators\n"));
    assert!(!folder.join("out/input-0").exists());

    let other = r"echo piped | cat large empty binary text - | tr -cs A-Za-z '[\n*]' | sort | uniq -c |
        awk '{ print $2, $1 }'";
    assert_eq!(shell(&folder, "sort out/mr-out-*").0, shell(&folder, other).0);
}

#[test]
fn an_empty_file_has_no_words_and_a_missing_one_is_named() {
    let folder = new_folder("wordcount-empty");
    let (printed, _) = shell(&folder, r#": > empty; "$0" empty --out=out"#);
    assert!(printed.contains("\n0 different words"), "{printed}");
    let (_, messages) = shell(&folder, r#"! "$0" empty missing --out=other"#);
    assert!(messages.starts_with("wordcount: missing: "), "{messages}");
}
