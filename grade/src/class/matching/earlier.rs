//! Keeps a grading run's scores when it is resumed, although the release that began it matched files by other rules.

use std::path::Path;

use super::decisions::{KEPT, WAIT, has_table};
use super::finding::{Finding, Owner};
use super::keys::is_particle_in;
use super::owners::Owners;
use crate::class::download::entry::Entry;
use crate::class::gradebook::Gradebook;
use crate::class::reserved::HISTORY;
use crate::class::tables::unused::{Fact, Kind, Unused};
use crate::files::text::key;

/// The subject under which earlier releases withheld the scores of namesakes who fit one file.
const NAMESAKES: &str = "the roster";

/// The results that a grading run continues from.
pub(super) struct Earlier<'o> {
    owners: &'o Owners<'o>,
    book: Gradebook,
    predates_table: bool,
    predates_history: bool,
}

impl<'o> Earlier<'o> {
    pub(super) fn read(folder: &Path, owners: &'o Owners<'o>) -> Option<Earlier<'o>> {
        let book = Gradebook::read(folder).ok().filter(|book| !book.roster.is_empty())?;
        let predates_table = book.guesses.rows.is_empty() && !has_table(folder);
        let predates_history = !folder.join(HISTORY).exists();
        Some(Earlier { owners, book, predates_table, predates_history })
    }

    pub(super) fn was_inferred(&self, file: &Entry) -> bool {
        self.book.guesses.inferred.contains_key(&file.name)
    }

    /// Returns the student who had a file, or its author if it was unmatched.
    fn student(&self, file: &Entry) -> Option<&String> {
        let row = self.book.rows.iter().find(|row| row.submission == file.name);
        // A report beside the work has no row, only a note.
        let is_note = |fact: &Fact| fact.subject.starts_with(&format!("{},", file.file));
        let noted = || self.book.roster.keys().find(|name| self.book.unused.of(name).any(is_note));
        row.map(|row| &row.student).or_else(noted)
    }

    /// Returns the suggestion and decision of a row in `matches.csv`, if today's rule would change the file's result.
    pub(super) fn row(&self, file: &Entry, found: &Finding<'o>) -> Option<(&'o Owner<'o>, &str)> {
        let mut keys = self.book.guesses.inferred.get(&file.name).into_iter().flatten();
        let fits_a_newcomer = |word: &str| {
            let people = self.owners.all.iter().flat_map(|owner| &owner.members);
            let mut new = people.filter(|person| !self.book.roster.contains_key(&person.name));
            new.any(|person| person.name.split([' ', ',']).any(|part| key(part) == key(word)))
        };
        let student = self.student(file).filter(|student| {
            let was_by_particle =
                |word: &String| is_particle_in(word, student) && !fits_a_newcomer(word);
            self.predates_table || self.predates_history && keys.any(was_by_particle)
        })?;
        if !self.book.roster.contains_key(student) {
            // As a resubmission, a file that was unmatched could replace or withhold a score. A new alias is meant to.
            let has_work = found.people.iter().any(|person| {
                person.alias.as_ref().is_none_or(|alias| key(alias) != key(&file.author))
                    && !self.book.unused.is_in_doubt(&person.name)
                    && self.book.rows.iter().any(|row| row.student == person.name)
            });
            return has_work.then_some((found.owner?, WAIT));
        }
        let is_doubt = |fact: &Fact| fact.kind == Kind::Contested || fact.subject == NAMESAKES;
        let is_questioned = found.people.is_empty() && !self.book.unused.of(student).any(is_doubt);
        let group = found.owner.filter(|one| one.members.iter().any(|it| it.name == *student));
        is_questioned.then_some((group.or_else(|| self.owners.student(student))?, KEPT))
    }

    /// If a waiting file was that of one of several namesakes, withholds their scores again and returns that one.
    /// Otherwise the file would now withhold the zeros of the whole class.
    pub(super) fn namesake(&self, file: &Entry, unused: &mut Unused) -> Option<&String> {
        let student = self.student(file)?;
        let doubt = self.book.unused.of(student).find(|fact| fact.subject == NAMESAKES)?;
        for (name, fact) in self.book.unused.doubts().filter(|(_, fact)| *fact == doubt) {
            unused.add(name, [fact.clone()]);
        }
        Some(student)
    }
}
