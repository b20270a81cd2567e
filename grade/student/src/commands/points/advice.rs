//! Suggests what a learner should do next.

use std::path::{MAIN_SEPARATOR, Path};

use labbase::Root;
use labrecord::shell::{self, MAKE};
use labrecord::standing::failures_in_order;
use labrecord::{RunRecord, words};
use labscan::course::{Course, learn_command};
use labscan::dependencies::{added, correct_advice};
use labscan::simulated::SIMULATED;
use labworkspace::files::workspace;
use labworkspace::labs::{Lab, Labs};
use walkdir::WalkDir;

use super::{Standing, Test};

/// The maximum number of lines to show from a compile error or a report.
const MAX_LINES: usize = 8;

/// Returns the first compile error. If there is none, returns advice on the first failing part of each lab. A lab gets
/// no advice while one of its prerequisite labs is failing.
pub(super) fn next_step(standings: &[Standing], course: &Course) -> String {
    let mut compiled = Vec::new();
    for Standing { lab, tests } in standings {
        match tests {
            Ok(tests) => compiled.push((*lab, required(tests))),
            Err(errors) => {
                let first = errors.0.split("\n\n").next().unwrap_or_default();
                let first = if course.has_grader() { correct_advice(first) } else { first.into() };
                // A real channel is another type than the lab's, and rustc cannot say why.
                let added = added(&course.root, &Vec::from_iter(course.crates_used(lab)));
                let escaping =
                    added.iter().filter(|it| it.escapes && SIMULATED.contains(&&*it.name));
                let escaping: String = escaping.map(|added| excerpt(&added.to_string())).collect();
                return format!(
                    "next: Lab {} does not compile; `cargo test {}` shows all errors\n{escaping}{}",
                    lab.name,
                    lab.parts[0],
                    excerpt(&first)
                );
            }
        }
    }
    if compiled.iter().flat_map(|(_, tests)| tests).any(|test| test.mark.forfeit.is_some()) {
        return format!("next: fix the code that the grader rejects; see `{MAKE} lint`\n");
    }
    let mut unfinished: Vec<&String> = Vec::new();
    let mut steps = String::new();
    for (lab, tests) in compiled {
        let records: Vec<&RunRecord> = tests.iter().filter_map(|test| test.record()).collect();
        let is_mits = |test: &str| lab.mit.iter().any(|mit| mit == test);
        if let Some(first) = failures_in_order(&records, &is_mits).first() {
            if !lab.needs.iter().any(|name| unfinished.contains(&name)) {
                steps += &for_part(lab, first, &tests, &course.root);
            }
            unfinished.push(&lab.name);
        }
    }
    if steps.is_empty() {
        let mut tests = standings.iter().flat_map(|standing| standing.tests.iter().flatten());
        let which =
            if tests.any(|test| test.mark.is_optional()) { "graded tests" } else { "tests" };
        return format!(
            "next: all {which} pass; `{MAKE} sweep` looks for rare failures on more seeds\n"
        );
    }
    steps
}

/// Returns the tests of a lab that a student needs to pass. If the whole lab is worth no points, all its tests are
/// required, because later labs build on the lab.
pub(super) fn required(tests: &[Test]) -> Vec<&Test> {
    let is_graded = tests.iter().any(|test| test.mark.points > 0.0);
    tests.iter().filter(|test| !is_graded || !test.mark.is_optional()).collect()
}

/// Returns `true` if `part` has tests among the `required` ones, and they all pass.
pub(super) fn is_finished(part: &str, required: &[&Test]) -> bool {
    let mut tests = required.iter().filter(|test| test.mark.about.part == part).peekable();
    tests.peek().is_some()
        && tests.all(|test| test.mark.passes_all_seeds() && test.mark.forfeit.is_none())
}

/// Returns advice on how to work on a failing part. `first` is the failure in that part that should be fixed first.
fn for_part(lab: &Lab, first: &RunRecord, tests: &[&Test], root: &Root) -> String {
    let (part, test) = (&first.part, &first.test);
    let tests = tests.iter().filter(|test| test.mark.about.part == *part);
    let read = page(lab, part, root).map(|page| format!("  read       {page}\n"));
    let read = read.unwrap_or_default();
    let Some(report) = first.report.as_ref().filter(|_| !first.is_unwritten()) else {
        return format!("next: write part {part}\n{read}  start with cargo test {test}\n");
    };
    format!(
        "next: {} of {} tests in part {part} fail; start with {test}\n{}  rerun      {}\n{read}",
        tests.clone().filter(|test| !test.mark.passes_all_seeds()).count(),
        tests.count(),
        excerpt(&report.title),
        shell::local(&report.rerun)
    )
}

fn excerpt(text: &str) -> String {
    text.lines().take(MAX_LINES).flat_map(|line| ["  ", line, "\n"]).collect()
}

/// Returns the path of the book page to read for a part, or `None` if it is missing. For a lab's first part, or a part
/// with no page of its own, this is the lab's first page.
fn page(lab: &Lab, part: &str, root: &Root) -> Option<String> {
    let book = Path::new("book/en/src");
    let name = format!("{}.md", part.to_lowercase());
    let mut pages = WalkDir::new(root.join(book)).into_iter().flatten();
    let page = match pages.find(|page| page.file_name() == &*name) {
        Some(own) if part != lab.parts[0] => own.into_path(),
        _ => root.join(book).join(&lab.page),
    };
    let page = page.strip_prefix(root.path()).ok().filter(|_| page.exists())?;
    Some(page.to_string_lossy().replace(MAIN_SEPARATOR, "/"))
}

/// Returns a message that says where to find the reference solution for the parts that pass. Returns `None` unless this
/// folder was created by `grade learn`, because students in a course do not have the reference solution.
pub(super) fn references(standings: &[Standing], root: &Root) -> Option<String> {
    let source = workspace::source_of(root.path())?;
    Some(standings.iter().filter_map(|standing| reference(standing, &source)).collect())
}

fn reference(Standing { lab, tests }: &Standing, source: &Root) -> Option<String> {
    let tests = required(tests.as_ref().ok()?);
    let (passed, open): (Vec<&String>, Vec<&String>) =
        lab.parts.iter().partition(|part| is_finished(part, &tests));
    let folders: Vec<_> = lab.crates.iter().map(|name| source.join(name).join("src")).collect();
    // `source` is the raftlab clone from which the learner's folder was created. It may since have been moved or
    // deleted, so check that the reference solution is still there.
    if passed.is_empty() || !folders.iter().all(|folder| folder.is_dir()) {
        return None;
    }

    let mut lines =
        vec![format!("done: {}. To compare, read the reference solution in", words::list(passed))];
    lines.extend(folders.iter().map(|folder| format!("  {}", folder.display())));
    if !open.is_empty() {
        lines.push(format!("  It contains spoilers for {}.", words::list(open)));
    }
    Some(lines.join("\n") + "\n")
}

/// Returns the command that adds the next lab, if this folder was created by `grade learn` and more labs are available.
pub(super) fn more_labs(labs: &Labs, root: &Root) -> Option<String> {
    let source = workspace::source_of(root.path())?;
    let offered = Labs::read(&source).ok()?;
    let offered: Vec<&str> = offered.all().iter().map(|lab| &*lab.name).collect();
    let is_here = |name: &&str| labs.all().iter().any(|lab| lab.name == *name);
    let missing: Vec<&str> = offered.iter().copied().filter(|name| !is_here(name)).collect();
    let later = offered.iter().skip_while(|name| !is_here(name)).find(|name| !is_here(name));
    let next = later.or(missing.first())?;
    let command = learn_command(Some(source.path()), root.path(), next, None);
    Some(format!("more labs ({}): {command}\n", missing.join(", ")))
}
