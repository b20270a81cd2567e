//! Passes filters on to the labs whose tests are in other packages, and reports filters that match no test.
//!
//! `cargo test` runs this program with the same arguments as the graded tests. Only Labs 3 and 4 are built by then, so
//! for `cargo test 2A` it runs cargo again, in the package that the lab's `lab.toml` names. A filter that matches
//! nothing would look like a pass: `cargo test 3a` prints "0 passed; 0 failed".
//!
//! The students' crates have this program as well, because in their folders `cargo test` tests only them.
//!
//! Cargo does not rebuild a program that was copied or moved, so no folder that is compiled in may say what to test.

#![allow(missing_docs, reason = "a program")]
#![allow(clippy::disallowed_methods, reason = "it runs outside the simulation, on real files")]

#[path = "../harness/core/run/src/settings/command_line.rs"]
pub(crate) mod command_line;

use std::env;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use self::command_line::{arguments_of_cargo, listed_tests, option_of};

/// The options of cargo that are passed on, because they say how and where to build: those without a value, and those
/// with one.
const PASSED_ON: [&[&str]; 2] = [
    &["--frozen", "--locked", "--offline", "--quiet", "-q"],
    &["--config", "--profile", "--target", "--target-dir", "-Z"],
];

/// A test binary of one or more labs.
#[derive(Debug, PartialEq)]
pub(crate) struct Package {
    pub(crate) folder: PathBuf,
    pub(crate) binary: String,
    pub(crate) parts: Vec<String>,
    /// The folders of the crates that students write in these labs.
    crates: Vec<PathBuf>,
}

fn main() -> ExitCode {
    match run() {
        Ok(true) => ExitCode::SUCCESS,
        // With the code of a failed test, cargo adds no lines about a broken process.
        Ok(false) => ExitCode::from(101),
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Returns `true` if every filter matches a test, and the tests that it has run have passed.
fn run() -> io::Result<bool> {
    // Cargo runs a test in the folder of its package.
    let here = &env::current_dir()?;
    let workspace = here.ancestors().find(|it| it.join("Cargo.lock").exists()).unwrap_or(here);
    let packages = &packages(workspace);
    let own = packages.iter().find(|package| package.folder == *here);
    let cargo = Cargo::parent(workspace);
    if outdate_builds_of_others(workspace, here, packages)?
        && let Some(own) = own
    {
        // Cargo has chosen the binary that it runs next. This builds it again, in the same place.
        cargo.tests(own)?;
    }

    let arguments: Vec<String> = env::args().skip(1).collect();
    let mut filters = command_line::filters(&arguments).map_err(io::Error::other)?;
    let exact = arguments.iter().any(|it| it == "--exact");
    let runs_all = cargo.has(&["--workspace", "--all"]);
    let is_in_a_crate = packages.iter().any(|package| package.crates.contains(here));
    if is_in_a_crate {
        // Other filters are for the crate's own tests.
        filters.retain(|filter| !runs_all && names_a_part(filter));
    }
    let narrowing = narrowing(&arguments);
    let has_part = |package: &&Package| filters.iter().any(|filter| package.has_part(filter));
    let is_part = |filter: &&str| packages.iter().any(|package| package.has_part(filter));

    let chosen: Vec<&Package> = match filters[..] {
        // In a hand-out with further labs, this program is a package of its own, and stands for all of them.
        [] if own.is_none() && !is_in_a_crate && !runs_all => return Ok(cargo.run_begun(packages)),
        [] => Vec::new(),
        // The usual command needs no list of the tests, which would take another run of cargo.
        _ if !exact && narrowing.is_empty() && filters.iter().all(is_part) => {
            packages.iter().filter(has_part).collect()
        }
        _ => Search { workspace, packages, own, cargo: &cargo, filters: &filters, exact }
            .packages(&narrowing)?,
    };

    // The cargo that has started this program runs the others.
    let passed_on: Vec<_> = chosen.iter().filter(|it| !runs_all && Some(**it) != own).collect();
    let passed = passed_on.iter().filter(|package| cargo.run(package)).count() == passed_on.len();
    if passed && !passed_on.is_empty() && own.is_some_and(|own| !chosen.contains(&own)) {
        eprintln!("The last lines are for Labs 3 and 4, of which no test was chosen.");
    }
    Ok(passed)
}

/// A search for filters among the names of tests, which builds only the packages that may have them.
struct Search<'a, 'b> {
    workspace: &'a Path,
    packages: &'a [Package],
    own: Option<&'a Package>,
    cargo: &'b Cargo,
    filters: &'b [&'b str],
    exact: bool,
}

impl<'a> Search<'a, '_> {
    /// Returns the packages in which a test will run, or an error if a filter or these options leave none.
    fn packages(self, narrowing: &[&str]) -> io::Result<Vec<&'a Package>> {
        let Search { workspace, packages, own, cargo, filters, exact } = self;
        let own_tests = own.map_or(Ok(Vec::new()), |own| cargo.tests(own))?;
        let has_match = |tests: &[String]| filters.iter().any(|it| matches(it, exact, tests));
        let mut chosen: Vec<&Package> = own.filter(|_| has_match(&own_tests)).into_iter().collect();
        let mut tests = own_tests.clone();
        for package in packages.iter().filter(|package| Some(*package) != own) {
            let is_meant = |filter: &&str| {
                package.has_part(filter)
                    || !matches(filter, exact, &own_tests)
                        && is_meant_for(filter, package, packages)
            };
            if filters.iter().any(is_meant) {
                cargo.build(package)?;
                let listed = cargo.tests(package)?;
                chosen.extend(has_match(&listed).then_some(package));
                tests.extend(listed);
            }
        }

        let parts: Vec<String> = packages.iter().flat_map(|it| it.parts.clone()).collect();
        let runs_others = cargo.has(&["--workspace", "--all", "--package", "-p"]);
        let (for_others, for_the_labs): (Vec<&str>, Vec<_>) = filters.iter().partition(|it| {
            runs_others && !is_for_the_lab(it, &tests) && is_mentioned(it, workspace)
        });
        let problems: Vec<String> =
            for_the_labs.iter().filter_map(|it| problem(it, exact, &tests, &parts)).collect();
        if !problems.is_empty() {
            return Err(io::Error::other(problems.join("\n")));
        }

        if !narrowing.is_empty() && for_others.is_empty() {
            chosen.retain(|package| cargo.selects_a_test(package));
            if chosen.is_empty() {
                let (options, filters) = (narrowing.join(" "), filters.join(" "));
                let problem = format!("`{options}` leaves no test of `{filters}` to run");
                return Err(io::Error::other(problem));
            }
        }
        Ok(chosen)
    }
}

impl Package {
    fn has_part(&self, name: &str) -> bool {
        self.parts.iter().any(|part| part == name)
    }

    /// Returns `true` if the first part of each of its labs still has a `todo!`.
    fn is_unwritten(&self) -> bool {
        let mut labs = self.parts.chunk_by(|a, b| a.get(..1) == b.get(..1));
        labs.all(|parts| {
            let todo = format!("\"Part {}", parts[0]);
            self.crates.iter().any(|folder| is_mentioned(&todo, &folder.join("src")))
        })
    }
}

/// Returns the test binaries that the manifests of the labs name, in the order of their parts. They are read as lines,
/// because every student's crate has this program, which therefore has no dependencies.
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
        let crates = strings("crates = ").iter().map(|name| workspace.join(name)).collect();
        match packages.iter_mut().find(|it| it.folder == folder && it.binary == binary) {
            Some(shared) => {
                shared.parts.extend(parts);
                shared.crates.extend(crates);
            }
            None => packages.push(Package { folder, binary, parts, crates }),
        }
    }
    for package in &mut packages {
        package.parts.sort();
    }
    packages.sort_by(|a, b| a.parts.cmp(&b.parts));
    packages
}

/// Makes cargo rebuild the students' crates, and returns `true`, if another copy of the workspace has used the same
/// build folder last. Cargo cannot tell the crates of two copies apart, and keeps any build that is newer than the sources.
fn outdate_builds_of_others(
    workspace: &Path,
    here: &Path,
    packages: &[Package],
) -> io::Result<bool> {
    let tmp = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let program = env::current_exe()?.canonicalize()?;
    let is_where_it_was_built =
        tmp.with_file_name("").canonicalize().is_ok_and(|build| program.starts_with(build));
    if !is_where_it_was_built {
        return Ok(false);
    }
    // A hand-out has a version of its own, so it shares no crate with the staff's workspace.
    let note = tmp.join(concat!("last-workspace-", env!("CARGO_PKG_VERSION")));
    let name = workspace.as_os_str().as_encoded_bytes();
    let was_built_here = here == Path::new(env!("CARGO_MANIFEST_DIR"));
    let is_ours = fs::read(&note).map_or(was_built_here, |last| last == name);
    if is_ours && note.exists() {
        return Ok(false);
    }

    fs::create_dir_all(tmp)?;
    fs::write(&note, name)?;
    if !is_ours {
        let now = fs::metadata(&note)?.modified()?;
        let crates = packages.iter().flat_map(|package| &package.crates);
        let open = |path| File::options().read(true).write(cfg!(windows)).open(path);
        for root in crates.flat_map(|folder| open(folder.join("src/lib.rs"))) {
            root.set_modified(now)?;
        }
    }
    Ok(!is_ours)
}

/// Returns `true` if a filter has the form of a part, or of a module of graded tests: `2A`, `kvsrv_2A::put`.
fn names_a_part(filter: &str) -> bool {
    let begins_with_digit = |word: &str| word.starts_with(|c: char| c.is_ascii_digit());
    let is_part =
        |word: &str| begins_with_digit(word) && word.ends_with(|c: char| c.is_ascii_uppercase());
    let module = filter.split(':').next().unwrap_or_default();
    begins_with_digit(filter) || module.split_once('_').is_some_and(|(_, word)| is_part(word))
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

/// The cargo that has started this program.
struct Cargo {
    /// Its arguments, without those for the tests.
    arguments: Vec<String>,
    /// Its working directory, on which relative paths in its options and variables depend.
    folder: PathBuf,
}

impl Cargo {
    fn parent(workspace: &Path) -> Cargo {
        let folder = folder_of_parent().unwrap_or_else(|| workspace.to_owned());
        Cargo { arguments: arguments_of_cargo(), folder }
    }

    /// Returns `true` if it has one of these options, with or without a value.
    fn has(&self, options: &[&str]) -> bool {
        self.arguments.iter().any(|argument| options.contains(&option_of(argument)))
    }

    /// Returns the command that runs the tests of a package, built like this program.
    fn command(&self, package: &Package) -> Command {
        let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo.current_dir(&self.folder).args(["test", "--test", &package.binary]);
        cargo.arg("--manifest-path").arg(package.folder.join("Cargo.toml"));

        let [flags, with_value] = PASSED_ON;
        let mut has_profile = false;
        let mut arguments = self.arguments.iter();
        while let Some(argument) = arguments.next() {
            let option = option_of(argument);
            // A profile of nextest is not one of cargo.
            let is_nextests = option == "--profile" && env::var_os("NEXTEST").is_some();
            if flags.contains(&option) {
                cargo.arg(argument);
            } else if with_value.contains(&option) && !is_nextests {
                let value = if option == argument { arguments.next() } else { None };
                cargo.arg(argument).args(value);
                has_profile |= option == "--profile";
            }
        }
        if !has_profile && (self.has(&["--release", "-r"]) || !cfg!(debug_assertions)) {
            cargo.arg("--release");
        }

        // Cargo has set these for this program. A build script that reads one would run again.
        for (name, _) in env::vars_os() {
            let name = name.to_string_lossy();
            if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST") {
                cargo.env_remove(&*name);
            }
        }
        cargo
    }

    /// Builds the tests of a package, and shows cargo's messages, since that can take long.
    fn build(&self, package: &Package) -> io::Result<()> {
        let failed = format!("the tests of {} cannot be run", package.parts.join(", "));
        let status = self.command(package).arg("--no-run").status()?;
        status.success().then_some(()).ok_or_else(|| io::Error::other(failed))
    }

    /// Builds the tests of a package silently, and returns their names.
    fn tests(&self, package: &Package) -> io::Result<Vec<String>> {
        let listed = self.command(package).args(["--", "--list", "--format", "terse"]).output()?;
        if !listed.status.success() {
            let (said, parts) = (String::from_utf8_lossy(&listed.stderr), package.parts.join(", "));
            return Err(io::Error::other(format!("{said}the tests of {parts} cannot be run")));
        }
        Ok(listed_tests(&listed))
    }

    /// Returns `true` if the arguments of this program select a test of a package, or if that cannot be told.
    fn selects_a_test(&self, package: &Package) -> bool {
        let listed =
            self.command(package).arg("--").args(env::args().skip(1)).arg("--list").output();
        let Some(listed) = listed.ok().filter(|it| it.status.success()) else { return true };
        // With this option, libtest lists the tests and runs none.
        !env::args().any(|argument| argument == "--bench") && !listed_tests(&listed).is_empty()
    }

    /// Runs the tests of a package with the arguments of this program, and returns `true` if all pass.
    fn run(&self, package: &Package) -> bool {
        let status = self.command(package).arg("--").args(env::args().skip(1)).status();
        status.is_ok_and(|status| status.success())
    }

    /// Runs the tests of all packages, and returns `true` if all pass. A lab that fails, or does not compile, does not
    /// stop the others. But those that are not written would only push its report off the screen.
    fn run_begun(&self, packages: &[Package]) -> bool {
        let (mut passed, mut left_out) = (true, Vec::new());
        for package in packages {
            if !passed && package.is_unwritten() {
                left_out.push(package.parts.join(", "));
            } else {
                passed &= self.run(package);
            }
        }
        if !left_out.is_empty() {
            eprintln!("Not run, since these labs still have a `todo!`: {}.", left_out.join(", "));
        }
        passed
    }
}

#[cfg(unix)]
fn folder_of_parent() -> Option<PathBuf> {
    let folder = fs::read_link(format!("/proc/{}/cwd", std::os::unix::process::parent_id()));
    folder.ok().or_else(|| env::var_os("PWD").map(PathBuf::from))
}

#[cfg(not(unix))]
fn folder_of_parent() -> Option<PathBuf> {
    None
}

/// Returns the options among a test binary's arguments that keep some of the matching tests from running.
fn narrowing(arguments: &[String]) -> Vec<&str> {
    let mut options = Vec::new();
    let mut arguments = arguments.iter().map(String::as_str);
    while let Some(argument) = arguments.next() {
        match option_of(argument) {
            "--list" => return Vec::new(),
            "--skip" | "--ignored" | "--bench" => {
                let value = if argument == "--skip" { arguments.next() } else { None };
                options.extend([argument].into_iter().chain(value));
            }
            _ => {}
        }
    }
    options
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

/// Returns `true` if a filter is meant for the graded tests: it begins like their modules, has the form of a part, or
/// is a test's name without its module.
pub(crate) fn is_for_the_lab(filter: &str, tests: &[String]) -> bool {
    let begins_like = |test: &String| {
        let Some((word, rest)) = test.split_once('_') else { return false };
        rest.starts_with(|c: char| c.is_ascii_digit()) && filter.starts_with(&format!("{word}_"))
    };
    let name = format!("::{filter}");
    tests.iter().any(begins_like)
        || filter.starts_with("torture")
        || names_a_part(filter)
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
