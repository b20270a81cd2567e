//! Finds the dependencies that a student has added. They are unavailable in grading, which uses the staff's manifests.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fmt, fs};

use serde::Deserialize;
use toml::Value;

/// A key in the `package.metadata` table of a handout's `Cargo.toml`. Its value lists the dependencies that grading
/// provides to the crate. The list has the same format as the result of [`declared`].
pub const GRADED: &str = "graded-dependencies";

/// Advice on replacing popular crates. Each entry has space-separated crate names, and says what to use instead.
const REPLACEMENTS: [(&str, &str); 8] = [
    (
        "tokio futures futures-timer futures-executor futures-util async-std async-trait smol rayon",
        "Its threads and timers are outside the simulation. Write blocking code with `labrt::{thread, time, channel}`.",
    ),
    (
        "env_logger pretty_env_logger simple_logger simplelog tracing-subscriber",
        "Installing a logger would panic: the tests already have one. Enable it with \
         `LAB_LOG=all`.",
    ),
    ("parking_lot crossbeam crossbeam-channel flume", "Use `labrt::sync` and `labrt::channel`."),
    ("bincode prost postcard serde_json bytes", "Use `labgob` with serde's derive macros."),
    ("rand fastrand getrandom uuid", "Draw random numbers from `labrt::rand::rng()`."),
    ("chrono jiff time", "Use `labrt::time`."),
    ("lazy_static once_cell", "Keep state in a struct, or use a `const`."),
    ("ahash dashmap hashbrown indexmap", "Use a `BTreeMap` or a `BTreeSet`."),
];

/// A dependency that is unavailable in grading.
#[derive(Debug, PartialEq, Eq)]
pub struct Added {
    /// The name of the student's crate that declares the dependency.
    pub owner: String,
    /// The dependency's name, or `name/feature` if the student added only a feature.
    pub name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Manifest {
    package: Option<Value>,
    lib: Option<Value>,
    dependencies: BTreeMap<String, Value>,
    target: BTreeMap<String, Manifest>,
}

/// Returns a manifest's dependencies and their enabled features. A dependency has the form `name`, and a feature has
/// the form `name/feature`.
///
/// Dev-dependencies are omitted, because grading does not build unit tests.
pub fn declared(manifest: &str) -> BTreeSet<String> {
    toml::from_str::<Manifest>(manifest).unwrap_or_default().declared()
}

impl Manifest {
    fn read(root: &Path, name: &str) -> Manifest {
        // Errors can be ignored here, because Cargo reports an unreadable manifest.
        let text = fs::read_to_string(root.join(name).join("Cargo.toml")).unwrap_or_default();
        toml::from_str(&text).unwrap_or_default()
    }

    fn declared(&self) -> BTreeSet<String> {
        let mut names: BTreeSet<String> =
            self.target.values().flat_map(Manifest::declared).collect();
        for (name, settings) in &self.dependencies {
            names.insert(name.clone());
            names.extend(
                strings(settings.get("features")).map(|feature| format!("{name}/{feature}")),
            );
        }
        names
    }
}

/// Returns the dependencies added to these crates since they were handed out. In the staff's workspace, the result is
/// always empty.
pub fn added(root: &Path, crates: &[&str]) -> Vec<Added> {
    let mut added = Vec::new();
    for owner in crates {
        let manifest = Manifest::read(root, owner);
        let recorded =
            manifest.package.as_ref().and_then(|package| package.get("metadata")?.get(GRADED));
        if recorded.is_none() {
            continue;
        }
        let graded: BTreeSet<&str> = strings(recorded).collect();
        for name in manifest.declared() {
            let is_of_added = name.split_once('/').is_some_and(|(name, _)| !graded.contains(name));
            if !graded.contains(&*name) && !is_of_added {
                added.push(Added { owner: (*owner).to_owned(), name });
            }
        }
    }
    added
}

/// Returns `true` if the crate's manifest builds the finished solution in `supplied/` instead of the student's `src/`.
pub(crate) fn builds_supplied(root: &Path, name: &str) -> bool {
    let library = Manifest::read(root, name).lib;
    library
        .as_ref()
        .and_then(|table| table.get("path")?.as_str())
        .is_some_and(|path| path.starts_with("supplied/"))
}

/// Rewrites compiler errors that suggest running `cargo add`, because the added crate would be unavailable in grading.
/// The new text says what to use instead.
pub fn correct_advice(errors: &str) -> String {
    let correct = |line: &str| {
        let (before, after) = line.split_once("`cargo add ")?;
        let start = &before[..before.rfind("help: ")?];
        let name = after.split('`').next()?;
        let advice = replacement(name).unwrap_or("Use only the handout's dependencies.");
        Some(format!("{start}help: the crate `{name}` is unavailable in grading. {advice}"))
    };
    let lines = errors.lines().map(|line| correct(line).unwrap_or_else(|| line.to_owned()));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns what to use instead of a popular crate or one of its features.
fn replacement(dependency: &str) -> Option<&'static str> {
    let library = dependency.split('/').next()?.replace('-', "_");
    let has_it = |names: &str| names.replace('-', "_").split(' ').any(|name| name == library);
    REPLACEMENTS.into_iter().find(|(names, _)| has_it(names)).map(|(_, advice)| advice)
}

fn strings(array: Option<&Value>) -> impl Iterator<Item = &str> {
    array.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

impl Added {
    /// Returns the note for a self-learner, who has no grader that could lack the dependency.
    pub fn note(&self) -> String {
        let Added { owner, name } = self;
        let advice =
            replacement(name).unwrap_or("It must not use threads, locks, time, randomness or I/O.");
        format!(
            "note: {owner} depends on `{name}`, which costs no points here, but would in a course\n    {advice}\n"
        )
    }
}

impl fmt::Display for Added {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Added { owner, name } = self;
        let advice = replacement(name).unwrap_or(
            "Remove it. If only your unit tests need it, move it to `[dev-dependencies]`.",
        );
        write!(f, "{owner}/Cargo.toml: `{name}` is unavailable in grading\n    {advice}")
    }
}
