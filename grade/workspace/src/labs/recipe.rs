//! Which version of each crate the tests of a lab are built with. `grade run`, `submit` and `scan` all follow this.

use labrecord::About;

use super::{Lab, Labs, crates_of};

/// The crates of one build. All others are skeletons, so the student's work on them cannot affect it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipe<'a> {
    pub lab: &'a Lab,
    /// The crates in the student's version.
    pub students: Vec<&'a str>,
    /// The crates in the staff's version.
    pub staffs: Vec<&'a str>,
}

impl Labs {
    /// Returns the recipes of the chosen labs. A lab comes before those that it needs, which may then use its build.
    ///
    /// A lab has several if one of its own crates is supplied: the tests of the others run on the supplied version.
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
            (is_supplied || self.reference.iter().any(|it| it == name))
                && lab.replaces(name, subject, is_supplied)
        };
        let (staffs, students) = crates_of(self.used_by([lab])).into_iter().partition(is_staffs);
        Recipe { lab, students, staffs }
    }
}

impl<'a> Recipe<'a> {
    /// Returns its name for students: `Lab 5`, or `kvrsm in Lab 4CD` if another crate of the lab is the staff's.
    pub fn title(&self) -> String {
        let Lab { name, crates, .. } = self.lab;
        let own: Vec<&str> =
            crates.iter().map(String::as_str).filter(|it| self.students.contains(it)).collect();
        if own.len() == crates.len() {
            format!("Lab {name}")
        } else {
            format!("{} in Lab {name}", own.join(" and "))
        }
    }

    /// Returns `true` if a binary of this recipe has the tests of `other`, with the same sources.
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

    /// Returns what to try if this recipe does not compile, because the student may have added to a crate that is
    /// replaced: the student's version of one such crate, and then of all. `has_own` selects those that were handed in.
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
