//! `grade term`: combines grading runs into a term gradebook, applying slip days and late penalties.
//!
//! ```text
//!   folders ──gradings──▶ one for each assignment ──students──▶ persons ──account──▶ term.csv, summary
//!                 ▲                                     ▲                    ▲   └─▶ NAME-canvas.csv
//!            grade.toml                             exceptions ──────────────┘
//! ```
//!
//! Scores are computed from each submission's raw points and time, never from a grading run's `students.csv`, so a late
//! penalty cannot be applied twice.

mod account;
mod entry;
mod exceptions;
mod gradings;
mod groups;
mod matches;
mod reports;
mod scorer;
mod stored_names;
mod students;
mod summary;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};

use self::account::Account;
use self::exceptions::Exceptions;
use self::gradings::Graded;
use super::line;
use crate::class::export::conflict::Choices;
use crate::class::export::sheet;
use crate::class::note::Note;
use crate::class::tables::spreadsheet;
use crate::files::ledger::Ledger;
use crate::files::scratch;
use crate::files::workspace::{self, resolved};
use crate::labs::{Choice, Labs};
use crate::outputs::FEEDBACK;
use crate::policy::Policy;
use crate::policy::course::Course;
use crate::policy::late::Counts;
use crate::print::print;

const TABLE: &str = "term.csv";

/// Combine grading runs into a term gradebook, applying slip days and late penalties.
///
/// Exits with code 1 if any student is missing a score for a graded assignment, if a file still
/// waits in a grading run's matches.csv, or if an export needs --scale, --raw or a roster that is
/// missing.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct Options {
    /// Output folders from `grade run` or `grade merge`. Use NAME=FOLDER to select which run counts
    /// for the assignment NAME.
    #[arg(required = true)]
    gradings: Vec<PathBuf>,
    /// Output folder for term.csv, student reports, and score files to import into your platform
    /// [default: only print the summary].
    #[arg(long, short)]
    out: Option<PathBuf>,
    /// TOML file of per-student exceptions: extensions, excused assignments, score overrides and
    /// alternative names. Once --out has had some, every command needs this option. An empty file
    /// ends them.
    #[arg(long)]
    exceptions: Option<PathBuf>,
    /// Path to the policy that defines the assignments [default: grade.toml in the workspace].
    #[arg(long)]
    policy: Option<PathBuf>,
    /// A new download of the roster, whose grades are compared with the scores. Repeat it for each
    /// Moodle worksheet [default: the file that each grading run had as --roster].
    #[arg(long, value_name = "FILE")]
    roster: Vec<PathBuf>,
    /// Use the policy's deadlines even if the platform disagrees about which submissions are late.
    /// A student who has been granted a later due date keeps that date.
    #[arg(long)]
    trust_policy: bool,
    /// Scale the exported scores to each assignment's maximum on the platform, unless its grading
    /// run had --raw.
    #[arg(long)]
    scale: bool,
    /// Export the tests' points as they are, unless the grading run had --scale.
    #[arg(long, conflicts_with = "scale")]
    raw: bool,
    /// Accept every suggestion in matches.csv that has no decision. A suggestion can be wrong.
    #[arg(long)]
    accept_suggestions: bool,
    #[command(flatten)]
    choices: Choices,
}

/// A course's grading runs, and each student's results.
struct Term {
    course: Course,
    /// The grading run for each of the course's assignments, in the same order. `None` if it has not been graded yet.
    gradings: Vec<Option<Graded>>,
    accounts: Vec<Account>,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let (file, root) = (options.policy.as_deref(), workspace::find(root)?);
    let labs = Labs::read(&root)?.with(&Choice::find(file, &root)?)?;
    let course = Course::find(file, &root, &labs)?;
    ensure!(
        !course.assignments.is_empty(),
        "the policy has no assignments: add a table such as [assignments.lab3] for each, as grade.toml shows"
    );
    let out = options.out.as_deref().map(resolved).transpose()?;
    let exceptions = Exceptions::find(options.exceptions.as_deref(), out.as_deref(), &course)?;
    let in_force = options.exceptions.as_deref().filter(|_| !exceptions.students.is_empty());
    if let Some(out) = &out {
        super::run::check_outside(&root, out)?;
    }
    let gradings = gradings::assign(options, out.as_deref(), &course, &labs)?;
    let term = Term::new(course, gradings, exceptions, Policy::find(file, &root)?.counts)?;

    print(&term.summary(&line::current())?);
    match &options.out {
        Some(out) => term.write(out, in_force)?,
        None => {
            print("\npass --out FOLDER to write term.csv and export scores for your platform\n");
        }
    }
    let is_complete = term.accounts.iter().all(|one| one.total.is_some() && !term.waits(one));
    let fits = term.gradings.iter().flatten().all(|grading| grading.obstacle().is_none());
    Ok(if is_complete && fits { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

impl Term {
    fn new(
        course: Course,
        gradings: Vec<Option<Graded>>,
        exceptions: Exceptions,
        counts: Counts,
    ) -> Result<Term> {
        let (mut students, of_groups) = students::identify(&course, &gradings, exceptions)?;
        for (group, shared) in &of_groups.students {
            let applied = groups::apply(group, shared, &course, &gradings, &mut students);
            match applied.with_context(|| exceptions::header(group)) {
                // Whoever has dropped the course may since have left every roster.
                Err(error) if shared.dropped => eprintln!("warning: {error:#}"),
                applied => applied?,
            }
        }
        let accounts = account::settle(&course, &gradings, &students, counts)?;
        Ok(Term { course, gradings, accounts })
    }

    /// Returns `true` if the account is that of a file which waits in `matches.csv`, and which no exception settles.
    fn waits(&self, account: &Account) -> bool {
        let has_rows = |one: &Graded| !one.book.guesses.waiting.is_empty();
        self.gradings.iter().zip(&account.entries).any(|(grading, entry)| {
            entry.notes.contains(&Note::NotOnRoster.into())
                && grading.as_ref().is_some_and(has_rows)
        })
    }

    /// Writes the output folder. `exceptions` is the file of the exceptions, if there are any.
    fn write(&self, out: &Path, exceptions: Option<&Path>) -> Result<()> {
        let table = self.table()?;
        let for_excel = ("term-excel.csv".to_owned(), spreadsheet::with_mark(&table));
        let sheets = self.sheets()?;
        let files = [(TABLE.to_owned(), table), for_excel].into_iter().chain(sheets.clone());
        let files: Vec<(String, String)> = files.chain(self.reports()?).collect();

        scratch::create_folder(out, 0o700)?;
        let ledger = Ledger::new(out);
        ledger.ensure_free(files.iter().map(|(name, _)| name))?;
        Exceptions::remember(exceptions, out)?;
        let current: BTreeSet<&Path> = files.iter().map(|(name, _)| Path::new(name)).collect();
        // Remove the score exports and student reports that were written earlier but are not part of this output.
        // Otherwise, staff might import or hand out their stale scores.
        for name in ledger.written(Path::new("")) {
            let text = name.to_string_lossy();
            let is_sheet = sheet::FILES.iter().any(|file| text.ends_with(&format!("-{file}")));
            if (is_sheet || name.starts_with(FEEDBACK)) && !current.contains(&*name) {
                ledger.remove(&name)?;
            }
        }
        files.iter().try_for_each(|(name, text)| ledger.write(name, text))?;
        // This includes the exports that were just removed. Staff may have uploaded them.
        for (n, assignment) in self.course.assignments.iter().enumerate() {
            if let Some(Graded { sheet: Some(sheet), .. }) = &self.gradings[n] {
                let conflicts = self.accounts.iter().filter_map(|account| {
                    let (name, verdict) = account.entries[n].verdict.as_ref()?;
                    Some((&**name, verdict.conflict()?))
                });
                let export = self.export(n).map_or_default(|(.., export)| export);
                let file = out.join(gradings::export_name(assignment, sheet));
                sheet.remember(&file, &export, conflicts)?;
            }
        }
        ledger.close()?;

        print(&format!("\nterm gradebook: {}\n", out.join(TABLE).display()));
        print(&format!("student reports: {}\n", out.join(FEEDBACK).display()));
        if !sheets.is_empty() {
            let names: Vec<&str> = sheets.iter().map(|(name, _)| &**name).collect();
            let names = names.join(", ");
            print(&format!(
                "import these files from the --out folder, not those from `grade run`: \
                 {names}\n"
            ));
            if self.course.assignments.iter().any(|assignment| assignment.due.is_some()) {
                print(&format!("{}\n", sheet::LATE_POLICY));
            }
            for grading in self.gradings.iter().flatten().filter(|one| one.sheet.is_none()) {
                let folder = grading.folder.display();
                print(&format!(
                    "no file to import for {folder}: it was graded without a platform's roster\n"
                ));
            }
        }
        Ok(())
    }
}
