//! The files that are written for a grade, one module for each format.

pub mod classroom50;
pub mod csv;
pub mod gradescope;
pub mod junit;
pub(crate) mod ledger;
mod points;
pub mod prairielearn;
pub mod report;

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde::de::DeserializeOwned;
use serde_json::Value;

#[doc(hidden)]
pub use self::ledger::{Ledger, save};
use crate::grade::{Grade, TestGrade};

/// The folder, in that of a submission's results, with everything that its student may see.
pub(crate) const FEEDBACK: &str = "feedback";

/// Further places for the results of a single submission.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "For a single submission")]
pub(crate) struct Formats {
    /// Also write Gradescope's results.json to this file.
    #[arg(long)]
    gradescope: Option<PathBuf>,
    /// Also write Classroom 50's result.json to this file.
    #[arg(long)]
    pub(crate) classroom50: Option<PathBuf>,
    /// Also write PrairieLearn's results.json to this file.
    #[arg(long)]
    pub(crate) prairielearn: Option<PathBuf>,
    /// Also write JUnit XML to this file.
    #[arg(long)]
    junit: Option<PathBuf>,
    /// The submission's identity in Classroom 50, if Classroom 50 started this process.
    #[arg(skip)]
    pub(crate) identity: Option<Value>,
}

impl Formats {
    pub(crate) fn names_a_file(&self) -> bool {
        self.files().next().is_some()
    }

    fn files(&self) -> impl Iterator<Item = &PathBuf> {
        [&self.gradescope, &self.classroom50, &self.prairielearn, &self.junit].into_iter().flatten()
    }

    /// Creates the folders of the files. PrairieLearn, for one, leaves that to the grader.
    pub(crate) fn create_folders(&self) -> Result<()> {
        for folder in self.files().filter_map(|file| file.parent()) {
            fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        }
        Ok(())
    }

    /// Writes a grade to `folder` in every format.
    pub(crate) fn write(&self, grade: &Grade, folder: &Path) -> Result<()> {
        let feedback = folder.join(FEEDBACK);
        fs::create_dir_all(&feedback).with_context(|| folder.display().to_string())?;
        let put = |name: &str, also: &Option<PathBuf>, text: String| {
            also.iter().chain([&folder.join(name)]).try_for_each(|file| write(file, &text))
        };
        put("results.json", &self.gradescope, gradescope::results(grade)?)?;
        put("prairielearn.json", &self.prairielearn, prairielearn::results(grade)?)?;
        put("junit.xml", &self.junit, junit::report(grade)?)?;
        if let Some(identity) = &self.identity {
            put("result.json", &self.classroom50, classroom50::results(grade, identity)?)?;
        }
        write(&feedback.join("report.txt"), &report::text(grade)?)
    }
}

/// Writes a file atomically: readers see the old or the new text, never half of it. Whatever was there is lost.
pub fn write(file: &Path, text: &str) -> Result<()> {
    replace(file, text.as_bytes())
}

fn replace(file: &Path, contents: &[u8]) -> Result<()> {
    let name = [".".as_ref(), file.file_name().unwrap_or_default(), ".new".as_ref()];
    let new = file.with_file_name(OsString::from_iter(name));
    // Classroom 50's file is in the student's checkout, where this name could be a link.
    let _ = fs::remove_file(&new);
    File::create_new(&new)
        .and_then(|mut new| new.write_all(contents))
        .and_then(|()| fs::rename(&new, file))
        .inspect_err(|_| drop(fs::remove_file(&new)))
        .with_context(|| file.display().to_string())
}

pub fn read<T: DeserializeOwned>(file: &Path) -> Result<T> {
    let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
    serde_json::from_str(&text).with_context(|| file.display().to_string())
}

/// A test as students see it. Hidden tests have neither a name nor a report.
pub(crate) struct Shown<'a> {
    pub(crate) number: String,
    pub(crate) name: String,
    pub(crate) text: String,
    pub(crate) test: &'a TestGrade,
}

pub(crate) fn shown(grade: &Grade) -> impl Iterator<Item = (&str, Vec<Shown<'_>>)> {
    grade.parts().map(|(part, tests)| {
        let shown = tests.iter().zip(1..).map(|(test, n)| {
            let number = format!("{part}.{n}");
            let (name, text) = if test.terms.hidden {
                (format!("hidden {number}"), String::new())
            } else {
                (test.terms.about.test.clone(), test.text())
            };
            Shown { number, name, text, test }
        });
        (part, shown.collect())
    })
}

pub(crate) fn rounded(points: f64) -> f64 {
    (points * 100.0).round() / 100.0
}
