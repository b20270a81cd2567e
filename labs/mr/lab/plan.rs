//! Describes the job that a test runs: its application, inputs, workers and faults.

use std::ops::RangeInclusive;
use std::sync::Arc;

use labrt::rand::Rng;
use labworld::{Requirement, World};
use mrapi::App;
use rand::RngExt as _;

use crate::faults::Fault;

const WORDS: [&str; 12] =
    ["the", "The", "a", "map", "of", "raft", "öl", "key", "keys", "log", "日志", "zebra"];

pub(crate) struct Plan {
    pub(crate) app: Arc<dyn App>,
    /// The names and contents of the input files.
    pub(crate) inputs: Vec<(String, String)>,
    pub(crate) reduces: usize,
    pub(crate) workers: usize,
    /// The range of durations for one call to `map`, in milliseconds.
    pub(crate) map_ms: RangeInclusive<u64>,
    /// The range of durations for all `reduce` calls of one task combined, in milliseconds.
    pub(crate) reduce_ms: RangeInclusive<u64>,
    pub(crate) faults: Vec<Fault>,
    /// Whether the tester pauses the solution's threads at points where they hold no lock. The pauses begin once a
    /// fault has hit a map or reduce task and enough time has passed for that task to time out. See `pauses.rs`.
    pub(crate) has_pauses: bool,
    /// The requirements that this test enforces. Violating any other only produces a warning.
    pub(crate) demands: &'static [Requirement],
}

impl Plan {
    /// Creates a plan with random inputs and no faults. Its tasks last long enough for every worker to get one.
    pub(crate) fn new(world: &World, maps: usize, reduces: usize, workers: usize) -> Plan {
        let mut rng = world.rng("inputs");
        let inputs =
            ('a'..).take(maps).map(|name| (format!("in-{name}.txt"), text(&mut rng))).collect();
        let app = Arc::new(Tagged(rng.random_range(100..1000)));
        Plan {
            app,
            inputs,
            reduces,
            workers,
            map_ms: 500..=1500,
            reduce_ms: 500..=1500,
            faults: Vec::new(),
            has_pauses: false,
            demands: &[],
        }
    }
}

fn text(rng: &mut Rng) -> String {
    let mut text = String::new();
    for _ in 0..rng.random_range(5..12) {
        text.extend([WORDS[rng.random_range(0..WORDS.len())], [" ", "\n"][rng.random_range(0..2)]]);
    }
    text.trim_end().to_owned()
}

/// The default application. `map` tags each word with its input file and a number, and `reduce` lists all of a key's
/// values.
///
/// The number differs in each run, so the only way for a solution to produce the right output is to call the
/// application. Each word is its own key, except that `_` in a word becomes a space, and the word `-` becomes the empty
/// key.
struct Tagged(u32);

impl App for Tagged {
    fn map(&self, file: &str, contents: &str) -> Vec<(String, String)> {
        let pair = |word: &str| match word {
            "-" => (String::new(), String::new()),
            _ if word.contains('_') => {
                (word.replace('_', " "), format!(" \"{file}\",  {} ", self.0))
            }
            _ => (word.to_owned(), format!("{file}#{}", self.0)),
        };
        contents.split_whitespace().map(pair).collect()
    }

    fn reduce(&self, _key: &str, values: &[String]) -> String {
        let mut values = values.to_vec();
        values.sort();
        format!("{}:[{}]", values.len(), values.join("+"))
    }
}
