//! Finds the author of a freely named submission, such as `lab3-2026001-final.zip`, by their student number.

use std::collections::BTreeMap;
use std::ops::Range;

use super::people::Person;
use crate::files::text::{key, normalized};

/// A shorter number in a file name is more likely to be that of a lab, a section or a version.
const MIN_DIGITS: usize = 4;

/// A larger group is probably a course section, whose members submit separately.
const MAX_TEAM: usize = 6;

/// Maps a number or a name to positions in the roster.
type Index = BTreeMap<String, Vec<usize>>;

pub(super) struct Numbers<'p> {
    roster: &'p [Person],
    by_number: Index,
    by_name: Index,
    by_group: Index,
}

impl<'p> Numbers<'p> {
    pub(super) fn new(roster: &'p [Person]) -> Numbers<'p> {
        let is_number = |id: &&String| id.bytes().filter(u8::is_ascii_digit).count() >= MIN_DIGITS;
        let [mut by_number, mut by_name, mut by_group] = [const { Index::new() }; 3];
        for (n, person) in roster.iter().enumerate() {
            for number in person.names().chain(&person.likenesses).filter(is_number) {
                by_number.entry(number.to_lowercase()).or_default().push(n);
                // A spreadsheet may have added thousands separators.
                by_number.entry(key(number)).or_default().push(n);
            }
            for name in person.names().chain(&person.likenesses).filter_map(|name| word(name)) {
                by_name.entry(name).or_default().push(n);
            }
            if let Some(group) = person.group.as_deref().and_then(word) {
                by_group.entry(group).or_default().push(n);
            }
        }
        by_group.retain(|name, members| name.len() > 1 && (2..=MAX_TEAM).contains(&members.len()));
        Numbers { roster, by_number, by_name, by_group }
    }

    /// Returns the only student whose number is in `name`. Returns `None` if it also names another student or their team,
    /// because the number may then be mistyped, or the work shared.
    pub(super) fn owner(&self, name: &str) -> Option<Owner<'p>> {
        let name = normalized(name).to_lowercase();
        let (mut numbered, mut names, mut members) = (BTreeMap::new(), Vec::new(), Vec::new());
        for span in phrases(&name) {
            let phrase = &name[span.clone()];
            let date = name.get(span.start..span.start + "2026-11-25".len());
            let is_year = phrase.len() == 4 && date.is_some_and(|date| is_date(&key(date)));
            let owners = self.by_number.get(phrase).filter(|_| !is_year).into_iter().flatten();
            numbered.extend(owners.map(|owner| (owner, phrase)));
            names.extend(self.by_name.get(&key(phrase)).map(|bearers| (span, bearers)));
            members.extend(self.by_group.get(&key(phrase)).into_iter().flatten());
        }
        let (owner, number) = numbered.pop_first().filter(|_| numbered.is_empty())?;
        let (own, others): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|(_, all)| all.contains(owner));
        // One student's name may be a part of another's.
        let is_own = |span: &Range<usize>| {
            own.iter().any(|(own, _)| own.start <= span.start && span.end <= own.end)
        };
        let is_alone = !members.contains(&owner) && others.iter().all(|(span, _)| is_own(span));
        let may_be_date = own.is_empty() && is_date(number);
        is_alone.then(|| Owner { person: &self.roster[*owner], may_be_date })
    }
}

pub(super) struct Owner<'p> {
    pub(super) person: &'p Person,
    /// The number also reads as a year or a date, and no name confirms it.
    pub(super) may_be_date: bool,
}

/// Returns the key of a name, unless it has no letters.
fn word(name: &str) -> Option<String> {
    name.contains(char::is_alphabetic).then(|| key(name))
}

fn is_date(number: &str) -> bool {
    number.parse::<u32>().is_ok_and(|n| {
        matches!((n / 10_000, n / 100 % 100, n % 100), (0, 20, _) | (2000..2100, 1..=12, 1..=31))
    })
}

/// Returns the ranges of `text` that split neither a number nor a word in Latin letters.
fn phrases(text: &str) -> Vec<Range<usize>> {
    let splits = |at: usize, class: fn(&char) -> bool| {
        text[..at].ends_with(|c| class(&c)) && text[at..].starts_with(|c| class(&c))
    };
    let mut cuts: Vec<usize> = (0..=text.len()).filter(|at| text.is_char_boundary(*at)).collect();
    cuts.retain(|at| !splits(*at, char::is_ascii_digit) && !splits(*at, char::is_ascii_alphabetic));
    let from = |(n, &start): (usize, &usize)| cuts[n + 1..].iter().map(move |&end| start..end);
    cuts.iter().enumerate().flat_map(from).collect()
}
