//! Decides whether a file must wait in `matches.csv` again. The rule is under "When the class changes" in `CLASS.md`.

use std::collections::BTreeSet;

/// Students, by their names in today's results.
pub(super) type Names<'a> = BTreeSet<&'a str>;

/// What earlier runs found about a file. The names are of those students who are still on the roster.
pub(super) struct Then<'a> {
    /// The students who last had the file, or `None` if nobody had it.
    pub(super) students: Option<Names<'a>>,
    pub(super) was_a_groups: bool,
    /// The students whom the rule chose.
    pub(super) fits: Names<'a>,
    /// Everyone who had a key in the name.
    pub(super) candidates: Names<'a>,
    pub(super) has_a_candidate_left: bool,
}

/// What this run finds about a file.
pub(super) struct Now<'a> {
    pub(super) answer: Answer<'a>,
    /// Staff have written or cleared an answer since the previous run.
    pub(super) is_answer_new: bool,
    /// The students whom the rule chooses.
    pub(super) fits: Names<'a>,
    pub(super) suggested: Names<'a>,
    /// The students who get the file if staff do not answer: `fits`, or else an accepted suggestion.
    pub(super) proposed: Names<'a>,
    /// Everyone who has a key in the name.
    pub(super) candidates: Names<'a>,
    /// An alias or the platform's id names the students.
    pub(super) is_fact: bool,
    pub(super) has_both_keys: bool,
}

/// What `matches.csv` says about a file.
pub(super) enum Answer<'a> {
    None,
    Wait,
    /// The file is these students'. There are none for `nobody`.
    Students(Names<'a>),
    /// The decision names someone who has left, or was withdrawn after the file had waited again.
    Void,
}

/// Why a file waits again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Objection {
    /// The file would go to other students than before.
    OtherStudents,
    /// The name now fits a student whom staff could not consider when they decided.
    Newcomer,
    VoidDecision,
    /// The name fits one student only because a rival has left, who may be its author.
    RivalLeft,
}

/// Returns why a file must wait again, or `None` if the answer or the rule can apply.
pub(super) fn objection(then: &Then, now: &Now) -> Option<Objection> {
    // `then` omits those who have left, so dropping a group's member is no change.
    let moves_to = |people: &Names| {
        !now.is_answer_new && then.students.as_ref().is_some_and(|students| students != people)
    };
    match &now.answer {
        Answer::Wait => None,
        Answer::Students(decided) if has_newcomer(then, now, decided) => Some(Objection::Newcomer),
        Answer::Students(decided) => moves_to(decided).then_some(Objection::OtherStudents),
        Answer::Void if now.is_fact && then.students.as_ref() == Some(&now.fits) => None,
        Answer::Void => Some(Objection::VoidDecision),
        Answer::None => {
            let people = &now.proposed;
            // The uploader's id says nothing about the rest of a group.
            let breaks_a_group = then.was_a_groups
                && then.students.iter().any(|it| it.is_empty() || !it.is_subset(people));
            if people.is_empty() || now.is_fact && !breaks_a_group {
                None
            } else if then.students.as_ref().is_some_and(|it| !it.is_empty() || !now.is_answer_new)
            {
                moves_to(people).then_some(Objection::OtherStudents)
            } else {
                // Those whom the rule chose before had no rival, only partners.
                let was_rivalled = has_lost_a_rival(then, now)
                    && people.is_subset(&then.candidates)
                    && !people.is_subset(&then.fits);
                (was_rivalled && !now.has_both_keys).then_some(Objection::RivalLeft)
            }
        }
    }
}

/// Returns `true` if the name newly points to a student who is not among those `decided`.
fn has_newcomer(then: &Then, now: &Now, decided: &Names) -> bool {
    let (found, known) = if !now.fits.is_empty() {
        (&now.fits, &then.fits)
    } else if decided.is_empty() {
        // `nobody` gives a late add a 0, so one key is enough.
        (&now.candidates, &then.candidates)
    } else {
        (&now.suggested, &then.candidates)
    };
    found.iter().any(|one| !known.contains(one) && !decided.contains(one))
}

/// Returns `true` if a student who had a key in the name has left, or has been renamed.
pub(super) fn has_lost_a_rival(then: &Then, now: &Now) -> bool {
    then.has_a_candidate_left || !then.candidates.is_subset(&now.candidates)
}

impl Objection {
    /// Completes "the roster has changed".
    pub(super) fn change(self) -> &'static str {
        match self {
            Objection::OtherStudents => "whose file this is",
            Objection::Newcomer | Objection::VoidDecision => "since the decision",
            Objection::RivalLeft => "whom the name fits",
        }
    }
}
