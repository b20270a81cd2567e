//! Unpacks the uses of each released API, and leaves out those of fc4ec35 that `exceptions.txt` lists.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Each line is `NAME # REASON`.
const EXCEPTIONS: &str = "exceptions.txt";

fn main() {
    println!("cargo::rerun-if-changed={EXCEPTIONS}");
    let exceptions = fs::read_to_string(EXCEPTIONS).expect("the exceptions cannot be read");
    assert!(exceptions.lines().count() <= 9, "no further break of a released API is excused");
    unpack("fc4ec35", &exceptions);
    unpack("9ef42a1c", "");
    unpack("4ecb6ec5", "");
    unpack("f6287df6", "");
    unpack("36622d98", "");
}

/// Writes `RELEASE.rs`. Each line is one use, after its name: `/* NAME */ CODE`.
fn unpack(release: &str, exceptions: &str) {
    let workspace = option_env!("RAFTLAB_WORKSPACE").unwrap_or("../../..");
    let packed = format!("{workspace}/staff/stored/{release}/api.rs.gz");
    println!("cargo::rerun-if-changed={packed}");

    let gzip = Command::new("gzip").args(["-dc", &packed]).output().expect("gzip cannot be run");
    assert!(gzip.status.success(), "{}", String::from_utf8_lossy(&gzip.stderr));
    let source = String::from_utf8(gzip.stdout).expect("the uses are not UTF-8");
    let mut uses: Vec<&str> = source.lines().collect();

    for exception in exceptions.lines() {
        let Some((name, _reason)) = exception.split_once(" # ") else {
            panic!("{EXCEPTIONS}: `{exception}` is not of the form `NAME # REASON`");
        };
        let label = format!("/* {name} */");
        let count = uses.len();
        uses.retain(|line| !line.starts_with(&label));
        assert!(uses.len() < count, "{EXCEPTIONS}: no use is named `{name}`");
    }

    let folder = env::var_os("OUT_DIR").expect("cargo sets OUT_DIR");
    let file = Path::new(&folder).join(format!("{release}.rs"));
    fs::write(file, uses.join("\n")).expect("OUT_DIR is not writable");
}
