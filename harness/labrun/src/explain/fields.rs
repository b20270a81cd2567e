//! The last replay of a failed run, which adds the servers' own fields to its report and its timeline.
//!
//! This is the only run that calls a solution's `Debug`, which may never return or may overflow its stack. So the
//! supervisor gets the report first, and keeps it unless this replay ends in time and with the same trace.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use labrecord::{Seed, Stop, fields};
use labrt::sim::{self, Backend, Config};
use labsupervisor::clock::cpu_time;
use labsupervisor::event::{Event, Failed, Pending};
use labsupervisor::worker::{self, Link};
use labworld::World;
use labworld::choices::Choices;
use labworld::fields::{Broken, Sampler};
use labworld::report::Attachment;

use crate::output::artefacts;
use crate::run::{RunOptions, TestCase};

/// The limit on the CPU time of the replay, besides a multiple of the time that the run itself took.
const TIME_LIMIT: Duration = Duration::from_secs(2);

/// How often that limit is checked. A replay that gets under 1 % of such a period is asleep, even on a busy machine.
const PERIOD: Duration = Duration::from_secs(1);

/// The limit on the CPU time of one step, including its samples.
const PATIENCE: Duration = Duration::from_millis(250);

const HOW_TO_PRINT: &str = "book/en/src/debugging/tools.md#your-own-fields";

const NO_CHANGE: &str =
    "prints nothing that changes in this run, except perhaps the term and the log";

/// A replay that has yet to be made.
pub(crate) struct Sampling {
    pub(super) case: TestCase,
    pub(super) seed: Seed,
    pub(super) options: RunOptions,
    pub(super) original: sim::Summary,
    /// The real time that the run took.
    pub(super) wall: Duration,
    pub(super) blamed: Option<Stop>,
    /// The keys of the items that the failure concerns.
    pub(super) keys: Vec<String>,
    pub(super) page: Attachment,
    /// Whether the solution is a Raft without a usable view.
    pub(super) lacks_view: bool,
}

impl Sampling {
    /// Replays the run. Adds the servers' fields, or the way to get them, to the timeline and to the failure, which it
    /// sends again.
    pub(crate) fn complete(mut self, mut failed: Failed, link: &Link) {
        link.send(&Event::Failed(Box::new(Failed {
            pending: Some(Pending::Fields),
            ..failed.clone()
        })));
        let _muted = worker::mute();
        let sampled = self.replay().map(|sampler| sampler.finish());
        let (fields, cause) = match &sampled {
            Some(Ok(fields)) if fields::has_state(fields) => (&fields[..], None),
            Some(Ok(fields)) => (&fields[..], Some(NO_CHANGE)),
            Some(Err(Broken::Panic)) => (&[][..], Some("panics")),
            Some(Err(Broken::SideEffect)) => (&[][..], Some("waits, or affects the run")),
            Some(Err(Broken::TooLong)) => (&[][..], Some("prints more than 16 MiB")),
            None => (&[][..], Some("takes too long, or changes the run")),
        };
        let note = cause.map(|cause| self.note(cause));
        if let Some(text) = labpage::with_fields(&self.page.text, fields, note.as_deref()) {
            self.page.text = text;
            artefacts::write(&self.case.name, self.seed, [&self.page].into_iter());
        }
        let details = &mut failed.record.details;
        if self.lacks_view && cause.is_some() {
            details.fields = Some(fields::NO_STATE.to_owned());
            details.key_fields.clone_from(&details.fields);
        } else if let Some(blamed) = &self.blamed
            && let Some(summary) = fields::summary(fields, blamed, &self.keys)
        {
            (details.fields, details.key_fields) = (Some(summary.whole), summary.short);
        }
        link.send(&Event::Failed(Box::new(failed)));
    }

    /// Returns the timeline's note for a `Debug` that shows no state. `cause` says what it does instead.
    fn note(&self, cause: &str) -> String {
        let remedy = if self.lacks_view {
            format!("There is no usable view either. To get both, see {}", fields::EVENT_LOOPS)
        } else {
            format!("To get fields, see {HOW_TO_PRINT}")
        };
        format!("Your Debug {cause}. {remedy}")
    }

    #[expect(clippy::disallowed_methods, reason = "a thread and a channel outside the run")]
    fn replay(&self) -> Option<Arc<Sampler>> {
        let Sampling { case, seed, options, .. } = self;
        let sampler = Arc::new(Sampler::new(self.blamed.clone(), self.original.switches));
        let (attached, scenario) = (Arc::clone(&sampler), Arc::clone(&case.scenario));
        let scenario = Arc::new(move |world: &World, seed| {
            world.sample_with(&attached);
            scenario(world, seed);
        });
        let choices = Arc::new(Choices::new(options.kept.clone(), false));
        let body = TestCase { scenario, ..case.clone() }.body(
            *seed,
            options,
            &Arc::default(),
            &choices,
            &Arc::default(),
        );
        let config = Config {
            quiet: true,
            backend: Backend::Coroutines,
            patience: PATIENCE,
            ..case.config(*seed, options)
        };

        // The watchdog limits each step, but not their sum. The thread is left behind if it is late.
        let (sender, ended) = mpsc::channel();
        thread::spawn(move || sender.send(sim::run(config, move || body(None)).report.trace_hash));
        let limit = cpu_time() + TIME_LIMIT + 4 * self.wall;
        loop {
            let awake = cpu_time() + PERIOD / 100..limit;
            match ended.recv_timeout(PERIOD) {
                Err(mpsc::RecvTimeoutError::Timeout) if awake.contains(&cpu_time()) => {}
                trace => return (trace == Ok(self.original.trace_hash)).then_some(sampler),
            }
        }
    }
}
