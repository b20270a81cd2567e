//! The changes of names that a power loss can undo, and the rules by which they become durable.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::Duration;

use labrt::rand::Rng;
use labrt::sim;

use crate::chance::{self, Fate};
use crate::tree::{Directory, Entry};

/// A name in a directory.
pub(crate) type Name = (Directory, OsString);

pub(crate) type Names = BTreeMap<Name, Entry>;

/// When a change of a name becomes durable.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Rule {
    /// In order, and with the sync of any directory, or of the file that it has created.
    #[default]
    Lenient,
    /// In any order, and only with the sync of its own directory.
    Strict,
}

/// An atomic change: a creation has only a new name, a removal only an old one, and a rename both.
pub(crate) struct Change {
    pub(crate) entry: Entry,
    pub(crate) old: Option<Name>,
    pub(crate) new: Option<Name>,
    /// The empty directory that it removes or replaces.
    pub(crate) emptied: Option<Directory>,
    /// The change in words, such as `the removal of a`.
    pub(crate) what: String,
}

impl Change {
    pub(crate) fn apply(&self, names: &mut Names) {
        if let Some(old) = &self.old {
            names.remove(old);
        }
        if let Some(new) = &self.new {
            names.insert(new.clone(), self.entry.clone());
        }
    }

    fn names(&self) -> impl Iterator<Item = &Name> {
        self.new.iter().chain(&self.old)
    }

    /// Returns `true` if no file system could keep this change without an earlier one.
    fn needs(&self, earlier: &Change) -> bool {
        let moves_a_directory =
            |change: &Change| change.entry.file().is_err() && change.names().count() == 2;
        let is_involved =
            |name: &Name| self.names().any(|own| own == name) || self.emptied == Some(name.0);
        // Out of order, two directories could end up inside each other.
        earlier.names().any(is_involved) || (moves_a_directory(self) && moves_a_directory(earlier))
    }
}

#[derive(Default)]
pub(crate) struct Journal {
    pub(crate) synced: Names,
    /// The changes since, by their numbers.
    pending: BTreeMap<u64, Change>,
    next_number: u64,
    /// Since when some change has always been pending.
    pub(crate) unsynced_since: Option<Duration>,
}

impl Journal {
    pub(crate) fn push(&mut self, change: Change) {
        self.pending.insert(self.next_number, change);
        self.next_number += 1;
        self.unsynced_since.get_or_insert(sim::elapsed());
    }

    /// Returns the beginning of a sync, which covers only the changes before it.
    pub(crate) fn mark(&self) -> u64 {
        self.next_number
    }

    pub(crate) fn sync(&mut self, entry: &Entry, mark: u64, rule: Rule) {
        let is_covered = |change: &Change| match (entry, rule) {
            (Entry::File(_), Rule::Lenient) => change.old.is_none() && change.entry == *entry,
            (Entry::File(_), Rule::Strict) => false,
            (Entry::Directory(_), Rule::Lenient) => true,
            // A rename belongs to the directory of its new name.
            (Entry::Directory(directory), Rule::Strict) => {
                change.names().next().is_some_and(|name| name.0 == *directory)
            }
        };
        let mut covered: Vec<(u64, &Change)> = Vec::new();
        for (number, change) in self.pending.range(..mark).rev() {
            let holds_up =
                |(_, later): &(u64, &Change)| rule == Rule::Lenient || later.needs(change);
            if is_covered(change) || covered.iter().any(holds_up) {
                covered.push((*number, change));
            }
        }
        let numbers: Vec<u64> = covered.iter().rev().map(|(number, _)| *number).collect();
        for change in numbers.iter().filter_map(|number| self.pending.remove(number)) {
            change.apply(&mut self.synced);
        }
        self.unsynced_since.take_if(|_| self.pending.is_empty());
    }

    /// Keeps some of the pending changes, and describes the others.
    pub(crate) fn lose_power(&mut self, rule: Rule, rng: &mut Rng) -> Vec<String> {
        self.unsynced_since = None;
        let count = self.pending.len();
        let fates = match rule {
            Rule::Strict => chance::fates(count, rng),
            Rule::Lenient => {
                let kept = count - chance::cut(0..count + 1, rng);
                [vec![Fate::Kept; kept], vec![Fate::Lost; count - kept]].concat()
            }
        };
        let mut lost: Vec<Change> = Vec::new();
        for (change, fate) in std::mem::take(&mut self.pending).into_values().zip(fates) {
            if fate == Fate::Kept && !lost.iter().any(|earlier| change.needs(earlier)) {
                change.apply(&mut self.synced);
            } else {
                lost.push(change);
            }
        }
        lost.into_iter().map(|change| change.what).collect()
    }
}
