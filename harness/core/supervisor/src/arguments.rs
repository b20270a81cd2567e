//! The command line of a test program: libtest's options, filters, and variables such as `LAB_SEED=1`.

use std::num::NonZeroUsize;
use std::{env, thread};

use getopts::{Matches, Options};
use labrecord::shell;

/// If this variable is set, a test program runs its tests itself: for a debugger, a profiler or an emulator.
pub const NO_SUPERVISOR: &str = "NO_SUPERVISOR";

/// The options without a value: their letters, their names, and what they do.
const FLAGS: [[&str; 3]; 17] = [
    ["", "exact", "a filter is the whole name of a test"],
    ["", "ignored", "run only the ignored tests"],
    ["", "include-ignored", "also run the ignored tests"],
    ["", "exclude-should-panic", "leave out the tests that should panic"],
    ["", "list", "print the names of the tests"],
    ["", "nocapture", "show all that the tests print, immediately"],
    ["", "no-capture", "the same"],
    ["", "show-output", "show the last MiB that each test has printed"],
    ["", "fail-fast", "start no test after the first failure"],
    ["", "shuffle", "run the tests in a random order"],
    ["", "report-time", "show how long each test took"],
    ["", "ensure-time", "has no effect: each run has its budget"],
    ["", "force-run-in-process", "run the tests in this process"],
    ["", "test", "run the tests, even with --bench"],
    ["", "bench", "run only benchmarks, of which there are none"],
    ["q", "quiet", "the same as --format terse"],
    ["h", "help", "print this text"],
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Like `Pretty`, but a failure's line has its title, and failures are not listed again.
    Lab,
    Pretty,
    Terse,
    Json,
    Junit,
}

#[derive(Debug, Clone)]
pub struct Arguments {
    pub filters: Vec<String>,
    /// The options as they were given, among them those without a field here.
    pub options: Matches,
    pub format: Format,
    /// `None` if the terminal decides.
    pub has_colours: Option<bool>,
    pub threads: usize,
    pub shuffle_seed: Option<u64>,
}

fn options() -> Options {
    let mut options = Options::new();
    for [letter, name, description] in FLAGS {
        options.optflagmulti(letter, name, description);
    }
    options.optmulti("", "skip", "leave out the tests that match this filter", "FILTER");
    options.optopt("", "test-threads", "run this many tests at a time", "NUMBER");
    options.optopt("", "format", "print the results as libtest does", "pretty|terse|json|junit");
    options.optopt("", "color", "use colours", "auto|always|never");
    options.optopt("", "logfile", "also write the results to this file", "PATH");
    options.optopt("", "shuffle-seed", "run the tests in the order of this seed", "NUMBER");
    options.optmulti("Z", "", "has no effect: no option needs it", "unstable-options");
    options
}

pub fn help() -> String {
    options().usage("Usage: cargo test [FILTER] -- [FILTERS] [OPTIONS] [LAB_VARIABLE=VALUE]")
}

/// Returns the arguments of this process, without its name.
pub fn words() -> Vec<String> {
    env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect()
}

/// Returns the variables among the arguments of this process, whatever its other arguments mean.
pub fn variables() -> Vec<(String, String)> {
    let words = words();
    let variables = words.iter().filter_map(|word| shell::variable(word));
    variables.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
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
            Some(_) => return Err("--format takes pretty, terse, json or junit".to_owned()),
        };
        let has_colours = match options.opt_str("color").as_deref() {
            None | Some("auto") => None,
            Some("always") => Some(true),
            Some("never") => Some(false),
            Some(_) => return Err("--color takes auto, always or never".to_owned()),
        };
        let threads = match options.opt_str("test-threads").or(env::var("RUST_TEST_THREADS").ok()) {
            Some(text) => {
                text.parse().map_err(|_| format!("`{text}` is not a number of threads"))?
            }
            None => thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        };
        let seed = options.opt_get("shuffle-seed").map_err(|_| "--shuffle-seed takes a number")?;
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

    /// Returns `true` if the filters and `--skip` leave this test.
    pub fn selects(&self, test: &str) -> bool {
        let is_matched =
            |filters: &[String]| filters.iter().any(|filter| self.matches(filter, test));
        (self.filters.is_empty() || is_matched(&self.filters))
            && !is_matched(&self.options.opt_strs("skip"))
    }

    /// Returns `true` if nobody sees what a passing test prints.
    pub fn hides_output(&self) -> bool {
        self.captures() && !self.has("show-output")
    }

    /// Returns `false` if the user wants to see immediately what the tests print.
    pub fn captures(&self) -> bool {
        let by_variable = env::var_os("RUST_TEST_NOCAPTURE").is_some_and(|value| value != "0");
        !(by_variable || self.has("nocapture") || self.has("no-capture"))
    }
}
