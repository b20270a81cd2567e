//! Parses a test binary's command line: libtest's options, filters, and variables such as `LAB_SEED=1`.

use std::num::NonZeroUsize;
use std::{env, thread};

use getopts::{Matches, Options};
use labrecord::shell;

/// The environment variable that makes a test binary run its tests in-process, for use under a debugger, profiler or
/// emulator.
pub const NO_SUPERVISOR: &str = "NO_SUPERVISOR";

/// The options that take no value. Each entry is a short name (empty if there is none), a long name and a description.
const FLAGS: [[&str; 3]; 17] = [
    ["", "exact", "Match filters against the full test name"],
    ["", "ignored", "Run only ignored tests"],
    ["", "include-ignored", "Also run ignored tests"],
    ["", "exclude-should-panic", "Skip tests marked #[should_panic]"],
    ["", "list", "List the tests without running them"],
    ["", "nocapture", "Show test output as it is printed"],
    ["", "no-capture", "Alias for --nocapture"],
    ["", "show-output", "Show the last MiB of each test's output"],
    ["", "fail-fast", "Stop starting tests after the first failure"],
    ["", "shuffle", "Run the tests in random order"],
    ["", "report-time", "Show how long each test took"],
    ["", "ensure-time", "Ignored: each run already has a budget"],
    ["", "force-run-in-process", "Run the tests in this process"],
    ["", "test", "Run the tests, even with --bench"],
    ["", "bench", "Run only benchmarks (the labs have none)"],
    ["q", "quiet", "Alias for --format terse"],
    ["h", "help", "Print help"],
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// The default format. It is like `Pretty`, but a failed test's result line includes the title of the failure
    /// report. Failures are also not listed again at the end.
    Lab,
    Pretty,
    Terse,
    Json,
    Junit,
}

#[derive(Debug, Clone)]
pub struct Arguments {
    pub filters: Vec<String>,
    /// All parsed options, including those that have no field here.
    pub options: Matches,
    pub format: Format,
    /// Whether to print in colour (`--color`), or `None` to detect colour support from the terminal.
    pub has_colours: Option<bool>,
    pub threads: usize,
    pub shuffle_seed: Option<u64>,
}

fn options() -> Options {
    let mut options = Options::new();
    for [letter, name, description] in FLAGS {
        options.optflagmulti(letter, name, description);
    }
    options.optmulti("", "skip", "Skip tests that match this filter", "FILTER");
    options.optopt("", "test-threads", "Number of tests to run in parallel", "NUMBER");
    options.optopt("", "format", "Use a libtest output format", "pretty|terse|json|junit");
    options.optopt("", "color", "When to use colours", "auto|always|never");
    options.optopt("", "logfile", "Also write the results to this file", "PATH");
    options.optopt("", "shuffle-seed", "Shuffle the tests using this seed", "NUMBER");
    options.optmulti("Z", "", "Ignored: no option requires it", "unstable-options");
    options
}

pub fn help() -> String {
    options().usage("Usage: cargo test [FILTER] -- [FILTERS] [OPTIONS] [LAB_VARIABLE=VALUE]")
}

/// Returns this process's arguments, without the program name.
pub fn words() -> Vec<String> {
    env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect()
}

/// The name and value of a variable that applies only to a reused worker's current test.
pub static ASSIGNED: parking_lot::Mutex<Option<(String, String)>> = parking_lot::Mutex::new(None);

/// Returns the `LAB_` variables passed as arguments to this process, without parsing the other arguments. The
/// [`ASSIGNED`] one is last.
pub fn variables() -> Vec<(String, String)> {
    let words = words();
    let variables = words.iter().filter_map(|word| shell::variable(word));
    let passed = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    passed.chain(ASSIGNED.lock().clone()).collect()
}

impl Arguments {
    pub fn parse(words: &[String]) -> Result<Arguments, String> {
        let options = options().parse(words).map_err(|error| error.to_string())?;
        let mut filters = options.free.clone();
        filters.retain(|word| shell::variable(word).is_none());

        let format = match options.opt_str("format").as_deref() {
            None if options.opt_present("quiet") => Format::Terse,
            None => Format::Lab,
            Some("pretty") => Format::Pretty,
            Some("terse") => Format::Terse,
            Some("json") => Format::Json,
            Some("junit") => Format::Junit,
            Some(_) => {
                return Err("invalid --format: expected pretty, terse, json or junit".to_owned());
            }
        };
        let has_colours = match options.opt_str("color").as_deref() {
            None | Some("auto") => None,
            Some("always") => Some(true),
            Some("never") => Some(false),
            Some(_) => return Err("invalid --color: expected auto, always or never".to_owned()),
        };
        let threads = match options.opt_str("test-threads").or(env::var("RUST_TEST_THREADS").ok()) {
            Some(text) => {
                text.parse().map_err(|_| format!("invalid number of threads `{text}`"))?
            }
            None => thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        };
        let seed = options
            .opt_get("shuffle-seed")
            .map_err(|_| "invalid --shuffle-seed: expected a number")?;
        let any_seed = options.opt_present("shuffle").then(|| getrandom::u64().unwrap_or_default());
        let shuffle_seed = seed.or(any_seed);
        Ok(Arguments {
            filters,
            options,
            format,
            has_colours,
            threads: threads.get(),
            shuffle_seed,
        })
    }

    /// Returns `true` if the option with this name was given.
    pub fn has(&self, option: &str) -> bool {
        self.options.opt_present(option)
    }

    pub fn matches(&self, filter: &str, test: &str) -> bool {
        if self.has("exact") { test == filter } else { test.contains(filter) }
    }

    /// Returns `true` if this test matches the filters and is not excluded by `--skip`.
    pub fn selects(&self, test: &str) -> bool {
        let is_matched =
            |filters: &[String]| filters.iter().any(|filter| self.matches(filter, test));
        (self.filters.is_empty() || is_matched(&self.filters))
            && !is_matched(&self.options.opt_strs("skip"))
    }

    /// Returns `true` if a passing test's output is never shown.
    pub fn hides_output(&self) -> bool {
        self.captures() && !self.has("show-output")
    }

    /// Returns `false` if the user asked to see test output as it is printed.
    pub fn captures(&self) -> bool {
        let by_variable = env::var_os("RUST_TEST_NOCAPTURE").is_some_and(|value| value != "0");
        !(by_variable || self.has("nocapture") || self.has("no-capture"))
    }
}
