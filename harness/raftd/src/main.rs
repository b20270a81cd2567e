//! `raftd` runs the lab's key/value service on real processes, sockets and disks.
//!
//! This crate contains the command line and links in the solution. `labhost` runs a single server,
//! and `labreal` runs a local cluster. Neither needs recompiling when `raft` or `kvraft` changes.

#![cfg_attr(unix, expect(clippy::print_stdout, reason = "a program"))]

#[cfg(unix)]
mod command;
#[cfg(unix)]
mod remote;
#[cfg(unix)]
mod solution;

use std::process::ExitCode;

fn main() -> ExitCode {
    #[cfg(unix)]
    let result = command::run();
    #[cfg(not(unix))]
    let result = Err("real clusters need Linux, macOS or WSL");
    match result {
        Ok(code) => code,
        Err(error) => {
            eprintln!("raftd: {error:#}");
            ExitCode::from(2)
        }
    }
}
