//! Recovers identities from the students' names in grading runs that did not store any.

use std::collections::BTreeMap;

use crate::class::export::sheet::{self, Sheet};
use crate::class::gradebook::Gradebook;
use crate::class::matching::identity::Identity;

/// Infers a student's identity if the grading run did not store one. Uses the student's name and their row in the
/// Canvas or Moodle score export.
pub(super) fn infer(student: &str, book: &Gradebook) -> Identity {
    let mut ids = BTreeMap::new();
    if let Some(Sheet { file, rows, .. }) = &book.sheet {
        match rows.get(student).map(Vec::as_slice) {
            Some([_, id, _]) if file == sheet::CANVAS => ids.insert("canvas".into(), id.clone()),
            Some([address]) => ids.insert("email".into(), address.to_lowercase()),
            _ => None,
        };
    }
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    // When several students on the roster share a name, each is listed as `Name (id)`.
    let has_namesake = |(name, _): &(&str, &str)| {
        let start = format!("{} (", name.to_lowercase());
        book.roster.keys().filter(|other| other.to_lowercase().starts_with(&start)).count() > 1
    };
    let namesake = student.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("));
    let namesake = namesake.filter(has_namesake);
    let numbered = student.rsplit_once('_').filter(|(_, id)| is_number(id));
    let name = match (namesake, numbered) {
        (Some((name, id)), _) => {
            // Skip a Moodle id such as `Participant 7001`, because it changes with each assignment.
            if !id.rsplit_once(' ').is_some_and(|(_, number)| is_number(number)) {
                ids.insert("namesake".into(), id.to_owned());
            }
            name
        }
        _ if book.roster.contains_key(student) => student,
        // A Gradescope name such as `submission_90210` does not identify the student.
        (_, Some(("submission", _))) => "",
        // Strip the id from a Canvas or Moodle name, but leave a name such as `team_1` intact.
        (_, Some((name, _))) if !ids.is_empty() || name.contains(' ') || !name.is_ascii() => name,
        _ => student,
    };
    Identity { name: name.to_owned(), ids }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_grading_runs_provide_only_stable_ids() {
        let roster = ["Wei (Participant 7)", "Wei (w2)", "Robert (Bob)", "Ada Byron_2"];
        let canvas = ["lovelaceada_1815", "1815", ""].map(str::to_owned);
        let rows = [(canvas[0].clone(), canvas.to_vec())].into();
        let book = Gradebook {
            roster: roster.map(|name| (name.to_owned(), 0)).into(),
            sheet: Some(Sheet { file: sheet::CANVAS.to_owned(), rows, ..Sheet::default() }),
            ..Gradebook::default()
        };
        for (student, name, id) in [
            ("lovelaceada_1815", "lovelaceada", Some("1815")),
            ("Ada Lovelace_7001", "Ada Lovelace", None),
            ("Wei (Participant 7)", "Wei", None),
            ("Wei (w2)", "Wei", Some("w2")),
            ("Robert (Bob)", "Robert (Bob)", None),
            ("Ada Byron_2", "Ada Byron_2", None),
            ("team_1", "team_1", None),
            ("submission_90210", "", None),
        ] {
            let found = infer(student, &book);
            assert_eq!((&*found.name, found.ids.values().next().map(|id| &**id)), (name, id));
        }
    }
}
