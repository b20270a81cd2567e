//! Coverage-guided fuzzing. A hunt remembers how it reached each state, and explores further from the rare ones.
//!
//! ```text
//!  a new seed, with random choices ──────────────────┬──▶ run ──▶ fails ──▶ shrunk ──▶ LAB_REPLAY
//!  the way to a rare state, and other choices after ─┘     │
//!          ▲                                               │ the state at each point
//!          └─────────────────── corpus ◀───────────────────┘
//! ```
//!
//! A run is a seed and a list of forced choices, as in [`search`](crate::search). A hunt depends only on its own seed
//! and on the corpus that it starts with, not on the number of cores. If its runs leak much memory, a new worker
//! continues it from the corpus file, as a later hunt would.

mod corpus;
mod hunter;
mod input;
mod mix;
mod shrink;
#[cfg(test)]
mod tests;

use std::time::Duration;

use labrecord::Seed;
use labsupervisor::{handover, terminal};
use labworld::forced::Forced;

use self::corpus::Corpus;
use self::hunter::Hunter;
use self::input::{Input, Tried};
use self::mix::Mix;
use crate::explore::search::Found;
pub use crate::method::{Guide, HuntTarget};
use crate::output::{artefacts, log};
use crate::run::repeat::{Allowance, now};
use crate::run::{Run, RunOptions, TestCase, leaks};
use crate::settings::Settings;

/// The number of runs in a hunt, unless an environment variable sets a run limit or a time limit.
const RUNS: u64 = 100;

/// The number of runs in a hunt that nobody asked for. It then takes about as long as a graded test.
const BRIEF_RUNS: u64 = 10;

/// The number of runs between checks against the formal specification. A check needs a recording, so only one run is
/// checked each time: the latest run that reached a new state.
const SPEC_INTERVAL: u64 = 60;

/// How often the hunt saves its corpus and, on a terminal, prints its progress.
const INTERVAL: Duration = Duration::from_secs(10);

/// Hunts until a run fails or a configured limit is reached. Returns an error if the corpus file cannot be read or
/// written.
pub(crate) fn hunt(
    case: &TestCase,
    target: HuntTarget,
    seed: Seed,
    settings: &Settings,
) -> Result<Found, String> {
    let name = format!("{}.corpus", case.name.replace("::", "."));
    let file = settings.corpus.as_ref().map(|folder| artefacts::place(folder).join(name));
    let corpus = file.as_deref().map(Corpus::read).transpose()?.unwrap_or_default();
    let save = |corpus: &Corpus| file.as_ref().map_or(Ok(()), |file| corpus.write(file));
    let run = |input: &Input, spec: bool| -> Run {
        let settings = &Settings { spec, ..settings.clone() };
        let options =
            RunOptions { quiet: true, ..RunOptions::forcing(input.forced.clone(), settings) };
        case.play_with_spec(input.seed, &options)
    };
    let outcome = |input: &Input, spec| {
        let run = run(input, spec);
        Tried { points: run.happened.points, failure: run.signature }
    };

    let usual = if case.explores_briefly(settings) { BRIEF_RUNS } else { RUNS };
    let most =
        settings.search_runs.unwrap_or(if settings.hunt.is_some() { u64::MAX } else { usual });
    let (began, mut saved) = (now(), now());
    let earlier: Option<(u64, Duration)> = handover::progress();
    let elapsed = || earlier.unwrap_or_default().1 + began.elapsed();
    let describe = |hunter: &Hunter| {
        let seconds = elapsed().as_secs_f64();
        let [outlines, shapes] = hunter.corpus.states();
        format!("{} runs, {outlines} outlines, {shapes} shapes, {seconds:.1} s", hunter.runs)
    };
    let mixes = if target == HuntTarget::Servers { Mix::SERVERS } else { Mix::SERVICE };
    let (mut hunter, mut failed) = (Hunter::new(seed, settings.guide, mixes, corpus), None);
    if let Some((runs, _)) = earlier {
        hunter.resume(seed, runs);
    }
    let (mut spec, mut checked) = (settings.spec, hunter.runs);
    let has_leaked_much = leaks::watch();
    while failed.is_none()
        && hunter.runs < most
        && settings.hunt.is_none_or(|time| elapsed() < time)
    {
        if has_leaked_much() && handover::is_possible() {
            save(&hunter.corpus)?;
            handover::offer(&(hunter.runs, elapsed()));
        }
        failed = hunter.step(&|input| outcome(input, spec));
        if failed.is_none()
            && target == HuntTarget::Servers
            && hunter.runs >= checked + SPEC_INTERVAL
        {
            checked = hunter.runs;
            failed = hunter
                .novel
                .take()
                .and_then(|input| run(&input, true).signature.map(|signature| (input, signature)));
            spec |= failed.is_some();
        }
        if saved.elapsed() > INTERVAL {
            saved = now();
            save(&hunter.corpus)?;
            if terminal::columns().is_some() {
                log::print(&terminal::fit(&format!("  {}: {}\n", case.name, describe(&hunter))));
            }
        }
    }
    save(&hunter.corpus)?;
    let summary = describe(&hunter);
    let Some((mut input, signature)) = failed else {
        return Ok(Found { seed, forced: Forced::new(), signature: None, spec, summary });
    };
    let summary = format!("found after {summary}, with {} forced choices", input.forced.len());
    let whole = run(&input, spec);
    if let Some(allowance) =
        settings.shrink.filter(|_| whole.is_worth_analysing()).map(Allowance::of)
    {
        // Each shrinking attempt uses up part of the step budget, `allowance`. All runs in a hunt are about the same
        // length, so assume that an attempt costs as much as the original run, `whole`.
        let charged = |input: &Input| {
            allowance.charge(&whole);
            outcome(input, spec)
        };
        input = shrink::shrink(input, charged, || !allowance.is_used_up());
    }
    Ok(Found { seed: input.seed, forced: input.forced, signature: Some(signature), spec, summary })
}
