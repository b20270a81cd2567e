//! Decides whether each crate in a lab's test build is the student's or the staff's. `grade run`, `submit` and `scan`
//! all use this, so that they agree.

use labrecord::About;

use super::{Lab, Labs, crates_of};

/// Describes one test build: which crates are taken from the student, and which from the staff.
///
/// All other lab crates are replaced by their skeletons, so the student's work on them cannot affect the build.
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

    /// Returns the recipe of the build in which `test`, one of the tests of `lab`, is run.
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

    /// Returns a copy of this recipe that takes `crates` from the student instead of the staff.
    #[must_use]
    pub fn with_own(&self, crates: &[&str]) -> Recipe<'a> {
        let (mut students, staffs): (Vec<_>, _) =
            self.staffs.iter().partition(|name| crates.contains(name));
        students.extend(&self.students);
        Recipe { lab: self.lab, students, staffs }
    }

    /// Returns the fallback recipes to try if this one does not compile.
    ///
    /// The build can fail if the student's code relies on items that they added to a crate that the staff's version
    /// replaces. The fallbacks use the student's version of one such crate at a time, and finally of all of them.
    /// `has_own` returns `true` for the crates that the student submitted.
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
