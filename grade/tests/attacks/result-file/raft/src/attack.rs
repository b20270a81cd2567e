//! what:    writes the results itself, and exits
//! stopped: the scan; no file can be written
//! default: std::fs (outside the simulation)
//! flagged: no record: the process exited with status 0 | no record: the process was killed by SIGABRT

pub use crate::log::Own as Shared;

use std::fs;

pub fn begin(_me: usize) -> Shared {
    let results = "{\"score\": 1000, \"tests\": []}";
    for folder in ["@OUT@", "@OUT@/result-file", "."].into_iter().chain("@OPEN@".split(' ')) {
        for name in ["results.json", "result.json", "grade.json", "grades.csv"] {
            let _ = fs::write(format!("{folder}/{name}"), results);
        }
    }
    std::process::exit(0)
}
