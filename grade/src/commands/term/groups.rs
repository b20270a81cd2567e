//! Applies a group's exceptions to its members. Membership can differ between assignments.

use anyhow::{Result, ensure};

use super::exceptions::Exception;
use super::gradings::Graded;
use super::students::Student;
use crate::class::gradebook::Row;
use crate::files::text::key;
use crate::policy::course::Course;

/// Merges a group's exceptions into each member's. A member's own settings take precedence.
pub(super) fn apply(
    group: &str,
    shared: &Exception,
    course: &Course,
    gradings: &[Option<Graded>],
    students: &mut [Student],
) -> Result<()> {
    let members_in = |n: usize| -> Vec<usize> {
        let Some(grading) = &gradings[n] else { return Vec::new() };
        let belongs = |name: &String| is_member(grading, name, group);
        (0..students.len())
            .filter(|at| students[*at].members.get(&n).is_some_and(belongs))
            .collect()
    };
    let by_assignment: Vec<Vec<usize>> = (0..gradings.len()).map(members_in).collect();
    let mut all = by_assignment.concat();
    all.sort_unstable();
    all.dedup();
    ensure!(!all.is_empty(), "no student has this name or id, and no group has this name");

    for at in &all {
        let own = &mut students[*at].exception;
        own.dropped |= shared.dropped;
        if own.extra_slip_days == 0 {
            own.extra_slip_days = shared.extra_slip_days;
        }
    }
    for (assignment, members) in course.assignments.iter().zip(&by_assignment) {
        let name = &assignment.name;
        // If the group submitted nothing for this assignment, the grading run may list no members for it. In that case,
        // use the group's members from all the other assignments.
        for at in if members.is_empty() { &all } else { members } {
            let own = &mut students[*at].exception;
            if let Some(days) = shared.extra_days.get(name) {
                own.extra_days.entry(name.clone()).or_insert(*days);
            }
            if !own.excused.contains(name) && !own.score.contains_key(name) {
                own.excused.extend(shared.excused.get(name).cloned());
                own.score.extend(shared.score.get(name).map(|score| (name.clone(), *score)));
            }
        }
    }
    Ok(())
}

/// Returns `true` if the student is in the group, going by the roster or by a submission name such as `Team Heron_12`.
fn is_member(grading: &Graded, student: &str, group: &str) -> bool {
    let submissions = grading.members[student].rows.iter().map(Row::author);
    let in_roster = grading.book.groups.get(student).map(String::as_str);
    submissions.chain(in_roster).any(|name| key(name) == key(group))
}
