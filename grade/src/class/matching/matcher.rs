//! Gives each submission to its students: by the decision of staff if there is one, and otherwise by the platform's
//! account or the file's name. All other files wait in `matches.csv`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use super::decisions::{Decisions, cell_of};
use super::earlier::Earlier;
use super::finding::{Evidence, Finding, Owner};
use super::history::History;
use super::identity;
use super::keys::Keys;
use super::owners::Owners;
use super::past::{Case, Review};
use crate::class::download::entry::{Account, Entry};
use crate::class::download::names::leave_out_attachments;
use crate::class::download::platforms::{Platform, canvas};
use crate::class::download::recipient::{CANVAS, OTHERS};
use crate::class::gradebook::Gradebook;
use crate::class::options::Tables;
use crate::class::tables::people::Person;
use crate::class::tables::roster::Roster;
use crate::class::tables::unused::{Fact, Kind};
use crate::files::text::key;
use crate::labs::Labs;
use crate::maps::grouped;

/// What a student is told about a file that seemed to be theirs. Its name may be a stranger's.
const NOBODYS: &str = "a file that staff have marked as nobody's";

/// Stands for a student's former partners among the viewers of a reply.
const FORMER_GROUP: &str = "a former group";

/// Replaces the authors in `entries` by their names on the roster. A group's submission is repeated for each member.
pub(crate) fn assign(
    roster: &Roster,
    platform: Platform,
    options: &Tables,
    labs: &Labs,
    entries: &mut Vec<Entry>,
    known: &mut Gradebook,
) -> Result<(Decisions, History)> {
    let (owners, folder) = (&Owners::new(&roster.people, platform), options.earlier.as_deref());
    let files = std::mem::take(entries);
    let table = Decisions::read(folder, options.encoding)?;
    let history = History::read(folder, identity::of_roster(roster, platform))?;
    let mut matcher = Matcher {
        roster,
        platform,
        accepts: options.accept_suggestions,
        keys: Keys::new(owners),
        earlier: folder.and_then(|it| Earlier::read(it, owners)),
        table: table.bind(&files, |file| history.knows(file))?,
        history,
        entries,
        known,
        individuals: BTreeMap::new(),
        partial: BTreeSet::new(),
        in_groups: BTreeSet::new(),
        waiting: Vec::new(),
    };
    let findings = find(&files, &matcher.keys);
    let fits_none = findings.iter().all(|found| found.people.is_empty());
    for (file, found) in files.iter().zip(findings) {
        let verdict = matcher.decide(file, &found)?;
        let mut file = file.clone();
        // Being named like a student must not make a file theirs.
        file.student +=
            if roster.extra_days.contains_key(&file.author) { " (unmatched)" } else { "" };
        match verdict {
            Verdict::Waits(reason) => matcher.hold(file, found.owner, reason),
            Verdict::Students { people, .. } if people.is_empty() => {
                matcher.leave_out(file, &found);
            }
            Verdict::Students { people, inference } => {
                matcher.give(&file, &people, inference.as_deref());
            }
        }
    }
    leave_out_attachments(matcher.entries, labs);
    let present = matcher.entries.iter().map(|entry| entry.student.clone()).collect();
    matcher.check_individuals(&present);
    matcher.remember_former_groups();

    let Matcher { mut table, history, waiting, .. } = matcher;
    for (cell, owner, reason) in waiting {
        table.add(&cell, owner, &(reason + other_work(owner, &present)), "")?;
        known.guesses.waiting.insert(cell);
    }
    if fits_none
        && files.len() > 1
        && files.iter().all(|file| known.guesses.waiting.contains(&cell_of(file)))
    {
        let (name, advice) = (&roster.table.name, platform.adapter().exports());
        eprintln!("warning: {name}: no row matches a submission; {advice}");
    }
    known.guesses.rows = table.rows();
    Ok((table, history))
}

enum Verdict<'o> {
    /// The file waits, for this reason.
    Waits(String),
    /// The file is these students'. There are none if it is nobody's.
    Students {
        people: Vec<&'o Person>,
        /// What the match was inferred from, unless it is certain.
        inference: Option<Vec<String>>,
    },
}

struct Matcher<'a, 'o> {
    roster: &'o Roster,
    platform: Platform,
    /// `--accept-suggestions` was passed.
    accepts: bool,
    keys: Keys<'o>,
    earlier: Option<Earlier<'o>>,
    table: Decisions,
    history: History,
    entries: &'a mut Vec<Entry>,
    known: &'a mut Gradebook,
    /// The submissions that the rule has given to a single student.
    individuals: BTreeMap<String, &'o Owner<'o>>,
    /// Those of `individuals` whose evidence is [`Evidence::Partial`].
    partial: BTreeSet<String>,
    /// The students who share a submission.
    in_groups: BTreeSet<&'o String>,
    /// The name, suggestion and reason of each file that needs a row in the table.
    waiting: Vec<(String, Option<&'o Owner<'o>>, String)>,
}

impl<'o> Matcher<'_, 'o> {
    /// Decides whose a file is.
    fn decide(&mut self, file: &Entry, found: &Finding<'o>) -> Result<Verdict<'o>> {
        let (author, cell, owners) = (&file.author, &cell_of(file), self.keys.owners);
        if let Some((owner, word)) = self.earlier.as_ref().and_then(|run| run.row(file, found)) {
            self.table.add(cell, Some(owner), "the rule has changed since the first run", word)?;
        }
        let name = file.account.as_ref().map_or(author, |account| &account.name);
        let mut candidates = self.keys.candidates(name);
        candidates.extend(found.owner.iter().flat_map(|owner| &owner.members));
        let case = Case { cell, found, candidates, accepts: self.accepts };

        let (decision, inference) =
            match self.history.review(file, &case, &mut self.table, owners)? {
                Review::Objection(why) => {
                    eprintln!("warning: {author} waits again, because {why}");
                    return Ok(Verdict::Waits(why));
                }
                Review::Decision(decision) if self.table.is_kept(cell) => {
                    eprintln!("warning: {author}: keeping a doubtful match; check matches.csv");
                    (decision, Some(vec!["an earlier run".to_owned()]))
                }
                Review::Decision(decision) => (decision, None),
                Review::Undecided if !found.people.is_empty() => {
                    let owner =
                        found.owner.filter(|it| it.group.is_none() && found.people.len() == 1);
                    self.individuals.extend(owner.map(|owner| (file.name.clone(), owner)));
                    if matches!(found.evidence, Evidence::Partial(_)) {
                        self.partial.insert(file.name.clone());
                    }
                    (Some(found.people.clone()), self.inference(file, &found.evidence))
                }
                Review::Undecided if self.accepts => {
                    self.table.add(cell, found.owner, &doubt(file, found, &self.keys), "")?;
                    let decision = self.table.about(cell, "yes", owners)?.flatten();
                    (decision, Some(vec!["--accept-suggestions".to_owned()]))
                }
                Review::Undecided => (None, None),
            };
        Ok(match decision {
            Some(people) => Verdict::Students { people, inference },
            None => Verdict::Waits(doubt(file, found, &self.keys)),
        })
    }

    /// Returns the keys from which a match was inferred, or `None` if it is certain.
    fn inference(&self, file: &Entry, evidence: &Evidence) -> Option<Vec<String>> {
        // Dropping an earlier run's mark would outdate the tables that staff have edited.
        let was_marked = self.earlier.iter().any(|run| run.was_inferred(file));
        match evidence {
            Evidence::Keys(keys) | Evidence::Partial(keys) => Some(keys.clone()),
            Evidence::TwoKeys(keys) if was_marked => Some(keys.clone()),
            _ => None,
        }
    }

    /// Lets a file wait. It is graded under its author's name.
    fn hold(&mut self, file: Entry, suggestion: Option<&'o Owner<'o>>, reason: String) {
        let (author, Gradebook { unused, guesses, .. }) = (&file.author, &mut *self.known);
        self.waiting.push((cell_of(&file), suggestion, reason));
        for Person { name, .. } in suggestion.iter().flat_map(|owner| &owner.members) {
            if guesses.unmatched.entry(name.clone()).or_default().insert(author.clone()) {
                eprintln!("{author}: not matched, but may be from {name}");
            }
        }
        let namesake = self.earlier.as_ref().and_then(|run| run.namesake(&file, unused));
        let student = namesake.unwrap_or(&file.student).clone();
        self.entries.push(Entry {
            name: self.history.folder(&file.name, &student),
            student,
            ..file
        });
    }

    fn leave_out(&mut self, file: Entry, found: &Finding) {
        self.history.settle(&cell_of(&file), &[]);
        for person in &found.people {
            self.known.unused.add(&person.name, [Fact::new(Kind::Upload, NOBODYS, &file.author)]);
        }
        eprintln!("{}: left out, because matches.csv says that it is nobody's", file.name);
        self.entries.push(Entry { is_left_out: true, ..file });
    }

    fn give(&mut self, file: &Entry, people: &[&'o Person], inference: Option<&[String]>) {
        self.history.settle(&cell_of(file), people);
        // An account that nobody has confirmed may be a namesake's.
        let is_private = inference.is_none() && reaches_only(file, people, self.platform);
        if let Some(to) = file.recipient.as_ref().filter(|_| !is_private) {
            self.known.viewers.entry(to.submission().to_owned()).or_default().push(others_in(file));
        }
        self.in_groups
            .extend(people.iter().filter(|_| people.len() > 1).map(|person| &person.name));
        for mut copy in copies(file, people, self.platform) {
            copy.name = self.history.folder(&file.name, &copy.student);
            if let Some(reasons) = inference {
                eprintln!("{}: inferred to be from {}", copy.name, copy.student);
                self.known.guesses.inferred.insert(copy.name.clone(), reasons.to_vec());
            }
            self.entries.push(copy);
        }
    }

    /// Questions each single student's file that competes with their group's or with a more clearly named one, or that
    /// may itself be a group's. `present` has the students who have a file.
    fn check_individuals(&mut self, present: &BTreeSet<String>) {
        // Canvas's gradebook lists no groups, so a student without a file may be in somebody's.
        let may_lack_members = self.platform == Platform::Canvas
            && canvas::is_export(&self.roster.table)
            && self.roster.people.iter().any(|person| !present.contains(&person.name));
        for file in self.entries.clone() {
            let Some(&owner) = self.individuals.get(&file.base) else { continue };
            let (Entry { name, student, .. }, has_alias) =
                (&file, owner.members[0].alias.is_some());
            if self.in_groups.contains(student) && !self.accepts {
                let fact = Fact::new(Kind::Contested, "a file beside the group's", name);
                self.known.unused.add(student, [fact]);
                self.waiting.push((
                    cell_of(&file),
                    Some(owner),
                    "the student is in a group".to_owned(),
                ));
            }
            let is_clearer =
                |it: &Entry| it.student == *student && !self.partial.contains(&it.base);
            if self.partial.contains(&file.base)
                && self.entries.iter().any(is_clearer)
                && !self.accepts
            {
                let files = self.known.guesses.unmatched.entry(student.clone()).or_default();
                files.insert(file.author.clone());
                let reason = "the name could be a namesake's".to_owned();
                self.waiting.push((cell_of(&file), Some(owner), reason));
            }
            if may_lack_members && !has_alias && !reaches_only(&file, &owner.members, self.platform)
            {
                eprintln!(
                    "{name}: not named after {student}; if it is a group, add a `group` column"
                );
                self.history.expect_partners(&cell_of(&file));
                // This placeholder is not on the roster, so it withholds the zeros.
                let (name, student) = (self.history.folder(&file.base, ""), others_in(&file));
                self.entries.push(Entry { name, student, account: None, ..file });
            }
        }
    }

    /// Canvas still shows a reply to a group's former members. That matters only if the student is now alone, since a
    /// group's reply has nothing personal.
    fn remember_former_groups(&mut self) {
        let groups = self.roster.groups();
        let (left, members) =
            (self.history.left_alone(&groups), grouped(groups.iter().map(|(a, b)| (b, a))));
        for Entry { student, recipient, .. } in self.entries.iter() {
            let Some(to) = recipient.as_ref().filter(|to| to.upload() == CANVAS) else { continue };
            let viewers = self.known.viewers.entry(to.submission().to_owned()).or_default();
            // Removing all groups undoes a run with another assignment's roster.
            if groups.is_empty()
                || groups.get(student).is_some_and(|group| members[group].len() > 1)
            {
                viewers.retain(|viewer| viewer != FORMER_GROUP);
            } else if left.contains(&**student) {
                viewers.push(FORMER_GROUP.to_owned());
            }
        }
    }
}

/// Says why the rule gives a file to nobody.
fn doubt(file: &Entry, found: &Finding, keys: &Keys) -> String {
    match &file.account {
        _ if !found.people.is_empty() => "the table has a decision that may be about it".to_owned(),
        Some(_) => "the account fits no single student, or its student has two".to_owned(),
        None => keys.doubt(&file.author, found.owner),
    }
}

/// Continues a reason with whether the suggested student is among those who have a file.
fn other_work(owner: Option<&Owner>, present: &BTreeSet<String>) -> &'static str {
    match owner.map(|owner| owner.members.iter().any(|one| present.contains(&one.name))) {
        Some(true) => "; the suggested student has a file already",
        Some(false) => "; the suggested student has no other file",
        None => "",
    }
}

/// Returns what the name of each file says.
fn find<'f, 'o>(files: &'f [Entry], keys: &Keys<'o>) -> Vec<Finding<'o>> {
    let mut accounts: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let read = |file: &'f Entry| {
        let Some(account) = &file.account else { return keys.read(&file.author) };
        let Some(found) = keys.owners.of_account(&file.author, account) else {
            let owner = keys.suggest(&account.name);
            return Finding::suggesting(owner.filter(|it| !it.members[0].is_not_uploader(file)));
        };
        if let Some(owner) = found.owner {
            accounts.entry(&owner.label).or_default().insert(&file.author);
        }
        found
    };
    let mut all: Vec<_> = files.iter().map(read).collect();
    // Two accounts are two people, so their files are not resubmissions. At least one is a namesake's.
    let shared: BTreeSet<_> = accounts.into_values().filter(|it| it.len() > 1).flatten().collect();
    for (found, file) in all.iter_mut().zip(files) {
        if shared.contains(&*file.author) {
            found.people.clear();
        }
    }
    all
}

/// Returns a copy of a submission for each of its students.
fn copies(file: &Entry, people: &[&Person], platform: Platform) -> Vec<Entry> {
    let is_group = people.len() > 1 || is_of_group(file, people[0]);
    let copy = |person: &&Person| {
        let mut copy = Entry { student: person.name.clone(), ..file.clone() };
        if is_group {
            // The id in the file's name does not identify this member.
            let alias = person.alias.as_ref().filter(|_| platform == Platform::Canvas);
            let id = person.id.as_ref().or(alias).map_or("", String::as_str);
            copy.account = Some(Account::new(&person.given, id));
        } else if person.alias.is_none() && person.is_not_uploader(file) {
            // Somebody else has uploaded the file, and must not get this student's report.
            copy.recipient = None;
        }
        copy
    };
    people.iter().map(copy).collect()
}

/// Returns `true` if a platform has named a file after this person's group.
fn is_of_group(file: &Entry, person: &Person) -> bool {
    file.account.iter().zip(&person.group).any(|(account, group)| key(&account.name) == key(group))
}

/// Returns `true` if the platform shows a reply to `file` to nobody but `people`. A name that is not theirs may be a
/// group's.
fn reaches_only(file: &Entry, people: &[&Person], platform: Platform) -> bool {
    let Some(Account { name, id }) = &file.account else { return true };
    people.iter().any(|one| {
        let is_named = one.is_named(name) || people.len() > 1 && is_of_group(file, one);
        match platform {
            Platform::Moodle => is_named || one.id.as_ref() == Some(id),
            _ => is_named && !one.is_not_uploader(file),
        }
    })
}

fn others_in(file: &Entry) -> String {
    format!("{OTHERS}{}", file.author)
}
