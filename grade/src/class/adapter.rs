//! What each platform implements, in a file of its own in `platforms/`.

use std::collections::BTreeSet;

use anyhow::Result;

use super::columns::Column;
use super::entry::{Account, Attempt};
use super::item::Item;
use super::table::{Row, Table};
use crate::files::text;

/// Reads the downloads and the tables of one platform.
pub(super) trait Adapter {
    /// Returns `true` if a name has something that this platform adds to all names in a download.
    fn has_mark(&self, _name: &str) -> bool {
        false
    }

    /// Finds the student of each item. They are read together, because one name alone can be ambiguous.
    fn uploads(&self, items: Vec<Item>, hints: &Hints) -> Result<Vec<Upload>>;

    /// Returns the id that the student of a row has in downloads, if the row seems to have it.
    fn id(&self, _table: &Table, _row: &Row) -> Option<String> {
        None
    }

    /// Returns `true` if a table is from this platform, so that its ids are surely those of the downloads.
    fn has_written(&self, _table: &Table) -> bool {
        false
    }

    /// Returns what to export from this platform for `--roster` and `--times`.
    fn exports(&self) -> Option<&'static str> {
        None
    }
}

/// A file or a folder, and what its name says about it.
#[derive(Debug, Clone)]
pub(super) struct Upload {
    pub(super) item: Item,
    pub(super) student: String,
    pub(super) account: Option<Account>,
    pub(super) attempt: Option<Attempt>,
}

/// What is known about a download, other than its names.
pub(super) struct Hints {
    /// `true` if staff have named the platform.
    pub(super) is_certain: bool,
    /// The roster's ids, aliases and groups, as [`text::key`] writes them.
    pub(super) known: BTreeSet<String>,
}

/// The end of an error about names that may not be those of a platform.
pub(super) const OTHERWISE: &str =
    "or use --platform none if each submission is named after its student";

impl Upload {
    pub(super) fn plain(item: Item) -> Upload {
        Upload { student: item.name.clone(), item, account: None, attempt: None }
    }
}

impl Hints {
    pub(super) fn knows(&self, name: &str) -> bool {
        self.known.contains(&text::key(name))
    }
}

/// Returns the student's name in a row if it is a number. Staff may have put the platform's id there.
pub(super) fn number_as_name(table: &Table, row: &Row) -> Option<String> {
    table.id(row, Column::Student).filter(|cell| is_number(cell))
}

pub(super) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
