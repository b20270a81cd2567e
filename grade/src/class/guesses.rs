//! Keeps inferred matches from deciding a grade unnoticed.
//!
//! A mistyped number makes one student's file look like another's. The second student then seems to have two files, and
//! the first to have none.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::entry::Entry;
use super::unused::{Fact, Kind, Unused};

/// What was inferred from file names. Students do not see this, because a file name may name other students.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Guesses {
    /// Maps each submission whose student was inferred to the clues in its name.
    pub(crate) inferred: BTreeMap<String, Vec<String>>,
    /// Maps a student to the unmatched uploads that point at them.
    pub(crate) unmatched: BTreeMap<String, BTreeSet<String>>,
}

/// Differently named uploads that were matched to one student, at least one of them by inference.
pub(super) struct Contest {
    student: String,
    uploads: BTreeSet<String>,
    /// One of the uploads may be another student's with a typo: only its number points at this student, and no word of
    /// its own, such as a nickname, ties it to the others.
    is_suspicious: bool,
}

impl Guesses {
    pub(super) fn is_empty(&self) -> bool {
        *self == Guesses::default()
    }

    pub(super) fn add_unmatched(&mut self, student: &str, upload: &str) {
        if self.unmatched.entry(student.to_owned()).or_default().insert(upload.to_owned()) {
            eprintln!("{upload}: not matched, but may be from {student}");
        }
    }

    /// Undoes each inference whose student has a stronger match, and records the others. `entries` must be sorted by
    /// student.
    pub(super) fn settle(&mut self, entries: &mut [Entry]) -> Vec<Contest> {
        let mut users: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for entry in &*entries {
            for word in entry.inference.iter().flat_map(|one| &one.rest) {
                users.entry(word.clone()).or_default().insert(entry.student.clone());
            }
        }
        let mut contests = Vec::new();
        for own in entries.chunk_by_mut(|a, b| a.student == b.student) {
            let student = own[0].student.clone();
            let uploads: BTreeSet<String> = own.iter().map(|entry| entry.author.clone()).collect();
            let has_stronger = own.iter().any(|entry| entry.inference.is_none());
            let is_contested = uploads.len() > 1 && own.iter().any(|one| one.inference.is_some());
            let mut nicknames = BTreeSet::new();
            for entry in own {
                let Some(inference) = entry.inference.clone() else { continue };
                if has_stronger {
                    self.add_unmatched(&student, &entry.author);
                    (entry.student, entry.inference) = (entry.author.clone(), None);
                } else {
                    eprintln!("{}: inferred to be from {student}", entry.name);
                    self.inferred.insert(entry.name.clone(), inference.clues);
                    let own = inference.rest.into_iter().filter(|word| users[word].len() == 1);
                    nicknames.insert((!inference.is_confirmed).then(|| own.collect::<Vec<_>>()));
                }
            }
            let is_suspicious = nicknames.len() > 1 || nicknames.contains(&Some(Vec::new()));
            contests.extend(is_contested.then_some(Contest { student, uploads, is_suspicious }));
        }
        contests
    }
}

/// Withholds the scores that depend on who wrote a contested upload. `missing` are the students who have no file.
pub(super) fn withhold(mut contests: Vec<Contest>, missing: &[&String], unused: &mut Unused) {
    contests.retain(|contest| contest.is_suspicious || !missing.is_empty());
    for Contest { student, uploads, .. } in &contests {
        let names = uploads.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        unused.add(
            student,
            [Fact::new(Kind::Contested, "several files point at this student", &names)],
        );
    }
    if let [first, others @ ..] = &contests[..] {
        let more = if others.is_empty() { "" } else { " and others" };
        let detail = format!("see {}{more}", first.student);
        let fact =
            Fact::new(Kind::Contested, "no file, while another student has several", &detail);
        for student in missing {
            unused.add(student, [fact.clone()]);
        }
    }
}
