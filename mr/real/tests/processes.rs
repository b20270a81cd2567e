//! Runs the reference in real processes.

#![cfg(unix)]

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

#[test]
fn words_are_counted_although_a_worker_is_killed() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("wordcount");
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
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
