//! The table of `LAB_` environment variables: their names, their values, and how each affects the runner and the
//! commands.

use std::collections::BTreeMap;
use std::env;
use std::str::FromStr;

use labrecord::Stop;

use self::Property::{AnySeed, ChoosesRuns, Explores, Mode, NeedsRun, NoSearches, Repeated, Slow};
use crate::arguments;

/// The definition of one `LAB_` environment variable.
#[derive(Debug, Clone, Copy)]
pub struct Variable {
    /// The variable's name, including the `LAB_` prefix.
    pub name: &'static str,
    /// The values that the variable accepts.
    takes: Takes,
    properties: &'static [Property],
}

/// Something that is true of some variables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Property {
    /// It changes a run or its verdict, unless it has this value, its default.
    Mode(&'static str),
    /// A report's `rerun` command includes it.
    Repeated,
    /// It means the same on any seed, so sweeps and `watch` obey it. The others select runs, or write output for each.
    AnySeed,
    /// It makes runs slower, so their duration does not predict that of grading.
    Slow,
    /// The user is sweeping many seeds or examining one run, so shrinking and the trigger search are off by default.
    NoSearches,
    /// It replaces the default runs.
    ChoosesRuns,
    /// It configures a hunt or a systematic exploration.
    Explores,
    /// It works only in a test that calls `run`.
    NeedsRun,
}

/// The values that a variable accepts.
#[derive(Debug, Clone, Copy)]
enum Takes {
    /// A keyword from the given list.
    Word(&'static [&'static str]),
    /// Free-form text. The string describes what is expected, for error messages.
    Text(&'static str),
}

const fn word(
    name: &'static str,
    words: &'static [&'static str],
    properties: &'static [Property],
) -> Variable {
    Variable { name, takes: Takes::Word(words), properties }
}

const fn text(
    name: &'static str,
    description: &'static str,
    properties: &'static [Property],
) -> Variable {
    Variable { name, takes: Takes::Text(description), properties }
}

/// All supported variables. Setting any other variable whose name begins with `LAB_` is an error.
pub const VARIABLES: &[Variable] = &[
    // The `rerun` command includes the backend. Both backends take the same steps, but they differ in stack size and
    // in whether tasks share thread-local variables.
    word("LAB_BACKEND", &["coroutines", "threads"], &[Mode("coroutines"), Repeated, AnySeed, Slow]),
    word("LAB_CHECK", &["determinism"], &[Mode(""), AnySeed, Slow, NoSearches]),
    word("LAB_CLOCK", &["real", "virtual"], &[Mode("virtual"), Repeated, Slow, ChoosesRuns]),
    text("LAB_CORPUS", "a folder", &[Explores]),
    text("LAB_DEVIATIONS", "the maximum number of forced choices", &[Explores]),
    word("LAB_GUIDE", &["coverage", "none"], &[Explores]),
    text("LAB_HUNT", "a number of seconds", &[Explores]),
    word("LAB_ISOLATE", &["yes", "no"], &[]),
    text(
        "LAB_LOG",
        "topics, servers, or both, as in `vote,fault@S1,@S2`; or `all`",
        &[Slow, NoSearches],
    ),
    text("LAB_LOG_FILE", "a file", &[Slow, NoSearches]),
    text("LAB_RECORDS", "a file", &[NoSearches]),
    word("LAB_REMEMBER", &["yes", "no"], &[AnySeed]),
    text("LAB_REPLAY", "a file", &[NoSearches, ChoosesRuns, NeedsRun]),
    text("LAB_RUNS", "a number of seeds, 1 or more", &[NoSearches, ChoosesRuns]),
    word("LAB_SCHEDULE", &["random", "pct", "pos"], &[Mode("random"), Repeated, AnySeed]),
    text("LAB_SEARCH", "a number of runs, 1 or more", &[Explores]),
    text("LAB_SEED", "a seed in hexadecimal (0x5eed) or decimal (24301)", &[ChoosesRuns]),
    text("LAB_SHRINK", "`yes`, `no`, or a number of seconds", &[]),
    word("LAB_SPEC", &["yes", "no"], &[Mode("no"), Slow]),
    text("LAB_STOP", Stop::FORM, &[NeedsRun]),
    word("LAB_SUPERVISOR", &["stdin", "session"], &[]),
    word("LAB_TESTS", &["mit"], &[AnySeed]),
    word("LAB_TRACE", &["failures", "always", "never"], &[Slow]),
    word("LAB_VIEW", &["yes", "no-log", "no", "strict"], &[Mode("yes"), Repeated, AnySeed]),
    text("LAB_WHEN", "`yes`, `no`, or a number of seconds", &[]),
];

/// Returns the names of the variables that have a property.
pub fn names(property: Property) -> impl Iterator<Item = &'static str> {
    let found = VARIABLES.iter().filter(move |variable| variable.properties.contains(&property));
    found.map(|variable| variable.name)
}

impl Variable {
    fn named(name: &str) -> Option<Variable> {
        VARIABLES.iter().find(|variable| variable.name == name).copied()
    }

    fn refuse(self, value: &str) -> String {
        let takes = match self.takes {
            Takes::Text(description) => description.to_owned(),
            Takes::Word([only]) => format!("`{only}`"),
            Takes::Word([others @ .., last]) => format!("`{}` or `{last}`", others.join("`, `")),
            Takes::Word([]) => "nothing".to_owned(),
        };
        not_understood(self.name, value, &format!("expected {takes}"))
    }
}

/// The values of the variables that are set, by name.
#[derive(Clone)]
pub struct Values(pub BTreeMap<String, String>);

impl Values {
    /// Collects the `LAB_` variables. An empty value counts as unset.
    pub fn new(variables: impl IntoIterator<Item = (String, String)>) -> Values {
        let is_set =
            |(name, value): &(String, String)| name.starts_with("LAB_") && !value.is_empty();
        Values(variables.into_iter().filter(is_set).collect())
    }

    /// Reads the variables from the environment, and from command-line arguments such as `LAB_SEED=1`. The arguments
    /// take precedence. To libtest, such an argument is just a test filter that matches nothing.
    pub fn from_env() -> Values {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let ours = env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"LAB_"));
        let mut all: BTreeMap<String, String> =
            ours.map(|(name, value)| (text(name), text(value))).collect();
        all.extend(arguments::variables());
        Values::new(all)
    }

    /// Returns an error for the first invalid variable. A variable is invalid if its name is unknown, or if it takes a
    /// keyword and its value is not one of the allowed keywords.
    pub fn check(&self) -> Result<(), String> {
        for (name, value) in &self.0 {
            let variable = Variable::named(name).ok_or_else(|| unknown(name, value))?;
            if matches!(variable.takes, Takes::Word(words) if !words.contains(&value.as_str())) {
                return Err(variable.refuse(value));
            }
        }
        Ok(())
    }

    /// Returns the value of a variable, if it is set.
    ///
    /// # Panics
    ///
    /// Panics if the name is not in the table.
    pub fn get(&self, name: &str) -> Option<&str> {
        assert!(Variable::named(name).is_some(), "{name} is not in the table");
        self.0.get(name).map(String::as_str)
    }

    /// Returns `true` if any variable with this property is set.
    pub fn any(&self, property: Property) -> bool {
        names(property).any(|name| self.0.contains_key(name))
    }

    /// Returns the settings that change a run or its verdict, as `NAME=value`.
    pub fn modes(&self) -> Vec<String> {
        let mode = |Variable { name, properties, .. }: &Variable| {
            let value = self.get(name)?;
            let is_mode = properties.iter().any(|it| matches!(it, Mode(usual) if *usual != value));
            is_mode.then(|| format!("{name}={value}"))
        };
        VARIABLES.iter().filter_map(mode).collect()
    }

    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Values {
        self.0.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Parses the value of a variable, if it is set.
    pub fn parse<T: FromStr>(&self, name: &str) -> Result<Option<T>, String> {
        let (Some(variable), Some(value)) = (Variable::named(name), self.get(name)) else {
            return Ok(None);
        };
        value.parse().map(Some).map_err(|_| variable.refuse(value))
    }

    /// Returns the variables that a report's `rerun` command must set, as `NAME=value` pairs, each followed by a space.
    pub fn to_repeat(&self) -> String {
        names(Repeated).filter_map(|name| Some(format!("{name}={} ", self.get(name)?))).collect()
    }
}

/// Returns `true` if the user has set this variable.
pub fn is_set(name: &str) -> bool {
    Values::from_env().get(name).is_some()
}

pub fn not_understood(name: &str, value: &str, why: &str) -> String {
    format!("invalid {name} `{value}`: {why}")
}

fn unknown(name: &str, value: &str) -> String {
    let known: Vec<&str> = VARIABLES.iter().map(|variable| variable.name).collect();
    let distance = |known: &str| strsim::levenshtein(known, name);
    let advice = match known.iter().min_by_key(|known| distance(known)) {
        Some(nearest) if distance(nearest) <= 2 => {
            format!("unknown variable; did you mean {nearest}?")
        }
        _ => format!("unknown variable; unset it, or use one of {}", known.join(", ")),
    };
    not_understood(name, value, &advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_value_is_not_a_mode() {
        let modes = |pairs: &[(&str, &str)]| {
            Values::new(pairs.iter().map(|&(name, value)| (name.into(), value.into()))).modes()
        };
        let usual = [("LAB_BACKEND", "coroutines"), ("LAB_SPEC", "no"), ("LAB_VIEW", "yes")];
        assert!(modes(&usual).is_empty());
        assert!(modes(&[("LAB_CLOCK", "virtual"), ("LAB_SCHEDULE", "random")]).is_empty());
        // Remembered seeds have the modes in their file names, in this order.
        let other = [("LAB_VIEW", "no"), ("LAB_RUNS", "3"), ("LAB_CHECK", "determinism")];
        assert_eq!(modes(&other), ["LAB_CHECK=determinism", "LAB_VIEW=no"]);
    }
}
