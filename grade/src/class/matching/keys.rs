//! Decides whose a freely named file is, such as `lab3-2026001-Varga.zip`, from its name and the roster alone.
//!
//! A *key* is a student's number or login, or all or part of their name. A file is a student's if its name has no key of
//! anybody else, and either has two keys that agree or is made up of that student's keys and common words. Any other
//! name gets at most a suggestion.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::LazyLock;

use deunicode::deunicode;

use super::finding::{Evidence, Finding, Owner};
use super::owners::Owners;
use super::words::{SHORT, Word, is_ideograph, is_short, joined, loose, spelling, words};
use crate::class::tables::people::Person;
use crate::files::text::key;
use crate::maps::{best, grouped};

/// A larger group is probably a course section, whose members submit separately.
const MAX_TEAM: usize = 6;

/// Words that describe the work, and say nothing about its author.
const COMMON: &str = "lab labs raft kvraft mit 824 5840 part p hw homework assignment project submission resubmission \
    solution code src main master pdf report v version final copy new old fix fixed updated latest 实验 实验一 实验二 \
    实验三 实验四 实验五 实验六 作业 报告 代码 最终版 修改版 副本 班 第 次 第一次 第二次 第三次 第四次 第五次 第六次";

/// Words that join the parts of a name. Some are also names, as in `Minh Le`.
const PARTICLES: &str =
    "al bin binti da das de del della den der di do dos du el la las le los ten ter van von zu";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// No key, but it explains a word beside one: an initial, a particle, an alias or a short number.
    Hint,
    /// Two parts of a longer name, written as one word.
    Pair,
    Part,
    /// The part that strangers rarely share: the family name, or the given name of a name in ideographs.
    Rare,
    Id,
    Name,
    /// The name of a team, so the work is not one person's.
    Team,
}

/// A phrase on the roster, with the range of words that it occupies in a file's name.
type Key = (Range<usize>, Kind);

/// The roster, indexed by everything that a file name may say about its author.
pub(super) struct Keys<'o> {
    pub(super) owners: &'o Owners<'o>,
    /// What each phrase is for its bearers, who are positions in `Owners::all`.
    phrases: BTreeMap<String, BTreeMap<usize, Kind>>,
}

impl<'o> Keys<'o> {
    pub(super) fn new(owners: &'o Owners<'o>) -> Keys<'o> {
        let mut phrases: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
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
    pub(super) fn read(&self, name: &str) -> Finding<'o> {
        let found = self.owners.of_file(name).or_else(|| self.apply_rule(name));
        let found = found.unwrap_or_default();
        Finding { owner: found.owner.or_else(|| self.suggest(name)), ..found }
    }

    fn apply_rule(&self, name: &str) -> Option<Finding<'o>> {
        let words = words(name);
        let (found, common) = (self.find(&words), &common(&words));
        let fitting = found.iter().filter_map(|(n, own)| {
            let is_own = |at, least| own.iter().any(|it| it.0.contains(&at) && it.1 >= least);
            let rest = |least| (0..words.len()).filter(move |n| !common[*n] && !is_own(*n, least));
            // Somebody else's key does not count if it is a piece of this owner's, unless the rest may be a version.
            let is_rival = |(span, kind): &Key| {
                let is_piece = span.clone().all(|at| is_own(at, Kind::Hint))
                    && !(is_own(span.end, Kind::Id) && words[span.end].is_version());
                *kind >= if is_piece { Kind::Team } else { Kind::Pair }
            };
            let has_rival = found.iter().any(|(m, keys)| m != n && keys.iter().any(is_rival));
            let fits = match second_key(own, &words) {
                // The one other word is usually a nickname.
                Kind::Rare if rest(Kind::Rare).count() == 1 => true,
                second => second >= Kind::Id || rest(Kind::Hint).count() == 0,
            };
            // `Jose_Garcia` is José García's rather than José García López's.
            let strength = own.iter().map(|(span, kind)| (span.len(), *kind >= Kind::Part)).max();
            let is_whole = own.iter().any(|it| it.1 >= Kind::Id) && rest(Kind::Hint).count() == 0;
            (fits && !has_rival).then_some((strength, (*n, is_whole)))
        });
        let [(n, is_whole)] = best(fitting)[..] else { return None };
        let (owner, own) = (&self.owners.all[n], found[&n].iter().filter(|it| it.1 > Kind::Hint));
        let keys = own.map(|(span, _)| joined(&words[span.clone()])).collect();
        let evidence = match second_key(&found[&n], &words) {
            Kind::Name => Evidence::TwoKeys(keys),
            second if is_whole || second >= Kind::Id => Evidence::Keys(keys),
            _ => Evidence::Partial(keys),
        };
        Some(Finding { owner: Some(owner), people: owner.members.clone(), evidence })
    }

    /// Returns everyone who has a key in a name.
    pub(super) fn candidates(&self, name: &str) -> Vec<&'o Person> {
        self.find(&words(name)).keys().flat_map(|n| self.owners.all[*n].members.clone()).collect()
    }

    /// Says why a name does not decide for the suggested `owner`.
    pub(super) fn doubt(&self, name: &str, owner: Option<&Owner>) -> String {
        let words = words(name);
        let (found, common) = (self.find(&words), common(&words));
        let own = found
            .iter()
            .find(|it| owner.is_some_and(|one| one.label == self.owners.all[*it.0].label));
        let is_odd = |at: &usize| own.is_some_and(|own| own.1.iter().all(|it| !it.0.contains(at)));
        let odd = (0..words.len()).filter(|at| !common[*at]).filter(is_odd);
        match odd.map(|at| &*words[at].text).collect::<Vec<_>>().join(" ") {
            _ if found.is_empty() => "the name fits no student".to_owned(),
            odd if odd.is_empty() => "the name fits several students".to_owned(),
            odd => format!("the name also has `{odd}`"),
        }
    }

    /// Suggests the owner whose keys cover the most of a name.
    pub(super) fn suggest(&self, name: &str) -> Option<&'o Owner<'o>> {
        let (words, all) = (words(name), &self.owners.all);
        // A number is more easily mistyped than a name, and a version is nobody's.
        let points = |(span, kind): &Key| {
            let count = words[span.clone()].iter().filter(|word| !word.is_version()).count();
            if *kind >= Kind::Part { count + usize::from(*kind == Kind::Name) } else { 0 }
        };
        let weight = |(n, own): (usize, Vec<Key>)| {
            let is_team = own.iter().any(|(_, kind)| *kind == Kind::Team);
            let is_in_order = joined(&words).contains(&spelling(&all[n].members[0].given));
            ((is_team, own.iter().map(points).sum::<usize>(), own.len(), is_in_order), n)
        };
        let [n] = best(self.find(&words).into_iter().map(weight))[..] else { return None };
        Some(&all[n])
    }

    /// Returns the keys of each owner who has more than hints among `words`.
    fn find(&self, words: &[Word]) -> BTreeMap<usize, Vec<Key>> {
        // Characters spell a name by chance if it begins in one word and ends within the next, as in `王伟_东西`.
        let is_chance = |span: &Range<usize>| {
            let is_split = |word: &Word| !word.is_glued && !word.text.is_ascii();
            words[span.start + 1..span.end].iter().any(is_split)
                && words.get(span.end).is_some_and(|next| next.is_glued)
        };
        let mut found = grouped(spans(words.len()).filter(|it| !is_chance(it)).flat_map(|span| {
            let phrase = joined(&words[span.clone()]);
            // A spreadsheet may have dropped the leading zeros of the roster's numbers.
            let all =
                self.phrases.get(&phrase).or(self.phrases.get(phrase.trim_start_matches('0')));
            all.into_iter().flatten().map(move |(n, kind)| (*n, (span.clone(), *kind)))
        }));
        found.retain(|_, keys| keys.iter().any(|(_, kind)| *kind > Kind::Hint));
        found
    }
}

/// Returns the strongest of an owner's keys that stands beside their number or login, or `Hint` if there is none.
fn second_key(own: &[Key], words: &[Word]) -> Kind {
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

/// Returns what a file name may say about an owner. A later kind replaces an earlier one for the same phrase, so a login
/// that spells the student's name is not a second key beside that name.
fn phrases_of(Owner { members, group, .. }: &Owner) -> Vec<(String, Kind)> {
    if let Some(name) = group {
        let is_team = name.contains(char::is_alphabetic) && (2..=MAX_TEAM).contains(&members.len());
        return Vec::from_iter(is_team.then(|| (spelling(name), Kind::Team)));
    }
    let Person { alias, likenesses, own_ids, full_names, .. } = members[0];
    let mut all: Vec<_> = alias.iter().map(|alias| (spelling(alias), Kind::Hint)).collect();
    // A likeness may have its words in any order, so its last is not known to be the family name.
    all.extend(likenesses.iter().flat_map(|it| name_phrases(it)).filter(|it| it.1 != Kind::Rare));
    let ids = own_ids.iter().flat_map(|id| [id, id.split('@').next().unwrap_or(id)]);
    all.extend(ids.flat_map(id_phrases));
    all.extend(full_names.iter().flat_map(|name| name_phrases(name)));
    all
}

fn id_phrases(id: &str) -> [(String, Kind); 3] {
    // A spreadsheet may have added thousands separators.
    [spelling(id), spelling(id).replace('-', ""), loose(id)].map(|phrase| (phrase, Kind::Id))
}

/// Returns `true` for `van` in Anna van Dijk, but not for `Le` in Minh Le.
pub(super) fn is_particle_in(word: &str, name: &str) -> bool {
    particles(name).contains(&spelling(word))
}

/// Returns the particles in a name: those that stand inside it, or that alone are written in lower case.
fn particles(name: &str) -> Vec<String> {
    let pieces: Vec<&str> = name.split(' ').collect();
    let joins = |(at, piece): &(usize, &&str)| {
        let is_inside = (*at > 0 || name.contains(',')) && at + 1 < pieces.len();
        let is_lower = piece.starts_with(char::is_lowercase) && name.contains(char::is_uppercase);
        (is_inside || is_lower) && PARTICLES.split(' ').any(|it| it.eq_ignore_ascii_case(piece))
    };
    pieces.iter().enumerate().filter(joins).map(|(_, piece)| spelling(piece)).collect()
}

/// Returns the ways in which a file name may spell a person's name or its parts, weakest first.
fn name_phrases(name: &str) -> Vec<(String, Kind)> {
    let mut all = Vec::new();
    let (letters, latin) = (key(name), |text: &str| key(&deunicode(text)));
    let pieces: Vec<String> = if letters.chars().all(is_ideograph) {
        // The family name is usually one character.
        let (family, given) = letters.split_at(letters.ceil_char_boundary(1));
        let long = [(given.to_owned(), Kind::Part), (latin(given), Kind::Rare)];
        all.extend([family.to_owned(), latin(family), latin(given)].map(|it| (it, Kind::Part)));
        all.extend(long.into_iter().filter(|_| given.chars().count() > 1));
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
        let particles = particles(name);
        for one in &particles {
            let pairs = particles.iter().map(|other| format!("{one}{other}"));
            all.extend(pairs.chain([one.clone()]).map(|it| (it, Kind::Hint)));
        }
        let family = name.split(',').next().and_then(|start| start.split(' ').next_back());
        all.extend(family.map(|family| (spelling(family), Kind::Rare)));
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

#[test]
fn a_family_name_is_no_particle() {
    assert!(is_particle_in("Van", "Anna van Dijk") && !is_particle_in("Le", "Minh Le"));
}
