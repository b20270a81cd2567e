//! Detects edits outside the student's `src` folders. Grading ignores such edits, so the local score may differ from
//! the graded one.

use std::fs;

use anyhow::{Context as _, Result};
use labbase::Root;
use labrecord::shell::MAKE;
use labrecord::wrap;
use labscan::dependencies;
use labscan::work::Work;
use labworkspace::files::workspace::{self, PRISTINE};
use labworkspace::files::{Files, has_extension, tarball};
use labworkspace::labs::{Lab, Labs, crates_of};

use crate::commands::submit::changes;
use crate::commands::switch;
use crate::scoring::Test;
use crate::testing::cargo::CompileError;
use crate::testing::variant;

pub(super) struct Edits<'a> {
    root: &'a Root,
    /// The labs as the grader will build them, including which crates it replaces with the reference solution.
    labs: Labs,
    pristine: Files,
}

impl<'a> Edits<'a> {
    /// Loads the pristine copy of the handout to compare against. Returns `None` if the workspace has no such copy,
    /// which means that it is not a handout.
    pub(super) fn read(root: &'a Root, labs: &Labs) -> Result<Option<Edits<'a>>> {
        let Ok(packed) = fs::read(root.join(PRISTINE)) else { return Ok(None) };
        let pristine = tarball::unpack(&packed).context(PRISTINE)?;
        Ok(Some(Edits { root, labs: labs.as_announced(), pristine }))
    }

    /// Checks whether a lab needs any dependency that the student added. The grader does not provide such dependencies.
    ///
    /// The source scan cannot always tell, so this rebuilds the lab without the added dependencies. If the lab then
    /// fails to compile, the affected tests forfeit their points.
    pub(super) fn check_dependencies(&self, lab: &Lab, tests: &mut [Test]) -> Result<()> {
        for recipe in self.labs.recipes().iter().filter(|recipe| recipe.lab == lab) {
            let mut marks: Vec<_> = tests.iter_mut().map(|test| &mut test.mark).collect();
            marks.retain(|mark| {
                mark.forfeit.is_none() && self.labs.recipe_for(lab, &mark.about) == *recipe
            });
            let added = dependencies::added(self.root, &recipe.students);
            if added.is_empty() || marks.is_empty() {
                continue;
            }
            // Rebuild with the same sources as the student's build, which has just succeeded, but with the handout's
            // original files. If this build fails, the likely cause is one of the dependencies that the student added.
            let supplied = switch::in_use(self.root, &self.labs);
            let mut own = crates_of(self.labs.used_by([lab]));
            own.retain(|name| !supplied.contains(name));
            let mut sources = Work::read(self.root, &own)?.files;
            sources.extend(self.labs.staffs_sources(&self.pristine, &supplied)?);
            let files = workspace::overlay(&self.pristine, &sources);
            let Err(error) = variant::tests_of(lab, &self.labs, &files, self.root) else {
                continue;
            };
            error.downcast::<CompileError>()?;

            let names = labrecord::words::list(
                added.iter().map(|dependency| format!("`{}`", dependency.name)),
            );
            for mark in marks {
                mark.forfeit = Some(format!(
                    "does not compile with the handout's original files; you added or replaced {names}"
                ));
            }
        }
        Ok(())
    }

    /// Returns a note that warns the student if grading will ignore their edits to a Rust or TOML file.
    pub(super) fn note(&self) -> Option<String> {
        let read = |path: &String| Some((path.clone(), fs::read(self.root.join(path)).ok()?));
        let present = self.pristine.keys().filter_map(read).collect();
        let changes = changes::elsewhere(self.root, &self.pristine, &present, &self.labs);
        let mut paths = changes
            .into_keys()
            .filter(|path| has_extension(path, "rs") || has_extension(path, "toml"));
        let first = paths.next()?;
        let others = match paths.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let note = format!(
            "Grading ignores your edits to {first}{others}. `{MAKE} submit` tests without them."
        );
        Some(wrap(&note, 2) + "\n")
    }
}
