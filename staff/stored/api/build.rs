//! Unpacks the uses of each released API, and leaves out those of fc4ec35 that `exceptions.txt` lists.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Each line is `NAME # REASON`.
const EXCEPTIONS: &str = "exceptions.txt";

fn main() {
    let workspace = option_env!("RAFTLAB_WORKSPACE").unwrap_or("../../..");
    let stored = format!("{workspace}/staff/stored");
    println!("cargo::rerun-if-changed={stored}");

    // Releases share most of their lines. Each is compiled once, after a list of the releases that have it.
    let mut releases_by_use = BTreeMap::<String, Vec<String>>::new();
    for folder in fs::read_dir(stored).expect("staff/stored cannot be read").flatten() {
        let (release, packed) = (folder.file_name(), folder.path().join("api.rs.gz"));
        if !packed.exists() {
            continue;
        }
        let mut uses = unpack(&packed);
        if release == "fc4ec35" {
            remove_exceptions(&mut uses);
        }
        for line in uses {
            releases_by_use.entry(line).or_default().push(release.display().to_string());
        }
    }

    let lines = releases_by_use
        .iter()
        .map(|(line, releases)| format!("/* {} */ {line}", releases.join(" ")));
    let folder = env::var_os("OUT_DIR").expect("cargo sets OUT_DIR");
    fs::write(Path::new(&folder).join("uses.rs"), lines.collect::<Vec<_>>().join("\n"))
        .expect("OUT_DIR is not writable");
}

/// Each line is one use, after its name: `/* NAME */ CODE`.
fn unpack(packed: &Path) -> Vec<String> {
    let gzip = Command::new("gzip").arg("-dc").arg(packed).output().expect("gzip cannot be run");
    assert!(gzip.status.success(), "{}", String::from_utf8_lossy(&gzip.stderr));
    let source = String::from_utf8(gzip.stdout).expect("the uses are not UTF-8");
    source.lines().map(str::to_owned).collect()
}

fn remove_exceptions(uses: &mut Vec<String>) {
    let exceptions = fs::read_to_string(EXCEPTIONS).expect("the exceptions cannot be read");
    assert!(exceptions.lines().count() <= 9, "no further break of a released API is excused");
    for exception in exceptions.lines() {
        let Some((name, _reason)) = exception.split_once(" # ") else {
            panic!("{EXCEPTIONS}: `{exception}` is not of the form `NAME # REASON`");
        };
        let label = format!("/* {name} */");
        let count = uses.len();
        uses.retain(|line| !line.starts_with(&label));
        assert!(uses.len() < count, "{EXCEPTIONS}: no use is named `{name}`");
    }
}
