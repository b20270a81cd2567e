//! The lab's key/value service as a program. `labhost` runs a server, and `labreal` a cluster of them; only this crate
//! is compiled again when `raft` or `kvraft` changes.

#![cfg_attr(unix, expect(clippy::print_stdout, reason = "a program"))]

#[cfg(unix)]
mod command;
#[cfg(unix)]
mod remote;
#[cfg(unix)]
mod solution;

#[cfg(unix)]
use command::main;

#[cfg(not(unix))]
fn main() -> std::process::ExitCode {
    eprintln!("raftd: real clusters need Linux, macOS or WSL");
    std::process::ExitCode::from(2)
}
