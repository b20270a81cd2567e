//! The last replay of a failed run, which adds the servers' own fields to its report and its timeline.
//!
//! This is the only run that calls a solution's `Debug`, which may never return or may overflow its stack. So the
//! supervisor gets the report first, and keeps it unless this replay ends in time and with the same trace.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use labrecord::{Seed, Stop, fields};
use labrt::sim::{self, Backend, Config};
use labsupervisor::event::{Event, Failed, Pending};
use labsupervisor::worker::{self, Link};
use labworld::World;
use labworld::choices::Choices;
use labworld::fields::Sampler;
use labworld::report::Attachment;

use crate::output::artefacts;
use crate::run::{Run, RunOptions, TestCase};

/// The limit on the real time of the replay, besides a multiple of the time that the run itself took.
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// The limit on the CPU time of one step, including its samples.
const PATIENCE: Duration = Duration::from_millis(250);

/// A replay that has yet to be made.
pub(crate) struct Sampling {
    case: TestCase,
    seed: Seed,
    options: RunOptions,
    original: sim::Summary,
    time_limit: Duration,
    blamed: Option<Stop>,
    page: Attachment,
    /// Whether the solution is a Raft without a usable view.
    lacks_view: bool,
}

impl Sampling {
    pub(super) fn new(
        case: &TestCase,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
        blamed: Option<Stop>,
        lacks_view: bool,
        page: &Attachment,
    ) -> Sampling {
        Sampling {
            case: case.clone(),
            seed,
            options: options.clone(),
            original: run.report.clone(),
            time_limit: TIME_LIMIT + 4 * run.wall,
            blamed,
            page: page.clone(),
            lacks_view,
        }
    }

    /// Replays the run. If the servers have fields, adds them to the timeline. Sends the failure again, with them or
    /// with the way to get them.
    pub(crate) fn complete(mut self, mut failed: Failed, link: &Link) {
        link.send(&Event::Failed(Box::new(Failed {
            pending: Some(Pending::Fields),
            ..failed.clone()
        })));
        let _muted = worker::mute();
        let Some(fields) = self.replay().map(|sampler| sampler.finish()) else { return };
        if !fields.is_empty()
            && let Some(text) = labpage::with_fields(&self.page.text, &fields)
        {
            self.page.text = text;
            artefacts::write(&self.case.name, self.seed, [&self.page].into_iter());
        }
        failed.record.details.fields = if self.lacks_view && !fields::has_state(&fields) {
            Some(fields::NO_STATE.to_owned())
        } else {
            self.blamed.and_then(|blamed| fields::summary(&fields, &blamed))
        };
        link.send(&Event::Failed(Box::new(failed)));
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
        let trace = ended.recv_timeout(self.time_limit).ok()?;
        (trace == self.original.trace_hash).then_some(sampler)
    }
}
