//! Copies `raft/src`, and replaces its constant timeouts with the settings of an experiment.
//!
//! Students read the reference, so it should not contain hooks for experiments. The build fails if one of the replaced
//! expressions does not occur as often as expected.

use std::{env, fs, path::Path};

/// File, expression, replacement, and how often the expression occurs.
const CHANGES: [(&str, &str, &str, usize); 3] = [
    (
        "election.rs",
        "random_range(ELECTION_TIMEOUT_MIN..=ELECTION_TIMEOUT_MAX)",
        "random_range(crate::timing::election_timeout())",
        1,
    ),
    ("progress.rs", "+ HEARTBEAT_INTERVAL", "+ crate::timing::heartbeat_interval()", 1),
    ("resend.rs", "MIN_TIMEOUT + ", "crate::timing::heartbeat_interval() + ", 1),
];

fn main() {
    let workspace = option_env!("RAFTLAB_WORKSPACE").unwrap_or("../../..");
    let from = &Path::new(workspace).join("raft/src");
    let to = env::var("OUT_DIR").expect("cargo sets it");
    let mut done = 0;
    fs::create_dir_all(Path::new(&to).join("extensions")).expect("a writable OUT_DIR");
    let list = |folder| fs::read_dir(from.join(folder)).expect("the reference is where it was");
    for entry in list("").chain(list("extensions")) {
        let path = entry.expect("a readable directory").path();
        let name = path.strip_prefix(from).ok().and_then(Path::to_str).expect("a plain name");
        if !path.is_file() || path.extension().is_none_or(|extension| extension != "rs") {
            continue; // a folder of unit tests, or an editor's file
        }
        println!("cargo::rerun-if-changed={}", path.display());
        let mut text = fs::read_to_string(&path).expect("a readable source");
        for (_, old, new, times) in CHANGES.iter().filter(|(file, ..)| *file == name) {
            let found = text.matches(old).count();
            assert!(found == *times, "raft/src/{name} says `{old}` {found} times, not {times}");
            text = text.replace(old, new);
            done += 1;
        }
        if name == "lib.rs" {
            // An included file cannot start with crate documentation.
            text =
                text.lines().filter(|line| !line.starts_with("//!")).collect::<Vec<_>>().join("\n");
        }
        let text =
            text.replace("#[cfg(test)]\nmod tests;", "").replace("#[cfg(test)]\nmod testing;", "");
        fs::write(Path::new(&to).join(name), text).expect("a writable OUT_DIR");
    }
    assert!(done == CHANGES.len(), "a file of raft/src that should be changed is gone");
}
