//! The table of `LAB_` environment variables. The table defines the valid names and the error messages. It also says
//! which variables appear in a report's `rerun` command.

use std::collections::BTreeMap;
use std::env;
use std::str::FromStr;

use labrecord::Stop;

use crate::arguments;

/// The definition of one `LAB_` environment variable.
#[derive(Debug, Clone, Copy)]
pub struct Variable {
    /// The variable's name, including the `LAB_` prefix.
    pub name: &'static str,
    /// The values that the variable accepts.
    takes: Takes,
    /// `true` if the variable can affect a run or its verdict, so the `rerun` command must include it.
    is_repeated: bool,
}

/// The values that a variable accepts.
#[derive(Debug, Clone, Copy)]
enum Takes {
    /// A keyword from the given list.
    Word(&'static [&'static str]),
    /// Free-form text. The string describes what is expected, for error messages.
    Text(&'static str),
}

const fn word(name: &'static str, words: &'static [&'static str]) -> Variable {
    Variable { name, takes: Takes::Word(words), is_repeated: false }
}

const fn text(name: &'static str, description: &'static str) -> Variable {
    Variable { name, takes: Takes::Text(description), is_repeated: false }
}

const fn repeated(variable: Variable) -> Variable {
    Variable { is_repeated: true, ..variable }
}

/// All supported variables. Setting any other variable whose name begins with `LAB_` is an error.
pub const VARIABLES: &[Variable] = &[
    // The `rerun` command includes the backend. Both backends take the same steps, but they differ in stack size and
    // in whether tasks share thread-local variables.
    repeated(word("LAB_BACKEND", &["coroutines", "threads"])),
    word("LAB_CHECK", &["determinism"]),
    repeated(word("LAB_CLOCK", &["real", "virtual"])),
    text("LAB_CORPUS", "a folder"),
    text("LAB_DEVIATIONS", "the maximum number of forced choices"),
    word("LAB_GUIDE", &["both", "coverage", "lineage", "none"]),
    text("LAB_HUNT", "a number of seconds"),
    word("LAB_ISOLATE", &["yes", "no"]),
    text("LAB_LOG", "topics, servers, or both, as in `vote,fault@S1,@S2`; or `all`"),
    text("LAB_LOG_FILE", "a file"),
    text("LAB_RECORDS", "a file"),
    word("LAB_REMEMBER", &["yes", "no"]),
    text("LAB_REPLAY", "a file"),
    text("LAB_RUNS", "a number of seeds, 1 or more"),
    repeated(word("LAB_SCHEDULE", &["random", "pct", "pos"])),
    text("LAB_SEARCH", "a number of runs, 1 or more"),
    text("LAB_SEED", "a seed in hexadecimal (0x5eed) or decimal (24301)"),
    text("LAB_SHRINK", "`yes`, `no`, or a number of seconds"),
    word("LAB_SPEC", &["yes", "no"]),
    text("LAB_STOP", Stop::FORM),
    word("LAB_SUPERVISOR", &["stdin", "session"]),
    word("LAB_TESTS", &["mit"]),
    word("LAB_TRACE", &["failures", "always", "never"]),
    repeated(word("LAB_VIEW", &["yes", "no-log", "no", "strict"])),
    text("LAB_WHEN", "`yes`, `no`, or a number of seconds"),
];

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
pub struct Values(BTreeMap<String, String>);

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

    pub fn into_pairs(self) -> impl Iterator<Item = (String, String)> {
        self.0.into_iter()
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
        let repeated = VARIABLES.iter().filter(|variable| variable.is_repeated);
        repeated
            .filter_map(|Variable { name, .. }| Some(format!("{name}={} ", self.get(name)?)))
            .collect()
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
