//! Tests `grade watch`.

use std::fs;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::Child;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use labsupervisor::remembered::Remembered;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::common::{command, refused, toy};

const PATIENCE: Duration = Duration::from_mins(2);

const FAILS: &str = "pub const WORKS: bool = false;";

/// Returns a solution whose verdict is this expression, which may use `seed`.
fn with_verdict(verdict: &str) -> String {
    let function = format!("pub fn verdict(_: &str, seed: u64) -> &'static str {{ {verdict} }}");
    format!("#![allow(unused)] pub const WORKS: bool = true; {function}")
}

struct Watch {
    process: Child,
    lines: Receiver<String>,
}

impl Watch {
    fn start(toy: &Path, arguments: &[&str]) -> Watch {
        let (reader, writer) = io::pipe().unwrap();
        let mut command = command(toy, &[&["watch"], arguments].concat());
        let process = command.stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap();
        let (sender, lines) = mpsc::channel();
        let mut printed = BufReader::new(reader).lines().map_while(Result::ok);
        thread::spawn(move || printed.try_for_each(|line| sender.send(line)));
        Watch { process, lines }
    }

    /// Returns the next line that contains these words.
    #[track_caller]
    fn wait_for(&self, words: &str) -> String {
        let mut skipped = Vec::new();
        while let Ok(line) = self.lines.recv_timeout(PATIENCE) {
            if line.contains(words) {
                return line;
            }
            skipped.push(line);
        }
        panic!("no `{words}` in:\n{}", skipped.join("\n"));
    }

    /// Presses Ctrl-C. The output ends only when the last process that could write to it is gone.
    fn interrupt(&mut self) {
        kill(Pid::from_raw(self.process.id().cast_signed()), Signal::SIGINT).unwrap();
        while self.lines.recv_timeout(PATIENCE).is_ok() {}
        assert_eq!(self.lines.try_recv(), Err(mpsc::TryRecvError::Disconnected));
        assert!(self.process.wait().unwrap().success());
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let _ = self.process.kill();
    }
}

#[test]
#[ignore = "make e2e"]
fn a_rare_failure_is_found_reported_and_remembered() {
    let toy = toy("watch-rare");
    let source = toy.join("raft/src/lib.rs");
    let mut watch = Watch::start(&toy, &[]);
    watch.wait_for("trying fresh seeds on 3A to 4B");

    fs::write(source, with_verdict(r#"if seed % 25 == 1 { "safety" } else { "pass" }"#)).unwrap();
    let line = watch.wait_for(" FAILED on ");
    let (test, seed) = line.split_once(" FAILED on ").unwrap();
    watch.wait_for("Save a file to test ");
    assert_eq!(Remembered::new(&toy.join("target/lab"), []).seeds(test), [seed.parse().unwrap()]);
    watch.interrupt();
}

#[test]
#[ignore = "make e2e"]
fn every_change_is_tested_whatever_its_time() {
    let toy = toy("watch-changes");
    let (source, backup) = (toy.join("raft/src/lib.rs"), toy.join("backup"));
    let older_backup = toy.join("older");
    fs::write(&older_backup, FAILS).unwrap();
    fs::write(&backup, FAILS).unwrap();
    fs::write(&source, "not Rust").unwrap();
    let mut watch = Watch::start(&toy, &["3B"]);
    watch.wait_for("--> raft/src/lib.rs");

    let hangs = with_verdict(r#"println!("hanging"); loop { std::thread::park() }"#);
    fs::write(&source, &hangs).unwrap();
    watch.wait_for("hanging");
    fs::rename(backup, &source).unwrap();
    watch.wait_for("raft_3B::agrees FAILED");
    fs::write(&source, hangs).unwrap();
    watch.wait_for("hanging");
    watch.interrupt();

    fs::rename(older_backup, &source).unwrap();
    Watch::start(&toy, &["3B"]).wait_for("raft_3B::agrees FAILED");
}

#[test]
fn an_unknown_part_is_refused() {
    assert!(refused(&toy("watch-part"), &["watch", "3Z"]).contains("available: 3A, 3B"));
}
