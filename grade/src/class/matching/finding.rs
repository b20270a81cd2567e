//! What a file's name, or the account that uploaded it, says about whose file it is.

use crate::class::tables::people::Person;

/// A student or a group.
#[derive(PartialEq)]
pub(super) struct Owner<'p> {
    /// The name and number that staff see. It identifies the owner when it is read back.
    pub(super) label: String,
    pub(super) members: Vec<&'p Person>,
    /// The group's name in lower case, or `None` for a student.
    pub(super) group: Option<String>,
}

impl<'p> Owner<'p> {
    /// Returns the student, or `None` for a group.
    pub(super) fn student(&self) -> Option<&'p Person> {
        self.group.is_none().then(|| self.members[0])
    }
}

/// The result of looking up a name on the roster.
#[derive(Default)]
pub(super) struct Finding<'o> {
    /// The owner who fits best. Unless `people` has someone, this is only a suggestion.
    pub(super) owner: Option<&'o Owner<'o>>,
    /// The students who get the file if staff do not decide otherwise.
    pub(super) people: Vec<&'o Person>,
    pub(super) evidence: Evidence,
}

/// Why a name points to its owner.
#[derive(Default, PartialEq)]
pub(super) enum Evidence {
    /// The name is not enough for a match.
    #[default]
    Weak,
    /// These keys are in the name, and nobody else's are.
    Keys(Vec<String>),
    /// Like `Keys`, but a student who is missing from the roster could have written the name: it has only a part of the
    /// owner's name, or a word that was taken for a nickname.
    Partial(Vec<String>),
    /// Like `Keys`, and they include both the student's number or login, and their whole name.
    TwoKeys(Vec<String>),
    /// The whole name is one of the owner's.
    Name,
    /// An alias or the platform's id names the owner.
    Id,
}

impl<'o> Finding<'o> {
    pub(super) fn suggesting(owner: Option<&'o Owner<'o>>) -> Finding<'o> {
        Finding { owner, ..Finding::default() }
    }
}
