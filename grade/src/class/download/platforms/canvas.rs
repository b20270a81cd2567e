//! Parses Canvas downloads, whose files have names like `lovelaceada_LATE_1815_90210_lab.zip`. The numbers are the user
//! id and the file id.
//!
//! A group's file name has the group name, which may contain underscores, and the user id of one member.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};

use crate::class::download::adapter::{
    Adapter, Hints, OTHERWISE, Upload, is_number, number_as_name,
};
use crate::class::download::entry::{Account, Attempt, Entry};
use crate::class::download::item::Item;
use crate::class::download::recipient::Recipient;
use crate::class::export::sheet::{Assignment, CANVAS, Sheet, Students, UNNAMED};
use crate::class::tables::columns::Column;
use crate::class::tables::table::{self, Row, Table};

/// With anonymous grading, file names contain this word in place of the student's name. The id that follows it cannot
/// be used to import grades.
const ANONYMOUS: &str = "anon";

/// One possible parse of a file name.
#[derive(Clone)]
pub(super) struct Reading {
    user: String,
    user_id: String,
    /// The uploaded file's id, or `None` for a text or link submission.
    file_id: Option<String>,
    is_late: bool,
}

/// Returns the possible parses of a file name.
///
/// A name with three consecutive numbers has two parses: either the first number is the end of a group name, or the
/// last is the start of the student's own file name. No further parses are needed, because Canvas never leaves a number
/// between underscores inside a group name.
pub(super) fn readings(name: &str) -> Vec<Reading> {
    let parts: Vec<&str> = name.trim_prefix("LATE_").split('_').collect();
    let ends_name = |n: &usize| match parts[*n..] {
        [late, id, ..] if late.eq_ignore_ascii_case("late") => is_number(id),
        _ => is_number(parts[*n]) || parts[0] == ANONYMOUS,
    };
    let Some(end) = (1..parts.len()).find(ends_name) else { return Vec::new() };
    let ends = if is_number(parts[end]) { end..=end + 1 } else { end..=end };
    ends.filter_map(|end| Reading::of(&parts[..end], &parts[end..])).collect()
}

impl Reading {
    /// Returns `true` if the name contains a word that is characteristic of Canvas: `LATE`, `text.html` or `link.html`.
    fn is_typical(&self) -> bool {
        self.is_late || self.file_id.is_none()
    }

    fn of(user: &[&str], rest: &[&str]) -> Option<Reading> {
        let is_late = rest.first()?.eq_ignore_ascii_case("late");
        let (user_id, file_id) = match rest[usize::from(is_late)..] {
            [user_id, "text.html" | "link.html", ..] => (user_id, None),
            [user_id, file_id, _, ..] if is_number(file_id) => (user_id, Some(file_id)),
            _ => return None,
        };
        let name = user.join("_");
        if !is_number(user_id) && name != ANONYMOUS {
            return None;
        }
        if user.len() > 1 {
            // If the user's name contains underscores, the parse is less certain, so check that it is plausible. Canvas
            // writes names in lower case without spaces. Also, a file id is rarely shorter than a user id, because
            // Canvas has more files than users.
            let is_small = |id: &str| id.len() < user_id.len().min(5);
            let is_odd = |c: char| c.is_uppercase() || c.is_whitespace();
            if name.contains(is_odd) || file_id.is_some_and(is_small) {
                return None;
            }
        }
        Some(Reading {
            user: name,
            user_id: user_id.to_owned(),
            file_id: file_id.map(str::to_owned),
            is_late,
        })
    }
}

/// Returns the file id, if the name looks like an individual student's Canvas file.
pub(in crate::class) fn file_id(name: &str) -> Option<String> {
    readings(name).into_iter().find(|reading| !reading.user.contains('_'))?.file_id
}

/// Returns `true` if the name marks the work as submitted after the student's own deadline.
pub(in crate::class) fn is_late(name: &str) -> bool {
    name.starts_with("LATE_") || readings(name).iter().any(|reading| reading.is_late)
}

pub(super) struct Canvas;

impl Adapter for Canvas {
    fn has_mark(&self, name: &str) -> bool {
        !readings(name).is_empty()
    }

    fn uploads(&self, items: Vec<Item>, hints: &Hints) -> Result<Vec<Upload>> {
        let readings = choose(&items, hints)?;
        if !hints.is_certain
            && let Some(doubt) = doubt(&items, &readings, hints)
        {
            bail!("{doubt}; pass --platform canvas if this is a Canvas download, {OTHERWISE}");
        }
        let upload = |(item, Reading { user, user_id, file_id, .. })| Upload {
            item,
            student: format!("{user}_{user_id}"),
            account: Some(Account { name: user, id: user_id }),
            attempt: file_id.map(Attempt::File),
        };
        Ok(items.into_iter().zip(readings).map(upload).collect())
    }

    fn id(&self, table: &Table, row: &Row) -> Option<String> {
        id(table, row).or_else(|| number_as_name(table, row))
    }

    fn has_written(&self, table: &Table) -> bool {
        is_export(table)
    }

    fn recipient(&self, Upload { item, account, attempt, .. }: &Upload) -> Option<Recipient> {
        let (Some(Account { name, id }), Some(Attempt::File(file))) = (account, attempt) else {
            return None;
        };
        let ending = item.path.extension().unwrap_or_default().to_ascii_lowercase();
        // A folder is a zip that staff have unpacked.
        let is_zip = ending == "zip" || item.path.is_dir();
        Some(Recipient::Canvas {
            user: id.clone(),
            is_anonymous: name == ANONYMOUS,
            file: file.clone(),
            is_zip,
            is_other_type: !is_zip && ending != "gz" && ending != "tgz",
        })
    }

    fn exports(&self) -> &'static str {
        "from Canvas, export the gradebook and pass it as --roster; the gradebook has no \
         submission times, so add them to the output of --list and pass that file as --times"
    }
}

/// Picks one parse for each item. Ambiguities are resolved using the roster, or failing that, the other names in the
/// download.
fn choose(items: &[Item], hints: &Hints) -> Result<Vec<Reading>> {
    let mut all: Vec<Vec<Reading>> = items.iter().map(|item| readings(&item.name)).collect();
    for readings in &mut all {
        if readings.iter().any(|reading| hints.knows(&reading.user_id)) {
            readings.retain(|reading| hints.knows(&reading.user_id));
        }
    }
    let (mut user_digits, mut file_digits) = (BTreeSet::new(), BTreeSet::new());
    let mut ids_by_name: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for readings in &all {
        if let [only] = &readings[..] {
            user_digits.insert(only.user_id.len());
            file_digits.extend(only.file_id.as_ref().map(String::len));
        } else if let Some(first) = readings.first() {
            ids_by_name.entry(&first.user).or_default().insert(&first.user_id);
        }
    }
    let likeness = |reading: &Reading| {
        let is_like_a_file =
            reading.file_id.as_ref().is_none_or(|id| file_digits.contains(&id.len()));
        u8::from(user_digits.contains(&reading.user_id.len())) + u8::from(is_like_a_file)
    };
    // The number in `team_1` could be a user id or part of a group name. If every name appears with several numbers, as
    // in `team_1` and `team_2`, assume group names. If those numbers were user ids, every student would have the same
    // name as some other student.
    let are_numbered = user_digits.is_empty() && ids_by_name.values().all(|ids| ids.len() > 1);

    let mut chosen = Vec::new();
    for (item, readings) in items.iter().zip(&all) {
        chosen.push(match &readings[..] {
            [only] => only.clone(),
            [short, long] if likeness(short) > likeness(long) => short.clone(),
            [short, long] if likeness(long) > likeness(short) || are_numbered => long.clone(),
            both => {
                let ids: Vec<&str> = both.iter().map(|reading| &*reading.user_id).collect();
                bail!(
                    "{}: the Canvas user ID could be {}; pass the gradebook as --roster, \
                     {OTHERWISE}",
                    item.show(),
                    ids.join(" or ")
                )
            }
        });
    }
    Ok(chosen)
}

/// Returns a reason to suspect that the numbers in these names are not Canvas ids.
fn doubt(items: &[Item], readings: &[Reading], hints: &Hints) -> Option<String> {
    let (mut users, mut files) = (BTreeMap::new(), BTreeMap::new());
    for (item, Reading { user, user_id, file_id, .. }) in items.iter().zip(readings) {
        let (name, first) = *users.entry(user_id).or_insert((user, item));
        if name != user {
            return Some(format!(
                "`{}` and `{}` have the same user ID but different names",
                first.show(),
                item.show()
            ));
        }
        if let Some(first) = file_id.as_ref().and_then(|id| files.insert((user_id, id), item)) {
            return Some(format!(
                "`{}` and `{}` have the same user ID and file ID",
                first.show(),
                item.show()
            ));
        }
    }
    // A name such as `lab_3_20260101_ada.zip` is not from Canvas, but parses as a Canvas name. That parse mistakes `3`
    // for a user id and ignores `ada`. As a result, a few users appear to own many submissions.
    let works = items.iter().filter(|item| item.may_be_work()).count();
    let is_confirmed = readings.iter().any(Reading::is_typical)
        || users.keys().all(|user_id| hints.knows(user_id));
    let (_, first) = users.values().next()?;
    (works >= 2 * users.len() && !is_confirmed).then(|| {
        let (students, first) = (users.len(), first.show());
        format!(
            "read as Canvas file names, {works} submissions such as `{first}` would belong to only \
             {students} of the students"
        )
    })
}

fn id(table: &Table, row: &Row) -> Option<String> {
    table.id(row, Column::CanvasId).filter(|id| is_number(id))
}

/// Returns `true` if a table is a Canvas gradebook or group set export.
pub(in crate::class) fn is_export(table: &Table) -> bool {
    let has = |header| table.position(header).is_some();
    let is_gradebook = table.points_possible.is_some() || has("SIS Login ID");
    (is_gradebook && table.has(Column::CanvasId)) || has("canvas_user_id")
}

/// Parses a header such as `Lab 3 (551)`, where the number is the assignment's id.
pub(super) fn assignment(header: &str) -> Option<Assignment<'_>> {
    let (title, id) = header.strip_suffix([')', '）'])?.rsplit_once(['(', '（'])?;
    let title = title.strip_suffix(' ')?;
    is_number(id).then_some(Assignment { title, points: None })
}

/// Returns the gradebook import file. Canvas requires `Student`, `ID` and `Section` in this order, and matches students
/// by `ID`. `entries` must come from a Canvas download.
pub(super) fn sheet(
    export: Option<&Students>,
    entries: &[Entry],
    named: Option<&str>,
) -> Result<Sheet> {
    let mut sheet =
        Sheet::with_header(CANVAS, &["Student", "ID", "Section", named.unwrap_or(UNNAMED)]);
    let mut add = |student: &str, id: &str, section: &str| {
        sheet.rows.insert(student.to_owned(), [student, id, section].map(str::to_owned).into());
    };
    // If a submission was not matched to the roster, export its score under the user id in its file name. Skip the
    // submission if the roster lists that id. Its score could overwrite the listed student's grade, which might be
    // "excused".
    let listed: BTreeSet<String> = export
        .iter()
        .flat_map(|roster| roster.rows().filter_map(|(_, row)| id(roster.table, row)))
        .collect();
    for Entry { student, account, .. } in entries {
        if let Some(account) =
            account.as_ref().filter(|one| one.name != ANONYMOUS && is_number(&one.id))
            && !listed.contains(&account.id)
        {
            add(student, &account.id, "");
        }
    }
    let Some(roster @ Students { table, .. }) = export else { return Ok(sheet) };
    for (student, row) in roster.rows() {
        if let Some(id) = id(table, row) {
            add(student, &id, table.cell(row, Column::Section));
        }
    }
    if let Some(n) = sheet.choose_column(table, named, assignment)? {
        sheet.maximum = table.points_possible.as_ref().and_then(|row| table::number(&row.cells[n]));
    }
    Ok(sheet)
}
