//! Finds the author of a freely named submission, such as `lab3-2026001-final.zip`, by their student number.

use std::collections::{BTreeMap, BTreeSet};

use super::people::Person;
use crate::files::text::{key, normalized};

/// A shorter number in a file name is more likely to be that of a lab, a section or a version.
const MIN_DIGITS: usize = 4;

/// Maps a number or a name to positions in the roster.
type Index = BTreeMap<String, Vec<usize>>;

pub(super) struct Numbers<'p> {
    roster: &'p [Person],
    by_number: Index,
    by_name: Index,
    groups: BTreeSet<String>,
}

impl<'p> Numbers<'p> {
    pub(super) fn new(roster: &'p [Person]) -> Numbers<'p> {
        let is_number = |id: &&String| id.bytes().filter(u8::is_ascii_digit).count() >= MIN_DIGITS;
        let (mut by_number, mut by_name) = (Index::new(), Index::new());
        for (n, person) in roster.iter().enumerate() {
            for number in person.names().filter(is_number) {
                by_number.entry(number.to_lowercase()).or_default().push(n);
                // A spreadsheet may have added thousands separators.
                by_number.entry(key(number)).or_default().push(n);
            }
            for name in person.names().chain(&person.likenesses).filter_map(|name| word(name)) {
                by_name.entry(name).or_default().push(n);
            }
        }
        let groups = roster.iter().filter_map(|person| word(person.group.as_ref()?)).collect();
        Numbers { roster, by_number, by_name, groups }
    }

    /// Returns the only student whose number is in `name`. Returns `None` if it also names another student or a group,
    /// because the number may then be mistyped, or the work shared.
    pub(super) fn owner(&self, name: &str) -> Option<Owner<'p>> {
        let name = normalized(name).to_lowercase();
        let (mut numbered, mut names) = (BTreeMap::new(), Vec::new());
        for phrase in phrases(&name) {
            let owners = self.by_number.get(phrase).into_iter().flatten();
            numbered.extend(owners.map(|owner| (owner, phrase)));
            names.extend(self.by_name.get_key_value(&key(phrase)));
            (!self.groups.contains(&key(phrase))).then_some(())?;
        }
        let (owner, number) = numbered.pop_first().filter(|_| numbered.is_empty())?;
        let (own, others): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|(_, all)| all.contains(owner));
        // One student's name may be a part of another's.
        let is_alone =
            others.iter().all(|(other, _)| own.iter().any(|(own, _)| own.contains(*other)));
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

/// Returns the substrings of `text` that split neither a number nor a word in Latin letters.
fn phrases(text: &str) -> Vec<&str> {
    let splits = |at: usize, class: fn(&char) -> bool| {
        text[..at].ends_with(|c| class(&c)) && text[at..].starts_with(|c| class(&c))
    };
    let mut cuts: Vec<usize> = (0..=text.len()).filter(|at| text.is_char_boundary(*at)).collect();
    cuts.retain(|at| !splits(*at, char::is_ascii_digit) && !splits(*at, char::is_ascii_alphabetic));
    let from =
        |(n, &start): (usize, &usize)| cuts[n + 1..].iter().map(move |&end| &text[start..end]);
    cuts.iter().enumerate().flat_map(from).collect()
}
