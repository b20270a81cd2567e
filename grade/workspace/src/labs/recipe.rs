//! Decides whether each crate in a lab's test build is the student's or the staff's. `grade run`, `submit` and `scan`
//! all use this, so that they agree.

use labrecord::About;

use super::{Lab, Labs, crates_of};

/// The crates that go into one build. All other crates are replaced by skeletons, so the student's work on them cannot
/// affect it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipe<'a> {
    pub lab: &'a Lab,
    /// The crates taken from the student.
    pub students: Vec<&'a str>,
    /// The crates taken from the staff.
    pub staffs: Vec<&'a str>,
}

impl Labs {
    /// Returns the recipes of the chosen labs. Each lab comes before its prerequisites, so that they can reuse its
    /// build.
    ///
    /// A lab has several recipes if one of its own crates is supplied, because its other crates are then tested against
    /// the supplied version.
    pub fn recipes(&self) -> Vec<Recipe<'_>> {
        let mut recipes = Vec::new();
        for lab in self.chosen().into_iter().rev() {
            for subject in lab.crates.iter().rev() {
                let recipe = self.recipe(lab, subject);
                if !recipes.contains(&recipe) {
                    recipes.push(recipe);
                }
            }
        }
        recipes
    }

    /// Returns the recipe for a test of a lab.
    pub fn recipe_for<'a>(&'a self, lab: &'a Lab, test: &About) -> Recipe<'a> {
        self.recipe(lab, &test.lab)
    }

    fn recipe<'a>(&'a self, lab: &'a Lab, subject: &str) -> Recipe<'a> {
        let is_staffs = |name: &&str| {
            let is_supplied = self.supplied.contains(*name);
            (is_supplied || self.reference.iter().any(|other| other == name))
                && lab.replaces(name, subject, is_supplied)
        };
        let (staffs, students) = crates_of(self.used_by([lab])).into_iter().partition(is_staffs);
        Recipe { lab, students, staffs }
    }
}

impl<'a> Recipe<'a> {
    /// Returns the name shown to students: `Lab 5`, or `kvrsm in Lab 4CD` if the lab's other crate comes from the
    /// staff.
    pub fn title(&self) -> String {
        let Lab { name, crates, .. } = self.lab;
        let own: Vec<&str> =
            crates.iter().map(String::as_str).filter(|name| self.students.contains(name)).collect();
        if own.len() == crates.len() {
            format!("Lab {name}")
        } else {
            format!("{} in Lab {name}", own.join(" and "))
        }
    }

    /// Returns `true` if this recipe's test binary can also run the tests of `other`, built from the same sources.
    pub fn serves(&self, other: &Recipe) -> bool {
        self.lab.shares_binary_with(other.lab)
            && other.students.iter().all(|name| self.students.contains(name))
            && other.staffs.iter().all(|name| self.staffs.contains(name))
    }

    /// Returns this recipe with the student's version of these crates.
    #[must_use]
    pub fn with_own(&self, crates: &[&str]) -> Recipe<'a> {
        let (mut students, staffs): (Vec<_>, _) =
            self.staffs.iter().partition(|name| crates.contains(name));
        students.extend(&self.students);
        Recipe { lab: self.lab, students, staffs }
    }

    /// Returns the fallback recipes to try if this one does not compile, which can happen if the student relies on
    /// their own additions to a replaced crate. The fallbacks restore the student's version of one such crate at a
    /// time, and then of all of them. `has_own` tells which crates were submitted.
    pub fn alternatives(&self, has_own: impl Fn(&str) -> bool) -> Vec<Recipe<'a>> {
        let own: Vec<&str> = self.staffs.iter().copied().filter(|name| has_own(name)).collect();
        let mut recipes: Vec<_> = own.iter().rev().map(|name| self.with_own(&[name])).collect();
        if own.len() > 1 {
            recipes.push(self.with_own(&own));
        }
        recipes
    }

    /// Returns the crates that are the staff's in this recipe, but the student's in `other`.
    pub fn given_up_by(&self, other: &Recipe) -> Vec<&'a str> {
        self.staffs.iter().copied().filter(|name| !other.staffs.contains(name)).collect()
    }
}
