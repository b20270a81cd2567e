//! The environment variables that control a run, and the values that they accept.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::num::{NonZeroU32, NonZeroU64};
use std::path::PathBuf;
use std::str::FromStr;

use lablog::Topics;
use labrecord::Seed;
use labrt::sim::{Backend, Engine, Schedule};
use labrt::time::Duration;
use labtester::views::ViewUse;

use crate::hunt::Guide;

/// How tests are run, as requested by the environment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The seeds of each test.
    pub seeds: Seeds,
    /// The file to which records are appended (`LAB_RECORDS`).
    pub records: Option<PathBuf>,
    /// `true` if seeds come from a supervisor, and records go to it (`LAB_SUPERVISOR=stdin`).
    pub supervised: bool,
    /// What is logged of each run.
    pub log: Option<LogSettings>,
    /// A file that describes a single run to repeat (`LAB_REPLAY`).
    pub replay: Option<PathBuf>,
    /// How long a failing run may be shrunk; `None` to skip shrinking (`LAB_SHRINK`).
    pub shrink: Option<Duration>,
    /// How long it may take to find out when a run was lost; `None` to skip that (`LAB_WHEN`).
    pub when: Option<Duration>,
    /// The maximum number of runs of an exploration or a hunt; `None` for the test's own limit (`LAB_SEARCH`).
    pub search_runs: Option<u64>,
    /// The maximum number of choices forced in such a run; `None` for the test's own limit (`LAB_DEVIATIONS`).
    pub deviations: Option<usize>,
    /// How long a hunt lasts (`LAB_HUNT`).
    pub hunt: Option<Duration>,
    /// The folder in which hunts keep their corpus (`LAB_CORPUS`).
    pub corpus: Option<PathBuf>,
    /// What guides a hunt (`LAB_GUIDE`).
    pub guide: Guide,
    /// How the next task is picked (`LAB_SCHEDULE`).
    pub schedule: Schedule,
    /// Which runs get a timeline (`LAB_TRACE`).
    pub timelines: Timelines,
    /// `true` if each seed is run twice and compared (`LAB_CHECK=determinism`).
    pub check_determinism: bool,
    /// A simulation, or OS threads and the wall clock (`LAB_CLOCK=real`).
    pub engine: Engine,
    /// How the simulation implements tasks (`LAB_BACKEND=threads`).
    pub backend: Backend,
    /// How much of `Raft::view` the tester uses (`LAB_VIEW`).
    pub view: ViewUse,
    /// `true` if every run is checked against the formal specification of Raft (`LAB_SPEC=yes`).
    pub spec: bool,
}

/// The seeds on which a test runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Seeds {
    /// This one (`LAB_SEED`).
    One(Seed),
    /// This number of seeds, derived from the test's name (`LAB_RUNS`).
    Derived(u64),
}

/// Which runs get a timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timelines {
    /// Those that fail.
    Failures,
    /// All runs (`LAB_TRACE=always`).
    Always,
    /// No run (`LAB_TRACE=never`).
    Never,
}

/// Which log lines are printed, and where (`LAB_LOG`, `LAB_LOG_FILE`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogSettings {
    /// The topics whose lines are printed.
    pub topics: Topics,
    /// The file to write to; `None` for the terminal.
    pub file: Option<PathBuf>,
}

const GUIDES: [(&str, Guide); 4] = [
    ("both", Guide::Both),
    ("coverage", Guide::Coverage),
    ("lineage", Guide::Lineage),
    ("none", Guide::None),
];

/// PCT gets a change point for every 2,000 operations, because runs differ widely in length.
const SCHEDULES: [(&str, Schedule); 3] = [
    ("random", Schedule::Random),
    ("pct", Schedule::Pct { changes: 100, length: 200_000 }),
    ("pos", Schedule::Pos),
];

struct Variables {
    /// Their values, by name. An empty value counts as not set.
    values: BTreeMap<String, String>,
    /// The names that were looked up. Any other name that begins with `LAB_` is unknown.
    known: RefCell<BTreeSet<&'static str>>,
}

impl Variables {
    fn get(&self, name: &'static str) -> Option<&str> {
        self.known.borrow_mut().insert(name);
        self.values.get(name).map(String::as_str)
    }

    /// Returns what `understand` makes of a variable's value, or `None` if the variable is not set.
    fn read<T>(
        &self,
        name: &'static str,
        accepted: &str,
        understand: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.get(name) else { return Ok(None) };
        understand(value).map(Some).ok_or_else(|| not_understood(name, value, accepted))
    }

    fn parse<T: FromStr>(&self, name: &'static str, accepted: &str) -> Result<Option<T>, String> {
        self.read(name, accepted, |value| value.parse().ok())
    }

    /// Returns the option that a variable names, or `default` if the variable is not set.
    fn choose<T: Copy>(
        &self,
        name: &'static str,
        default: T,
        options: &[(&str, T)],
    ) -> Result<T, String> {
        let names: Vec<String> = options.iter().map(|(name, _)| format!("`{name}`")).collect();
        let accepted = match names.split_last() {
            Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
            _ => names.concat(),
        };
        let named = |value: &str| options.iter().find(|(option, _)| *option == value);
        let chosen = self.read(name, &format!("it takes {accepted}"), named)?;
        Ok(chosen.map_or(default, |(_, option)| *option))
    }

    /// Returns an error if a variable was never looked up although it seems to be meant for the tests.
    fn expect_no_other(&self) -> Result<(), String> {
        let known = self.known.borrow();
        let is_unknown = |name: &str| name.starts_with("LAB_") && !known.contains(name);
        let Some((name, value)) = self.values.iter().find(|(name, _)| is_unknown(name)) else {
            return Ok(());
        };
        let nearest = known.iter().min_by_key(|known| distance(known, name));
        let accepted = match nearest {
            Some(known) if distance(known, name) <= 2 => format!("did you mean {known}?"),
            _ => {
                let known = known.iter().copied().collect::<Vec<_>>().join(", ");
                format!("the tests read {known}; if it is not meant for them, unset it")
            }
        };
        Err(not_understood(name, value, &accepted))
    }
}

fn not_understood(name: &str, value: &str, accepted: &str) -> String {
    format!("{name}={value} is not understood: {accepted}")
}

/// Returns how many letters must be inserted, removed or changed to turn one word into another.
fn distance(from: &str, to: &str) -> usize {
    let to: Vec<char> = to.chars().collect();
    let mut row: Vec<usize> = (0..=to.len()).collect();
    for letter in from.chars() {
        let mut diagonal = row[0];
        row[0] += 1;
        for (at, other) in to.iter().enumerate() {
            let changed = diagonal + usize::from(letter != *other);
            diagonal = row[at + 1];
            row[at + 1] = changed.min(diagonal + 1).min(row[at] + 1);
        }
    }
    row[to.len()]
}

impl Settings {
    /// How long a failing run is shrunk by default, and how long it is sampled.
    pub const ANALYSIS: Duration = Duration::from_secs(10);

    /// Reads the process's environment. The error is about the first variable whose value is not understood, or
    /// whose name begins with `LAB_` and is unknown.
    pub fn from_env() -> Result<Settings, String> {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        Settings::read(env::vars_os().map(|(name, value)| (text(name), text(value))))
    }

    /// Like [`from_env`](Self::from_env), for these variables. An empty value counts as not set.
    pub fn read(variables: impl IntoIterator<Item = (String, String)>) -> Result<Settings, String> {
        let values = variables.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        let variables = Variables { values, known: RefCell::default() };
        let engines = [("real", Engine::Real), ("virtual", Engine::Simulated)];
        let engine = variables.choose("LAB_CLOCK", Engine::Simulated, &engines)?;
        let backends = [("coroutines", Backend::Coroutines), ("threads", Backend::Threads)];
        let backend = variables.choose("LAB_BACKEND", Backend::Coroutines, &backends)?;
        let runs: Option<NonZeroU64> =
            variables.parse("LAB_RUNS", "it takes a number of seeds, 1 or more")?;
        // A run takes longer on the wall clock.
        let default_runs = if engine == Engine::Real { 1 } else { 10 };
        let accepted = "it takes the seed of a run, in hexadecimal (0x5eed) or decimal (24301)";
        let seeds = match variables.parse("LAB_SEED", accepted)? {
            Some(seed) => Seeds::One(seed),
            None => Seeds::Derived(runs.map_or(default_runs, NonZeroU64::get)),
        };
        let check_determinism = variables.choose("LAB_CHECK", false, &[("determinism", true)])?;
        if check_determinism && engine == Engine::Real {
            let why = "no two runs on the wall clock are the same";
            return Err(not_understood("LAB_CHECK", "determinism", why));
        }
        let spec = variables.choose("LAB_SPEC", false, &[("yes", true), ("no", false)])?;
        if spec && engine == Engine::Real {
            return Err(not_understood("LAB_SPEC", "yes", "only simulated runs are recorded"));
        }
        let supervised = variables.choose("LAB_SUPERVISOR", false, &[("stdin", true)])?;
        let replay = variables.get("LAB_REPLAY");
        if let (Some(_), Some(seed)) = (replay, variables.get("LAB_SEED")) {
            let why = "the file in LAB_REPLAY has its own seed";
            return Err(not_understood("LAB_SEED", seed, why));
        }
        if let (Some(file), true) = (replay, supervised) {
            return Err(not_understood(
                "LAB_REPLAY",
                file,
                "with LAB_SUPERVISOR, the supervisor selects the runs",
            ));
        }
        let timelines = [
            ("failures", Timelines::Failures),
            ("always", Timelines::Always),
            ("never", Timelines::Never),
        ];
        // A supervisor runs many seeds, in a process that is not allowed to write files.
        let by_default = if supervised { Timelines::Never } else { Timelines::Failures };
        let timelines = variables.choose("LAB_TRACE", by_default, &timelines)?;
        let file = variables.get("LAB_LOG_FILE").map(PathBuf::from);
        let accepted = "it takes topics, servers, or both, as in `vote,fault@S1,@S2`; or `all`";
        let topics = variables.parse("LAB_LOG", accepted)?;
        let topics = topics.or_else(|| file.is_some().then(Topics::all));

        // Analyses take time, so they are off by default in sweeps and while a single run is examined.
        let busy =
            ["LAB_RUNS", "LAB_RECORDS", "LAB_LOG", "LAB_LOG_FILE", "LAB_CHECK", "LAB_REPLAY"];
        let by_default = busy.iter().all(|name| variables.get(name).is_none());
        let accepted = "it takes `yes`, `no`, or a number of seconds";
        let limit = |name| -> Result<Option<Duration>, String> {
            let limit = variables.read(name, accepted, |value| match value {
                "yes" => Some(Some(Settings::ANALYSIS)),
                "no" => Some(None),
                _ => value
                    .parse()
                    .ok()
                    .map(|n: NonZeroU32| Some(Duration::from_secs(n.get().into()))),
            })?;
            let limit = limit.unwrap_or(by_default.then_some(Settings::ANALYSIS));
            Ok(limit.filter(|_| engine == Engine::Simulated && !supervised))
        };
        let settings = Settings {
            seeds,
            records: variables.get("LAB_RECORDS").map(PathBuf::from),
            supervised,
            log: topics.map(|topics| LogSettings { topics, file }),
            replay: replay.map(PathBuf::from),
            shrink: limit("LAB_SHRINK")?,
            when: limit("LAB_WHEN")?,
            search_runs: variables
                .parse::<NonZeroU64>("LAB_SEARCH", "it takes a number of runs, 1 or more")?
                .map(NonZeroU64::get),
            deviations: variables
                .parse("LAB_DEVIATIONS", "it takes the maximum number of forced choices")?,
            hunt: variables
                .parse::<NonZeroU64>("LAB_HUNT", "it takes a number of seconds")?
                .map(|seconds| Duration::from_secs(seconds.get())),
            corpus: variables.get("LAB_CORPUS").map(PathBuf::from),
            guide: variables.choose("LAB_GUIDE", Guide::Both, &GUIDES)?,
            schedule: variables.choose("LAB_SCHEDULE", Schedule::Random, &SCHEDULES)?,
            timelines,
            check_determinism,
            engine,
            backend,
            spec,
            view: variables.choose(
                "LAB_VIEW",
                ViewUse::All,
                &[
                    ("yes", ViewUse::All),
                    ("no-log", ViewUse::WithoutLog),
                    ("no", ViewUse::Nothing),
                    ("strict", ViewUse::Strict),
                ],
            )?,
        };
        variables.expect_no_other()?;
        Ok(settings)
    }

    /// Lowers the time limits of analyses that the environment has not set, for a test on many seeds. Other tests are
    /// waiting, and the command after `rerun` has the full time.
    pub(crate) fn shorten_analyses(&mut self) {
        const SHORT: Duration = Duration::from_secs(2);
        for (name, limit) in [("LAB_SHRINK", &mut self.shrink), ("LAB_WHEN", &mut self.when)] {
            if matches!(self.seeds, Seeds::Derived(_)) && env::var_os(name).is_none() {
                *limit = limit.map(|_| SHORT);
            }
        }
    }

    /// Returns the time limit for all analyses of a failing run, or `None` if they are off.
    pub(crate) fn analysis(&self) -> Option<Duration> {
        self.shrink.into_iter().chain(self.when).reduce(|a, b| a + b)
    }

    /// Returns the seeds that `test` runs on, in order.
    pub fn seeds_of(&self, test: &str) -> impl Iterator<Item = Seed> {
        let seeds: Vec<Seed> = match self.seeds {
            Seeds::One(seed) => vec![seed],
            Seeds::Derived(runs) => (0..runs).map(|n| Seed::derived(test, n)).collect(),
        };
        seeds.into_iter()
    }
}
