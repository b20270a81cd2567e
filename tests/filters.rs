//! Passes filters on to the labs whose tests are in other packages, and reports filters that match no test.
//!
//! `cargo test` runs this program with the same arguments as the graded tests. Only Labs 3 and 4 are built by then, so
//! for `cargo test 2A` it runs cargo again, in the package that the lab's `lab.toml` names. A filter that matches
//! nothing would look like a pass: `cargo test 3a` prints "0 passed; 0 failed".

#![allow(missing_docs, reason = "a program")]

use std::env::{self, consts::EXE_SUFFIX};
use std::fs;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

/// The options of a test binary that take the next argument as their value.
const WITH_VALUE: [&str; 7] =
    ["--color", "--format", "--logfile", "--shuffle-seed", "--skip", "--test-threads", "-Z"];

/// The folder of this package.
const HERE: &str = env!("CARGO_MANIFEST_DIR");

/// A test binary of one or more labs.
#[derive(Debug, PartialEq)]
pub(crate) struct Package {
    pub(crate) folder: PathBuf,
    pub(crate) binary: String,
    pub(crate) parts: Vec<String>,
}

fn main() -> ExitCode {
    let (filters, exact) = filters(env::args().skip(1));
    let here = Path::new(HERE);
    let workspace = here.ancestors().find(|it| it.join("Cargo.lock").exists()).unwrap_or(here);
    let packages = packages(workspace);
    // In a hand-out with further labs, this program is a package of its own, and stands for all of them.
    let is_alone = packages.iter().all(|package| package.folder != here);
    let own = if is_alone || filters.is_empty() { Some(Vec::new()) } else { own_tests() };
    let Some(mut tests) = own else {
        eprintln!("the graded tests are not built here: the filters cannot be checked");
        return ExitCode::SUCCESS;
    };

    let unmatched: Vec<&String> = filters.iter().filter(|it| !matches(it, exact, &tests)).collect();
    let is_wanted = |package: &&Package| {
        let is_meant = |filter: &&String| is_meant_for(filter, package, &packages);
        let wants_all = is_alone && filters.is_empty();
        package.folder != here && (wants_all || unmatched.iter().any(is_meant))
    };
    let mut wanted = Vec::new();
    for package in packages.iter().filter(is_wanted) {
        // Without filters there is nothing to check, and a lab that does not compile must not stop the others.
        let listed = if filters.is_empty() { Some(Vec::new()) } else { package.tests() };
        let Some(listed) = listed else { return ExitCode::FAILURE };
        if filters.is_empty() || filters.iter().any(|filter| matches(filter, exact, &listed)) {
            wanted.push(package);
        }
        tests.extend(listed);
    }

    let parts: Vec<String> = packages.iter().flat_map(|package| package.parts.clone()).collect();
    let mut passed = true;
    for filter in &filters {
        if let Some(problem) = problem(filter, exact, &tests, &parts)
            && (is_for_the_lab(filter, &tests) || !is_mentioned(filter, workspace))
        {
            eprintln!("{problem}");
            passed = false;
        }
    }
    if passed && !wanted.is_empty() && !cargo_has(&["--workspace", "--all"]) {
        for package in wanted {
            let status = package.cargo().arg("--").args(env::args().skip(1)).status();
            passed &= status.is_ok_and(|status| status.success());
        }
        if passed && !is_alone && unmatched.len() == filters.len() {
            eprintln!(
                "These tests have passed. The last lines are for Labs 3 and 4, of which no test was chosen."
            );
        }
    }
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns the test binaries that the manifests of the labs name, in the order of their parts. They are read as lines,
/// because a parser would add seconds to every student's first build.
pub(crate) fn packages(workspace: &Path) -> Vec<Package> {
    let mut packages: Vec<Package> = Vec::new();
    for folder in fs::read_dir(workspace).into_iter().flatten().flatten() {
        let Ok(manifest) = fs::read_to_string(folder.path().join("lab.toml")) else { continue };
        let strings = |key: &str| -> Vec<String> {
            let line = manifest.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default();
            line.split('"').skip(1).step_by(2).map(str::to_owned).collect()
        };
        let folder = workspace.join(strings("tests = ").concat());
        let binary = strings("binary = ").concat();
        let parts = strings("parts = ");
        match packages.iter_mut().find(|it| it.folder == folder && it.binary == binary) {
            Some(shared) => shared.parts.extend(parts),
            None => packages.push(Package { folder, binary, parts }),
        }
    }
    packages.sort_by_key(|package| package.parts.iter().min().cloned());
    packages
}

/// Returns `true` if a filter may match a test of a package, as far as that can be told without building it.
pub(crate) fn is_meant_for(filter: &str, package: &Package, all: &[Package]) -> bool {
    let module = filter.split(':').next().unwrap_or_default();
    // `2A`, `kvsrv_2A` or `kvsrv_2`.
    let has_its_part = |package: &Package| {
        let is_part =
            |word: &str| !word.is_empty() && package.parts.iter().any(|it| it.starts_with(word));
        module.split('_').take(2).any(is_part)
    };
    if all.iter().any(has_its_part) {
        return has_its_part(package);
    }
    !filter.starts_with(|c: char| c.is_ascii_digit())
        && is_mentioned(if module.is_empty() { filter } else { module }, &package.folder)
}

impl Package {
    /// Returns the command that runs its tests, in the profile and the target folder of this program.
    fn cargo(&self) -> Command {
        let mut cargo = Command::new(env!("CARGO"));
        cargo
            .args(["test", "--test", &self.binary, "--manifest-path"])
            .arg(self.folder.join("Cargo.toml"));
        cargo.arg("--target-dir").arg(Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name(""));
        cargo.args((!cfg!(debug_assertions)).then_some("--release"));
        cargo.args(cargo_has(&["-q", "--quiet"]).then_some("--quiet"));
        // Cargo has set these for this program. A build script that reads one would run again.
        for (name, _) in env::vars_os() {
            let name = name.to_string_lossy();
            if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST") {
                cargo.env_remove(&*name);
            }
        }
        cargo
    }

    /// Builds its tests, and returns their names. Cargo prints the errors.
    fn tests(&self) -> Option<Vec<String>> {
        list(self.cargo().arg("--").stderr(Stdio::inherit()))
    }
}

/// Returns `true` if the cargo that has started this program has one of these options.
fn cargo_has(options: &[&str]) -> bool {
    let cargo = parent_id().to_string();
    let ps =
        |_| Command::new("ps").args(["-o", "args=", "-p", &cargo]).output().map(|it| it.stdout);
    let line = fs::read(format!("/proc/{cargo}/cmdline")).or_else(ps).unwrap_or_default();
    String::from_utf8_lossy(&line).split(['\0', ' ', '\n']).any(|word| options.contains(&word))
}

/// Returns the filters among a test binary's arguments, and whether they must match whole names.
pub(crate) fn filters(arguments: impl IntoIterator<Item = String>) -> (Vec<String>, bool) {
    let (mut filters, mut exact) = (Vec::new(), false);
    let mut arguments = arguments.into_iter();
    while let Some(argument) = arguments.next() {
        if WITH_VALUE.contains(&argument.as_str()) {
            arguments.next();
        } else if argument == "--exact" {
            exact = true;
        } else if !argument.starts_with('-') {
            filters.push(argument);
        }
    }
    (filters, exact)
}

/// Returns the names of the graded tests, as listed by their binary, which Cargo has just built beside this one.
fn own_tests() -> Option<Vec<String>> {
    let here = env::current_exe().ok()?;
    let is_lab = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let hash = name.strip_prefix("lab-").and_then(|rest| rest.strip_suffix(EXE_SUFFIX));
        hash.is_some_and(|hash| hash.chars().all(|c| c.is_ascii_hexdigit()))
    };
    let files = fs::read_dir(here.parent()?).ok()?.flatten().map(|file| file.path());
    let built = |path: &PathBuf| fs::metadata(path).and_then(|file| file.modified()).ok();
    list(&mut Command::new(files.filter(is_lab).max_by_key(built)?))
}

fn list(tests: &mut Command) -> Option<Vec<String>> {
    let listed = tests.args(["--list", "--format", "terse"]).output().ok()?;
    let listed = listed.status.success().then_some(listed.stdout)?;
    let listed = String::from_utf8(listed).ok()?;
    Some(listed.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
}

fn matches(filter: &str, exact: bool, tests: &[String]) -> bool {
    tests.iter().any(|test| if exact { test == filter } else { test.contains(filter) })
}

/// Returns what is wrong with a filter that matches none of these tests, or `None` if it matches.
pub(crate) fn problem(
    filter: &str,
    exact: bool,
    tests: &[String],
    parts: &[String],
) -> Option<String> {
    if matches(filter, exact, tests) {
        return None;
    }
    let part = tests.iter().find(|test| test.contains(filter));
    let cased = tests.iter().chain(parts).find_map(|test| {
        let begin = test.to_ascii_lowercase().find(&filter.to_ascii_lowercase())?;
        test.get(begin..begin + filter.len())
    });
    Some(match (part, cased) {
        (Some(test), _) => format!("no test is called `{filter}`: did you mean `{test}`?"),
        (_, Some(meant)) => {
            format!("no test has `{filter}` in its name: did you mean `{meant}`?")
        }
        _ => {
            let mut parts = parts.to_vec();
            parts.sort_unstable();
            let parts = parts.join(", ");
            format!(
                "no test has `{filter}` in its name: the parts are {parts}, and \
                 `cargo test PART -- --list` prints the names in one"
            )
        }
    })
}

/// Returns `true` if a filter is meant for the graded tests: it begins like their modules, begins with a digit (as no
/// identifier can), or is a test's name without its module.
pub(crate) fn is_for_the_lab(filter: &str, tests: &[String]) -> bool {
    let begins_like = |test: &String| {
        let Some((word, rest)) = test.split_once('_') else { return false };
        rest.starts_with(|c: char| c.is_ascii_digit()) && filter.starts_with(&format!("{word}_"))
    };
    let name = format!("::{filter}");
    tests.iter().any(begins_like)
        || filter.starts_with("torture")
        || filter.starts_with(|c: char| c.is_ascii_digit())
        || tests.iter().any(|test| test.ends_with(&name))
}

/// Returns `true` if a filter occurs in the name or the text of a source file. It may then match a test of another
/// package: `cargo test --workspace channels` has a filter that no graded test matches.
pub(crate) fn is_mentioned(filter: &str, folder: &Path) -> bool {
    let word = filter.rsplit([':', '/']).next().unwrap_or(filter);
    let Ok(entries) = fs::read_dir(folder) else { return false };
    entries.flatten().map(|entry| entry.path()).any(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with('.') || name == "target" {
            false
        } else if path.is_dir() {
            is_mentioned(filter, &path)
        } else if name.ends_with(".rs") {
            name.contains(word) || fs::read_to_string(&path).is_ok_and(|text| text.contains(word))
        } else {
            false
        }
    })
}
