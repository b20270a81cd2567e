//! Infers the author of a freely named submission, such as `lab3-2026001-Varga.zip`.
//!
//! A *clue* is any part of the name that points at people on the roster: a number, a login, an email address, a name or
//! a part of one. The submission is matched only if exactly one student fits every clue.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use deunicode::deunicode;

use super::entry::Inference;
use super::people::Person;
use super::words::{Word, is_ideograph, joined, words};
use crate::files::text::key;

/// A shorter number in a file name is more likely to be that of a lab, a section or a version.
const MIN_DIGITS: usize = 4;

/// A larger group is probably a course section, whose members submit separately.
const MAX_TEAM: usize = 6;

/// A shorter name within a word, such as the `an` of `anna`, is probably there by chance.
const MIN_GLUED: usize = 4;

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
    kind: Kind,
}

/// If a clue is of several kinds, the last one applies.
#[derive(Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// A part of a name, which people outside the class have too.
    #[default]
    Part,
    Name,
    Id,
    /// The name of a team, so the work is not one person's.
    Team,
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
            let wholes = names.clone().map(|name| (spellings(name), Kind::Name));
            let parts = names.map(|name| (parts(name), Kind::Part));
            let ids = person.own_ids.iter().map(|id| (spellings(id), Kind::Id));
            for (clues, kind) in wholes.chain(parts).chain(ids) {
                for clue in clues {
                    let bearers = index.entry(clue).or_default();
                    bearers.people.insert(n);
                    bearers.kind = bearers.kind.max(kind);
                }
            }
            if let Some(group) = &person.group {
                teams.entry(joined(&words(group))).or_default().insert(n);
            }
        }
        for (name, people) in teams {
            if name.contains(char::is_alphabetic) && (2..=MAX_TEAM).contains(&people.len()) {
                index.insert(name, Bearers { people, kind: Kind::Team });
            }
        }
        index.retain(|clue, _| !is_routine(clue));
        Clues { roster, longest: index.keys().map(String::len).max().unwrap_or(0), index }
    }

    pub(super) fn read(&self, name: &str) -> Reading<'p> {
        let words: Vec<Word> = words(name).into_iter().flat_map(|word| self.unglue(word)).collect();
        let clues = self.find(&words);
        let is_odd = |n: usize| {
            !is_routine(&words[n].text) && clues.iter().all(|(span, _)| !span.contains(&n))
        };
        let rest: BTreeSet<String> =
            (0..words.len()).filter(|n| is_odd(*n)).map(|n| words[n].text.clone()).collect();
        let text = |span: &Range<usize>| joined(&words[span.clone()]);

        // A clue can contradict the others without being enough for a match. `Mara Smith` and `Ana Mara Quill` may be
        // auditors, and not Mara Quill. Likewise, `jsmith2` is not `jsmith`.
        let is_enough = |(span, bearers): &(Range<usize>, &Bearers)| {
            let extends = |outer: usize, inner: usize| {
                let Some(word) = words.get(outer) else { return false };
                match words[outer.max(inner)].gap {
                    0 => is_odd(outer) || outer > inner && word.is_number(),
                    1 => {
                        bearers.kind == Kind::Name && is_odd(outer) && word.resembles(&words[inner])
                    }
                    _ => false,
                }
            };
            let is_embedded = extends(span.end, span.end - 1)
                || span.start > 0 && extends(span.start - 1, span.start);
            let is_distinct = matches!(bearers.kind, Kind::Name | Kind::Id) && text(span).len() > 2;
            is_student_number(&text(span)) || !is_embedded && (is_distinct || rest.is_empty())
        };
        let rarest = clues.iter().map(|(_, bearers)| &bearers.people).min_by_key(|all| all.len());
        let fits = |n: &&usize| {
            clues.iter().all(|(_, one)| one.kind != Kind::Team && one.people.contains(n))
        };
        let mut fitting = rarest.into_iter().flatten().filter(fits);
        if let (Some(n), None) = (fitting.next(), fitting.next())
            && clues.iter().any(is_enough)
        {
            let clues: Vec<String> = clues.iter().map(|(span, _)| text(span)).collect();
            let is_confirmed = !clues.iter().all(|clue| is_student_number(clue));
            return Reading::Author(&self.roster[*n], Inference { clues, rest, is_confirmed });
        }
        let sole = clues.iter().map(|(_, one)| &one.people).filter(|people| people.len() == 1);
        Reading::Unclear(sole.flatten().map(|n| &self.roster[*n]).collect())
    }

    /// Splits an unknown word that consists of two names, such as `vargaoduya`.
    fn unglue(&self, word: Word) -> Vec<Word> {
        let is_known = |text: &str| self.index.contains_key(text);
        if word.is_number() || is_known(&word.text) {
            return vec![word];
        }
        let mut halves = (MIN_GLUED..=word.text.len().saturating_sub(MIN_GLUED))
            .filter_map(|at| word.text.split_at_checked(at));
        let Some((a, b)) = halves.find(|(a, b)| is_known(a) && is_known(b)) else {
            return vec![word];
        };
        vec![Word { text: a.to_owned(), ..word }, Word { text: b.to_owned(), gap: 0, ..word }]
    }

    /// Returns each clue with its range of words. Omits clues within a longer one, since one student's name may be a
    /// part of another's.
    fn find(&self, words: &[Word]) -> Vec<(Range<usize>, &Bearers)> {
        let mut clues: Vec<(Range<usize>, &Bearers)> = Vec::new();
        for start in 0..words.len() {
            let covered = clues.last().map_or(0, |(span, _)| span.end);
            // Neighbouring characters often spell someone's given name by chance, as 强文 in `徐强_文档`.
            let is_chance = |span: &Range<usize>, bearers: &Bearers| {
                let is_apart = |word: &Word| word.gap > 0 && !word.text.is_ascii();
                let is_split = words[start + 1..span.end].iter().any(is_apart);
                match bearers.kind {
                    Kind::Part => is_split || start < covered,
                    _ => is_split && words.get(span.end).is_some_and(|next| next.gap == 0),
                }
            };
            let phrases = (start + 1..=words.len()).map(|end| (end, joined(&words[start..end])));
            let known = phrases
                .take_while(|(_, phrase)| phrase.len() <= self.longest)
                .filter_map(|(end, phrase)| Some((start..end, self.index.get(&phrase)?)))
                .filter(|(span, bearers)| span.end > covered && !is_chance(span, bearers));
            clues.extend(known.last());
        }
        clues
    }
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
    if let Some((family, given)) = chinese(name) {
        let mut parts = vec![key(&deunicode(&family)), key(&deunicode(&given))];
        parts.extend(Some(given).filter(|given| given.chars().count() > 1));
        return parts;
    }
    // A number's letters, such as the `PB` of `PB26002`, are no name.
    let pieces =
        name.split([' ', ',']).filter(|piece| !piece.contains(|c: char| c.is_ascii_digit()));
    // Both `Smith` and `SmithJones` may stand for `Smith-Jones`.
    let pieces: BTreeSet<&str> =
        pieces.flat_map(|piece| piece.split(|c: char| !c.is_alphabetic()).chain([piece])).collect();
    pieces.into_iter().map(|piece| joined(&words(piece))).collect()
}

/// Splits a name in ideographs into the family name, which is usually one character, and the given name.
fn chinese(name: &str) -> Option<(String, String)> {
    let name = (!name.is_ascii()).then(|| key(name))?;
    let mut chars = name.chars();
    let family = chars.next().filter(|_| name.chars().all(is_ideograph))?;
    Some((family.to_string(), chars.collect()))
}

fn is_student_number(clue: &str) -> bool {
    clue.bytes().filter(u8::is_ascii_digit).count() >= MIN_DIGITS
}

/// Returns `true` for a word that any file name may have, such as the `lab`, `3` and `a` of `lab3a`.
fn is_routine(word: &str) -> bool {
    let is_short_number = !word.contains(char::is_alphabetic) && !is_student_number(word);
    word.len() < 2 || is_short_number || ROUTINE.contains(&word)
}
