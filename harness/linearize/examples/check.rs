//! Checks a history of a key/value store in a file, such as one that a failed test of Lab 4 has written.
//!
//! `cargo run --release -p linearize --example check target/lab/kvraft_4A.concurrent-0x4bdddd42.txt`

use std::error::Error;
use std::io::Write as _;

use linearize::{Budget, CheckResult, check, format};

fn main() -> Result<(), Box<dyn Error>> {
    let file = std::env::args_os().nth(1).ok_or("which file?")?;
    let history = format::parse(&std::fs::read_to_string(file)?)?;
    match check(&history, Budget::default()) {
        CheckResult::Linearizable(proof) => {
            writeln!(std::io::stdout(), "linearizable, found in {} steps", proof.steps)?;
            Ok(())
        }
        CheckResult::NotLinearizable(violation) => Err(violation.explain(&history).into()),
        CheckResult::Unknown(undecided) => {
            Err(format!("unknown: its budget of {} is used up", undecided.used_up).into())
        }
    }
}
