//! Parses GitHub Classroom downloads, which have one repository per submission, named `ASSIGNMENT-USERNAME` or
//! `ASSIGNMENT-GROUP`.
//!
//! Both parts can contain hyphens, so the roster's usernames are used to find where the assignment name ends.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Result, bail};

use crate::class::download::adapter::{Adapter, Hints, Upload};
use crate::class::download::entry::Account;
use crate::class::download::item::{self, Item};
use crate::class::tables::columns::Column;
use crate::class::tables::table::{Row, Table};
use crate::maps::grouped;

/// Returns `true` if the items look like Classroom repositories: for some prefix, more items are named
/// `PREFIX-USERNAME` than just `USERNAME`. Here `USERNAME` is any username on the roster.
pub(super) fn is_download(items: &[Item], hints: &Hints) -> bool {
    let plain = items.iter().filter(|item| hints.knows(&item.name)).count();
    prefixes(items, hints).values().any(|users| users.len() > plain)
}

/// Returns `true` for the `ASSIGNMENT-submissions` folder that `gh classroom clone student-repos` creates.
pub(super) fn is_clone(folder: &Path, items: &[Item]) -> bool {
    let name = item::stem(folder);
    name.strip_suffix("submissions").is_some_and(|prefix| {
        prefix.ends_with('-') && items.iter().any(|item| item.name.starts_with(prefix))
    })
}

/// Maps each prefix, such as `lab3-`, to the names from the roster that follow it in the items' names.
fn prefixes<'a>(items: &'a [Item], hints: &Hints) -> BTreeMap<&'a str, Vec<&'a str>> {
    let splits = |it: &'a Item| it.name.match_indices('-').map(|(at, _)| it.name.split_at(at + 1));
    grouped(items.iter().flat_map(splits).filter(|(_, user)| hints.knows(user)))
}

pub(super) struct Classroom;

impl Adapter for Classroom {
    fn uploads(&self, items: Vec<Item>, hints: &Hints) -> Result<Vec<Upload>> {
        let mut by_prefix = prefixes(&items, hints);
        let most = by_prefix.values().map(Vec::len).max();
        by_prefix.retain(|_, users| Some(users.len()) == most);
        let prefix = match by_prefix.into_keys().collect::<Vec<_>>()[..] {
            [prefix] => prefix.to_owned(),
            [] => bail!(
                "no repository name ends with a username from the roster; pass the GitHub \
                 Classroom roster as --roster"
            ),
            [first, second, ..] => bail!(
                "the assignment prefix in the repository names could be `{first}` or `{second}`; \
                 pass the repositories for a single assignment, or use --platform none and list \
                 their names in an `alias` column"
            ),
        };
        let upload = |item: Item| Upload {
            account: item.name.strip_prefix(&prefix).map(|user| Account::new(user, user)),
            ..Upload::plain(item)
        };
        Ok(items.into_iter().map(upload).collect())
    }

    fn id(&self, table: &Table, row: &Row) -> Option<String> {
        table.id(row, Column::Github).or_else(|| table.id(row, Column::Login))
    }

    fn has_written(&self, table: &Table) -> bool {
        table.has(Column::Github)
    }

    fn exports(&self) -> &'static str {
        "from GitHub Classroom, download this assignment's grades, and pass them as --roster and --times"
    }
}

/// Assigns each repository to the student or group listed in the grades table. Returns `true` if any matched.
///
/// The table is needed because a student's second repository ends in `-1`, so its name does not identify the owner.
pub(in crate::class) fn assign(uploads: &mut [Upload], grades: &Table) -> bool {
    let mut owners = BTreeMap::new();
    for row in &grades.rows {
        let repository = grades.cell(row, Column::Repository).to_lowercase();
        let owner = grades.value(row, Column::Group).or(grades.value(row, Column::Github));
        owners.extend(owner.map(|owner| (repository, owner)));
    }
    let owner = |upload: &Upload| owners.get(&upload.item.name.to_lowercase()).copied();
    let found: BTreeSet<String> = uploads.iter().filter_map(owner).map(str::to_lowercase).collect();
    for upload in uploads {
        match owner(upload) {
            Some(owner) => upload.account = Some(Account::new(owner, owner)),
            // This repository is not in the table, so its owner was guessed from its name. Discard the guess if the
            // table lists a different repository for that owner.
            None if upload
                .account
                .as_ref()
                .is_some_and(|one| found.contains(&one.id.to_lowercase())) =>
            {
                upload.account = Some(Account::new(&upload.item.name, ""));
            }
            None => {}
        }
    }
    !found.is_empty()
}
