//! Decides whether a file must wait in `matches.csv` again. Each of the four cases under "When the class changes" in
//! `CLASS.md` is one function here.

use std::collections::BTreeSet;

use super::finding::Evidence;
use crate::class::tables::people::Person;

/// Students, by their names in today's results.
pub(super) type Names<'a> = BTreeSet<&'a str>;

pub(super) fn names<'p>(people: &[&'p Person]) -> Names<'p> {
    people.iter().map(|one| &*one.name).collect()
}

/// What earlier runs found about a file. The names omit those who have left, so dropping a group's member is no change.
pub(super) struct Then<'a> {
    pub(super) holders: Holders<'a>,
    /// The students whom the name matched.
    pub(super) fits: Names<'a>,
    /// Everyone who had a key in the name.
    pub(super) candidates: Names<'a>,
    pub(super) has_a_candidate_left: bool,
}

/// Who last had a file.
pub(super) enum Holders<'a> {
    Nobody,
    Student(Names<'a>),
    Group(Names<'a>),
    /// The student who uploaded it, and perhaps partners that the roster did not show.
    Uploader(Names<'a>),
}

/// What this run finds about a file.
pub(super) struct Now<'a, 'o> {
    pub(super) answer: &'a Answer<'o>,
    /// Staff have written or cleared an answer since the previous run, so they expect the file to move.
    pub(super) is_answer_new: bool,
    /// The students whom the name matches.
    pub(super) fits: Names<'o>,
    pub(super) evidence: &'a Evidence,
    pub(super) suggested: Names<'o>,
    /// The students who get the file if staff do not answer: `fits`, or else an accepted suggestion.
    pub(super) proposed: Names<'o>,
    /// Everyone who has a key in the name.
    pub(super) candidates: Names<'o>,
}

/// What `matches.csv` says about a file.
pub(super) enum Answer<'o> {
    None,
    Wait,
    /// The file is these students'. There are none for `nobody`.
    Students(Vec<&'o Person>),
    /// The decision names someone who has left, or was withdrawn after the file had waited again.
    Void,
}

/// Returns why a file must wait again, in words that complete "the roster has changed". Returns `None` if the answer or
/// the match can apply.
pub(super) fn objection(then: &Then, now: &Now) -> Option<&'static str> {
    if is_decision_void(then, now) || has_newcomer(then, now) {
        Some("since the decision")
    } else if goes_to_other_students(then, now) {
        Some("whose file this is")
    } else if fits_because_a_rival_left(then, now) {
        Some("whom the name fits")
    } else {
        None
    }
}

/// Rule 1: the decision is void.
fn is_decision_void(then: &Then, now: &Now) -> bool {
    let is_confirmed_by_id = *now.evidence == Evidence::Id && then.students() == Some(&now.fits);
    matches!(now.answer, Answer::Void) && !is_confirmed_by_id
}

/// Rule 2: the name points to a student whom staff could not consider when they decided.
fn has_newcomer(then: &Then, now: &Now) -> bool {
    let Answer::Students(decided) = now.answer else { return false };
    let decided = names(decided);
    let has_new = |found: &Names, known: &Names| {
        found.iter().any(|one| !known.contains(one) && !decided.contains(one))
    };

    if !now.fits.is_empty() {
        has_new(&now.fits, &then.fits)
    } else if decided.is_empty() {
        // `nobody` would give a student who joined late a 0, so one key is enough.
        has_new(&now.candidates, &then.candidates)
    } else {
        has_new(&now.suggested, &then.candidates)
    }
}

/// Rule 3: the file would go to other students than before.
fn goes_to_other_students(then: &Then, now: &Now) -> bool {
    if now.is_answer_new {
        return false;
    }
    let differs = |people: &Names| then.students().is_some_and(|students| students != people);
    match (now.answer, &then.holders) {
        (Answer::Students(decided), _) => differs(&names(decided)),
        _ if !is_matched_by_name(then, now) => false,
        // The grader has asked for a `group` column, so the file may gain students.
        (_, Holders::Uploader(uploader)) => {
            uploader.is_empty() || !uploader.is_subset(&now.proposed)
        }
        _ => differs(&now.proposed),
    }
}

/// Rule 4: the name fits one student only because a rival has left, who may be the file's author.
fn fits_because_a_rival_left(then: &Then, now: &Now) -> bool {
    // Rule 3 covers a file that has students, unless they have all left and staff have cleared their answer.
    let has_students = then.students().is_some_and(|all| !all.is_empty() || !now.is_answer_new);
    if has_students || !is_matched_by_name(then, now) {
        return false;
    }
    if matches!(now.evidence, Evidence::TwoKeys(_)) {
        return false;
    }
    // If the name matched these students before, the one who left was their partner, not their rival.
    let had_a_rival =
        now.proposed.is_subset(&then.candidates) && !now.proposed.is_subset(&then.fits);
    had_a_rival && has_lost_a_candidate(then, now)
}

/// Returns `true` if a file would get students although neither a decision nor an id vouches for them.
fn is_matched_by_name(then: &Then, now: &Now) -> bool {
    // The uploader's id says nothing about the rest of a group.
    let breaks_up_a_group = match &then.holders {
        Holders::Group(members) => members.is_empty() || !members.is_subset(&now.proposed),
        _ => false,
    };
    let is_by_id = *now.evidence == Evidence::Id && !breaks_up_a_group;
    matches!(now.answer, Answer::None) && !now.proposed.is_empty() && !is_by_id
}

/// Returns `true` if a student who had a key in the name has left, or has been renamed.
pub(super) fn has_lost_a_candidate(then: &Then, now: &Now) -> bool {
    then.has_a_candidate_left || !then.candidates.is_subset(&now.candidates)
}

impl Then<'_> {
    /// Returns the students who had the file, if all of them are known.
    fn students(&self) -> Option<&Names<'_>> {
        match &self.holders {
            Holders::Student(names) | Holders::Group(names) => Some(names),
            Holders::Nobody | Holders::Uploader(_) => None,
        }
    }
}
