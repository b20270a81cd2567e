//! Matches students across grading runs. A student is matched by an id that stays the same all term. If there is no
//! such id, the student is matched by name, provided that the name is unique.
//!
//! In this module, a *member* is a person as listed in one grading run, and a *student* is that person across the term.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::{repeat, zip};

use anyhow::{Context as _, Result, anyhow, bail, ensure};

use super::exceptions::{Exception, Exceptions, header};
use super::gradings::Graded;
use crate::class::matching::identity::Identity;
use crate::class::tables::people::letters;
use crate::files::text;
use crate::maps::grouped;
use crate::policy::course::Course;

/// The kinds of id that are most familiar to staff, in order of preference. `term.csv` shows the first one that a
/// student has.
const SHOWN_IDS: [&str; 3] = ["login", "email", "number"];

#[derive(Debug, Default)]
pub(super) struct Student {
    /// The student's name in `term.csv`, which is unique within the term.
    pub(super) name: String,
    /// The student's name in each grading run that includes them, keyed by assignment index.
    pub(super) members: BTreeMap<usize, String>,
    pub(super) exception: Exception,
    /// All names under which the student has appeared, without any id suffix. The most recent is last.
    names: Vec<String>,
    ids: BTreeMap<String, String>,
}

/// A way to match a person in one grading run to a student from an earlier run. The variants are tried in order. Each
/// variant is applied to everyone who is still unmatched before the next variant is tried.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    Id,
    SameName,
    /// The names are equal if letter case, spaces and punctuation are ignored.
    SimilarName,
}

/// The members of a grading run that have not been matched yet.
type Open<'a> = BTreeMap<&'a str, &'a Identity>;

/// Returns the term's students, sorted by name. Also returns the entries of the exceptions file that match no student.
pub(super) fn identify(
    course: &Course,
    gradings: &[Option<Graded>],
    exceptions: Exceptions,
) -> Result<(Vec<Student>, Exceptions)> {
    let graded = || gradings.iter().enumerate().filter_map(|(n, one)| Some((n, one.as_ref()?)));
    let mut students = Vec::new();
    // The matches that staff made by hand, with `name` settings in the exceptions file. Each key is a student's key in
    // that file. Each value lists the student's appearances as (assignment index, grading run, name in that run).
    let mut named: BTreeMap<String, Vec<(usize, &Graded, &str)>> = BTreeMap::new();
    for (n, grading) in graded() {
        let (assignment, folder) = (&course.assignments[n].name, grading.folder.display());
        let mut open: Open =
            grading.members.iter().map(|(name, member)| (&**name, &member.identity)).collect();
        for (student, exception) in &exceptions.students {
            let Some(name) = exception.name.get(assignment) else { continue };
            let member = take(&mut open, name).with_context(|| {
                let student = header(student);
                format!("{student}: `{name}` is not in {folder}, or is assigned to two students")
            })?;
            named.entry(student.clone()).or_default().push((n, grading, member));
        }
        let is_nameless = |one: &Identity| one.name.is_empty() && one.ids.is_empty();
        if let Some((name, _)) = open.iter().find(|(_, identity)| is_nameless(identity)) {
            ensure!(
                graded().count() == 1,
                "{folder}: cannot identify student `{name}`; rerun `grade run` with --roster"
            );
        }
        enrol(&mut students, open, n).map_err(|error| {
            anyhow!(
                "{folder}: {error}; use the same logins or email addresses in every assignment's \
                 --roster, or set `name.{assignment}` in --exceptions"
            )
        })?;
    }
    name(&mut students);

    let mut others = Exceptions::default();
    let mut headers = BTreeMap::new();
    for (who, exception) in exceptions.students {
        let members = named.remove(&who).unwrap_or_default();
        let student = find(&mut students, &who, &members).with_context(|| header(&who))?;
        let Some(student) = student else {
            others.students.insert(who, exception);
            continue;
        };
        if let Some(other) = headers.insert(student, who.clone()) {
            bail!("{} and {} are the same student", header(&other), header(&who));
        }
        students[student].exception = exception;
    }
    students.sort_by_cached_key(|student| (student.name.to_lowercase(), student.name.clone()));
    Ok((students, others))
}

/// Removes a member from `open` by name, and returns the member's exact name. Staff type `name` by hand, so the lookup
/// ignores case, punctuation and the order of words. If several members then match, it requires an exact match.
fn take<'a>(open: &mut Open<'a>, name: &str) -> Option<&'a str> {
    let similar =
        open.keys().filter(|it| text::key(it) == text::key(name) || words(it) == words(name));
    let member = match similar.collect::<Vec<_>>()[..] {
        [only] => only,
        _ => name,
    };
    open.remove_entry(member).map(|(member, _)| member)
}

/// Returns the words of a name in no order, so that `Ada Lovelace` equals `Lovelace, Ada`.
fn words(name: &str) -> BTreeSet<String> {
    name.split([' ', ',']).map(text::key).filter(|word| !word.is_empty()).collect()
}

/// Matches the members of the `n`-th grading run to known students, and adds the rest as new students.
fn enrol(students: &mut Vec<Student>, mut open: Open, n: usize) -> Result<()> {
    let (earlier, members) = (students.len(), open.len());
    // An id shared by several members, such as a tutor's email address, identifies nobody.
    let holders = grouped(open.values().flat_map(|identity| id_keys(&identity.ids)).zip(0..));

    for evidence in [Evidence::Id, Evidence::SameName, Evidence::SimilarName] {
        let free = students.iter().zip(0..).filter(|(one, _)| !one.members.contains_key(&n));
        let keys =
            |(one, at): (&Student, usize)| zip(evidence.keys(&one.names, &one.ids), repeat(at));
        let mut index = grouped(free.flat_map(keys));
        if evidence == Evidence::Id {
            index.retain(|key, all| all.len() == 1 && holders.get(key).map(Vec::len) == Some(1));
        }
        let mut matches: BTreeMap<usize, &str> = BTreeMap::new();
        for (member, identity) in &open {
            let keys = evidence.keys(std::slice::from_ref(&identity.name), &identity.ids);
            let mut found: BTreeSet<usize> =
                keys.iter().filter_map(|key| index.get(key)).flatten().copied().collect();
            // If the names match but the ids conflict, these are two different people.
            found.retain(|at| evidence == Evidence::Id || !students[*at].contradicts(identity));
            let Some(at) = found.pop_first() else { continue };
            if let Some(other) = found.first() {
                let (first, second) = (students[at].latest(), students[*other].latest());
                bail!("`{member}` could be `{first}` or `{second}` from an earlier grading run");
            }
            if let Some(rival) = matches.insert(at, member) {
                let known = students[at].latest();
                bail!(
                    "`{rival}` and `{member}` could both be `{known}` from an earlier grading run"
                );
            }
        }
        for (at, member) in matches {
            students[at].add(n, member, open[member]);
            open.remove(member);
        }
    }
    ensure!(
        open.len() < members || members < 2 || earlier < 2,
        "none of its students (such as `{}`) appears in an earlier grading run",
        open.keys().next().unwrap_or(&"")
    );
    for (member, identity) in open {
        let mut student = Student::default();
        student.add(n, member, identity);
        students.push(student);
    }
    Ok(())
}

impl Evidence {
    /// Returns the lookup keys for this kind of evidence. Two people match if they share a key.
    fn keys(self, names: &[String], ids: &BTreeMap<String, String>) -> BTreeSet<String> {
        let keys: Vec<String> = match self {
            Evidence::Id => id_keys(ids).collect(),
            Evidence::SameName => names.to_vec(),
            Evidence::SimilarName => names.iter().map(|name| text::key(name)).collect(),
        };
        keys.into_iter().filter(|key| !key.is_empty()).collect()
    }
}

fn id_keys(ids: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    ids.iter().map(|(kind, id)| format!("{kind} {}", id.to_lowercase()))
}

/// Sets each student's display name to the most recent name under which they appeared.
///
/// If several students share that name, appends each one's id. A student who shares a name but has no id is shown
/// exactly as listed in their latest grading run.
fn name(students: &mut [Student]) {
    let plain = |student: &Student| student.names.last().cloned().unwrap_or_default();
    let bearers = grouped(students.iter().map(plain).zip(0..));
    for student in students {
        let name = plain(student);
        student.name = match student.id() {
            _ if name.is_empty() => student.latest().to_owned(),
            _ if bearers[&name].len() == 1 => name,
            Some(id) => format!("{name} ({id})"),
            None => student.latest().to_owned(),
        };
    }
}

/// Returns the index of the student whose key in the exceptions file is `who`.
///
/// `members` lists the people in the grading runs whom staff have matched to that key. This function links them to the
/// student, and creates the student if necessary. Returns `None` if there is no such student and `members` is empty.
fn find(
    students: &mut Vec<Student>,
    who: &str,
    members: &[(usize, &Graded, &str)],
) -> Result<Option<usize>> {
    let ways: [&dyn Fn(&Student) -> bool; 4] = [
        &|student| student.name == who,
        &|student| student.spellings().any(|spelling| spelling == who),
        &|student| student.spellings().any(|spelling| text::key(spelling) == text::key(who)),
        &|student| student.names.iter().any(|name| words(name) == words(who)),
    ];
    let those = |is_meant: &dyn Fn(&Student) -> bool| -> Vec<usize> {
        (0..students.len()).filter(|at| is_meant(&students[*at])).collect()
    };
    let found = ways.into_iter().map(those).find(|found| !found.is_empty()).unwrap_or_default();
    let at = match found[..] {
        [at] => at,
        [] if members.is_empty() => return Ok(None),
        [] => {
            students.push(Student { name: who.to_owned(), ..Student::default() });
            students.len() - 1
        }
        [first, second, ..] => {
            bail!(
                "ambiguous student: could be `{}` or `{}`",
                students[first].name,
                students[second].name
            )
        }
    };
    for (n, grading, member) in members {
        // The student may already be matched to another member of this grading run, such as someone who appears only in
        // the roster. Replace that match only if the other member has no submissions.
        if let Some(other) = students[at].members.get(n) {
            let folder = grading.folder.display();
            let has_work = !grading.members[other].rows.is_empty();
            ensure!(!has_work, "in {folder}, this student is `{other}`, not `{member}`");
        }
        students[at].members.insert(*n, (*member).to_owned());
    }
    Ok(Some(at))
}

impl Student {
    pub(super) fn id(&self) -> Option<&str> {
        let known = SHOWN_IDS.iter().find_map(|kind| self.ids.get(*kind));
        known.or(self.ids.values().next()).map(String::as_str)
    }

    /// Returns the student's earlier names that differ from the latest one. Letter order is ignored, so `Lovelace, Ada`
    /// counts as the same name as `Ada Lovelace`.
    pub(super) fn other_names(&self) -> Vec<String> {
        let latest = self.names.last().map(|name| letters(name));
        self.names.iter().filter(|name| Some(letters(name)) != latest).cloned().collect()
    }

    fn add(&mut self, n: usize, member: &str, identity: &Identity) {
        self.members.insert(n, member.to_owned());
        self.ids.extend(identity.ids.clone());
        if !identity.name.is_empty() {
            self.names.retain(|name| *name != identity.name);
            self.names.push(identity.name.clone());
        }
    }

    /// Returns the student's name in the latest grading run.
    fn latest(&self) -> &str {
        self.members.values().next_back().unwrap_or(&self.name)
    }

    pub(super) fn is(&self, other: &Identity) -> bool {
        self.names.contains(&other.name) && !self.contradicts(other)
    }

    fn contradicts(&self, other: &Identity) -> bool {
        let differs = |(kind, id): (&String, &String)| {
            self.ids.get(kind).is_some_and(|own| own.to_lowercase() != id.to_lowercase())
        };
        other.ids.iter().any(differs)
    }

    fn spellings(&self) -> impl Iterator<Item = &String> {
        self.names.iter().chain(self.members.values()).chain(self.ids.values())
    }
}
