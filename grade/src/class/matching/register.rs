//! Recognizes the students of earlier runs on today's roster.

use std::collections::{BTreeMap, BTreeSet};

use super::identity::{ACCOUNT, CANVAS, Identity};
use super::objection::Names;
use crate::files::text::key;
use crate::maps::{best, grouped};

/// What stands where a student has no id, apart from punctuation and zeros. Two students who share one have nothing in common.
const PLACEHOLDERS: [&str; 10] =
    ["", "n/a", "n.a", "na", "none", "null", "unknown", "tba", "tbd", "无"];

/// Today's students.
#[derive(Debug, Default)]
pub(crate) struct Register {
    /// Their names in the results, in order, and their identities.
    students: Vec<(String, Identity)>,
    /// Maps each of their [`clues`] to positions in `students`.
    index: BTreeMap<String, Vec<usize>>,
    /// The [`plain`] names of all students, and of the [`lookalikes`] of every roster so far.
    names: BTreeSet<String>,
    lookalikes: BTreeSet<String>,
}

impl Register {
    /// Also adds this roster's [`lookalikes`] to those of earlier rosters.
    pub(super) fn new(roster: BTreeMap<String, Identity>, earlier: &mut BTreeSet<String>) -> Self {
        earlier.extend(lookalikes(&roster));
        let numbered = roster.values().zip(0..);
        Register {
            index: grouped(numbered.flat_map(|(one, n)| clues(one).map(move |clue| (clue, n)))),
            names: roster.values().map(|one| plain(&one.name)).collect(),
            lookalikes: earlier.iter().map(|name| plain(name)).collect(),
            students: roster.into_iter().collect(),
        }
    }

    pub(super) fn get(&self, student: &str) -> Option<&Identity> {
        self.student(student).map(|(_, identity)| identity)
    }

    fn student(&self, name: &str) -> Option<&(String, Identity)> {
        self.students.get(self.students.binary_search_by(|(other, _)| (**other).cmp(name)).ok()?)
    }

    pub(super) fn has_name(&self, name: &str) -> bool {
        self.names.contains(&plain(name))
    }

    /// Returns today's name for a student of an earlier run, or `None` if they have left or cannot be told apart.
    pub(super) fn find(&self, old: &Identity) -> Option<&str> {
        // Most students are unchanged.
        if let Some((name, _)) = self.student(&old.name).filter(|(_, now)| now == old) {
            return Some(name);
        }
        let near = clues(old).filter_map(|clue| self.index.get(&clue)).flatten();
        let ranked = near.map(|n| (*n, &self.students[*n].1)).filter(|(_, now)| self.is(old, now));
        let rank = |now| (shares(old, now, CANVAS), agreement(old, now).0, old.name == now.name);
        let [n] = best(ranked.map(|(n, now)| (rank(now), n)))[..] else { return None };
        Some(&self.students[n].0)
    }

    /// Returns today's names for those of `earlier` who are still on the roster.
    pub(super) fn names(&self, earlier: &[Identity]) -> Names<'_> {
        earlier.iter().filter_map(|old| self.find(old)).collect()
    }

    /// Returns the students of `earlier` and of `now`. Those on the roster get today's identities.
    pub(super) fn with(&self, earlier: &[Identity], now: &Names) -> Vec<Identity> {
        let (mut enrolled, mut all) = (now.clone(), Vec::new());
        for old in earlier {
            match self.find(old) {
                Some(name) => _ = enrolled.insert(name),
                None => all.push(old.clone()),
            }
        }
        all.extend(enrolled.into_iter().filter_map(|name| self.get(name)).cloned());
        all
    }

    /// Returns `true` if `now` can be the student `old`.
    pub(super) fn is(&self, old: &Identity, now: &Identity) -> bool {
        let ((same, all), name) = (agreement(old, now), plain(&old.name));
        if old == now || shares(old, now, CANVAS) {
            true
        } else if name == plain(&now.name) {
            let keeps_ids = old.ids.iter().all(|(kind, id)| now.ids.get(kind) == Some(id));
            same > 0
                || keeps_ids && !old.ids.is_empty()
                || resembles(old, now) && !self.lookalikes.contains(&name)
        } else {
            // If the old name is still there, staff may have corrected two swapped ids.
            !self.names.contains(&name) && (shares(old, now, ACCOUNT) || 2 * same > all)
        }
    }
}

/// Returns what an identity must have in common with another to be the same student's.
fn clues(one: &Identity) -> impl Iterator<Item = String> {
    let ids = one.ids.values().filter(|id| !is_placeholder(id)).cloned();
    let all = ids.chain([one.name.to_lowercase(), plain(&one.name)]);
    all.map(|clue| clue.trim_start_matches('0').to_owned())
}

/// Returns how many of two students' ids are equal, and how many can be compared.
fn agreement(old: &Identity, now: &Identity) -> (usize, usize) {
    let real = pairs(old, now).filter(|(id, _)| !is_placeholder(id));
    // A roster without names calls its students by an id.
    let is_id_of = |a: &Identity, b: &Identity| {
        let name = a.name.to_lowercase();
        !a.ids.values().any(|id| *id == name) && b.ids.values().any(|id| *id == name)
    };
    let by_name = usize::from(is_id_of(old, now) || is_id_of(now, old));
    (real.clone().filter(|ids| is_same_id(*ids)).count() + by_name, real.count() + by_name)
}

fn shares(old: &Identity, now: &Identity, kind: &str) -> bool {
    old.ids.get(kind).is_some_and(|id| !is_placeholder(id) && now.ids.get(kind) == Some(id))
}

/// Returns `true` if no id differs, except that a placeholder is filled in or an e-mail address has another domain.
fn resembles(old: &Identity, now: &Identity) -> bool {
    pairs(old, now).all(|(a, b)| is_placeholder(a) || is_same_id((user(a), user(b))))
}

/// Returns the two students' ids of each kind that both have.
fn pairs<'a>(
    old: &'a Identity,
    now: &'a Identity,
) -> impl Iterator<Item = (&'a str, &'a str)> + Clone {
    old.ids.iter().filter_map(|(kind, id)| Some((&**id, &**now.ids.get(kind)?)))
}

/// Returns each name of two students on the roster, of whom one could pass for the other after a correction.
fn lookalikes(roster: &BTreeMap<String, Identity>) -> impl Iterator<Item = String> {
    let namesakes = grouped(roster.values().map(|one| (plain(&one.name), one))).into_values();
    let are_alike = |all: &Vec<&Identity>| {
        all.iter().any(|one| all.iter().filter(|other| resembles(one, other)).count() > 1)
    };
    namesakes.filter(are_alike).map(|all| all[0].name.clone())
}

/// A spreadsheet drops leading zeros.
fn is_same_id((a, b): (&str, &str)) -> bool {
    a.trim_start_matches('0') == b.trim_start_matches('0')
}

fn is_placeholder(id: &str) -> bool {
    PLACEHOLDERS.contains(&id.trim_matches(|c: char| !c.is_alphanumeric() || c == '0'))
}

fn user(address: &str) -> &str {
    address.split_once('@').map_or(address, |(user, _)| user)
}

/// `Varga, Ines` is `INES VARGA`.
fn plain(name: &str) -> String {
    name.rsplit(", ").map(key).collect()
}
