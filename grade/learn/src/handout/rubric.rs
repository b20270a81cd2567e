//! Publishes a course's rubric in its handout.

use std::fmt::{self, Write as _};

use labscan::rubric::{Action, FILE, Graded, Limits, Rubric};
use labscan::test_names::is_hidden;
use labworkspace::files::{Files, has_extension};
use labworkspace::labs::Labs;
use toml_edit::Key;

const HEADER: &str = "# How `cargo test` and `make points` compute your score. Editing this file does not change a grade.\n";

/// The README section that explains scoring when only MIT's tests are graded.
pub(super) const MIT_SECTION: &str = "\
## Scoring

Only MIT's tests count toward each part's score. Tests marked *optional* find more bugs, but failing them costs no points. MIT's tests
[still check](book/en/src/labs/beyond-mit.md) ([中文](book/zh/src/labs/beyond-mit.md)) the lab's safety rules, and code that bypasses the
simulation still earns nothing. In labs with no MIT equivalent, all tests count.

";

/// Adds the rubric to a student's tree, without any mention of tests that are not handed out.
pub(super) fn add(tree: &mut Files, staff: &Files, labs: &Labs, rubric: &Rubric) -> fmt::Result {
    let (public, all) = (TestSources::of(tree, labs), TestSources::of(staff, labs));
    let mut rubric = rubric.clone();
    rubric.parts.retain(|part, _| {
        labs.used().iter().any(|lab| lab.parts.contains(part)) || public.has_part(part)
    });
    rubric.tests.retain(|test, _| {
        if is_hidden(test) {
            false
        } else if all.defines(test) {
            public.defines(test)
        } else {
            // The text search found no definition. Either a macro generates the test, or the test's module uses
            // `#[path]`. Keep the test if every segment of its name appears in the handout's sources.
            test.split("::").all(|name| public.mentions(name))
        }
    });

    let settings = settings(&rubric)?;
    if !settings.is_empty() {
        tree.insert(FILE.to_owned(), format!("{HEADER}{settings}").into());
    }
    Ok(())
}

/// Returns the settings that differ from the defaults, as TOML.
fn settings(rubric: &Rubric) -> Result<String, fmt::Error> {
    let Rubric { graded, parts, tests, scan, limits, ungraded_labs, partial_credit } = rubric;
    let mut text = String::new();
    if *graded == Graded::Mit {
        writeln!(text, "graded = \"mit\"")?;
    }
    if !ungraded_labs.is_empty() {
        writeln!(text, "ungraded_labs = {ungraded_labs:?}")?;
    }
    if *partial_credit {
        writeln!(text, "partial_credit = true")?;
    }
    for (table, entries) in [("parts", parts), ("tests", tests)] {
        for (name, entry) in entries {
            if let Some(points) = entry.points {
                writeln!(text, "{table}.{}.points = {points:?}", Key::new(name))?;
            }
            if entry.partial_credit {
                writeln!(text, "{table}.{}.partial_credit = true", Key::new(name))?;
            }
        }
    }
    for (kind, action) in scan.iter().filter(|(_, action)| **action != Action::Reject) {
        text += &format!("scan.{kind:?} = \"{action:?}\"\n").to_lowercase();
    }
    if *limits != Limits::default() {
        writeln!(text, "limits.wall_seconds = {}", limits.wall_seconds)?;
        writeln!(text, "limits.cpu_seconds = {}", limits.cpu_seconds)?;
        writeln!(text, "limits.memory_mib = {}", limits.memory_mib)?;
    }
    Ok(text)
}

/// The paths and contents of the labs' test sources. Tests are found by text search, so that generating a handout does
/// not require a build.
struct TestSources<'a>(Vec<(&'a str, &'a str)>);

impl<'a> TestSources<'a> {
    fn of(files: &'a Files, labs: &Labs) -> TestSources<'a> {
        let mut sources = Vec::new();
        for (path, contents) in files.iter().filter(|(path, _)| has_extension(path, "rs")) {
            if labs.all().iter().any(|lab| path.starts_with(&format!("{}/", lab.tests))) {
                sources.push((&**path, str::from_utf8(contents).unwrap_or_default()));
            }
        }
        TestSources(sources)
    }

    /// Returns `true` if some file defines `test`, which is a path such as `module::function`. The file must contain
    /// the function, and each module must appear in the file's path or as a `mod` block.
    fn defines(&self, test: &str) -> bool {
        let (modules, function) = test.rsplit_once("::").unwrap_or_default();
        self.0.iter().any(|(path, text)| {
            let is_in = |module| {
                path.split(['/', '.']).any(|name| name == module)
                    || text.contains(&format!("mod {module} {{"))
            };
            text.contains(&format!("fn {function}(")) && modules.split("::").all(is_in)
        })
    }

    /// Returns `true` if the sources mention a test module for `part`. Such a module is named after its part, like
    /// `raft_3E` or `torture`.
    fn has_part(&self, part: &str) -> bool {
        let is_module = |word: &str| word.split('_').nth(1) == Some(part);
        let is_stress = ["torture", "real"].contains(&part);
        self.words().any(|word| if is_stress { word == part } else { is_module(word) })
    }

    fn mentions(&self, name: &str) -> bool {
        self.words().any(|word| word == name)
    }

    fn words(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flat_map(|(_, text)| text.split(|c: char| !c.is_alphanumeric() && c != '_'))
    }
}
