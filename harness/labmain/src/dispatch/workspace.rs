//! Decides which test binary a filter refers to, and suggests a correction if the filter matches no test.

use std::env;
use std::path::PathBuf;

use labbase::Root;
use labscan::manifest::{self, Lab};
use labsupervisor::arguments::Arguments;
use labsupervisor::terminal::{err, fit};

use super::cargo::{self, Program};
use super::sources;
use crate::exit::Result;
use crate::functions;

pub(super) struct Workspace {
    pub(super) root: Root,
    pub(super) labs: Vec<Lab>,
    /// The directory of this binary's package. Cargo starts the binary in this directory.
    pub(super) here: PathBuf,
}

impl Workspace {
    pub(super) fn read() -> Result<Workspace> {
        let root = labrun::workspace();
        // Read the lab manifests only under cargo. The grader runs a test binary directly, in a sandbox where the
        // enclosing workspace may be hidden.
        let is_needed = env::var_os("CARGO").is_some() && root.join("Cargo.toml").exists();
        let labs = if is_needed { manifest::read_all(&root)? } else { Vec::new() };
        Ok(Workspace { labs, here: env::current_dir()?, root })
    }

    pub(super) fn is_here(&self, folder: &str) -> bool {
        self.root.join(folder) == self.here
    }

    pub(super) fn has_part(&self, filter: &str) -> bool {
        self.labs.iter().any(|lab| names(filter, lab))
    }

    pub(super) fn own_program(&self) -> Option<Program> {
        let lab = self.labs.iter().find(|lab| self.is_here(&lab.tests));
        lab.filter(|_| !self.is_beside_a_lab()).map(Program::of_lab)
    }

    /// Returns `true` if this binary is in a lab's package but is not the lab's main test binary. Only the main binary
    /// checks the test filters.
    pub(super) fn is_beside_a_lab(&self) -> bool {
        let Some(test) = functions::all().pop() else { return false };
        let mut labs = self.labs.iter().filter(|lab| self.is_here(&lab.tests)).peekable();
        labs.peek().is_some() && labs.all(|lab| lab.binary.replace('-', "_") != test.binary())
    }

    pub(super) fn labs_of(&self, program: &Program) -> impl Iterator<Item = &Lab> {
        self.labs.iter().filter(move |lab| Program::of_lab(lab) == *program)
    }

    /// Returns the other binaries that the filters select, or an error if a filter matches no test anywhere.
    ///
    /// `own` lists this binary's tests. Other tests are found by parsing source files, which misses some, such as
    /// doctests. To cover those, `package_has` asks cargo whether this package has a test that matches a filter.
    pub(super) fn route(
        &self,
        arguments: &Arguments,
        own: &[String],
        package_has: impl Fn(&str) -> bool,
    ) -> Result<Vec<Program>> {
        let other_labs = || self.labs.iter().filter(|lab| !self.is_here(&lab.tests));
        let is_in_a_crate =
            self.labs.iter().flat_map(|lab| &lab.crates).any(|name| self.is_here(name));
        let mut programs = Vec::new();
        if arguments.filters.is_empty() && is_in_a_crate {
            err(&fit(
                "note: running only the crate's own tests. To run graded tests, use `cargo test \
                 PART`\n",
            ));
        } else if arguments.filters.is_empty() {
            self.mention_unit_tests();
            // In some handouts, this binary has no tests, because they are all in other labs' binaries. Run those.
            if own.is_empty() {
                programs.extend(other_labs().map(Program::of_lab));
            }
        }

        let has_active_filter = arguments.filters.iter().any(|filter| arguments.selects(filter));
        for filter in &arguments.filters {
            // Ignore a filter that `--skip` cancels. For example, `2A 3A --skip 2A` selects only 3A.
            if has_active_filter && !arguments.selects(filter) {
                continue;
            }
            let is_own = own.iter().any(|test| arguments.matches(filter, test));
            let mut found: Vec<Program> =
                other_labs().filter(|lab| names(filter, lab)).map(Program::of_lab).collect();
            let mut known = own.to_vec();
            if !self.has_part(filter) {
                let mut search = |listings: Vec<sources::Listing>| {
                    known.extend(listings.iter().flat_map(|listing| listing.tests.clone()));
                    let matching = listings.into_iter().filter(|listing| {
                        listing.tests.iter().any(|test| arguments.matches(filter, test))
                    });
                    matching.map(|listing| listing.program).collect::<Vec<_>>()
                };
                found = search(self.unit_tests());
                // If the user is in a student crate's folder and the filter matches one of that crate's unit tests,
                // look no further. Cargo runs those tests itself, so no other binary needs to be started.
                if is_in_a_crate && found.iter().any(|program| self.is_here(&program.folder)) {
                    continue;
                }
                // Build another lab only if this binary has no matching test.
                if !is_own {
                    found.extend(search(
                        other_labs().map(|lab| sources::of_lab(&self.root, lab)).collect(),
                    ));
                }
                // If the user is in a student crate's folder and that crate's lab has a match, run only that lab.
                let has_crate = |lab: &&Lab| lab.crates.iter().any(|name| self.is_here(name));
                let mut nearest = self.labs.iter().filter(has_crate).map(Program::of_lab);
                if let Some(program) = nearest.find(|program| found.contains(program)) {
                    found = vec![program];
                }
            }
            if found.is_empty() && !is_own && (is_like_a_part(filter) || !package_has(filter)) {
                // A match in another package is not an error. Cargo may be testing that package too, as in
                // `cargo test -p raft -p labgob NAME`, and this binary has no way to tell.
                if is_in_a_crate && let Some(folder) = self.member_with(filter, arguments) {
                    err(&fit(&format!(
                        "note: `{filter}` matches tests in {folder}, but none in this crate\n"
                    )));
                    continue;
                }
                known.sort();
                known.dedup();
                return Err(self.no_match(filter, &known).into());
            }
            programs.extend(found);
        }

        let mut distinct = Vec::new();
        for program in programs {
            if !distinct.contains(&program) {
                distinct.push(program);
            }
        }
        Ok(distinct)
    }

    /// Returns the folder of a package in the workspace that has a matching test.
    fn member_with(&self, filter: &str, arguments: &Arguments) -> Option<String> {
        if is_like_a_part(filter) {
            return None;
        }
        let members = cargo::members(&self.root).ok()?;
        let folders = members
            .iter()
            .filter_map(|member| member.strip_prefix(self.root.path()).ok()?.to_str());
        folders
            .flat_map(|folder| sources::of_package(&self.root, folder))
            .find(|listing| listing.tests.iter().any(|test| arguments.matches(filter, test)))
            .map(|listing| listing.program.folder)
    }

    /// Returns the ordinary, ungraded tests in the student crates and in this package.
    fn unit_tests(&self) -> Vec<sources::Listing> {
        let own = self.labs.iter().map(|lab| &lab.tests).filter(|folder| self.is_here(folder));
        let mut folders: Vec<&String> =
            self.labs.iter().flat_map(|lab| &lab.crates).chain(own).collect();
        folders.sort();
        folders.dedup();
        folders.into_iter().flat_map(|folder| sources::of_package(&self.root, folder)).collect()
    }

    fn mention_unit_tests(&self) {
        let mut folders: Vec<String> =
            self.unit_tests().into_iter().map(|listing| listing.program.folder).collect();
        folders.retain(|folder| !self.is_here(folder));
        folders.dedup();
        if !folders.is_empty() {
            err(&fit(&format!(
                "note: run the unit tests with `cargo test -p {}`\n",
                folders.join(" -p ")
            )));
        }
    }

    /// Returns the error for a filter that matches none of these tests.
    pub(super) fn no_match(&self, filter: &str, tests: &[String]) -> String {
        match tests.iter().filter(|test| test.contains(filter)).collect::<Vec<_>>()[..] {
            [] => {}
            [test] => return format!("no test named `{filter}`: did you mean `{test}`?"),
            _ => {
                return format!(
                    "no test named `{filter}`: remove --exact to run all tests that match it"
                );
            }
        }
        let mut own_labs = self.labs.iter().filter(|lab| self.is_here(&lab.tests));
        let written = own_labs.next().map_or_default(|lab| sources::of_lab(&self.root, lab).tests);
        if let Some(test) = written.iter().find(|test| test.contains(filter)) {
            return format!(
                "`{test}` is not compiled: put its file beside the lab's main.rs, and add a `mod` line there"
            );
        }

        let parts: Vec<&str> =
            self.labs.iter().flat_map(|lab| &lab.parts).map(String::as_str).collect();
        let advice = match nearest(filter, &parts, tests) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None if parts.is_empty() => "use --list to list the tests".to_owned(),
            None => format!(
                "the parts are {}; list a part's tests with `cargo test PART -- --list`",
                parts.join(", ")
            ),
        };
        format!("no test matches `{filter}`: {advice}")
    }
}

/// Returns `true` if a filter contains the name of one of this lab's parts, or is a prefix of one.
pub(super) fn names(filter: &str, lab: &Lab) -> bool {
    lab.is_named_by(filter)
        || !filter.is_empty() && lab.parts.iter().any(|part| part.starts_with(filter))
}

/// Returns `true` if the filter looks like a part name: a digit and a letter, such as `3a` or `9Z`. Such a filter is
/// unlikely to refer to a unit test.
pub(super) fn is_like_a_part(filter: &str) -> bool {
    matches!(filter.as_bytes(), [digit, letter] if digit.is_ascii_digit() && letter.is_ascii_alphabetic())
}

/// Returns the part name or test name fragment that differs from a filter only in case or by a typo.
fn nearest<'a>(filter: &str, parts: &[&'a str], tests: &'a [String]) -> Option<&'a str> {
    let filter = filter.to_ascii_lowercase();
    let all = || parts.iter().copied().chain(tests.iter().map(String::as_str));
    let by_case =
        all().find_map(|name| name[name.to_ascii_lowercase().find(&filter)?..].get(..filter.len()));

    // Users often type only the end of a test's name, such as `3A::re_election`, so compare with suffixes too.
    let ends = |name: &'a str| {
        name.match_indices(['_', ':']).map(move |(at, _)| &name[at + 1..]).chain([name])
    };
    let distance = |end: &&str| strsim::osa_distance(&filter, &end.to_ascii_lowercase());
    by_case.or_else(|| {
        all().flat_map(ends).min_by_key(distance).filter(|end| distance(end) <= filter.len() / 5)
    })
}
