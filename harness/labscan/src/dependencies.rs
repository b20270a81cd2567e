//! Finds the dependencies that a student has added or replaced. Grading uses the staff's manifests instead.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fmt, fs};

use serde::Deserialize;
use toml::Value;

use crate::simulated::SIMULATED;

/// A key in the `package.metadata` table of a handout's `Cargo.toml`. Its value lists the dependencies that grading
/// provides to the crate. The list has the same format as the result of [`declared`].
pub const GRADED: &str = "graded-dependencies";

/// Advice on replacing popular crates. Each entry has space-separated crate names, whether they escape the simulation,
/// and what to use instead.
const REPLACEMENTS: [(&str, bool, &str); 9] = [
    (
        "tokio futures futures-timer futures-executor futures-util async-std async-trait smol rayon",
        true,
        "Write blocking code with `labrt::{thread, time}` and `crossbeam_channel`.",
    ),
    (
        "env_logger pretty_env_logger simple_logger simplelog tracing-subscriber",
        false,
        "Installing a logger would panic: the tests already have one. Enable it with \
         `LAB_LOG=all`.",
    ),
    (
        "parking_lot crossbeam crossbeam-channel flume",
        true,
        "Use the simulated `parking_lot` and `crossbeam_channel`, or `labrt::{sync, channel}`.",
    ),
    ("bincode prost postcard serde_json bytes", false, "Use `labgob` with serde's derive macros."),
    ("rand fastrand getrandom uuid", true, "Draw random numbers from the simulated `rand::rng()`."),
    ("chrono jiff time", true, "Use `labrt::time`."),
    ("lazy_static once_cell", false, "Keep state in a struct, or use a `const`."),
    ("ahash dashmap hashbrown", true, "Use a `BTreeMap` or a `BTreeSet`."),
    ("indexmap", false, "Use a `BTreeMap` or a `BTreeSet`."),
];

/// A dependency that differs from the staff's manifest.
#[derive(Debug, PartialEq, Eq)]
pub struct Added {
    /// The name of the student's crate that declares the dependency.
    pub owner: String,
    /// The dependency's name, or `name/feature` if the student added only a feature.
    pub name: String,
    /// The package that `name` stands for. It differs if the manifest renames it.
    package: String,
    /// `true` if this is the real crate, where grading has the simulated one.
    pub(crate) replaces_simulated: bool,
    /// `true` if grading would not miss the crate.
    pub(crate) counts_only_if_used: bool,
    /// `true` if the crate is known to escape the simulation. An `Assessment` clears this if the code does not use it.
    pub escapes: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Manifest {
    package: Option<Value>,
    lib: Option<Value>,
    dependencies: BTreeMap<String, Value>,
    target: BTreeMap<String, Manifest>,
    workspace: Option<Box<Manifest>>,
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

    fn entries(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.target.values().chain([self]).flat_map(|table| &table.dependencies)
    }

    fn declared(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (name, entry) in self.entries() {
            names.insert(name.clone());
            names.extend(strings(entry.get("features")).map(|feature| format!("{name}/{feature}")));
        }
        names
    }
}

/// Returns the dependencies that were added to these crates since they were handed out, or that replace a simulated
/// crate. The staff's workspace has no record of a handout, so there only those that escape the simulation count.
pub fn added(root: &Path, crates: &[&str]) -> Vec<Added> {
    let shared = Manifest::read(root, "").workspace.unwrap_or_default().dependencies;
    let mut added = Vec::new();
    for owner in crates {
        let manifest = Manifest::read(root, owner);
        let recorded =
            manifest.package.as_ref().and_then(|package| package.get("metadata")?.get(GRADED));
        let mut add = |name: &str, package: &str, replaces_simulated, escapes| {
            let [owner, name, package] = [owner, name, package].map(str::to_owned);
            let counts_only_if_used = replaces_simulated || recorded.is_none();
            added.push(Added {
                owner,
                name,
                package,
                replaces_simulated,
                counts_only_if_used,
                escapes,
            });
        };
        let is_graded = |name: &str| strings(recorded).any(|graded| graded == name);
        for (name, own) in manifest.entries() {
            let inherited = own.get("workspace").and_then(|_| shared.get(name));
            let entry = inherited.unwrap_or(own);
            let package = entry.get("package").and_then(Value::as_str).unwrap_or(name);
            let escapes =
                entry.get("path").is_none() && replacement(package).is_some_and(|row| row.0);
            let replaces_simulated = escapes && package == name && SIMULATED.contains(&package);
            let is_added = match recorded {
                Some(_) => {
                    !is_graded(name) && !package.strip_prefix("labrt-").is_some_and(is_graded)
                }
                None => escapes,
            };
            if is_added || replaces_simulated {
                add(name, package, replaces_simulated, escapes);
            } else if recorded.is_some() && !package.starts_with("labrt-") {
                let is_shared = |feature: &&str| {
                    strings(inherited.and_then(|it| it.get("features"))).any(|it| it == *feature)
                };
                let features = strings(own.get("features")).filter(|it| !is_shared(it));
                let features = features.map(|it| format!("{name}/{it}"));
                features.filter(|it| !is_graded(it)).for_each(|it| add(&it, &it, false, false));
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
        let advice = replacement(name).map_or("Use only the handout's dependencies.", |row| row.1);
        Some(format!("{start}help: the crate `{name}` is unavailable in grading. {advice}"))
    };
    let lines = errors.lines().map(|line| correct(line).unwrap_or_else(|| line.to_owned()));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns whether a popular crate escapes the simulation, and what to use instead.
fn replacement(package: &str) -> Option<(bool, &'static str)> {
    let library = package.replace('-', "_");
    let has_it = |names: &str| names.replace('-', "_").split(' ').any(|name| name == library);
    REPLACEMENTS.into_iter().find(|row| has_it(row.0)).map(|(_, escapes, advice)| (escapes, advice))
}

fn strings(array: Option<&Value>) -> impl Iterator<Item = &str> {
    array.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

impl Added {
    /// Returns the note for a self-learner, who has no grader that could lack the dependency.
    pub fn note(&self) -> String {
        let Added { owner, name, package, .. } = self;
        let general = "It must not use threads, locks, time, randomness or I/O.";
        let advice = replacement(package).map_or(general, |row| row.1);
        format!(
            "note: {owner} depends on `{name}`, which costs no points here, but would in a course\n    {advice}\n"
        )
    }

    /// Says what is wrong with the dependency, without the advice.
    pub(crate) fn problem(&self) -> String {
        let Added { owner, name, .. } = self;
        let why = if self.escapes { "escapes the simulation" } else { "is unavailable in grading" };
        let real = if self.replaces_simulated { "the real " } else { "" };
        format!("{owner}/Cargo.toml: {real}`{name}` {why}")
    }
}

impl fmt::Display for Added {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Added { name, package, .. } = self;
        let restore = format!(
            "Write `{name}.workspace = true`, and undo any change to that entry in the top Cargo.toml."
        );
        let advice = match replacement(package) {
            _ if self.replaces_simulated => &restore,
            Some((_, advice)) => advice,
            None => "Remove it. If only your unit tests need it, move it to `[dev-dependencies]`.",
        };
        write!(f, "{}\n    {advice}", self.problem())
    }
}
