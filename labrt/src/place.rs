//! Formats and matches source locations.
//!
//! On Windows, the compiler writes `\` in paths. These helpers keep that difference from affecting runs or reports.

use std::panic::Location;
use std::path::Path;

/// Returns `file:line`, with `/` as the path separator.
pub fn file_line(place: &Location<'_>) -> String {
    format!("{}:{}", with_slashes(place.file()), place.line())
}

/// Converts a native path to use `/` as the separator, which every system and shell accepts.
pub fn with_slashes(path: &str) -> String {
    path.replace(std::path::MAIN_SEPARATOR, "/")
}

/// Returns `true` if the location's path contains `part`, which must use `/` as the separator.
pub fn is_in(place: &Location<'_>, part: &str) -> bool {
    let path = place.file();
    // Some runs call this at almost every step, so try the cheap prefix check first. It usually succeeds for a
    // solution's files, whose paths start with the solution's folder.
    path.starts_with(part)
        || if cfg!(windows) { contains_slashed(path, part) } else { path.contains(part) }
}

/// The part of the project that a source file belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// `labrt`, its `std`, or `labrpc`.
    Simulator,
    /// A crate that tests a solution: most of those in `harness`, and the labs' testers.
    Harness,
    /// Anything else, such as a solution, a scenario or a third-party crate.
    Other,
}

/// Returns the owner of a source file, given as `file` or `file:line` with either separator.
///
/// Only a crate's whole folder name, followed by `src`, counts. A user's own `test-harness` or `harness/src` does not.
pub fn owner(path: &str) -> Owner {
    let mut parents = ("", "");
    for name in path.split(['/', '\\']) {
        match (parents, name) {
            ((_, "labrt" | "labrpc") | ("labrt", "std"), "src") => return Owner::Simulator,
            (("harness", "linearize" | "timeline") | ("shardkv" | "raftext", "check"), "src") => {
                return Owner::Harness;
            }
            ((_, "labfs"), "src") => return Owner::Other,
            (("harness", folder), "src") if folder.starts_with("lab") => return Owner::Harness,
            _ => parents = (parents.1, name),
        }
    }
    Owner::Other
}

/// Returns `true` if `path` is a source file of one of the crates in `folders`.
pub fn is_in_crates(path: &str, folders: &[&str]) -> bool {
    // The repository keeps the optional labs in `labs`.
    let inside = path.strip_prefix("labs").and_then(|rest| rest.strip_prefix(['/', '\\']));
    let path = inside.unwrap_or(path);
    let is_in = |folder: &&str| {
        // A crate's sources are in `src`. In a handout, the crate's folder may also hold a finished solution, in
        // `supplied`.
        let inside = Path::new(path).strip_prefix(folder);
        inside.is_ok_and(|inside| inside.starts_with("src") || inside.starts_with("supplied"))
    };
    // Every run checks dozens of locations, and comparing paths is slow, so rule out folders by their first byte.
    folders.iter().filter(|folder| folder.bytes().next() == path.bytes().next()).any(is_in)
}

/// Strips everything before the solution's crate from a backtrace's path. The grader builds a solution in one folder
/// and runs it in another, so the path may still include the build folder.
pub fn without_build_folder<'a>(path: &'a str, solution: &[&str]) -> &'a str {
    if !path.starts_with('/') && !path.starts_with("target/") {
        return path;
    }
    let mut tails = path.rmatch_indices('/').map(|(slash, _)| &path[slash + 1..]);
    tails.find(|tail| is_in_crates(tail, solution)).unwrap_or(path)
}

/// Like `str::contains`, but treats `\` and `/` as equal. Does not allocate.
fn contains_slashed(path: &str, part: &str) -> bool {
    let slashed = |byte: u8| if byte == b'\\' { b'/' } else { byte };
    let is_part =
        |bytes: &[u8]| bytes.iter().zip(part.bytes()).all(|(&a, b)| slashed(a) == slashed(b));
    part.is_empty() || path.as_bytes().windows(part.len()).any(is_part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_projects_own_crates_have_an_owner() {
        for (path, expected) in [
            ("labrt/src/time.rs:12", Owner::Simulator),
            ("labrt/std/src/mpsc.rs", Owner::Simulator),
            (r"C:\raftlab\labrpc\src\end.rs", Owner::Simulator),
            ("/raftlab/harness/labworld/src/group/mod.rs", Owner::Harness),
            (r"harness\linearize\src\check.rs", Owner::Harness),
            ("shardkv/check/src/wire.rs", Owner::Harness),
            ("labs/shardkv/check/src/wire.rs", Owner::Harness),
            ("harness/labfs/src/file.rs", Owner::Other),
            ("harness/raftapi/src/apply.rs", Owner::Other),
            ("shardkv/src/server.rs", Owner::Other),
            ("collabrt/src/lib.rs", Owner::Other),
            ("test-harness/lab/src/lib.rs", Owner::Other),
            ("harness/src/labels.rs", Owner::Other),
            ("check/src/lib.rs", Owner::Other),
        ] {
            assert_eq!(owner(path), expected, "{path}");
        }
    }

    #[test]
    fn a_solution_is_the_same_in_the_repository_and_in_a_lab_folder() {
        for path in ["kvsrv/src/lib.rs", "labs/kvsrv/src/lib.rs", "kvsrv/supplied/lib.rs"] {
            assert!(is_in_crates(path, &["raft", "kvsrv"]), "{path}");
        }
        for path in ["labs/kvsrv/api/src/lib.rs", "labs/rsm/src/lib.rs", "labskvsrv/src/lib.rs"] {
            assert!(!is_in_crates(path, &["raft", "kvsrv"]), "{path}");
        }
    }

    #[test]
    fn either_separator_matches() {
        for path in [r"kvraft\src\server.rs", r"kvraft/src\server.rs", "kvraft/src/server.rs"] {
            assert!(contains_slashed(path, "raft/src") && contains_slashed(path, ""));
            assert!(!contains_slashed(path, "rsm/src"));
        }
    }
}
