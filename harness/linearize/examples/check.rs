//! Checks whether the key/value history in a file is linearizable. A failed Lab 4 test, for example, writes such a
//! file.
//!
//! `cargo run --release -p linearize --example check target/lab/kvraft_4A.concurrent-0x4bdddd42.txt`

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use linearize::{Budget, CheckResult, check, format};

fn main() -> ExitCode {
    let files: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let result = match &files[..] {
        [file] => check_file(file),
        _ => Err("usage: check FILE".to_owned()),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("{}", problem.trim_end());
            ExitCode::FAILURE
        }
    }
}

fn check_file(file: &Path) -> Result<(), String> {
    let name = file.display();
    let text = labrecord::read_text(file).map_err(|error| format!("{name}: {error}"))?;
    let history = format::parse(&text)
        .map_err(|error| format!("{name}: {}", labrecord::excerpt(&error.to_string())))?;
    if history.is_empty() {
        return Err(format!("{name} has no operations"));
    }
    match check(&history, Budget::default()) {
        CheckResult::Linearizable(proof) => {
            let (operations, steps) = (history.len(), proof.steps);
            writeln!(io::stdout(), "linearizable, found in {steps} steps ({operations} operations)")
                .map_err(|error| error.to_string())
        }
        CheckResult::NotLinearizable(violation) => {
            Err(format!("not linearizable\n{}", violation.explain(&history)))
        }
        CheckResult::Unknown(undecided) => {
            Err(format!("unknown: the checker ran out of {}", undecided.used_up))
        }
    }
}
