//! Parses the runner's settings from environment [variables](labsupervisor::variables).

use std::num::{NonZeroU32, NonZeroU64, ParseIntError};
use std::path::PathBuf;
use std::str::FromStr;

use lablog::Topics;
use labrecord::Seed;
use labrt::sim::{Backend, Engine, Schedule};
use labrt::time::Duration;
use labsupervisor::variables::{Property, Values, not_understood};
use labworld::view::ViewUse;

use crate::method::Guide;

/// The runner's configuration, parsed from the `LAB_` environment variables.
///
/// [`Test::run`](crate::Test::run) reads these variables itself, so most tests never use this type. Parsing rejects
/// unknown `LAB_` names, invalid values and conflicting variables.
///
/// # Examples
///
/// ```ignore
/// let settings = Settings::read([("LAB_RUNS".to_owned(), "50".to_owned())])?;
/// assert_eq!(settings.seeds_of("raft_3A::re_election").count(), 50);
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The seeds to run each test on.
    pub seeds: Seeds,
    /// The file to which each run's record is appended, if any (`LAB_RECORDS`).
    pub records: Option<PathBuf>,
    /// `true` if seeds come from a supervisor, and records go to it (`LAB_SUPERVISOR=stdin`).
    pub supervised: bool,
    /// The log configuration; `None` if logging is off.
    pub log: Option<LogSettings>,
    /// The replay file that describes the single run to reproduce; `None` to run seeds as usual (`LAB_REPLAY`).
    pub replay: Option<PathBuf>,
    /// The approximate time budget for shrinking a failing run, enforced by counting simulation steps; `None` disables
    /// shrinking (`LAB_SHRINK`).
    pub shrink: Option<Duration>,
    /// The time budget for finding a failure's trigger: the event after which the failure became likely. `None`
    /// disables this analysis (`LAB_WHEN`).
    pub when: Option<Duration>,
    /// The maximum number of runs of an exploration or a hunt; `None` for the test's own limit (`LAB_SEARCH`).
    pub search_runs: Option<u64>,
    /// The maximum number of forced choices per explored run; `None` for the test's own limit (`LAB_DEVIATIONS`).
    pub deviations: Option<usize>,
    /// The duration of a hunt, which fuzzes for rare bugs (`LAB_HUNT`).
    pub hunt: Option<Duration>,
    /// The folder in which hunts keep their corpus (`LAB_CORPUS`).
    pub corpus: Option<PathBuf>,
    /// The feedback that guides a hunt (`LAB_GUIDE`).
    pub guide: Guide,
    /// How the next task is picked (`LAB_SCHEDULE`).
    pub schedule: Schedule,
    /// Which runs get a timeline (`LAB_TRACE`).
    pub timelines: Timelines,
    /// `true` if each seed is run twice, to check that both runs are identical (`LAB_CHECK=determinism`).
    pub check_determinism: bool,
    /// Whether to run in the simulator, or on OS threads and the wall clock (`LAB_CLOCK=real`).
    pub engine: Engine,
    /// How the simulation implements tasks (`LAB_BACKEND=threads`).
    pub backend: Backend,
    /// How much of a server's `view` the tester uses (`LAB_VIEW`).
    pub view: ViewUse,
    /// `true` if every run is checked against the formal specification of its protocol (`LAB_SPEC=yes`).
    pub spec: bool,
}

/// The seeds on which a test runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Seeds {
    /// A single seed (`LAB_SEED`).
    One(Seed),
    /// The given number of seeds (`LAB_RUNS`), each derived from the test's name.
    Derived(u64),
}

/// Selects the runs for which a timeline is written (`LAB_TRACE`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timelines {
    /// Write a timeline only for failing runs.
    Failures,
    /// Write a timeline for passing runs as well as failing ones (`LAB_TRACE=always`).
    Always,
    /// Never write a timeline (`LAB_TRACE=never`).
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

/// The time budget for an analysis, parsed from `yes`, `no`, or a number of seconds. `None` disables the analysis.
struct Limit(Option<Duration>);

impl FromStr for Limit {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Limit, ParseIntError> {
        Ok(Limit(match text {
            "yes" => Some(Settings::ANALYSIS),
            "no" => None,
            seconds => Some(Duration::from_secs(seconds.parse::<NonZeroU32>()?.get().into())),
        }))
    }
}

/// Returns an error for variables that contradict each other.
fn check_conflicts(values: &Values) -> Result<(), String> {
    let conflict = |name: &str, holds: bool, why: &str| match values.get(name) {
        Some(value) if holds => Err(not_understood(name, value, why)),
        _ => Ok(()),
    };
    let is_real = values.get("LAB_CLOCK") == Some("real");
    let wants_spec = values.get("LAB_SPEC") == Some("yes");
    let is_set = |name| values.get(name).is_some();
    conflict("LAB_CHECK", is_real, "runs on the wall clock are never deterministic")?;
    conflict("LAB_SPEC", is_real && wants_spec, "only simulated runs are recorded")?;
    conflict("LAB_STOP", is_real, "stopping requires virtual time")?;
    conflict(
        "LAB_STOP",
        !is_set("LAB_SEED") && !is_set("LAB_REPLAY"),
        "requires LAB_SEED or LAB_REPLAY",
    )?;
    conflict("LAB_SEED", is_set("LAB_REPLAY"), "the LAB_REPLAY file already specifies a seed")?;
    conflict(
        "LAB_REPLAY",
        values.get("LAB_SUPERVISOR") == Some("stdin"),
        "with LAB_SUPERVISOR, the supervisor selects the runs",
    )
}

pub(crate) fn check_runs(runs: u64) -> Result<(), String> {
    let why = || format!("a test runs at most {} seeds", Seed::MAX_PER_TEST);
    (runs <= Seed::MAX_PER_TEST).then_some(()).ok_or_else(why)
}

/// Returns `true` if tests must run one at a time: on the wall clock they would slow each other down, and with logging
/// their output would be interleaved.
pub fn runs_alone(settings: &Settings) -> bool {
    settings.engine == Engine::Real || settings.log.is_some()
}

impl Settings {
    /// The default number of seeds for each test.
    pub(crate) const RUNS: u64 = labsupervisor::remembered::DEFAULT_SEEDS;

    /// The time budget that `yes` selects for [`shrink`](Self::shrink) or [`when`](Self::when). It is the default for
    /// hunts and explorations.
    pub const ANALYSIS: Duration = Duration::from_secs(10);

    /// The default time budget for shrinking an ordinary test. It is short, so that a failing test does not take much
    /// longer than a passing one.
    pub(crate) const QUICK_SHRINK: Duration = Duration::from_secs(1);

    /// Reads the settings from the environment. Returns an error for the first `LAB_` variable that is unknown or
    /// invalid.
    pub fn from_env() -> Result<Settings, String> {
        Settings::of(&Values::from_env())
    }

    /// Like [`from_env`](Self::from_env), but reads the given name-value pairs. Empty values are treated as unset.
    pub fn read(variables: impl IntoIterator<Item = (String, String)>) -> Result<Settings, String> {
        Settings::of(&Values::new(variables))
    }

    pub(crate) fn of(values: &Values) -> Result<Settings, String> {
        values.check()?;
        check_conflicts(values)?;
        let is_real = values.get("LAB_CLOCK") == Some("real");
        let supervised = values.get("LAB_SUPERVISOR") == Some("stdin");
        let path = |name| values.get(name).map(PathBuf::from);
        let positive = |name| values.parse(name).map(|number| number.map(NonZeroU64::get));

        // Wall-clock runs are slow, so default to a single seed.
        let runs = positive("LAB_RUNS")?.unwrap_or(if is_real { 1 } else { Settings::RUNS });
        check_runs(runs).map_err(|why| not_understood("LAB_RUNS", &runs.to_string(), &why))?;
        let file = path("LAB_LOG_FILE");
        let topics = values.parse("LAB_LOG")?.or_else(|| file.is_some().then(Topics::all));

        let by_default = !values.any(Property::NoSearches);
        let limit = |name| -> Result<Option<Duration>, String> {
            let Limit(limit) =
                values.parse(name)?.unwrap_or(Limit(by_default.then_some(Settings::ANALYSIS)));
            Ok(limit.filter(|_| !is_real && !supervised))
        };

        Ok(Settings {
            seeds: values.parse("LAB_SEED")?.map_or(Seeds::Derived(runs), Seeds::One),
            records: path("LAB_RECORDS"),
            supervised,
            log: topics.map(|topics| LogSettings { topics, file }),
            replay: path("LAB_REPLAY"),
            shrink: limit("LAB_SHRINK")?,
            when: limit("LAB_WHEN")?,
            search_runs: positive("LAB_SEARCH")?,
            deviations: values.parse("LAB_DEVIATIONS")?,
            hunt: positive("LAB_HUNT")?.map(Duration::from_secs),
            corpus: path("LAB_CORPUS"),
            guide: match values.get("LAB_GUIDE") {
                Some("none") => Guide::None,
                _ => Guide::Coverage,
            },
            schedule: match values.get("LAB_SCHEDULE") {
                // `length` estimates the number of lock and channel operations in a run. That number varies widely, so
                // what matters is the ratio of `changes` to `length`: one priority change per 2,000 operations.
                Some("pct") => Schedule::Pct { changes: 100, length: 200_000 },
                Some("pos") => Schedule::Pos,
                _ => Schedule::Random,
            },
            timelines: match values.get("LAB_TRACE") {
                Some("always") => Timelines::Always,
                Some("never") => Timelines::Never,
                // A supervisor runs many seeds, in a process that is not allowed to write files.
                None if supervised => Timelines::Never,
                _ => Timelines::Failures,
            },
            check_determinism: values.get("LAB_CHECK").is_some(),
            engine: if is_real { Engine::Real } else { Engine::Simulated },
            backend: match values.get("LAB_BACKEND") {
                Some("threads") => Backend::Threads,
                _ => Backend::Coroutines,
            },
            spec: values.get("LAB_SPEC") == Some("yes"),
            view: match values.get("LAB_VIEW") {
                Some("no-log") => ViewUse::WithoutLog,
                Some("no") => ViewUse::Nothing,
                _ => ViewUse::All,
            },
        })
    }

    /// Turns off the long searches, unless `LAB_SHRINK` or `LAB_WHEN` asks for them.
    pub(crate) fn keep_analyses_quick(&mut self, values: &Values) {
        if values.get("LAB_SHRINK").is_none() {
            self.shrink = self.shrink.map(|_| Settings::QUICK_SHRINK);
        }
        self.when.take_if(|_| values.get("LAB_WHEN").is_none());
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
