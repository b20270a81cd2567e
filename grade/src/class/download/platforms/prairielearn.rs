//! Parses PrairieLearn downloads, whose files have names like `ada@example.edu_1_raft_1_2_90210_lab.zip`.
//!
//! A file name starts with its *owner*: a user's email address or a group name. The next fields are the assessment
//! instance, question, variant, submission number and submission id. In downloads for manual grading, the next fields
//! are instead the user's UIN (student number), the question and the submission id.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

use crate::class::download::adapter::{Adapter, Hints, OTHERWISE, Upload, is_number};
use crate::class::download::entry::{Account, Attempt, Entry};
use crate::class::download::item::{self, Item};
use crate::class::export::sheet::{PRAIRIELEARN, Sheet};
use crate::class::tables::cells::MAX_ROWS;
use crate::class::tables::columns::Column;
use crate::class::tables::spreadsheet::{text, writer};
use crate::class::tables::table::{Row, Table};
use crate::files::text::{MAX_BYTES, excerpt};

/// The earliest index at which the submission id can appear among the fields after the owner.
const FIRST_ID: usize = 2;

/// Splits a file name into its owner (an email address or a group name) and the remaining fields. The owner ends at an
/// underscore, which can never be part of an email domain or a group name.
fn split(name: &str) -> Option<(&str, Vec<&str>)> {
    let domain = name.find('@').filter(|_| !is_of_group(name)).unwrap_or(0);
    let (owner, rest) = name.split_at(domain + name[domain..].find('_')?);
    Some((owner, rest[1..].split('_').collect()))
}

/// Returns `true` if `name` looks like the file name of a group's submission. A group's file name has no email address,
/// so only its numeric fields show that it comes from PrairieLearn. All of those fields must be present.
fn is_of_group(name: &str) -> bool {
    let parts: Vec<&str> = name.split('_').collect();
    let [group, "1", question, rest @ ..] = &parts[..] else { return false };
    let are_numbers = |[variant, number, id, _]: &[&str; 4]| {
        [variant, number, id].iter().all(|part| is_number(part)) && variant.len() == 1
    };
    group.chars().all(char::is_alphanumeric)
        && !is_number(question)
        && rest.array_windows().any(are_numbers)
}

fn has_id(parts: &[&str]) -> bool {
    parts.get(FIRST_ID..parts.len() - 1).is_some_and(|parts| parts.iter().copied().any(is_number))
}

pub(super) struct PrairieLearn;

impl Adapter for PrairieLearn {
    fn has_mark(&self, name: &str) -> bool {
        is_of_group(name)
            || split(name).is_some_and(|(owner, parts)| {
                let is_address =
                    owner.split_once('@').is_some_and(|(_, domain)| domain.contains('.'));
                is_address && (has_id(&parts) || (parts.len() > 1 && is_number(parts[0])))
            })
    }

    fn uploads(&self, items: Vec<Item>, _: &Hints) -> Result<Vec<Upload>> {
        let items = out_of_folders(items)?;
        let names: Vec<(&str, Vec<&str>)> =
            items.iter().filter_map(|item| split(&item.name)).collect();
        let Some(first) = items.first() else { return Ok(Vec::new()) };
        let advice = "pass the files for a single PrairieLearn question";
        let id = position_of_id(&names).with_context(|| {
            format!(
                "cannot find a submission ID at a consistent position in file names such as `{}`; \
                 {advice}, {OTHERWISE}",
                first.show()
            )
        })?;
        let is_numbered = |parts: &[&str]| [0, id - 2, id - 1].iter().all(|n| is_number(parts[*n]));
        let has_variants = id > 3 && names.iter().all(|(_, parts)| is_numbered(parts));
        let end = if has_variants { id - 2 } else { id };
        let questions: BTreeSet<String> =
            names.iter().map(|(_, parts)| parts[1..end].join("_")).collect();
        if let [one, other, ..] = &Vec::from_iter(&questions)[..] {
            bail!("found files for both questions `{one}` and `{other}`; {advice}, {OTHERWISE}");
        }
        let upload = |(item, (owner, parts)): (&Item, &(&str, Vec<&str>))| Upload {
            item: item.clone(),
            student: (*owner).to_owned(),
            account: Some(Account::new(
                owner.split_once('@').map_or(owner, |(login, _)| login),
                owner,
            )),
            attempt: Some(Attempt::Answer {
                owner: (*owner).to_owned(),
                question: parts[1..end].join("_"),
                id: parts[id].to_owned(),
            }),
        };
        Ok(items.iter().zip(&names).map(upload).collect())
    }

    fn id(&self, table: &Table, row: &Row) -> Option<String> {
        table.id(row, Column::Uid).or_else(|| table.id(row, Column::Email))
    }

    fn has_written(&self, table: &Table) -> bool {
        table.has(Column::Uid) && table.position("UIN").is_some()
    }

    fn exports(&self) -> &'static str {
        "from PrairieLearn, download the gradebook or groups.csv for --roster, and this assessment's \
         all_submissions.csv for --times"
    }
}

/// Replaces folders with the files inside them, and restores each file's full name. This is needed because a question
/// id that contains a slash, such as `labs/raft`, splits a name into a folder and a file.
fn out_of_folders(mut items: Vec<Item>) -> Result<Vec<Item>> {
    let mut whole = Vec::new();
    while let Some(item) = items.pop() {
        if !item.path.is_dir() || split(&item.name).is_some_and(|(_, parts)| has_id(&parts)) {
            whole.push(item);
            continue;
        }
        for child in item::children(&item.path)? {
            let mut child = Item::of(child);
            child.name = format!("{}/{}", item.name, child.name);
            items.push(child);
        }
    }
    whole.reverse();
    Ok(whole)
}

/// Returns the index of the field that holds the submission id.
///
/// Other fields can be numeric too: a question id may end with a number, and a file name may start with one. Only the
/// submission id passes three tests: it is a number in every name, no two students share a value, and it is larger than
/// the variant and submission numbers before it.
fn position_of_id(names: &[(&str, Vec<&str>)]) -> Option<usize> {
    let least_id = |position: usize| {
        let mut owners: BTreeMap<u64, &str> = BTreeMap::new();
        for (owner, parts) in names {
            let earlier = owners.insert(parts[position].parse().ok()?, owner);
            if earlier.is_some_and(|earlier| earlier != *owner) {
                return None;
            }
        }
        owners.into_keys().next()
    };
    let last = names.iter().map(|(_, parts)| parts.len() - 1).min()?;
    let positions = (FIRST_ID..last).filter_map(|position| Some((least_id(position)?, position)));
    positions.max().map(|(_, position)| position)
}

/// Extracts the ids, times and credits from PrairieLearn's table of submissions. Returns `None` for any other table.
/// The table also contains the submitted files, so it is too large to load and is read row by row.
pub(in crate::class) fn times(file: &Path) -> Result<Option<String>> {
    let (name, most) = (file.display(), MAX_BYTES as u64);
    if !file.is_file() {
        return Ok(None);
    }
    let opened = File::open(file).with_context(|| name.to_string())?;
    // Limit the read, since a real header is short.
    let mut reader = csv::Reader::from_reader(opened.take(1 << 16));
    let wanted = ["submission_id", "Submission date", "Credit"];
    let header = reader.byte_headers()?;
    let positions = wanted.map(|name| header.iter().position(|cell| cell == name.as_bytes()));
    let [Some(_), Some(_), _] = positions else { return Ok(None) };

    let (mut table, mut row) = (writer(), csv::ByteRecord::new());
    table.write_record(wanted)?;
    for number in 2..MAX_ROWS + 3 {
        reader.get_mut().set_limit(most);
        let read = reader.read_byte_record(&mut row);
        ensure!(
            reader.get_ref().limit() > 0,
            "{name}: row {number} is larger than {} MiB",
            most >> 20
        );
        if !read.with_context(|| name.to_string())? {
            break;
        }
        let cell = |n: usize| excerpt(&String::from_utf8_lossy(&row[n]));
        table.write_record(positions.map(|n| n.map_or_default(cell)))?;
    }
    text(table).map(Some)
}

/// Returns the sheet for uploading question scores to PrairieLearn. Scores are percentages. A group has a single row,
/// with the score of one member.
pub(super) fn sheet(entries: &[Entry]) -> Sheet {
    let mut lines = BTreeMap::new();
    for Entry { student, attempt, .. } in entries {
        if let Some(Attempt::Answer { owner, question, id }) = attempt {
            lines.insert(owner, (student.clone(), [owner, question, id].map(String::clone).into()));
        }
    }
    let key = if lines.keys().all(|owner| owner.contains('@')) { "uid" } else { "group_name" };
    let sheet = Sheet::with_header(PRAIRIELEARN, &[key, "qid", "submission_id", "score_perc"]);
    Sheet { rows: lines.into_values().collect(), maximum: Some(100.0), scale: true, ..sheet }
}
