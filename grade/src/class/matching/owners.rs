//! Looks up a whole name, or a platform's account, among the roster's students and groups.
//!
//! The first of these that fits wins: a group's name in any case; a group's name with other accents or punctuation; an
//! alias or the platform's id; a student's name, number, login or email address; any of these loosely spelled. If two
//! owners fit equally well, the file waits.

use std::collections::BTreeMap;

use super::finding::{Evidence, Finding, Owner};
use super::words::{Word, joined, loose, words};
use crate::class::download::entry::Account;
use crate::class::download::platforms::Platform;
use crate::class::tables::people::Person;
use crate::files::text::{key, normalized};
use crate::maps::grouped;

/// How well a name fits an owner, best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Group,
    /// A group's name with other accents or punctuation.
    LikeGroup,
    /// An alias, or the platform's id.
    Id,
    /// A student's name, number, login or email address.
    Name,
    /// A student's name in another order, or any name or alias with other case, accents or punctuation.
    LikeName,
}

/// A name on the roster.
struct Name {
    text: String,
    /// The rank of a name that is spelled exactly like this one.
    rank: Rank,
    /// The position of its owner in `Owners::all`.
    owner: usize,
}

/// An owner whom a name or an account fits.
struct Hit<'o> {
    owner: &'o Owner<'o>,
    rank: Rank,
    /// The name is the student's alias, or is like it.
    is_alias: bool,
}

/// The students and groups on a roster.
pub(super) struct Owners<'p> {
    /// The students in the roster's order, and then the groups.
    pub(super) all: Vec<Owner<'p>>,
    platform: Platform,
    /// The roster's names, by their [`loose`] form.
    names: BTreeMap<String, Vec<Name>>,
    /// The students' positions in `all`, by their alias, or else by their id on the platform. The keys are in lower case.
    ids: BTreeMap<String, Vec<usize>>,
}

impl<'p> Owners<'p> {
    pub(super) fn new(roster: &'p [Person], platform: Platform) -> Owners<'p> {
        let mut owners =
            Owners { all: Vec::new(), platform, names: BTreeMap::new(), ids: BTreeMap::new() };
        for person in roster {
            owners.add_student(person);
        }

        let group = |person: &Person| Some(normalized(person.group.as_ref()?).to_lowercase());
        let groups = grouped(roster.iter().filter_map(|person| Some((group(person)?, person))));
        for (name, members) in groups {
            let label = format!("{name} (group)");
            owners.add_names(owners.all.len(), Rank::Group, [&name, &label]);
            owners.all.push(Owner { label, members, group: Some(name) });
        }
        owners
    }

    fn add_student(&mut self, person: &'p Person) {
        let owner = self.all.len();
        if let Some(id) = person.alias.as_ref().or(person.id.as_ref()) {
            self.ids.entry(id.to_lowercase()).or_default().push(owner);
        }

        let ids = person.own_ids.iter().chain(&person.handles);
        let labels: Vec<_> = ids.map(|id| format!("{} ({id})", person.given)).collect();
        self.add_names(owner, Rank::Id, &person.alias);
        self.add_names(owner, Rank::Name, person.names().chain(&labels).chain([&person.name]));
        self.add_names(owner, Rank::LikeName, &person.likenesses);

        let label = labels.first().unwrap_or(&person.name).clone();
        self.all.push(Owner { label, members: vec![person], group: None });
    }

    fn add_names<'a>(
        &mut self,
        owner: usize,
        rank: Rank,
        all: impl IntoIterator<Item = &'a String>,
    ) {
        for name in all {
            let entry = Name { text: normalized(name), rank, owner };
            self.names.entry(loose(name)).or_default().push(entry);
        }
    }

    /// Returns the student with this name in the results.
    pub(super) fn student(&self, name: &str) -> Option<&Owner<'p>> {
        self.all.iter().find(|owner| owner.student().is_some_and(|person| person.name == name))
    }

    /// Looks up a file's name. Returns `None` if it is not a name on the roster.
    pub(super) fn of_file(&self, name: &str) -> Option<Finding<'_>> {
        self.choose(&self.hits_of_typed(name))
    }

    /// Looks up a decision in `matches.csv`. An alias does not count, because it stands for a file, and may be another
    /// student's name.
    pub(super) fn of_decision(&self, name: &str) -> Option<Finding<'_>> {
        let mut hits = self.hits_of_typed(name);
        hits.retain(|hit| !hit.is_alias);
        self.choose(&hits)
    }

    /// Looks up the account that a platform has written into the names of `author`'s files.
    pub(super) fn of_account(&self, author: &str, account: &Account) -> Option<Finding<'_>> {
        let positions = self.ids.get(&account.id.to_lowercase()).into_iter().flatten();
        let with_id: Vec<&Owner> = positions.map(|position| &self.all[*position]).collect();

        let mut hits = self.hits(&account.name);
        let is_anothers_name =
            hits.iter().any(|hit| hit.owner.group.is_none() && !with_id.contains(&hit.owner));
        hits.extend(self.hits(author));
        hits.retain(|hit| match hit.owner.student() {
            // An alias replaces the student's names.
            Some(person) if person.alias.is_some() => hit.is_alias || person.name == author,
            // If both the student and the account have an id, only the id counts.
            Some(person) => person.id.is_none() || account.id.is_empty(),
            // Canvas drops the punctuation that may tell two groups apart, but adds the id of one member.
            None if self.platform == Platform::Canvas => {
                with_id.iter().all(|uploader| hit.owner.members.contains(&uploader.members[0]))
            }
            None => true,
        });

        for owner in with_id {
            if owner.members[0].may_have(&account.name, self.platform, is_anothers_name) {
                hits.push(Hit { owner, rank: Rank::Id, is_alias: false });
            }
        }
        self.choose(&hits)
    }

    /// Returns the hits for a name that a person has typed. A bare number is as likely to be a student's as a group's.
    fn hits_of_typed(&self, name: &str) -> Vec<Hit<'_>> {
        let mut hits = self.hits(name);
        if !name.contains(char::is_alphabetic) {
            for hit in hits.iter_mut().filter(|hit| hit.owner.group.is_some()) {
                hit.rank = Rank::Name;
            }
        }
        hits
    }

    /// Returns a hit for each name on the roster that equals `name`, apart from case, accents and punctuation.
    fn hits(&self, name: &str) -> Vec<Hit<'_>> {
        let (spelled, has_version) = (normalized(name), self.may_end_in_version(name));
        let mut hits = Vec::new();
        for Name { text, rank, owner } in self.names.get(&loose(name)).into_iter().flatten() {
            if has_version && !words(text).last().is_some_and(Word::is_version) {
                continue;
            }
            // Accents may be left out, but `Hùng` is not `Hưng`.
            if !text.is_ascii() && !spelled.is_ascii() && key(text) != key(&spelled) {
                continue;
            }
            let is_alias = *rank == Rank::Id;
            let rank = match rank {
                Rank::Group if *text == spelled.to_lowercase() => Rank::Group,
                Rank::Group => Rank::LikeGroup,
                _ if *text == spelled => *rank,
                _ => Rank::LikeName,
            };
            hits.push(Hit { owner: &self.all[*owner], rank, is_alias });
        }
        hits
    }

    /// Returns `true` if the number at the end of a name may be a version: `team1 (2)` is not `team12`, and `jsmith_2`
    /// need not be `jsmith2` if there is a `jsmith`.
    fn may_end_in_version(&self, name: &str) -> bool {
        let mut words = words(name);
        if words.pop_if(|last| last.is_version()).is_none() {
            return false;
        }
        let rest = joined(&words);
        rest.ends_with(char::is_numeric) || self.names.contains_key(&loose(&rest))
    }

    /// Picks the owner with the best rank. Returns `None` if there are no hits.
    fn choose<'o>(&'o self, hits: &[Hit<'o>]) -> Option<Finding<'o>> {
        let best = hits.iter().map(|hit| hit.rank).min()?;
        let is_best =
            |owner: &&Owner| hits.iter().any(|hit| hit.rank == best && hit.owner == *owner);
        let tied: Vec<&Owner> = self.all.iter().filter(is_best).collect();
        // Groups come last, so this is a group if any of the tied owners is.
        let owner = *tied.last()?;

        // On Gradescope, the id is a submission's, so the members of a group share it.
        let share_an_id =
            self.platform == Platform::Gradescope && hits.iter().all(|hit| hit.rank == Rank::Id);
        if tied.len() > 1 && !share_an_id {
            return Some(Finding::suggesting(owner.group.is_some().then_some(owner)));
        }

        let mut people: Vec<&Person> = tied.iter().flat_map(|one| one.members.clone()).collect();
        if owner.group.is_some() {
            for person in hits.iter().filter_map(|hit| hit.owner.student()) {
                if self.joins_by_alias(person) && !people.contains(&person) {
                    people.push(person);
                }
            }
        }
        let evidence = if best == Rank::Id { Evidence::Id } else { Evidence::Name };
        Some(Finding { owner: Some(owner), people, evidence })
    }

    /// Returns `true` if a student who fits the same file as a group shares that group's submission.
    fn joins_by_alias(&self, person: &Person) -> bool {
        // On Moodle, one group's id may equal the alias of another group's member by chance.
        let is_in_another = self.platform == Platform::Moodle && person.group.is_some();
        person.alias.is_some() && !is_in_another
    }
}
