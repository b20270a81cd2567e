//! Matches grading runs to the course's assignments.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use super::stored_names::infer;
use super::{Options, matches};
use crate::class::export::sheet::Sheet;
use crate::class::gradebook::{Gradebook, Marks, Row};
use crate::class::matching::identity::Identity;
use crate::class::reserved::GRADEBOOK;
use crate::commands::run::settings::Settings;
use crate::files::read_json;
use crate::files::workspace::resolved;
use crate::labs::Labs;
use crate::outputs::results::GRADE;
use crate::policy::course::{Assignment, Course};

/// The results of one grading run, read from its output folder.
pub(super) struct Graded {
    pub(super) folder: PathBuf,
    pub(super) book: Gradebook,
    pub(super) sheet: Option<Sheet>,
    /// Why the platform's current grades cannot be read from the run's roster.
    roster_error: Option<anyhow::Error>,
    /// `true` if the grading run was not made for one of the assignments in `grade.toml`. Such a run presents its
    /// scores as final, whereas a run for an assignment leaves late penalties to `grade term`.
    pub(super) stands_alone: bool,
    /// Every student who is on the roster or has a submission. The key is the name that this grading run uses for the
    /// student.
    pub(super) members: BTreeMap<String, Member>,
    /// The staff who were left out of the roster.
    pub(super) staff: Vec<Identity>,
}

/// A student in one grading run.
#[derive(Default)]
pub(super) struct Member {
    pub(super) identity: Identity,
    /// The student's submissions, in chronological order.
    pub(super) rows: Vec<Row>,
}

/// Returns the grading run for each of the course's assignments, if any. Each argument is a folder or `NAME=FOLDER`.
pub(super) fn assign(
    options: &Options,
    out: Option<&Path>,
    course: &Course,
    labs: &Labs,
) -> Result<Vec<Option<Graded>>> {
    let mut arguments: Vec<_> = options.gradings.iter().map(|it| split(it)).collect();
    arguments.sort_by_key(|(name, _)| name.is_none());

    let mut found: BTreeMap<&str, Graded> = BTreeMap::new();
    let mut named = BTreeSet::new();
    let mut seen = BTreeSet::new();
    for (name, folder) in arguments {
        let shown = folder.display();
        ensure!(folder.exists(), "{shown} does not exist");
        let place = resolved(folder)?;
        let is_out = out == Some(&place);
        if !seen.insert(place) {
            ensure!(name.is_none(), "{shown} is specified twice");
            continue;
        }
        let Some(mut settings) = Settings::find(folder)? else {
            ensure!(
                !folder.join(GRADEBOOK).exists(),
                "{shown} has results, but no grading.json: restore that file, or omit the folder"
            );
            ensure!(name.is_none(), "{shown} does not contain a grading run");
            if !is_out {
                eprintln!("{shown}: skipped, because it does not contain a grading run");
            }
            continue;
        };
        let mut book = Gradebook::read(folder)?;
        add_rejected_labs(folder, &mut book);
        let assignment = if let Some(name) = name {
            let assignment = course.assignment(name)?;
            named.insert(&*assignment.name);
            assignment
        } else {
            let candidates = candidates(&settings, &book, course, labs);
            if !candidates.is_empty() && candidates.iter().all(|one| named.contains(&*one.name)) {
                eprintln!("{shown}: skipped, because NAME=FOLDER selects another grading run");
                continue;
            }
            only(&candidates, &settings, &book, labs).with_context(|| shown.to_string())?
        };
        matches::apply(folder, &mut settings, &mut book, labs, options.accept_suggestions)?;
        book.deadlines.trusts_policy |= options.trust_policy;
        let tables = settings.inputs.take().map_or_default(|inputs| inputs.tables);
        let mut graded = Graded::new(folder, settings, book);
        if let Some(sheet) = &mut graded.sheet {
            if !sheet.scale && !sheet.raw {
                (sheet.scale, sheet.raw) = (options.scale, options.raw);
            }
            sheet.choose(options.choices.within(&assignment.name))?;
            // A grading run that was not made for an assignment may have exported its own scores.
            let file = out.map(|out| out.join(export_name(assignment, sheet)));
            sheet.recall(file.as_deref(), Some(&folder.join(&sheet.file)))?;
            graded.roster_error = sheet.refresh(&tables, &options.roster, &mut graded.book).err();
        }
        if let Some(other) = found.insert(&assignment.name, graded) {
            bail!(
                "{} and {shown} are both grading runs for {name}: select one with {name}=FOLDER, \
                 or combine them with `grade merge` if they are shards",
                other.folder.display(),
                name = assignment.name
            );
        }
    }
    ensure!(!found.is_empty(), "none of the paths contains a grading run");
    for name in options.choices.names() {
        let run = name.split_once('=').and_then(|(assignment, _)| found.get(assignment));
        let has_export = run.is_some_and(|run| run.sheet.is_some());
        ensure!(
            has_export,
            "`{name}` must be ASSIGNMENT=STUDENT, for an assignment with an export"
        );
    }
    Ok(course.assignments.iter().map(|assignment| found.remove(&*assignment.name)).collect())
}

pub(super) fn export_name(assignment: &Assignment, sheet: &Sheet) -> String {
    format!("{}-{}", assignment.name, sheet.file)
}

/// Before version 7, a gradebook does not say whether the scan rejected a single lab. The submission's grade does.
fn add_rejected_labs(folder: &Path, book: &mut Gradebook) {
    for Row { submission, marks, .. } in book.rows.iter_mut().filter(|row| row.has_findings()) {
        if let (Some(marks), Ok(grade)) = (marks, read_json(&folder.join(submission).join(GRADE))) {
            marks.has_rejected_lab |= Marks::of(&grade).has_rejected_lab;
        }
    }
}

/// Splits a `NAME=FOLDER` argument at the `=`. An argument that is an existing path is not split.
fn split(argument: &Path) -> (Option<&str>, &Path) {
    match argument.to_str().and_then(|text| text.split_once('=')) {
        Some((name, folder)) if !argument.exists() => (Some(name), Path::new(folder)),
        _ => (None, argument),
    }
}

/// Returns the assignments that a grading run may belong to. If the run's settings name one of the course's
/// assignments, returns only that one. Otherwise, returns every assignment that has the same lab parts as the run.
fn candidates<'a>(
    settings: &Settings,
    book: &Gradebook,
    course: &'a Course,
    labs: &Labs,
) -> Vec<&'a Assignment> {
    match settings.assignment.as_ref().and_then(|name| course.assignment(name).ok()) {
        Some(assignment) => vec![assignment],
        None => course.assignments.iter().filter(|one| fits(one, settings, book, labs)).collect(),
    }
}

fn only<'a>(
    candidates: &[&'a Assignment],
    settings: &Settings,
    book: &Gradebook,
    labs: &Labs,
) -> Result<&'a Assignment> {
    let parts = Vec::from_iter(parts(book)).join(", ");
    match candidates {
        [one] if fits(one, settings, book, labs) => Ok(one),
        [Assignment { name, parts: assigned, .. }] => bail!(
            "this run covers parts {parts}, but {name} consists of {}: grade it again, or pass it \
             as {name}=FOLDER",
            assigned.join(", ")
        ),
        [] => {
            bail!(
                "no assignment matches this run's parts ({parts}): pass it as NAME=FOLDER, or \
                 omit it"
            )
        }
        [first, second, ..] => {
            bail!(
                "this run matches both {} and {}: pass it as NAME=FOLDER",
                first.name,
                second.name
            )
        }
    }
}

/// Returns `true` if a grading run covers the same lab parts as an assignment.
///
/// The match need not be exact when whole labs are graded instead of selected tests. The run may then include extra
/// parts, such as stress tests, and may omit parts that have no points or no tests.
fn fits(assignment: &Assignment, settings: &Settings, book: &Gradebook, labs: &Labs) -> bool {
    let graded = parts(book);
    let is_assigned = |part: &&str| {
        assignment.parts.iter().any(|assigned| assigned == part)
            || (assignment.tests.is_empty() && labs.of_part(part).is_none())
    };
    let is_graded = |part: &String| graded.contains(&**part);
    let is_of_whole_lab = |part: &String| {
        settings.grading.tests.is_empty()
            && labs.of_part(part).is_some_and(|lab| lab.parts.iter().any(is_graded))
    };
    graded.iter().all(is_assigned)
        && assignment.parts.iter().all(|part| is_graded(part) || is_of_whole_lab(part))
}

fn parts(book: &Gradebook) -> BTreeSet<&str> {
    book.tests.iter().map(|terms| &*terms.about.part).collect()
}

impl Graded {
    pub(super) fn new(folder: &Path, mut settings: Settings, book: Gradebook) -> Graded {
        let mut members: BTreeMap<String, Member> =
            book.roster.keys().map(|name| (name.clone(), Member::default())).collect();
        for row in &book.rows {
            members.entry(row.student.clone()).or_default().rows.push(row.clone());
        }
        for (name, member) in &mut members {
            member.identity =
                settings.identities.remove(name).unwrap_or_else(|| infer(name, &book));
        }
        Graded {
            folder: folder.to_owned(),
            sheet: book.sheet.clone().or(settings.sheet),
            roster_error: None,
            stands_alone: settings.assignment.is_none(),
            book,
            members,
            staff: settings.staff,
        }
    }

    /// Says why this run's scores may not be exported, and what to do about it.
    pub(super) fn obstacle(&self) -> Option<String> {
        let sheet = self.sheet.as_ref()?;
        let Some(why) = &self.roster_error else { return sheet.misfit(self.book.total()) };
        Some(format!(
            "no {}, since it could replace newer grades: {why:#}; pass a new download as --roster",
            sheet.file
        ))
    }

    /// Returns `true` if this run has a roster and the name is not on it.
    pub(super) fn lacks_on_roster(&self, name: &str) -> bool {
        !self.book.roster.is_empty() && !self.book.roster.contains_key(name)
    }
}
