//! `grade handout`: generates and checks the workspace that students receive.
//!
//! `lablearn` generates the files. This module adds the course's deadlines and rubric. It then checks that the skeleton
//! builds without warnings, and that every graded test fails with a report naming the part that students have yet to
//! write. The rest of the policy, the hidden tests and the seeds stay secret.

mod check;
mod course;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use labbase::Root;
use lablearn::handout::update::Handout;
use lablearn::handout::{self, DEFAULT_FOLDER, MOVE_IT, Reader, Tree, folder, staff, titled};
use labworkspace::cargo;

use crate::files::scratch::Scratch;
use crate::files::workspace::{self, PRISTINE};
use crate::files::{Files, archive, has_extension};
use crate::labs::{Choice, Labs};
use crate::print::print;

/// Generate and check the handout: the students' workspace, with the solutions removed.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Output folder. An existing handout is updated in place, keeping your additions and edits.
    #[arg(long, default_value = DEFAULT_FOLDER)]
    out: PathBuf,
    /// Labs to hand out, such as 2,3. Their prerequisites are included too [default: `labs` in
    /// grade.toml, or 3,4].
    #[arg(long, value_delimiter = ',')]
    labs: Vec<String>,
    /// Generate the handout and check it for leaked solutions, but do not build or test it.
    #[arg(long)]
    no_build: bool,
    /// Restore handout files that were deleted from the folder.
    #[arg(long)]
    restore: bool,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let staff = staff(&root)?;
    let folder = folder(&options.out)?;
    let course = labs(&staff)?;
    let mut handout = Handout::open(&folder)?;
    handout.is_published = handout.is_in_git();
    let (is_new, with_work) = (handout.is_new(), handout.crates_with_work()?);
    let asked = course.clone().choose(&options.labs)?;
    let labs = and_begun(&asked, &handout, &with_work)?;
    let tree = announced(&staff, Reader::Student, &labs, &handout)?;
    let changes = handout.update(&tree, &staff, options.restore)?;

    let names: Vec<&str> = labs.used().iter().map(|lab| &*lab.name).collect();
    let size = tree.values().map(Vec::len).sum::<usize>().div_ceil(1000);
    let (name, files) = (folder.display(), tree.len());
    print(&format!("{name}: {files} files, {size} KB; labs: {}\n", names.join(", ")));
    if !is_new {
        print(&changes.to_string());
    }
    course::announce(&labs);
    for name in &with_work {
        print(&format!(
            "note: kept your edits in {name}/src; if they solve the lab, do not publish them\n"
        ));
    }
    if !with_work.is_empty() && cargo::is_in_target(&folder, &root) {
        print(&format!("note: {MOVE_IT}\n"));
    }
    if asked.chosen() != course.chosen() {
        let names: Vec<&str> = asked.chosen().iter().map(|lab| &*lab.name).collect();
        print(&format!(
            "note: `grade run` grades {}; to grade this handout's labs, set `labs = {names:?}` in \
             grade.toml\n",
            titled(&course.chosen())
        ));
    }
    if !options.no_build {
        check(handout.latest(), &folder, &root)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns `labs`, plus any labs that cannot safely be dropped from the existing handout. `with_work` lists its
/// crates that contain work.
///
/// An earlier lab is kept in three cases:
///
/// - The handout is published, so students may have begun the lab.
/// - One of the lab's crates contains work, which would not compile without the lab.
/// - The new handout would otherwise overwrite students' code with a finished version of one of the lab's crates.
fn and_begun(labs: &Labs, handout: &Handout, with_work: &BTreeSet<String>) -> Result<Labs> {
    let earlier = handout.labs()?;
    let (included, supplied) = (labs.and_needed_unless_supplied(), labs.supplied());
    let mut names: Vec<String> = labs.chosen().iter().map(|lab| lab.name.clone()).collect();
    for lab in labs.all() {
        if included.is_chosen(lab) || !earlier.contains(&lab.name) {
            continue;
        }
        let reason = if let Some(name) = lab.crates.iter().find(|name| with_work.contains(*name)) {
            format!("{name}/src contains work")
        } else if let Some(name) = supplied.iter().find(|name| labs.writing(name)[0] == lab) {
            format!("students may have written {name}/src; use a new folder to omit the lab")
        } else if handout.is_published {
            "students may have begun it; use a new folder to omit the lab".to_owned()
        } else {
            continue;
        };
        print(&format!("keeping Lab {}, because {reason}\n", lab.name));
        names.push(lab.name.clone());
    }
    labs.clone().choose(&names)
}

/// Builds and tests the handout in `folder`. If the folder has edits that could affect the result, uses a clean copy of
/// the files that it was given (`tree`) instead.
fn check(tree: &Files, folder: &Path, root: &Root) -> Result<()> {
    let present = workspace::read(folder)?;
    let is_intact = tree.iter().all(|(path, contents)| present.get(path) == Some(contents));
    if is_intact && present.keys().all(|path| tree.contains_key(path) || !has_extension(path, "rs"))
    {
        return check::check(root, folder);
    }
    let copy = Scratch::new(&std::path::absolute(cargo::target(root))?)?;
    workspace::write(tree, &copy.0)?;
    print("checking a clean copy of the handout, without your edits\n");
    check::check(root, &copy.0)
}

/// Returns all labs in the staff's workspace. The labs that `grade.toml` names are marked as selected.
pub fn labs(staff: &Files) -> Result<Labs> {
    Labs::of(staff)?.with(&Choice::parse(&course::policy(staff)?).context("grade.toml")?)
}

/// Generates the workspace that `reader` receives, checks it for leaked secrets, writes it to `folder`, and returns its
/// files. An existing handout in the folder is updated in place, keeping any additions and edits.
pub fn write(staff: &Files, reader: Reader, labs: &Labs, folder: &Path) -> Result<Files> {
    let mut handout = Handout::open(folder)?;
    let mut tree = announced(staff, reader, labs, &handout)?;
    let changes = handout.update(&tree, staff, false)?;
    if !changes.is_routine() {
        print(&format!("{}:\n{changes}", folder.display()));
    }
    tree.insert(PRISTINE.to_owned(), archive::pack(&tree)?);
    Ok(tree)
}

/// Returns the files that students get from the workspace at `root`.
pub(super) fn files(root: &Root) -> Result<Files> {
    let staff = staff(root)?;
    Ok(complete(&staff, Reader::Student, &labs(&staff)?)?.files)
}

/// Generates the handout's files, and prints the result of the leak check, which also covers the `existing` folder.
fn announced(staff: &Files, reader: Reader, labs: &Labs, existing: &Handout) -> Result<Files> {
    if reader != Reader::Grader {
        course::check_supplied(staff, labs)?;
    }
    let tree = complete(staff, reader, labs)?;
    existing.check_for_leaks(&tree)?;
    let secret_lines = tree.secrets.len();
    print(&format!("checked the handout against {secret_lines} secret lines: no leaks found\n"));
    Ok(tree.files)
}

fn complete(staff: &Files, reader: Reader, labs: &Labs) -> Result<Tree> {
    let (assignments, rubric) = match reader {
        Reader::Student | Reader::PublicGrader => {
            (course::assignments(&course::read(staff)?)?, course::rubric(staff, labs)?)
        }
        // The autograder package includes the whole policy, so it needs neither the assignment list nor the rubric.
        Reader::Grader => Default::default(),
    };
    handout::complete(staff, reader, labs, Some(&assignments), &rubric)
}
