//! `grading.json`: what a grading was begun with, and whether a later command continues it.
//!
//! A course changes during the term. A grading resumes as long as nothing has changed that its own tests depend on. It
//! then keeps its first settings, because their hash is in each grade.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};

use super::scope::Scope;
use crate::class::identity::Identity;
use crate::class::sheet::Sheet;
use crate::files::{Files, hash, read_json, replace_text};
use crate::grading::grader::Grading;
use crate::labs::{Choice, Labs};

const FILE: &str = "grading.json";

/// The version of the fields beside [`Grading`]. A file without them has version 0. From version 2 on, the gradebook has
/// deadlines, which an earlier release would ignore.
const VERSION: u32 = 2;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Record {
    #[serde(default)]
    version: u32,
    #[serde(flatten)]
    pub(crate) grading: Grading,
    /// The result of [`used_sources`].
    used_sources: Option<String>,
    /// The name of the assignment, if one of the policy was graded.
    pub(crate) assignment: Option<String>,
    /// The assignment's file for the platform, which `grade term` fills in.
    pub(crate) sheet: Option<Sheet>,
    /// By the students' names in this grading.
    #[serde(default)]
    pub(crate) identities: BTreeMap<String, Identity>,
}

impl Record {
    pub(super) fn new(grading: Grading, scope: &Scope, workspace: &Files) -> Result<Record> {
        Ok(Record {
            version: VERSION,
            used_sources: Some(used_sources(workspace, &scope.tested(&grading.choice)?)),
            grading,
            assignment: scope.assignment.as_ref().map(|assignment| assignment.name.clone()),
            sheet: None,
            identities: BTreeMap::new(),
        })
    }

    pub(super) fn read(folder: &Path) -> Result<Record> {
        let record: Record = read_json(&folder.join(FILE))?;
        ensure!(
            record.version <= VERSION,
            "{} was written by a newer release of raftlab",
            folder.display()
        );
        Ok(record)
    }

    /// Reads the record in a folder, if that is the folder of a grading.
    pub(crate) fn find(folder: &Path) -> Result<Option<Record>> {
        folder.join(FILE).exists().then(|| Record::read(folder)).transpose()
    }

    pub(super) fn write(&self, folder: &Path) -> Result<()> {
        replace_text(&folder.join(FILE), &(serde_json::to_string_pretty(self)? + "\n"))
    }

    /// Makes this record continue the grading that is in `folder`, or fails and names the difference.
    pub(super) fn resume(&mut self, before: Record, scope: &Scope, folder: &Path) -> Result<()> {
        self.check_same(&before, scope).with_context(|| {
            format!("{} belongs to another grading run", folder.join(FILE).display())
        })?;
        self.grading = before.grading;
        self.used_sources = before.used_sources.or(self.used_sources.take());
        Ok(())
    }

    fn check_same(&self, before: &Record, scope: &Scope) -> Result<()> {
        // An assignment that the course lacks was renamed.
        if let Some(name) = &before.assignment
            && let Ok(assignment) = scope.course.assignment(name)
        {
            let is_same = self.assignment.as_ref() == Some(&assignment.name);
            ensure!(is_same, "that run used --assignment {name}");
        }
        let (old, new) = (&before.grading, &self.grading);
        ensure!(old.secret == new.secret, "that run used a different secret");
        let listed = |names: &[String]| BTreeSet::from_iter(names.to_vec());
        ensure!(
            listed(&old.tests) == listed(&new.tests),
            "that run used {}",
            if old.tests.is_empty() {
                "all tests of its labs".to_owned()
            } else {
                format!("--tests {}", old.tests.join(","))
            }
        );

        let regrade = "undo the change, or pass this folder to --regrade with a new --out";
        ensure!(
            old.sources == new.sources || before.used_sources == self.used_sources,
            "workspace files have changed; {regrade}"
        );
        let (old_labs, new_labs) = (scope.tested(&old.choice)?, scope.tested(&new.choice)?);
        let names: Vec<&str> = old_labs.chosen().iter().map(|lab| &*lab.name).collect();
        ensure!(old_labs.chosen() == new_labs.chosen(), "that run used --labs {}", names.join(","));
        ensure!(
            old_labs.reference() == new_labs.reference(),
            "`reference` or `supplied` has changed; {regrade}"
        );
        ensure!(
            scope.narrowed(&old.policy)? == scope.narrowed(&new.policy)?,
            "--final or the policy for these tests has changed; {regrade}"
        );
        Ok(())
    }

    /// Returns the choice of `scope`, with the staff's crates that this grading used. A course may replace a crate for a
    /// later lab, when the labs before it have been graded on the students' own.
    pub(super) fn choice_for(&self, scope: &Scope) -> Result<Choice> {
        let mut choice = self.grading.choice.clone();
        choice.labs.clone_from(&scope.choice.labs);
        let (kept, usual) = (scope.tested(&choice)?, scope.tested(&scope.choice)?);
        if kept.reference() != usual.reference() {
            eprintln!(
                "`reference` or `supplied` has changed; keeping the original grading run's \
                 setting. To apply the change, use a new --out without --regrade"
            );
        }
        Ok(choice)
    }
}

/// Returns a hash of the workspace without the documents, and without the tests of the labs that are not used.
fn used_sources(workspace: &Files, labs: &Labs) -> String {
    let used = labs.used();
    let others = labs.all().iter().filter(|lab| used.iter().all(|one| one.tests != lab.tests));
    let others: Vec<&Path> = others.map(|lab| Path::new(&lab.tests)).collect();
    let matters = |path: &Path| {
        !path.starts_with("book")
            && path.extension().is_none_or(|ending| ending != "md")
            && !others.iter().any(|tests| path.starts_with(tests))
    };
    let files = workspace.iter().filter(|(path, _)| matters(Path::new(path)));
    hash::of_parts(files.flat_map(|(path, contents)| [path.as_bytes(), contents]))
}
