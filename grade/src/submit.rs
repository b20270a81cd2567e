//! `grade submit`: checks a student's work as it will be graded, and packs it.
//!
//! Graders use only the `src` folders of the labs' crates. So if anything else was changed, this command copies them over the
//! tree as it was handed out. It then runs every graded test once. Work that depends on a change elsewhere fails
//! here, before it is graded.

use std::fmt::{self, Write as _};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use labrecord::{Record, Verdict};

use crate::cargo::{self, Build, CompileError};
use crate::labs::Labs;
use crate::print::print;
use crate::submission::{MAX_BYTES, Submission, UNUSED, has_extension};
use crate::suite::crate_and_part;
use crate::trial::run_graded;
use crate::workspace::{self, Files};
use crate::{archive, scan};

/// The path, in a hand-out, of an archive with the original files.
pub const PRISTINE: &str = "grade/pristine.tar.gz";

/// Check your work as it will be graded, and pack it.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The archive to write.
    #[arg(long, default_value = "submission.tar.gz")]
    out: PathBuf,
}

/// Checks and packs the work. Failing tests are not an error, because parts are handed in one after the other.
pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let pristine = fs::read(root.join(PRISTINE))
        .with_context(|| format!("{PRISTINE} is missing; every tree that was handed out has it"))?;
    let pristine = archive::unpack(&pristine).context(PRISTINE)?;
    let labs = Labs::of(&pristine)?;
    let submission = Submission::of_workspace_for(&root, &labs)?;
    for (path, why) in &submission.ignored {
        print(&format!("ignored: {path}: {why}\n"));
    }
    let changes = changed_elsewhere(&pristine, &workspace::read(&root)?, &labs.crates());
    for (path, what) in &changes {
        print(&format!("ignored: {path}: {what}\n"));
    }
    for finding in scan::scan_for(&submission.files, &labs) {
        print(&format!("{finding}: graders may reject it\n"));
    }

    let is_as_graded = changes.is_empty() && submission.ignored.values().all(|why| why == UNUSED);
    let mut target = std::path::absolute(cargo::target(&root))?;
    let mut build = Build { root };
    if !is_as_graded {
        build.root = target.join("submit/tree");
        workspace::write(&workspace::overlay(&pristine, &submission.files), &build.root)?;
        print("building your work in the tree as it was handed out\n");
        // This must not be the student's target folder, because cargo would confuse the crates of the two trees.
        target.push("submit/build");
    }
    let mut records = Vec::new();
    let mut uncompiled = Vec::new();
    for lab in labs.binaries() {
        let built =
            if is_as_graded { build.tests_of(lab) } else { build.tests_of_in(lab, &target) };
        match built {
            Ok(binary) => records.extend(run_graded(&binary)?),
            Err(error) if error.is::<CompileError>() => uncompiled.push((lab, error)),
            Err(error) => return Err(error),
        }
    }
    if records.is_empty() && !uncompiled.is_empty() {
        return Err(uncompiled.remove(0).1.context("nothing was packed"));
    }
    for (lab, error) in uncompiled {
        let hosted = labs.all().iter().filter(|other| other.shares_binary_with(lab));
        let parts: Vec<&str> = hosted.flat_map(|lab| &lab.parts).map(String::as_str).collect();
        print(&format!("{} cannot be tested: your work {error}\n\n", parts.join(", ")));
    }
    print(&table(&records)?);

    let packed = archive::pack(&submission.files)?;
    let size = packed.len();
    ensure!(size <= MAX_BYTES, "the archive has {size} bytes; the limit is {MAX_BYTES}");
    fs::write(&options.out, &packed).with_context(|| options.out.display().to_string())?;
    print(&format!("{}: {size} bytes, with\n", options.out.display()));
    for (path, contents) in &submission.files {
        print(&format!("  {:>8} {path}\n", contents.len()));
    }
    Ok(ExitCode::SUCCESS)
}

/// Lists files outside the student's folders that differ from those handed out.
fn changed_elsewhere(pristine: &Files, present: &Files, crates: &[&str]) -> Vec<(String, String)> {
    let only = format!(
        "only {}/src {} handed in",
        crates.join("/src and "),
        if crates.len() == 1 { "is" } else { "are" }
    );
    let mut changed = Vec::new();
    for path in pristine.keys().chain(present.keys().filter(|path| !pristine.contains_key(*path))) {
        let what = match (pristine.get(path), present.get(path)) {
            _ if crates.iter().any(|lab| workspace::is_source_of(lab, path)) => continue,
            (Some(_), None) => "you deleted it; grading restores it",
            (Some(old), Some(new)) if old != new => "you changed it; grading uses the original",
            (None, _) if has_extension(path, "rs") => &only,
            _ => continue,
        };
        changed.push((path.clone(), what.to_owned()));
    }
    changed
}

fn table(records: &[Record]) -> Result<String, fmt::Error> {
    let mut text = String::from("one seed of every test; `grade sweep` runs many:\n");
    let part =
        |record: &Record| crate_and_part(&record.test).map(|(lab, part)| format!("{lab} {part}"));
    for group in records.chunk_by(|a, b| part(a) == part(b)) {
        let passed = group.iter().filter(|record| record.verdict == Verdict::Pass).count();
        let name = part(&group[0]).unwrap_or_default();
        writeln!(text, "  {name:<10} {passed:>2} of {:>2} pass", group.len())?;
        for record in group {
            if let Some(report) = &record.report {
                writeln!(text, "    {}: {}", record.test, report.title)?;
            }
        }
    }
    Ok(text)
}
