//! Builds the warnings that `cargo test` and `points` show. Flagged code costs no points, so they do not list it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;

use labrecord::shell::MAKE;
use labrecord::{About, words};

use crate::assessment::Assessment;
use crate::course::{Course, supplied_reminder};
use crate::dependencies::{self, Added};
use crate::manifest::{Lab, Place};
use crate::outline::Outlines;
use crate::scanner::{HashOrder, Kind};
use crate::work::Work;

/// The maximum number of findings shown under each heading. It is small because a lab part's output must fit on one
/// screen.
const SHOWN: usize = 3;

/// The scan results that are shown to a student after the tests have run.
#[derive(Debug, Default)]
pub struct Warning {
    /// The lines about code that would cost points.
    pub text: String,
    /// Notes on the dependencies that a self-learner has added. They cost no points, but may explain a failure.
    pub notes: String,
    /// `true` if there is any finding or added dependency, even one that is left out of `text`.
    pub has_findings: bool,
    /// The places where the student's code uses std's randomly ordered hash tables. These are left out of `text`,
    /// because such code is allowed and needs no review.
    pub hash_order: HashOrder,
    /// A description of the first definite use of an item that escapes the simulation, such as `std::fs`. `None` if the
    /// scan found no such use.
    pub forbidden: Option<String>,
    /// The tests that earn nothing even if they pass, each with [the reason](Assessment::why_no_points).
    pub forfeits: BTreeMap<String, String>,
    /// Lines that say whose code the tests ran on, if it is supplied, or differs from the code that grading uses.
    pub caveats: BTreeSet<String>,
}

/// Lets a test binary cache a scan that has nothing to report. A scan costs as much as several short tests.
#[derive(Debug, Clone, Copy)]
pub struct Cache<'a> {
    /// The running executable, next to which the cache file is stored.
    pub program: &'a Path,
    /// `true` if the seed decides std's hash order, so that uses of std's hash tables are not reported.
    pub seeds_hashers: bool,
}

/// Scans the crates that `tests` use, and returns the warnings. `host` is the lab whose test binary contains the tests.
pub fn warning(course: &Course, host: &Lab, tests: &[About], cache: Option<Cache>) -> Warning {
    let mut warning = Warning::default();
    let mut used = BTreeSet::new();
    // Grading scans each build separately, so group the tests by the set of student crates that they are built with.
    let mut builds: BTreeMap<Vec<&str>, Vec<&About>> = BTreeMap::new();
    for tests in tests.chunk_by(|a, b| a.lab == b.lab && a.part == b.part) {
        let Some(lab) = host.lab_of(&tests[0], &course.labs) else { continue };
        let mut students = Vec::new();
        let mut differing: BTreeMap<bool, Vec<&str>> = BTreeMap::new();
        for name in course.crates_used(lab) {
            let place = course.place_of(name);
            if place == Some(Place::Src) {
                continue;
            }
            let is_supplied = place == Some(Place::Beside);
            let is_replaced = place.is_some() && lab.replaces(name, &tests[0].lab, is_supplied);
            let runs_supplied = is_supplied && dependencies::builds_supplied(&course.root, name);
            if runs_supplied {
                warning.caveats.extend(supplied_reminder(&course.root, &course.labs));
            }
            if is_replaced != runs_supplied {
                differing.entry(is_replaced).or_default().push(name);
            }
            used.insert(name);
            if !is_replaced {
                students.push(name);
            }
        }
        for (is_replaced, names) in differing.into_iter().filter(|_| course.has_grader()) {
            warning.caveats.insert(caveat(lab, &words::list(names), is_replaced));
        }
        builds.entry(students).or_default().extend(tests);
    }

    let used = Vec::from_iter(used);
    let Some((work, all)) = assess(course, &used, cache) else { return warning };
    let (harmful, harmless) = all.split_added(course);
    warning.text = text(&all, &harmful);
    warning.notes = harmless.into_iter().map(Added::note).collect();
    warning.has_findings = all.has_findings();
    warning.hash_order = all.hash_order.clone();
    let mut objections = all.rejected.iter().chain(&all.flagged);
    warning.forbidden = objections
        .find(|objection| objection.is_sure() && objection.finding.kind == Kind::Foreign)
        .map(|objection| objection.finding.to_string())
        .or_else(|| all.added.iter().find(|added| added.escapes).map(Added::problem));
    for (crates, tests) in builds {
        let why = if crates == used {
            all.why_no_points()
        } else {
            Assessment::of(course, &work, &crates).why_no_points()
        };
        if let Some(why) = why {
            warning.forfeits.extend(tests.iter().map(|about| (about.test.clone(), why.clone())));
        }
    }
    warning
}

fn caveat(lab: &Lab, name: &str, is_replaced: bool) -> String {
    if is_replaced {
        format!("Lab {} ran on your {name}, but is graded on the staff's.\n", lab.name)
    } else {
        format!("Lab {} ran on the supplied {name}, but is graded on yours.\n", lab.name)
    }
}

/// Scans the sources of `crates` together. Returns the sources and the scan's results, or `None` if there is nothing to
/// report.
fn assess(course: &Course, crates: &[&str], cache: Option<Cache>) -> Option<(Work, Assessment)> {
    let program = cache.map(|cache| cache.program);
    let is_seeded = cache.is_some_and(|cache| cache.seeds_hashers);
    // The compiler has just read these files, so an error is unlikely. If one occurs, skip the scan and run the tests.
    let (sources, _) =
        Work::read_sources(&course.root, crates).ok().filter(|_| !crates.is_empty())?;

    let mut inputs = DefaultHasher::new();
    sources.hash(&mut inputs);
    format!("{course:?} {:?}", dependencies::added(&course.root, crates)).hash(&mut inputs);
    // The executable's modification time stands in for the version of the scanner.
    program.and_then(|file| file.metadata().ok()?.modified().ok()).hash(&mut inputs);
    let key = inputs.finish().to_le_bytes();
    let cache = program.map(|file| file.with_extension("scanned"));
    if cache.as_ref().is_some_and(|file| fs::read(file).is_ok_and(|cached| cached == key)) {
        return None;
    }

    let mut outlines = Outlines::default();
    let work = Work::select(sources, crates, &mut outlines);
    let assessment = Assessment::with_outlines(course, &work, crates, outlines);
    if assessment.has_findings() || !assessment.hash_order.note_unless(is_seeded).is_empty() {
        return Some((work, assessment));
    }
    if let Some(file) = cache {
        // If this fails, the next run scans again.
        let _ = fs::write(file, key);
    }
    None
}

fn text(
    Assessment { unreadable, rejected, undecodable, .. }: &Assessment,
    added: &[&Added],
) -> String {
    let mut costly = unreadable.clone();
    costly.extend(added.iter().map(ToString::to_string));
    costly.extend(rejected.iter().map(ToString::to_string));

    let heading = "warning: fix this first. It can make tests fail, and cost all points in the labs that use it";
    let mut text = list(heading, costly);
    for place in undecodable.iter().take(SHOWN) {
        text.extend(["warning: labgob cannot decode this: ", place, "\n"]);
    }
    text
}

/// Formats a heading followed by the first few entries. Returns an empty string if there are no entries.
fn list(heading: &str, mut entries: Vec<String>) -> String {
    if entries.is_empty() {
        return String::new();
    }
    if entries.len() > SHOWN {
        let more = entries.split_off(SHOWN).len();
        entries.push(format!("and {more} more; run `{MAKE} lint` to see all"));
    }
    format!("{heading}:\n  {}\n", entries.join("\n  "))
}

#[cfg(test)]
mod tests {
    use labbase::Root;

    use std::fs;

    use super::*;
    use crate::manifest;
    use crate::rubric::Rubric;

    /// Runs `warning` on a single test that belongs to `part`. The scan cache is enabled.
    fn check(root: &Path, part: &str, policy: &str) -> Warning {
        let labs = manifest::read_all(&Root::new(root)).unwrap();
        let course = Course { root: Root::new(root), labs, rubric: Rubric::parse(policy).unwrap() };
        let (test, lab, title) = Default::default();
        let about = About { test, lab, part: part.into(), title, points: 1 };
        let cache = Cache { program: &root.join("program"), seeds_hashers: true };
        warning(&course, &course.labs[0], &[about], Some(cache))
    }

    #[test]
    fn the_crates_of_a_part_and_of_the_labs_below_it_are_scanned() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path();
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
        assert_eq!(check(root, "1A", "").text, "");
        let said = check(root, "2A", "").text;
        assert!(said.contains("\n  b/src/lib.rs:2: static (shared by all"), "{said}");
        assert_eq!(check(root, "2A", "").forbidden, None, "a static is no hint");

        // A cached clean scan is invalidated when the policy or the sources change.
        let flagged = check(root, "2A", "scan.static = 'flag'");
        assert!(flagged.has_findings && flagged.text.is_empty() && flagged.forfeits.is_empty());
        assert_eq!(check(root, "2A", "scan.static = 'allow'").text, "");
        assert_eq!(check(root, "2A", "").forfeits.len(), 1);
        assert_eq!(check(root, "1A", "").text, "");

        for (code, problems) in [
            (
                "struct A { #[serde(skip)] a: u8, #[serde(skip_serializing, skip_deserializing)] b: u8 }",
                0,
            ),
            (
                "#[serde(tag = \"t\", content = \"c\")] enum A { B(#[serde(skip_serializing_if = \"f\")] u8) }",
                2,
            ),
            ("enum A { B, #[serde(skip)] C, #[serde(skip)] D }", 0),
            (
                "#[serde(untagged)] enum A { #[serde(skip)] B, C { #[serde(skip_serializing)] d: u8 } }",
                3,
            ),
        ] {
            fs::write(root.join("a/src/lib.rs"), code).unwrap();
            let said = check(root, "1A", "");
            assert_eq!(
                said.text.matches("cannot decode this: a/src/lib.rs:1: `").count(),
                problems,
                "{code}"
            );
            assert!(said.forfeits.is_empty());
        }
        fs::write(root.join("a/src/lib.rs"), "use std::fs::File; type F = File;\n".repeat(5))
            .unwrap();
        assert_eq!(check(root, "1A", "").forfeits.len(), 1);
        assert!(check(root, "1A", "scan.foreign = 'flag'").forbidden.is_some());
        let said = check(root, "2A", "").text;
        assert!(said.contains("a/src/lib.rs:3: std::fs") && said.contains("3 more"), "{said}");
        assert!(said.contains("Persister") && !said.contains("labfs"), "{said}");

        let manifest = fs::read_to_string(root.join("a/lab.toml")).unwrap();
        fs::write(
            root.join("a/lab.toml"),
            manifest + "\nallowed.labfs = 'File'\nstaffs.a = 'beside'",
        )
        .unwrap();
        let said = check(root, "1A", "").text;
        assert!(said.contains("labfs") && !said.contains("Persister"), "{said}");

        let labs = manifest::read_all(&Root::new(root)).unwrap();
        let course = Course { root: Root::new(root), labs, rubric: Rubric::default() };
        let skip = course.command_to_skip(&"1A".into(), &"2A".into());
        assert_eq!(skip, Some(format!("{MAKE} use-supplied")));
        for name in ["a", "b"] {
            fs::write(root.join(name).join("Cargo.toml"), "lib.path = 'supplied/lib.rs'").unwrap();
        }
        let line = format!("Using the supplied a and b. To use yours: {MAKE} use-own\n");
        assert_eq!(check(root, "2A", "").caveats, [line].into());
    }

    #[test]
    fn added_dependencies_are_named_with_their_replacements() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path();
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
            check(root, "1A", "").text
        };
        assert_eq!(warning_for("dependencies.log = '0.4'\ndev-dependencies.tokio = '1'"), "");
        for (tables, name, advice) in [
            ("dependencies.tokio.features = ['full']", "`tokio`", "blocking code"),
            ("dependencies.futures = '0.3'", "`futures`", "blocking code"),
            ("dependencies.tracing-subscriber = '0.3'", "`tracing-subscriber`", "LAB_LOG"),
            ("dependencies.log.features = ['kv']", "`log/kv`", "Remove it"),
            ("target.'cfg(unix)'.dependencies.libc = '0.2'", "`libc`", "Remove it"),
        ] {
            let said = warning_for(tables);
            assert!(
                said.contains(name) && said.contains(advice) && said.lines().count() == 3,
                "{said}"
            );
        }
    }
}
