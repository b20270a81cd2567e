//! Infers the author of a freely named submission, such as `lab3-2026001-Varga.zip`.
//!
//! A *clue* is any part of the name that points at people on the roster: a number, a login, an email address, a name or
//! a part of one. The submission is matched only if exactly one student fits every clue.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use deunicode::deunicode;

use super::entry::Inference;
use super::people::Person;
use crate::files::text::{key, normalized};

/// A shorter number in a file name is more likely to be that of a lab, a section or a version.
const MIN_DIGITS: usize = 4;

/// A larger group is probably a course section, whose members submit separately.
const MAX_TEAM: usize = 6;

/// Words that describe the work, and say nothing about its author.
#[rustfmt::skip]
const ROUTINE: [&str; 21] = [
    "lab", "labs", "raft", "kvraft", "part", "hw", "homework", "assignment", "project", "submission", "solution", "code",
    "src", "final", "pdf", "report", "实", "验", "作", "业", "班",
];

pub(super) struct Clues<'p> {
    roster: &'p [Person],
    index: BTreeMap<String, Bearers>,
    /// The length of the longest key in `index`.
    longest: usize,
}

/// The people whom one clue points at.
#[derive(Default)]
struct Bearers {
    /// Their positions in the roster.
    people: BTreeSet<usize>,
    /// `false` for a part of a name, which people outside the class have too.
    is_whole: bool,
    /// The clue is the name of a team, so the work is not one person's.
    is_team: bool,
}

pub(super) enum Reading<'p> {
    Author(&'p Person, Inference),
    /// The name does not identify one student. Holds everyone who is the only bearer of some clue.
    Unclear(Vec<&'p Person>),
}

impl<'p> Clues<'p> {
    pub(super) fn new(roster: &'p [Person]) -> Clues<'p> {
        let mut index: BTreeMap<String, Bearers> = BTreeMap::new();
        let mut teams: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
        for (n, person) in roster.iter().enumerate() {
            let names = person.full_names.iter().chain(&person.likenesses);
            let wholes = names.clone().chain(&person.own_ids).flat_map(|name| spellings(name));
            let parts = names.flat_map(|name| parts(name));
            for (clue, is_whole) in
                wholes.map(|one| (one, true)).chain(parts.map(|one| (one, false)))
            {
                let bearers = index.entry(clue).or_default();
                bearers.people.insert(n);
                bearers.is_whole |= is_whole;
            }
            if let Some(group) = &person.group {
                teams.entry(joined(&words(group))).or_default().insert(n);
            }
        }
        for (name, people) in teams {
            if name.contains(char::is_alphabetic) && (2..=MAX_TEAM).contains(&people.len()) {
                index.insert(name, Bearers { people, is_whole: false, is_team: true });
            }
        }
        index.retain(|clue, _| !is_routine(clue));
        Clues { roster, longest: index.keys().map(String::len).max().unwrap_or(0), index }
    }

    pub(super) fn read(&self, name: &str) -> Reading<'p> {
        let words = words(name);
        let clues = self.find(&words);
        let is_odd = |n: usize| {
            !is_routine(&words[n].text) && clues.iter().all(|(span, _)| !span.contains(&n))
        };
        let rest: BTreeSet<String> =
            (0..words.len()).filter(|n| is_odd(*n)).map(|n| words[n].text.clone()).collect();
        let text = |span: &Range<usize>| joined(&words[span.clone()]);

        // A clue can contradict the others without being enough for a match. `Mara Smith` may be an auditor, and not
        // Mara Quill. Likewise, `jsmith2` is not `jsmith`.
        let is_enough = |(span, bearers): &(Range<usize>, &Bearers)| {
            let next = words.get(span.end).filter(|word| word.is_attached);
            let is_embedded = next.is_some_and(|word| word.is_number() || is_odd(span.end))
                || words[span.start].is_attached && is_odd(span.start - 1);
            let is_distinct = bearers.is_whole && text(span).len() > 2;
            is_student_number(&text(span)) || !is_embedded && (is_distinct || rest.is_empty())
        };
        let rarest = clues.iter().map(|(_, bearers)| &bearers.people).min_by_key(|all| all.len());
        let fits = |n: &&usize| clues.iter().all(|(_, one)| !one.is_team && one.people.contains(n));
        let mut fitting = rarest.into_iter().flatten().filter(fits);
        if let (Some(n), None) = (fitting.next(), fitting.next())
            && clues.iter().any(is_enough)
        {
            let clues: Vec<String> = clues.iter().map(|(span, _)| text(span)).collect();
            let unconfirmed = clues.iter().all(|clue| is_student_number(clue)).then_some(rest);
            return Reading::Author(&self.roster[*n], Inference { clues, unconfirmed });
        }
        let sole = clues.iter().map(|(_, one)| &one.people).filter(|people| people.len() == 1);
        Reading::Unclear(sole.flatten().map(|n| &self.roster[*n]).collect())
    }

    /// Returns each clue with its range of words. Omits clues within a longer one, since one student's name may be a
    /// part of another's.
    fn find(&self, words: &[Word]) -> Vec<(Range<usize>, &Bearers)> {
        let mut clues: Vec<(Range<usize>, &Bearers)> = Vec::new();
        for start in 0..words.len() {
            let phrases = (start + 1..=words.len()).map(|end| (end, joined(&words[start..end])));
            let known = phrases
                .take_while(|(_, phrase)| phrase.len() <= self.longest)
                .filter_map(|(end, phrase)| Some((start..end, self.index.get(&phrase)?)));
            let covered = clues.last().map_or(0, |(span, _)| span.end);
            clues.extend(known.last().filter(|(span, _)| span.end > covered));
        }
        clues
    }
}

/// A number, a word in lower-case ASCII, or one character of a script that is written without spaces.
struct Word {
    text: String,
    /// No space or punctuation separates this word from the previous one, as in `lab3` or `MaraQuill`.
    is_attached: bool,
}

impl Word {
    fn is_number(&self) -> bool {
        self.text.starts_with(|c: char| c.is_ascii_digit())
    }
}

fn words(name: &str) -> Vec<Word> {
    let chars: Vec<char> = normalized(name).chars().collect();
    let continues = |a: &char, b: &char| {
        [a, b].iter().all(|c| c.is_alphanumeric() && !is_ideograph(**c))
            && a.is_ascii_digit() == b.is_ascii_digit()
            && !(a.is_lowercase() && b.is_uppercase())
    };
    let (mut words, mut is_attached) = (Vec::new(), false);
    for run in chars.chunk_by(continues) {
        let text = String::from_iter(run);
        let mut text = if is_ideograph(run[0]) { text } else { deunicode(&text).to_lowercase() };
        text.retain(char::is_alphanumeric);
        let is_word = run[0].is_alphanumeric() && !text.is_empty();
        words.extend(is_word.then_some(Word { text, is_attached }));
        is_attached = is_word;
    }
    words
}

/// Concatenates words, but keeps numbers apart, so that a date does not become a student number.
fn joined(words: &[Word]) -> String {
    let mut text = String::new();
    for word in words {
        if word.is_number() && text.ends_with(|c: char| c.is_ascii_digit()) {
            text.push('-');
        }
        text.push_str(&word.text);
    }
    text
}

/// Returns the ways in which a file name may spell a whole name or id.
fn spellings(name: &str) -> Vec<String> {
    let own = joined(&words(name));
    // A spreadsheet may have added thousands separators.
    let mut all = vec![own.replace('-', ""), own];
    if let Some((family, given)) = chinese(name) {
        let orders = [[&*family, &given], [&given, &family]];
        all.extend(orders.map(|order| key(&deunicode(&order.concat()))));
    }
    all
}

fn parts(name: &str) -> Vec<String> {
    if let Some((_, given)) = chinese(name) {
        return Vec::from_iter(Some(given).filter(|given| given.chars().count() > 1));
    }
    // A number's letters, such as the `PB` of `PB26002`, are no name.
    let pieces =
        name.split([' ', ',']).filter(|piece| !piece.contains(|c: char| c.is_ascii_digit()));
    // Both `Smith` and `SmithJones` may stand for `Smith-Jones`.
    let pieces = pieces.flat_map(|piece| piece.split(|c: char| !c.is_alphabetic()).chain([piece]));
    pieces.map(|piece| joined(&words(piece))).collect()
}

/// Splits a name in ideographs into the family name, which is usually one character, and the given name.
fn chinese(name: &str) -> Option<(String, String)> {
    let name = key(name);
    let mut chars = name.chars();
    let family = chars.next().filter(|_| name.chars().all(is_ideograph))?;
    Some((family.to_string(), chars.collect()))
}

/// Also `true` for kana and hangul.
fn is_ideograph(c: char) -> bool {
    c >= '\u{2e80}'
}

fn is_student_number(clue: &str) -> bool {
    clue.bytes().filter(u8::is_ascii_digit).count() >= MIN_DIGITS
}

/// Returns `true` for a word that any file name may have, such as the `lab`, `3` and `a` of `lab3a`.
fn is_routine(word: &str) -> bool {
    let is_short_number = !word.contains(char::is_alphabetic) && !is_student_number(word);
    word.len() < 2 || is_short_number || ROUTINE.contains(&word)
}
