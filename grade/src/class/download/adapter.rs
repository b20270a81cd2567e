//! The interface that keeps platform-specific code out of the rest of `class`. Each platform implements it in a
//! separate file in `platforms/`.

use std::collections::BTreeSet;

use anyhow::Result;

use super::entry::{Account, Attempt};
use super::item::Item;
use super::recipient::Recipient;
use crate::class::tables::columns::Column;
use crate::class::tables::table::{Row, Table};
use crate::files::text;

/// Parses one platform's bulk downloads and exported tables.
pub(crate) trait Adapter {
    /// Returns `true` if a file name has the marker that this platform adds to every name in a download.
    fn has_mark(&self, _name: &str) -> bool {
        false
    }

    /// Identifies the student who submitted each item. The items are parsed together, because a single name can be
    /// ambiguous.
    fn uploads(&self, items: Vec<Item>, hints: &Hints) -> Result<Vec<Upload>>;

    /// Returns the id that the platform's downloads use for the student in this row, if the row appears to contain one.
    fn id(&self, _table: &Table, _row: &Row) -> Option<String> {
        None
    }

    /// Returns `true` if this platform exported the table. The ids in such a table are known to match the ids in the
    /// platform's downloads.
    fn has_written(&self, _table: &Table) -> bool {
        false
    }

    /// Returns the address for feedback on an upload, if the platform accepts feedback in bulk.
    fn recipient(&self, _upload: &Upload) -> Option<Recipient> {
        None
    }

    /// Returns advice on which files to export from this platform for `--roster` and `--times`.
    fn exports(&self) -> &'static str {
        "check that it is the right table for this class"
    }
}

/// An uploaded file or folder, with the information parsed from its name.
#[derive(Debug, Clone)]
pub(crate) struct Upload {
    pub(crate) item: Item,
    pub(crate) student: String,
    pub(crate) account: Option<Account>,
    pub(crate) attempt: Option<Attempt>,
}

/// Information from the command line and the roster that helps to parse the file names in a download.
pub(crate) struct Hints {
    /// `true` if staff specified the platform explicitly.
    pub(crate) is_certain: bool,
    /// The roster's ids, aliases and groups, normalized with [`text::key`].
    pub(crate) known: BTreeSet<String>,
}

/// Advice to append to an error when the file names may not come from a platform at all.
pub(crate) const OTHERWISE: &str =
    "or use --platform none if each submission is named after its student";

impl Upload {
    pub(crate) fn plain(item: Item) -> Upload {
        Upload { student: item.name.clone(), item, account: None, attempt: None }
    }
}

impl Hints {
    pub(crate) fn knows(&self, name: &str) -> bool {
        self.known.contains(&text::key(name))
    }
}

/// Returns the value in a row's student column if that value is a number. Staff may have entered the student's numeric
/// platform id instead of a name.
pub(crate) fn number_as_name(table: &Table, row: &Row) -> Option<String> {
    table.id(row, Column::Student).filter(|cell| is_number(cell))
}

pub(crate) fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
