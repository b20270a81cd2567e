//! The platforms that students submit work to. Each has a module with its [`Adapter`], gradebook format and score
//! export.
//!
//! Students control the end of a file name, and can make it look like any platform's. The platform is therefore
//! detected from all paths together, before any individual name is parsed.

pub(crate) mod blackboard;
mod brightspace;
pub(crate) mod canvas;
pub(crate) mod classroom;
pub(crate) mod gradescope;
pub(crate) mod moodle;
pub(crate) mod prairielearn;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use anyhow::{Result, bail, ensure};
use clap::ValueEnum as _;

use super::adapter::{Adapter, Hints, OTHERWISE, Upload};
use super::entry::Entry;
use super::item::{GRADESCOPE_INDEX, Item};
use crate::class::export::sheet::{Assignment, Sheet, Students};
use crate::class::tables::columns::Column;
use crate::class::tables::routine;
use crate::class::tables::table::{Heading, Row, Table};
use crate::files::text;

/// The platforms that submissions can be downloaded from. Those with the most distinctive file names are listed first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize,
)]
pub(crate) enum Platform {
    Blackboard,
    Brightspace,
    Moodle,
    #[value(name = "prairielearn")]
    PrairieLearn,
    Canvas,
    Gradescope,
    GithubClassroom,
    /// No platform: each file or folder is named after its student.
    #[value(name = "none")]
    Plain,
}

/// Determines which platform these files and folders came from, and the student for each.
pub(crate) fn read(
    items: Vec<Item>,
    chosen: Option<Platform>,
    roster: Option<&Table>,
) -> Result<(Platform, Vec<Upload>)> {
    let platform = chosen.or_else(|| recognize(&items, roster)).unwrap_or(Platform::Plain);
    let hints = hints(platform, chosen.is_some(), roster);
    let (own, others): (Vec<Item>, Vec<Item>) =
        items.into_iter().partition(|item| platform.may_have(&item.name));
    if chosen.is_none() {
        check_mixture(platform, &own, &others)?;
    }
    let mut uploads = platform.adapter().uploads(own, &hints)?;
    for item in others {
        eprintln!("{}: not a {platform} file name; treating it as a student's name", item.show());
        uploads.push(Upload::plain(item));
    }
    Ok((platform, uploads))
}

/// Returns `true` if a folder's items are a whole class's submissions.
pub(crate) fn is_download(folder: &Path, items: &[Item], roster: Option<&Table>) -> bool {
    match recognize(items, roster) {
        None => classroom::is_clone(folder, items),
        // Gradescope's names (`submission_1` and so on) are not enough, because a student might give such names to
        // their own attempts. Require Gradescope's index file as well.
        Some(Platform::Gradescope) => folder.join(GRADESCOPE_INDEX).exists(),
        Some(platform) => {
            let own = items.iter().filter(|item| platform.may_have(&item.name)).count();
            own > 1 && 2 * own > items.len()
        }
    }
}

/// Returns the platform whose file name format matches the most items.
///
/// GitHub Classroom has no distinctive format, so it is tried only if no other platform matches. To detect Classroom,
/// this compares the items' names with the GitHub usernames in the roster.
fn recognize(items: &[Item], roster: Option<&Table>) -> Option<Platform> {
    let count = |platform: &Platform| {
        items.iter().filter(|item| platform.adapter().has_mark(&item.name)).count()
    };
    let best = Platform::value_variants().iter().copied().rev().max_by_key(count);
    best.filter(|platform| count(platform) > 0).or_else(|| {
        let roster = roster.filter(|table| table.has(Column::Github))?;
        let hints = hints(Platform::GithubClassroom, false, Some(roster));
        classroom::is_download(items, &hints).then_some(Platform::GithubClassroom)
    })
}

/// Fails if the items' names suggest that they come from several platforms, or that `platform` was detected wrongly.
/// `own` holds the items whose names are in `platform`'s format, and `others` holds the rest.
///
/// A few names that are in no platform's format are allowed, because staff may add emailed work to a download. For any
/// other mix, staff must decide what to do.
fn check_mixture(platform: Platform, own: &[Item], others: &[Item]) -> Result<()> {
    // A Blackboard name such as `Lab_3_20260101_attempt_...` also parses as a Canvas name. Conversely, a Canvas name
    // ends with the student's own file name, which could contain `_attempt_`. So treat a name as Blackboard's only if
    // the text before `_attempt_` is not already a Canvas name.
    let is_foreign = |item: &&Item| {
        platform == Platform::Canvas
            && blackboard::split(&item.name)
                .is_some_and(|name| canvas::readings(name.owner).is_empty())
    };
    let Some(first) = own.iter().find(|item| !is_foreign(item)) else { return Ok(()) };
    for other in own.iter().filter(is_foreign).chain(others) {
        if let Some(second) = Platform::marked_in(&other.name) {
            bail!(
                "`{}` looks like a {platform} file name, but `{}` looks like a {second} one; grade \
                 each download separately, or pass --platform {platform}",
                first.show(),
                other.show()
            );
        }
    }
    // Fail if most names are not in the detected platform's format, since the detection may be wrong. Moodle and
    // Gradescope are exempt. Even if one of them is detected wrongly, no student's work is attributed to another.
    let is_harmless = matches!(platform, Platform::Moodle | Platform::Gradescope);
    if !is_harmless && others.len() > own.len() {
        bail!(
            "`{}` looks like a {platform} file name, but most of the others do not; pass \
             --platform {platform}, {OTHERWISE}",
            first.show()
        );
    }
    Ok(())
}

impl Platform {
    /// Returns the first platform whose file name format matches `name`.
    pub(crate) fn marked_in(name: &str) -> Option<Platform> {
        let mut all = Platform::value_variants().iter().copied();
        all.find(|platform| platform.adapter().has_mark(name))
    }

    pub(crate) fn adapter(self) -> &'static dyn Adapter {
        match self {
            Platform::Blackboard => &blackboard::Blackboard,
            Platform::Brightspace => &brightspace::Brightspace,
            Platform::Moodle => &moodle::Moodle,
            Platform::PrairieLearn => &prairielearn::PrairieLearn,
            Platform::Canvas => &canvas::Canvas,
            Platform::Gradescope => &gradescope::Gradescope,
            Platform::GithubClassroom => &classroom::Classroom,
            Platform::Plain => &Plain,
        }
    }

    fn may_have(self, name: &str) -> bool {
        matches!(self, Platform::GithubClassroom | Platform::Plain) || self.adapter().has_mark(name)
    }

    /// Returns [`Adapter::id`] in lower case, because ids are compared case-insensitively.
    pub(crate) fn id(self, table: &Table, row: &Row) -> Option<String> {
        self.adapter().id(table, row).map(|id| id.to_lowercase())
    }
}

struct Plain;

impl Adapter for Plain {
    fn uploads(&self, items: Vec<Item>, _: &Hints) -> Result<Vec<Upload>> {
        Ok(items.into_iter().map(Upload::plain).collect())
    }
}

/// Formats the platform as a value of `--platform`.
impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

fn hints(platform: Platform, is_certain: bool, roster: Option<&Table>) -> Hints {
    let mut known = BTreeSet::new();
    if let Some(table) = roster {
        // In a Canvas file name, `team_1` may be a group name, or the name `team` followed by the user id 1. The
        // roster's ids decide between the two parses. Trust short ids only if Canvas exported the roster. In any other
        // roster, a short id may be a row number or a section number.
        let trusts_short_ids = platform != Platform::Canvas || canvas::is_export(table);
        for row in &table.rows {
            let id = platform.id(table, row).filter(|id| id.len() > 2 || trusts_short_ids);
            let group = table.id(row, Column::Group).filter(|_| platform != Platform::Canvas);
            let names = [id, group, table.id(row, Column::Alias)];
            known.extend(names.iter().flatten().map(|name| text::key(name)));
        }
    }
    Hints { is_certain, known }
}

/// Returns the template for exporting scores. If a platform exported the roster, the template has that platform's
/// format. Otherwise it has the format of the platform that the submissions came from (the `platform` argument).
pub(crate) fn sheet(
    platform: Platform,
    roster: Option<&Students>,
    entries: &[Entry],
    named: Option<&str>,
) -> Result<Option<Sheet>> {
    let of_canvas = if platform == Platform::Canvas { entries } else { &[] };
    Ok(Some(match (roster, platform) {
        (Some(roster), _) if moodle::Moodle.has_written(roster.table) => {
            return Ok(moodle::worksheet(roster));
        }
        (Some(roster), _) if canvas::is_export(roster.table) => {
            canvas::sheet(Some(roster), of_canvas, named)?
        }
        (Some(roster), _) if blackboard::Blackboard.has_written(roster.table) => {
            blackboard::sheet(roster, named)?
        }
        (Some(roster), _) if brightspace::is_gradebook(roster.table) => {
            brightspace::sheet(roster, named)?
        }
        (Some(roster), Platform::Moodle) if roster.table.has(Column::Email) => {
            moodle::by_email(roster, named)
        }
        (_, Platform::Canvas) => canvas::sheet(None, entries, named)?,
        (_, Platform::PrairieLearn) => prairielearn::sheet(entries),
        _ => return Ok(None),
    }))
}

/// Parses a file's text as a table. The table may come from any platform. `known` lists the kinds of column to look
/// for. If the table covers several assignments, `named` selects one by its title.
pub(crate) fn table(
    file: &Path,
    text: &str,
    known: &[Column],
    named: Option<&str>,
) -> Result<Table> {
    let name = file.display().to_string();
    ensure!(!gradescope::is_index(text), "{name} is not a table; {}", gradescope::EXPORT);
    Table::parse(name, text, known, |headers| {
        let heading = |(key, header): (String, &String)| Heading {
            key,
            is_about_scores: is_assignment(header)
                || routine::is_total(headers, header)
                || gradescope::is_about_scores(headers, header),
        };
        gradescope::keys(headers, named).into_iter().zip(headers).map(heading).collect()
    })
}

/// Parses the header of a grade column in any platform's gradebook.
pub(crate) fn assignment(header: &str) -> Option<Assignment<'_>> {
    let readers =
        [canvas::assignment, blackboard::assignment, brightspace::assignment, moodle::assignment];
    readers.iter().find_map(|read| read(header))
}

/// Returns the assignment title in a grade column's header, or `None` if this is not a grade column.
pub(crate) fn assignment_title<'a>(headers: &[String], header: &'a str) -> Option<&'a str> {
    let title = assignment(header).map(|assignment| assignment.title);
    title.or_else(|| gradescope::is_assignment(headers, header).then_some(header))
}

/// Like [`assignment_title`], but for a column that shows grades as letters, words or percentages instead of points.
pub(crate) fn symbol_title(header: &str) -> Option<&str> {
    brightspace::symbol_title(header).or_else(|| moodle::symbol_title(header))
}

/// Returns `true` if a header names an assignment in any platform's gradebook.
fn is_assignment(header: &str) -> bool {
    let readers = [canvas::assignment, blackboard::assignment, brightspace::assignment];
    // The header suffixes of Brightspace's grade categories and schemes, and of Moodle's grade items.
    let ends = [" Numerator", " Denominator", " Symbol", " (Real)", " (Percentage)", " (Letter)"];
    readers.iter().any(|read| read(header).is_some())
        || header.contains(" Weighted Grade")
        || symbol_title(header).is_some()
        || ends.iter().any(|end| header.ends_with(end))
}
