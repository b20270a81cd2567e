//! What a package grades, and its `grade.toml`.
//!
//! The staff's file may name labs and tests that a package lacks, and its grader would refuse them. So a package gets a
//! file of its own, with only the settings that apply, and without comments or the deadlines of the term.

use anyhow::{Context as _, Result, ensure};
use labbase::Root;
use lablearn::handout::Reader;
use serde_json::{Value, json};

use crate::class::grade::rounded;
use crate::commands::run;
use crate::files::lenient;
use crate::files::workspace::Files;
use crate::labs::Labs;
use crate::labs::test_names::{self, REAL};
use crate::policy::{Choice, Policy, Terms, late};
use crate::print::print;
use crate::testing::cargo::Build;

pub(super) struct Selection {
    policy: Policy,
    /// The `[late]` table as it is written, since `policy` has neither its time zone nor its grace period.
    late: Option<late::Table<String>>,
    choice: Choice,
    /// The parts that are graded, with their points.
    pub(super) parts: Vec<(String, f64)>,
}

impl Selection {
    /// Checks the policy and the filters against the tests that `reader` gets, and prints what is graded.
    pub(super) fn new(
        root: &Root,
        labs: &Labs,
        filters: &[String],
        reader: Reader,
    ) -> Result<Selection> {
        ensure!(
            reader == Reader::Grader || labs.secret_reference().is_empty(),
            "cannot use the policy's `reference` setting: it would put the reference solution in a \
             package that students can read"
        );
        let mut tests = Vec::new();
        for lab in labs.binaries() {
            let binary = Build { root: root.to_owned() }.tests_of(lab)?;
            tests.extend(binary.describe(&binary.gradable()?, lab, labs)?);
        }
        test_names::sort(&mut tests);
        let mut policy = Policy::find(None, root)?;
        let mut terms = run::selected(&policy, &tests, filters, labs)?;
        ensure!(
            terms.iter().all(|terms| terms.about.part != REAL),
            "the tests in part `{REAL}` require root, namespaces and programs that a package does \
             not set up; select the other parts with --tests, and grade this part with `grade run`"
        );

        let is_secret = |test: &str| reader != Reader::Grader && test_names::is_hidden(test);
        let has_secrets = tests.iter().any(|about| is_secret(&about.test));
        tests.retain(|about| about.part != REAL && !is_secret(&about.test));
        policy.parts.retain(|part, _| tests.iter().any(|about| about.part == *part));
        policy.tests.retain(|test, _| tests.iter().any(|about| about.test == *test));
        if has_secrets {
            print("hidden tests are excluded, because students can read this package\n");
            terms = run::selected(&policy, &tests, filters, labs)?;
        }
        ensure!(!terms.is_empty(), "the policy excludes all selected tests");

        let mut choice = Choice::find(None, root)?;
        choice.labs = labs.chosen().iter().map(|lab| lab.name.clone()).collect();
        let late = lenient::find(None, root, late::Table::parse)?;
        Ok(Selection { policy, late, choice, parts: print_parts(&terms) })
    }

    /// Adds `grade.toml` to a workspace, and checks that a grader reads it there as it is meant.
    pub(super) fn add_to(&self, workspace: &mut Files) -> Result<()> {
        let labs = Labs::of(workspace)?;
        let is_there = |name: &String| labs.all().iter().any(|lab| lab.crates.contains(name));
        let mut choice = self.choice.clone();
        choice.reference.retain(is_there);
        choice.supplied.retain(is_there);
        let mut policy = json!(self.policy);
        policy["late"] = json!(self.late);
        let tables = [json!(choice), policy];
        let text: String = tables.iter().flat_map(settings).map(|line| line + "\n").collect();
        let check = || {
            ensure!(Policy::parse(&text)? == self.policy, "its policy differs from the course's");
            labs.with(&Choice::parse(&text)?)
        };
        check().context("failed to verify the grade.toml generated for the package")?;
        workspace.insert("grade.toml".to_owned(), text.into());
        Ok(())
    }
}

/// Returns the entries of an object as TOML, which has the strings and numbers of JSON, but no null.
fn settings(object: &Value) -> Vec<String> {
    let setting = |(key, value): (&String, &Value)| match value {
        Value::Null => None,
        Value::Object(_) => Some(format!("{} = {{ {} }}", json!(key), settings(value).join(", "))),
        _ => Some(format!("{} = {value}", json!(key))),
    };
    object.as_object().into_iter().flatten().filter_map(setting).collect()
}

/// Prints and returns the points of each part.
fn print_parts(terms: &[Terms]) -> Vec<(String, f64)> {
    let points = |terms: &[Terms]| terms.iter().map(|terms| terms.points).sum::<f64>();
    let parts = terms.chunk_by(|a, b| a.about.part == b.about.part);
    let parts: Vec<_> = parts.map(|part| (part[0].about.part.clone(), points(part))).collect();
    let list: Vec<_> =
        parts.iter().map(|(part, points)| format!("{part} {}", rounded(*points))).collect();
    let (count, total) = (terms.len(), rounded(points(terms)));
    print(&format!("{count} tests, {total} points: {}\n", list.join(", ")));
    parts
}
