//! `grade handout`: writes and checks the tree that students get.
//!
//! ```text
//!  workspace ── what the chosen labs need (tree.rs) ──┐
//!                                                     ├──▶ tree ──▶ no line of the solution? ──▶ written
//!  skeletons; staff/handout/: README, Makefile ───────┘                 (leak.rs)                   │
//!                              every graded test names the missing part ◀── builds ◀── lints ◀──────┘
//! ```
//!
//! Students also get the source of this crate, because they need `sweep` and `submit`. This is not a risk: the grader
//! must be safe even if students know how it works. The policy, the hidden tests and the seeds stay secret.

mod contents;
mod leak;
mod manifests;
mod pages;
mod remnants;
mod tree;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};
use labrecord::Record;

pub use tree::{Reader, staff};

use crate::archive;
use crate::cargo::{self, Build};
use crate::labs::packages::Packages;
use crate::labs::{Lab, Labs};
use crate::policy::Choice;
use crate::print::{phase, print};
use crate::submit::PRISTINE;
use crate::trial::run_graded;
use crate::workspace::{self, Files};

/// Write the tree that students get, without the solution, and check it.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The folder to write. An earlier hand-out in it is replaced.
    #[arg(long, default_value = "target/handout")]
    out: PathBuf,
    /// The labs to hand out, such as 2,3, with those that they need [default: `labs` of grade.toml, or else 3,4].
    #[arg(long, value_delimiter = ',')]
    labs: Vec<String>,
    /// Write the tree and search it for leaks, but do not build and run it.
    #[arg(long)]
    no_build: bool,
}

/// The maximum number of seconds in which the skeleton must fail a test.
const MAX_FAIL_SECONDS: f64 = 5.0;

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let staff = staff(&root)?;
    let folder = std::path::absolute(&options.out)?;
    let labs = labs(&staff)?.choose(&options.labs)?;
    let handed_out = write_for(&staff, Reader::Student, &labs, &folder)?;
    let names: Vec<&str> = labs.used().iter().map(|lab| &*lab.name).collect();
    let bytes: usize = handed_out.values().map(Vec::len).sum();
    let (files, size) = (handed_out.len(), bytes.div_ceil(1000));
    print(&format!("{}: {files} files, {size} KB; labs: {}\n", folder.display(), names.join(", ")));
    if !options.no_build {
        check(&root, &folder)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the labs of the staff's workspace, with those chosen that its `grade.toml` names.
pub fn labs(staff: &Files) -> Result<Labs> {
    let policy = staff.get("grade.toml").map(|policy| String::from_utf8_lossy(policy));
    Labs::of(staff)?.with(&Choice::parse(&policy.unwrap_or_default()).context("grade.toml")?)
}

/// Like [`write_for`], for the labs that `grade.toml` names.
pub fn write(staff: &Files, reader: Reader, folder: &Path) -> Result<Files> {
    write_for(staff, reader, &labs(staff)?, folder)
}

/// Writes the tree of a reader, after searching it for secrets.
pub fn write_for(staff: &Files, reader: Reader, labs: &Labs, folder: &Path) -> Result<Files> {
    let mut handed_out = contents::of(staff, reader, labs)?;
    // Writing the tree deletes everything else in the folder.
    let used = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    ensure!(
        !used || folder.join(PRISTINE).is_file(),
        "{} is in use: it is not an earlier hand-out",
        folder.display()
    );
    // The lock file is made in a folder next to it, so that nothing half-written is left if cargo fails.
    let mut name = folder.file_name().context("the tree needs a folder of its own")?.to_owned();
    name.push(".unfinished");
    let beside = folder.with_file_name(name);
    let lock = lock_file(&handed_out, &beside);
    let removed = fs::remove_dir_all(&beside);
    handed_out.insert("Cargo.lock".to_owned(), lock?);
    removed.with_context(|| beside.display().to_string())?;
    manifests::prune_profile(&mut handed_out)?;
    let pristine = archive::pack(&handed_out)?;
    handed_out.insert(PRISTINE.to_owned(), pristine.clone());
    // This file marks a tree that may be replaced. It is written first, so that an interrupted run can be repeated.
    let mark = folder.join(PRISTINE);
    fs::create_dir_all(mark.parent().unwrap_or(folder))?;
    fs::write(&mark, pristine).with_context(|| mark.display().to_string())?;
    workspace::write(&handed_out, folder)?;
    Ok(handed_out)
}

/// Creates a lock file without the packages that only the staff's crates need. `folder` is used temporarily. This
/// works offline if the machine has the registry's index.
fn lock_file(tree: &Files, folder: &Path) -> Result<Vec<u8>> {
    workspace::write(tree, folder)?;
    let offline = cargo::run(folder, &["update", "--workspace", "--offline", "--quiet"], &[]);
    offline.or_else(|_| cargo::run(folder, &["update", "--workspace", "--quiet"], &[]))?;
    fs::read(folder.join("Cargo.lock")).context("Cargo.lock")
}

/// Checks that the tree builds without warnings, and that each test names the part that is missing.
fn check(root: &Path, folder: &Path) -> Result<()> {
    // The two trees share the builds of their dependencies. Their own crates differ in version.
    let target = std::path::absolute(cargo::target(root))?;
    let target = target.to_str().context("the target folder's name is not UTF-8")?;
    let mut env = vec![("RUSTDOCFLAGS", "-D warnings")];
    env.extend(cargo::FOLDERS.map(|name| (name, target)));
    let labs = Labs::read(folder)?;
    // The other crates are the same as in the workspace, where `make lint` checks them.
    let mut skeleton = vec!["--locked", "--quiet", "--no-deps"];
    skeleton.extend(labs.crates().into_iter().flat_map(|name| ["-p", name]));
    let packages = Packages::of(&workspace::read(folder)?)?;
    let tests = labs.binaries().into_iter().flat_map(|lab| ["-p", &packages.0[&lab.tests].name]);
    let warnings: Vec<&str> = tests.chain(["--all-targets", "--", "-D", "warnings"]).collect();
    let linting = phase("linting the skeleton (about half a minute the first time)", None);
    cargo::run(folder, &["fmt", "--all", "--check"], &[])?;
    cargo::run(folder, &[&["clippy"], &skeleton[..], &warnings].concat(), &env)?;
    cargo::run(folder, &[&["doc"], &skeleton[..]].concat(), &env)?;
    drop(linting);
    print("no warnings from rustfmt, clippy and rustdoc\n");

    let build = Build { root: folder.to_owned() };
    let mut records = Vec::new();
    for lab in labs.binaries() {
        let of_lab = run_graded(&build.tests_of_in(lab, Path::new(target))?)?;
        of_lab.iter().try_for_each(names_the_missing_part)?;
        let first = of_lab.first().and_then(|record| record.report.as_ref());
        samples_are_current(folder, lab, &first.context("no graded test ran")?.to_string())?;
        records.extend(of_lab);
    }
    let slowest = records.iter().map(|record| record.wall_seconds).fold(0.0, f64::max);
    print(&format!(
        "{} graded tests fail within {slowest:.2} s and name the missing part\n",
        records.len()
    ));
    Ok(())
}

/// Checks that the pages which students read first show the report that they will see first.
fn samples_are_current(folder: &Path, lab: &Lab, report: &str) -> Result<()> {
    let title = report.lines().next().unwrap_or_default();
    // The samples of an earlier lab show that lab's own tests.
    if !lab.parts.iter().any(|part| title.starts_with(&format!("part {part} "))) {
        return Ok(());
    }
    let in_book = |language| format!("book/{language}/src/{}", lab.page);
    for page in ["README.md".to_owned(), in_book("en"), in_book("zh")] {
        let text = fs::read_to_string(folder.join(&page)).unwrap_or_default();
        let Some((_, sample)) = text.split_once(&format!("\n{title}")) else { continue };
        let sample =
            sample.lines().skip(1).take_while(|line| !["...", "```"].contains(&line.trim()));
        if let Some(line) = sample.into_iter().find(|line| !report.contains(line)) {
            bail!("{page} shows this line, which is not in the report:\n{line}\n\n{report}");
        }
    }
    Ok(())
}

fn names_the_missing_part(record: &Record) -> Result<()> {
    let Record { test, report, wall_seconds, .. } = record;
    let report = report.as_ref().with_context(|| format!("{test} passes without a solution"))?;
    let title = &report.title;
    let names_it = title.starts_with("part ") && title.ends_with(" is not written yet");
    ensure!(names_it, "{test} should name the missing part, but reports:\n{report}");
    ensure!(*wall_seconds <= MAX_FAIL_SECONDS, "{test} takes {wall_seconds:.1} s to fail");
    Ok(())
}
