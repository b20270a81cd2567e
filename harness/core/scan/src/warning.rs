//! The warning with which `cargo test` ends if a grader would reject the code that it has tested.

use std::collections::BTreeSet;
use std::path::Path;

use crate::allowed::Allowance;
use crate::dependencies;
use crate::manifest::{self, Lab};
use crate::outline::Outlines;
use crate::scanner::{Objection, scan_with};
use crate::work::Work;

/// The number of findings that are shown. The output of a part must fit on one screen.
const SHOWN: usize = 3;

/// What happens to code of which the scan is not sure.
pub const UNSURE: &str = "keeps its points, but staff are asked to read it";

/// What the scan tells a student after the tests.
#[derive(Debug, Default)]
pub struct Warning {
    /// The lines to print.
    pub text: String,
    /// The first line of code that certainly breaks the rules, with the reason.
    pub forbidden: Option<String>,
}

/// Scans the crates that these parts use, in the workspace at `root`. Returns nothing if they are clean, or if the
/// workspace has no such lab. `lint` is the command that lists all findings.
pub fn warning(root: &Path, parts: &[&str], lint: &str) -> Warning {
    let labs = manifest::read_all(root).unwrap_or_default();
    let crates = Vec::from_iter(crates_used(&labs, parts));
    let mut outlines = Outlines::default();
    // The compiler has just read these files. If that fails now, the tests' results still matter more.
    let work = Work::read_with(root, &crates, &mut outlines).unwrap_or_default();
    let allowance =
        |lab: &Lab| Allowance { crates: lab.crates.clone(), allowed: lab.allowed.clone() };
    let objections =
        scan_with(&work.files, &labs.iter().map(allowance).collect::<Vec<_>>(), outlines);
    let (sure, unsure): (Vec<_>, Vec<_>) = objections.into_iter().partition(Objection::is_sure);

    let unreadable = crates.iter().filter_map(|name| work.why_left_out(name));
    let mut costly: Vec<String> = unreadable.map(str::to_owned).collect();
    costly.extend(dependencies::added(root, &crates).iter().map(ToString::to_string));
    costly.extend(sure.iter().map(ToString::to_string));

    let heading = "warning: fix this first. It can make tests fail, and cost all points of the labs that use it";
    let unsure = unsure.iter().map(ToString::to_string).collect();
    let text =
        list(heading, costly, lint) + &list(&format!("note: this code {UNSURE}"), unsure, lint);
    Warning { text, forbidden: sure.first().map(ToString::to_string) }
}

/// Returns the first few entries under a heading, or nothing if there are none.
fn list(heading: &str, mut entries: Vec<String>, lint: &str) -> String {
    if entries.is_empty() {
        return String::new();
    }
    if entries.len() > SHOWN {
        let more = entries.split_off(SHOWN).len();
        entries.push(format!("and {more} more, which `{lint}` lists"));
    }
    format!("{heading}:\n  {}\n", entries.join("\n  "))
}

/// Returns the crates of the labs with these parts, and of all labs that those need.
fn crates_used<'a>(labs: &'a [Lab], parts: &[&str]) -> BTreeSet<&'a str> {
    let has_a_part = |lab: &&Lab| lab.parts.iter().any(|part| parts.contains(&&**part));
    let mut open: Vec<&Lab> = labs.iter().filter(has_a_part).collect();
    let mut seen = BTreeSet::new();
    let mut crates = BTreeSet::new();
    while let Some(lab) = open.pop() {
        if seen.insert(&lab.name) {
            crates.extend(lab.crates.iter().map(String::as_str));
            open.extend(labs.iter().filter(|other| lab.needs.contains(&other.name)));
        }
    }
    crates
}

#[cfg(test)]
mod tests {
    use std::{env, fs, process};

    use super::*;

    #[test]
    fn the_crates_of_a_part_and_of_the_labs_below_it_are_scanned() {
        let root = env::temp_dir().join(format!("labscan-{}", process::id()));
        for (path, text) in [
            (
                "a/lab.toml",
                "name = '1'\ntitle = ''\ntests = ''\nbinary = ''\nparts = ['1A']\ncrates = ['a']\nallowed.std = 'path -absolute'",
            ),
            (
                "b/lab.toml",
                "name = '2'\ntitle = ''\ntests = ''\nbinary = ''\nparts = ['2A']\ncrates = ['b']\nneeds = ['1']",
            ),
            ("a/src/lib.rs", "use std::path;"),
            ("a/src/unused.rs", "static mut UNUSED: u8 = 0;"),
            ("b/src/lib.rs", "\nstatic mut NEXT_ID: u8 = 0;"),
        ] {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        }
        assert_eq!(warning(&root, &["1A"], "lint").text, "");
        let said = warning(&root, &["2A"], "lint").text;
        assert!(said.contains("\n  b/src/lib.rs:2: static (shared by all"), "{said}");

        fs::write(root.join("a/src/lib.rs"), "use std::fs;\n".repeat(5)).unwrap();
        let said = warning(&root, &["2A"], "lint").text;
        assert!(said.contains("a/src/lib.rs:3: std::fs") && said.contains("3 more"), "{said}");
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn added_dependencies_are_named_with_their_replacements() {
        let root = env::temp_dir().join(format!("labscan-dependencies-{}", process::id()));
        fs::create_dir_all(root.join("a")).unwrap();
        fs::write(
            root.join("a/lab.toml"),
            "name = '1'\ntitle = ''\ntests = ''\nbinary = ''\nparts = ['1A']\ncrates = ['a']",
        )
        .unwrap();
        let warning_for = |tables: &str| {
            let manifest =
                format!("package.metadata.graded-dependencies = ['log', 'rand']\n{tables}");
            fs::write(root.join("a/Cargo.toml"), manifest).unwrap();
            warning(&root, &["1A"], "lint").text
        };
        assert_eq!(warning_for("dependencies.log = '0.4'\ndev-dependencies.tokio = '1'"), "");
        for (tables, name, advice) in [
            ("dependencies.tokio.features = ['full']", "`tokio`", "blocking code"),
            ("dependencies.futures = '0.3'", "`futures`", "blocking code"),
            ("dependencies.tracing-subscriber = '0.3'", "`tracing-subscriber`", "LAB_LOG"),
            ("dependencies.rand.features = ['thread_rng']", "`rand/thread_rng`", "labrt::rand"),
            ("target.'cfg(unix)'.dependencies.libc = '0.2'", "`libc`", "Remove it"),
        ] {
            let said = warning_for(tables);
            assert!(
                said.contains(name) && said.contains(advice) && said.lines().count() == 3,
                "{said}"
            );
        }
        fs::remove_dir_all(root).unwrap();
    }
}
