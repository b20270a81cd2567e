//! Parses Blackboard downloads, whose files have names like `Lab 3_alovelace_attempt_2026-11-25-20-00-00_lab.zip`. Each
//! attempt also has a receipt, whose name has `.txt` directly after the timestamp.
//!
//! A name starts with the assignment title and the username, both of which can contain underscores. Two facts help to
//! separate them: the title is the same in every name, and a receipt starts with `Name: Ada Lovelace (alovelace)`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;

use anyhow::{Context as _, Result, ensure};

use crate::class::download::adapter::{Adapter, Hints, OTHERWISE, Upload};
use crate::class::download::entry::{Account, Attempt};
use crate::class::download::item::Item;
use crate::class::export::sheet::{Assignment, BLACKBOARD, Sheet, Students, UNNAMED};
use crate::class::tables::columns::Column;
use crate::class::tables::table::{self, Row, Table};

/// The word before the timestamp, in each language. Accepting any word would misread names that staff have chosen.
const MARKS: [&str; 8] =
    ["attempt", "尝试", "嘗試", "intento", "tentativa", "tentative", "Versuch", "poging"];

/// The timestamp pattern in a file name, where `0` matches any digit.
const STAMP: &str = "0000-00-00-00-00-00";

pub(super) struct Name<'a> {
    /// The part before `_attempt_`: the assignment title, an underscore, and the username or group name.
    pub(super) owner: &'a str,
    mark: &'a str,
    stamp: &'a str,
    is_receipt: bool,
}

/// The student named in the first line of a receipt. Later lines are not trusted, because students write some of them.
struct Receipt {
    name: String,
    username: String,
}

pub(super) fn split(name: &str) -> Option<Name<'_>> {
    readings(name).find(|name| MARKS.contains(&name.mark))
}

/// Fails if `items` contain a receipt and its upload, but with a word that is not in `MARKS`.
pub(in crate::class) fn check_language(items: &[Item]) -> Result<()> {
    for receipt in items.iter().filter(|item| readings(&item.name).any(|name| name.is_receipt)) {
        let start = format!("{}_", receipt.name.trim_end_matches(".txt"));
        ensure!(
            !items.iter().any(|item| item.name.starts_with(&start)),
            "`{}` looks like a Blackboard receipt in an unknown language; download the \
             submissions in English, {OTHERWISE}",
            receipt.show()
        );
    }
    Ok(())
}

/// Returns each way to read `name` as `OWNER_WORD_TIMESTAMP`, from left to right.
fn readings(name: &str) -> impl Iterator<Item = Name<'_>> {
    name.match_indices('_').filter_map(|(start, _)| {
        let (mark, rest) = name[start + 1..].split_once('_')?;
        let (stamp, rest) = rest.split_at_checked(STAMP.len())?;
        let owner = &name[..start];
        let is_stamp = stamp.replace(|c: char| c.is_ascii_digit(), "0") == STAMP;
        (is_stamp && owner.contains('_')).then_some(Name {
            owner,
            mark,
            stamp,
            is_receipt: rest == ".txt",
        })
    })
}

pub(super) struct Blackboard;

impl Adapter for Blackboard {
    fn has_mark(&self, name: &str) -> bool {
        split(name).is_some()
    }

    fn uploads(&self, items: Vec<Item>, hints: &Hints) -> Result<Vec<Upload>> {
        let names: Vec<(&Item, Name)> =
            items.iter().filter_map(|item| Some((item, split(&item.name)?))).collect();
        let receipts: BTreeMap<&str, Receipt> = names
            .iter()
            .filter_map(|(item, name)| Some((name.owner, receipt(item, name)?)))
            .collect();
        let owners: BTreeSet<&str> = names.iter().map(|(_, name)| name.owner).collect();
        let title = title(&owners, &receipts, hints)?;
        let with_files: BTreeSet<(&str, &str)> = names
            .iter()
            .filter(|(_, name)| !name.is_receipt)
            .map(|(_, name)| (name.owner, name.stamp))
            .collect();

        let mut uploads = Vec::new();
        for (item, Name { owner, stamp, is_receipt, .. }) in names {
            // If an attempt has only typed text and no files, keep its receipt so that staff review it.
            if is_receipt && with_files.contains(&(owner, stamp)) {
                continue;
            }
            let user = &owner[title.len()..];
            let name = receipts.get(owner).map_or(user, |receipt| &receipt.name);
            let (date, clock) = (&stamp[..10], stamp[11..].replace('-', ":"));
            uploads.push(Upload {
                item: item.clone(),
                student: user.to_owned(),
                account: Some(Account::new(name, user)),
                attempt: Some(Attempt::At(format!("{date} {clock}"))),
            });
        }
        Ok(uploads)
    }

    fn id(&self, table: &Table, row: &Row) -> Option<String> {
        table.id(row, Column::Login)
    }

    fn has_written(&self, table: &Table) -> bool {
        let mut headers = table.header.cells.iter();
        let is_typical = |header: &String| header == "Last Access" || assignment(header).is_some();
        table.has(Column::Login) && headers.any(is_typical)
    }

    fn exports(&self) -> &'static str {
        "from Blackboard, download the gradebook under Work Offline and pass it as --roster; \
         submission times come from the file names, so pass --time-zone instead of --times"
    }
}

/// Reads the receipt next to a file, if it exists and its username matches the file name.
fn receipt(item: &Item, Name { owner, mark, stamp, .. }: &Name) -> Option<Receipt> {
    let file = File::open(item.path.with_file_name(format!("{owner}_{mark}_{stamp}.txt"))).ok()?;
    let mut head = Vec::new();
    file.take(4096).read_to_end(&mut head).ok()?;
    let text = encoding_rs::UTF_8.decode(&head).0;
    let first = text.lines().next()?.replace('：', ":").replace('（', "(").replace('）', ")");
    let (name, username) = first.split_once(':')?.1.trim().strip_suffix(')')?.rsplit_once('(')?;
    // A name in another encoding is unreadable, but the username is enough.
    let name = if name.contains(char::REPLACEMENT_CHARACTER) { username } else { name };
    let receipt = Receipt { name: name.trim().to_owned(), username: username.to_owned() };
    owner.ends_with(&format!("_{username}")).then_some(receipt)
}

/// Returns the assignment title that all names start with, including the trailing underscore.
fn title<'a>(
    owners: &BTreeSet<&'a str>,
    receipts: &BTreeMap<&str, Receipt>,
    hints: &Hints,
) -> Result<&'a str> {
    let (Some(first), Some(last)) = (owners.first(), owners.last()) else { return Ok("") };
    let two =
        || format!("`{first}` and `{last}` belong to different assignments; grade each separately");
    let titles = first.match_indices('_').map(|(end, _)| &first[..=end]);
    let agreeing = |title: &str| {
        receipts.iter().filter(|(owner, one)| owner[title.len()..] == one.username).count()
    };
    let known =
        |title: &str| owners.iter().filter(|owner| hints.knows(&owner[title.len()..])).count();
    // The names are sorted, so any prefix shared by the first and last is shared by all.
    let common = titles.filter(|title| last.starts_with(title));
    let title = common.max_by_key(|title| (agreeing(title), known(title))).with_context(two)?;
    ensure!(agreeing(title) == receipts.len(), two());
    Ok(title)
}

/// Parses a header such as `Lab 3 [Total Pts: 35 Score] |77001`. Calculated columns, which have `up to` before their
/// points, are skipped.
pub(super) fn assignment(header: &str) -> Option<Assignment<'_>> {
    let (title, rest) = header.rsplit_once(" [Total Pts: ")?;
    let points = rest.split([' ', ']']).next()?;
    (points != "up").then(|| Assignment { title, points: table::number(points) })
}

/// Returns the gradebook upload file. Blackboard matches students by username, and the column by its id.
pub(super) fn sheet(roster: &Students, named: Option<&str>) -> Result<Sheet> {
    let copied = ["Last Name", "First Name", "Username"];
    let mut sheet = Sheet::copying(BLACKBOARD, roster, &copied, named.unwrap_or(UNNAMED));
    sheet.choose_column(roster.table, named, assignment)?;
    Ok(sheet)
}
