//! Decides whose a freely named file is, such as `lab3-2026001-Varga.zip`, from its name and the roster alone.
//!
//! A *key* is a student's number or login, or all or part of their name. A file is a student's if its name has two keys
//! that agree, or one key and otherwise only common words. Any other name gets at most a suggestion.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::LazyLock;

use deunicode::deunicode;

use super::owners::{Filter, Finding, Owner, Owners, best, loose};
use super::people::Person;
use super::words::{Word, is_ideograph, joined, words};
use crate::files::text::key;

/// A number with at most this many digits is that of a lab, a section or a version.
const SHORT: usize = 2;

/// A larger group is probably a course section, whose members submit separately.
const MAX_TEAM: usize = 6;

/// Words that describe the work, and say nothing about its author.
const COMMON: &str = "lab labs raft kvraft mit 824 5840 part p hw homework assignment project submission resubmission \
    solution code src main master pdf report v version final copy new old fix fixed updated latest 实验 实验一 实验二 \
    实验三 实验四 实验五 实验六 作业 报告 代码 最终版 修改版 副本 班 第 次 第一次 第二次 第三次 第四次 第五次 第六次";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// No key, but it explains a word beside one: an initial, an alias or a short number.
    Hint,
    /// Two parts of a longer name, written as one word.
    Pair,
    Part,
    Id,
    Name,
    /// The name of a team, so the work is not one person's.
    Team,
}

/// Maps positions in `Owners::all` to what one phrase is for each of them.
type Bearers = BTreeMap<usize, Kind>;

/// A phrase on the roster, with the range of words that it occupies in a file's name.
type Found<'k> = (Range<usize>, &'k Bearers);

/// The roster, indexed by everything that a file name may say about its author.
pub(super) struct Keys<'o> {
    pub(super) owners: &'o Owners<'o>,
    phrases: BTreeMap<String, Bearers>,
}

impl<'o> Keys<'o> {
    pub(super) fn new(owners: &'o Owners<'o>) -> Keys<'o> {
        let mut phrases: BTreeMap<String, Bearers> = BTreeMap::new();
        for (n, owner) in owners.all.iter().enumerate() {
            for (phrase, kind) in phrases_of(owner) {
                let is_weak = phrase.chars().count() < 2 || is_short(&phrase) || is_listed(&phrase);
                let kind = if is_weak { Kind::Hint } else { kind };
                phrases.entry(phrase).or_default().insert(n, kind);
            }
        }
        Keys { owners, phrases }
    }

    /// Reads a name that a person has chosen.
    pub(super) fn read(&self, name: &str, counts: &Filter) -> Finding<'o> {
        self.owners.named(name, counts).unwrap_or_else(|| self.apply_rule(name))
    }

    /// Suggests an owner for a name that a platform wrote. Such a name is complete, so a part of it proves nothing.
    pub(super) fn suggest(&self, name: &str) -> Option<&'o Owner<'o>> {
        self.suggestion(&self.find(&words(name)), Kind::Id)
    }

    fn apply_rule(&self, name: &str) -> Finding<'o> {
        let words = words(name);
        let (found, common) = (self.find(&words), common(&words));
        let fitting = candidates(&found, Kind::Pair).into_iter().filter_map(|n| {
            let own = keys_of(n, &found);
            let is_own = |at: usize| own.iter().any(|(span, _)| span.contains(&at));
            // The strongest key of somebody else. It does not count if it is a piece of this owner's name.
            let mut rival = Kind::Hint;
            for (span, bearers) in &found {
                let least = if span.clone().all(is_own) { Kind::Team } else { Kind::Hint };
                let others = bearers.iter().filter(|(m, kind)| **m != n && **kind >= least);
                rival = others.map(|(_, kind)| *kind).fold(rival, Kind::max);
            }
            let is_explained = (0..words.len()).all(|at| is_own(at) || common[at]);
            let fits = match second_key(&own, &words) {
                // Middle names and everyday names are often a part of some classmate's name.
                Kind::Name => rival <= Kind::Part,
                Kind::Hint => rival == Kind::Hint && is_explained,
                _ => rival == Kind::Hint,
            };
            // `Jose_Garcia` is José García's rather than José García López's.
            let strength = own.iter().map(|(span, kind)| (span.len(), *kind > Kind::Pair)).max();
            fits.then_some((strength, n))
        });
        let [n] = best(fitting)[..] else {
            return Finding::suggesting(self.suggestion(&found, Kind::Pair));
        };
        let own = keys_of(n, &found).into_iter().filter(|(_, kind)| *kind > Kind::Hint);
        Finding::inferred(&self.owners.all[n], own.map(|(span, _)| joined(&words[span])).collect())
    }

    /// Returns the owner whose keys cover the most, among those who have a key of at least the kind `least`.
    fn suggestion(&self, found: &[Found], least: Kind) -> Option<&'o Owner<'o>> {
        let weight = |n: usize| {
            let own = keys_of(n, found);
            let keys = own.iter().filter(|(_, kind)| *kind >= Kind::Part);
            // A number is more easily mistyped than a name.
            let words: usize =
                keys.map(|(span, kind)| span.len() + usize::from(*kind == Kind::Name)).sum();
            ((own.iter().any(|(_, kind)| *kind == Kind::Team), words, own.len()), n)
        };
        let [n] = best(candidates(found, least).into_iter().map(weight))[..] else { return None };
        Some(&self.owners.all[n])
    }

    fn find(&self, words: &[Word]) -> Vec<Found<'_>> {
        // Characters spell a name by chance if it begins in one word and ends within the next, as in `王伟_东西`.
        let is_chance = |span: &Range<usize>| {
            let is_split = |word: &Word| !word.is_glued && !word.text.is_ascii();
            words[span.start + 1..span.end].iter().any(is_split)
                && words.get(span.end).is_some_and(|next| next.is_glued)
        };
        let bearers = |span: Range<usize>| {
            let phrase = joined(&words[span.clone()]);
            // A spreadsheet may have dropped the leading zeros of the roster's numbers.
            let unpadded = || self.phrases.get(phrase.trim_start_matches('0'));
            Some((span, self.phrases.get(&phrase).or_else(unpadded)?))
        };
        spans(words.len()).filter(|span| !is_chance(span)).filter_map(bearers).collect()
    }
}

fn candidates(found: &[Found], least: Kind) -> BTreeSet<usize> {
    let all = found.iter().flat_map(|(_, bearers)| *bearers);
    all.filter(|(_, kind)| **kind >= least).map(|(n, _)| *n).collect()
}

fn keys_of(owner: usize, found: &[Found]) -> Vec<(Range<usize>, Kind)> {
    found.iter().filter_map(|(span, bearers)| Some((span.clone(), *bearers.get(&owner)?))).collect()
}

/// Returns the strongest of an owner's keys that stands beside their number or login, or `Hint` if there is none.
fn second_key(own: &[(Range<usize>, Kind)], words: &[Word]) -> Kind {
    let is_beside = |other: &Range<usize>| {
        own.iter().filter(|(_, kind)| *kind == Kind::Id).any(|(id, _)| {
            (id.end <= other.start || other.end <= id.start)
                && joined(&words[id.clone()]) != joined(&words[other.clone()])
        })
    };
    let beside = own.iter().filter(|(span, _)| is_beside(span));
    beside.map(|(_, kind)| *kind).fold(Kind::Hint, Kind::max)
}

fn spans(count: usize) -> impl Iterator<Item = Range<usize>> {
    (0..count).flat_map(move |start| (start + 1..=count).map(move |end| start..end))
}

/// Marks the words that any file name may have, such as all three of `lab3a`, but not the `2` of `jsmith2`.
fn common(words: &[Word]) -> Vec<bool> {
    let mut common = vec![false; words.len()];
    for span in spans(words.len()).filter(|span| is_listed(&joined(&words[span.clone()]))) {
        common[span].fill(true);
    }
    for (at, Word { text, is_glued }) in words.iter().enumerate() {
        let is_suffix = is_short(text) || text.chars().all(|part| ('a'..='d').contains(&part));
        common[at] |= if *is_glued { is_suffix && common[at - 1] } else { is_short(text) };
    }
    common
}

fn is_listed(phrase: &str) -> bool {
    static WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| COMMON.split(' ').collect());
    WORDS.contains(phrase)
}

fn is_short(phrase: &str) -> bool {
    !phrase.contains(char::is_alphabetic) && phrase.len() <= SHORT
}

fn spelling(name: &str) -> String {
    joined(&words(name))
}

/// Returns what a file name may say about an owner. A later kind replaces an earlier one for the same phrase, so a login
/// that spells the student's name is not a second key beside that name.
fn phrases_of(Owner { members, group, .. }: &Owner) -> Vec<(String, Kind)> {
    if let Some(name) = group {
        let is_team = name.contains(char::is_alphabetic) && (2..=MAX_TEAM).contains(&members.len());
        return Vec::from_iter(is_team.then(|| (spelling(name), Kind::Team)));
    }
    let Person { alias, likenesses, own_ids, full_names, .. } = members[0];
    let mut all: Vec<_> = alias.iter().map(|alias| (spelling(alias), Kind::Hint)).collect();
    all.extend(likenesses.iter().flat_map(|name| name_phrases(name)));
    let ids = own_ids.iter().flat_map(|id| [id, id.split('@').next().unwrap_or(id)]);
    all.extend(ids.flat_map(id_phrases));
    all.extend(full_names.iter().flat_map(|name| name_phrases(name)));
    all
}

fn id_phrases(id: &str) -> [(String, Kind); 3] {
    // A spreadsheet may have added thousands separators.
    [spelling(id), spelling(id).replace('-', ""), loose(id)].map(|phrase| (phrase, Kind::Id))
}

/// Returns the ways in which a file name may spell a person's name or its parts, weakest first.
fn name_phrases(name: &str) -> Vec<(String, Kind)> {
    let mut all = Vec::new();
    let (letters, latin) = (key(name), |text: &str| key(&deunicode(text)));
    let pieces: Vec<String> = if letters.chars().all(is_ideograph) {
        // The family name is usually one character.
        let (family, given) = letters.split_at(letters.ceil_char_boundary(1));
        let parts = [family.to_owned(), latin(family), latin(given)];
        all.extend((given.chars().count() > 1).then(|| (given.to_owned(), Kind::Part)));
        all.extend(parts.map(|part| (part, Kind::Part)));
        letters.chars().map(|c| latin(&c.to_string())).collect()
    } else {
        // A number's letters, such as the `PB` of `PB26002`, are no name.
        let pieces = name.split([' ', ',']).filter(|piece| !piece.contains(char::is_numeric));
        // Both `Smith` and `SmithJones` may stand for `Smith-Jones`.
        let parts = pieces.clone().flat_map(|piece| piece.split(|c: char| !c.is_alphabetic()));
        let parts: BTreeSet<String> = parts.chain(pieces.clone()).map(spelling).collect();
        for part in &parts {
            all.push((part.chars().take(1).collect(), Kind::Hint));
            all.extend(parts.iter().map(|other| (format!("{part}{other}"), Kind::Pair)));
        }
        all.extend(parts.into_iter().map(|part| (part, Kind::Part)));
        pieces.map(spelling).collect()
    };
    // The family name may come first or last.
    let turned = (0..pieces.len()).map(|at| pieces[at..].concat() + &pieces[..at].concat());
    all.extend(turned.chain([spelling(name)]).map(|whole| (whole, Kind::Name)));
    // Staff may list students by number.
    if letters.matches(char::is_numeric).count() > SHORT {
        all.extend(id_phrases(name));
    }
    all
}
