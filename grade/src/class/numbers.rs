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
            by_name.entry(key(&person.given)).or_default().push(n);
        }
        Numbers { roster, by_number, by_name }
    }

    /// Returns the only student whose number is in `name`. Returns `None` if it has another student's name instead of
    /// theirs, because the number may then be mistyped.
    pub(super) fn owner(&self, name: &str) -> Option<&'p Person> {
        let [mut numbered, mut named] = [const { BTreeSet::<usize>::new() }; 2];
        for phrase in phrases(&normalized(name).to_lowercase()) {
            numbered.extend(self.by_number.get(phrase).into_iter().flatten());
            named.extend(self.by_name.get(&key(phrase)).into_iter().flatten());
        }
        let owner = numbered.first().filter(|_| numbered.len() == 1)?;
        (named.is_empty() || named.contains(owner)).then(|| &self.roster[*owner])
    }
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
