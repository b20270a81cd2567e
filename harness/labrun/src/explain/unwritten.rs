//! Handles code that a student has yet to write, such as `todo!("Part 3A: grant or refuse the vote")`.
//!
//! Reaching a `todo!` is not a bug, so it is reported as remaining work. The report says what to write there, and lists
//! the part's other `todo!`s as links that an editor can follow.

use std::fs;
use std::time::Duration;

use labbase::Root;
use labrecord::{Cause, rust_files};
use labworld::report::{Failure, Verdict};
use labworld::text::at;

use crate::output::artefacts;

/// The prefix that `todo!` adds to its message.
const TODO: &str = "not yet implemented: ";

/// Returns `Cause::Unwritten` if this panic message comes from a `todo!`, and `None` otherwise.
pub(crate) fn cause(message: &str) -> Option<Cause> {
    let part = part_of(message.strip_prefix(TODO)?).map(|(part, _)| part.to_owned());
    Some(Cause::Unwritten { part })
}

/// Builds the failure for a panic in `task`, or returns `None` if the panic did not come from a `todo!`. `what` is the
/// panic's message, and `place` is the panic's location.
pub(crate) fn failure(
    task: &str,
    when: Duration,
    what: &str,
    place: &str,
    solution: &[&str],
) -> Option<Failure> {
    let what = what.strip_prefix(TODO)?;
    let (part, work) = part_of(what).unwrap_or(("", what));
    let missing = if part.is_empty() { "something".to_owned() } else { format!("part {part}") };
    let title = format!("{missing} is not written yet");
    let left = list(&artefacts::workspace(), solution, part);
    let hint = if left.len() > 1 {
        format!("{place}\nto do in part {part}:\n{}", left.join("\n"))
    } else {
        place.to_owned()
    };
    Some(
        Failure::new(Verdict::Panic, &title)
            .expected(format!("to be written: {work}"))
            .observed(format!("{task} reached this `todo!` {}", at(when)))
            .hint(hint),
    )
}

/// Splits `Part 3A: the rest` into `3A` and `the rest`.
fn part_of(text: &str) -> Option<(&str, &str)> {
    let (part, work) = text.strip_prefix("Part ")?.split_once(": ")?;
    part.chars().all(char::is_alphanumeric).then_some((part, work))
}

/// Lists the remaining `todo!`s for a part, in the form `raft/src/election.rs:61  give the vote`.
fn list(workspace: &Root, solution: &[&str], part: &str) -> Vec<String> {
    let in_crate = |name: &&str| rust_files(&workspace.join(name).join("src"));
    let mut files: Vec<_> = solution.iter().flat_map(in_crate).collect();
    files.sort();
    let mut places = Vec::new();
    for path in files {
        let Ok(text) = fs::read_to_string(&path) else { continue };
        let name = artefacts::as_typed(&path, workspace.path());
        places.extend(list_file(&name, &text, part));
    }
    places
}

/// Lists one file's `todo!`s for a lab part.
///
/// Some work, such as adding a struct field, can only be marked with a comment. So if the file mentions the part in a
/// comment and has no `todo!` for it, the file itself is listed.
fn list_file(name: &str, text: &str, part: &str) -> Vec<String> {
    let todos = todos(text).into_iter().filter(|(_, todo, _)| *todo == part);
    let mut places: Vec<_> =
        todos.map(|(line, _, work)| format!("{name}:{line}  {work}")).collect();
    let names_it = |line: &str| line.contains("// ") && line.contains(&format!(" {part}: "));
    if places.is_empty() && !part.is_empty() && text.lines().any(names_it) {
        places.push(format!("{name}  see its comments on part {part}"));
    }
    places
}

/// Returns the line number, part and description of each `todo!("Part ...: ...")` that is not commented out.
pub fn todos(text: &str) -> Vec<(usize, &str, &str)> {
    let mut found = Vec::new();
    for (start, opening) in text.match_indices("todo!(") {
        let before = &text[..start];
        let line_so_far = before.rsplit('\n').next().unwrap_or(before);
        let said = text[start + opening.len()..].trim_start().strip_prefix('"');
        let said = said.and_then(|rest| rest.split('"').next()).and_then(part_of);
        if let Some((part, work)) = said.filter(|_| !line_so_far.contains("//")) {
            found.push((before.matches('\n').count() + 1, part, work));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_a_todo_is_listed_if_a_comment_names_the_part() {
        let source = "\
//! Part 3C: only a title.
/// Part 3A: add a role.
/// - 3B: the log : a list of entries.
fn vote() { todo!(\"Part 3A: vote\") }
";
        assert_eq!(list_file("a.rs", source, "3A"), ["a.rs:4  vote"]);
        assert_eq!(list_file("a.rs", source, "3B"), ["a.rs  see its comments on part 3B"]);
        assert!(list_file("a.rs", source, "3C").is_empty());
        assert!(list_file("a.rs", source, "").is_empty());
    }
}
