//! `grade watch`: runs `cargo test` on the current part after every save, and tries fresh seeds in between.

mod search;

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use console::Term;
use labbase::Root;
use labrecord::{RenderOptions, Seed};
use labscan::sources::Sources;
use labsupervisor::reported;
use labworkspace::files::workspace;
use labworkspace::labs::{Lab, Labs, test_names};

use super::{sweep, switch};
use crate::testing::cargo::{self, Build, CompileError};
use crate::testing::process::{self, End, Limits};
use crate::testing::sources;

/// Test the current part whenever you save a file, and try fresh seeds once it passes.
///
/// Leave this running in a second terminal. Ctrl-C ends it.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The part to test, such as 3A [default: the first that does not pass].
    part: Option<String>,
}

/// How often the sources are read.
const POLL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
struct Part<'a> {
    name: &'a str,
    lab: &'a Lab,
}

struct Watch<'a> {
    build: Build,
    labs: &'a Labs,
    variables: BTreeMap<String, String>,
    parts: Vec<Part<'a>>,
    /// The index of the part that a round starts with: the one that failed last, or the first if all have passed.
    current: usize,
    /// The test and the seed of the report on the screen, which belong to the current part.
    failure: Option<(String, Seed)>,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let variables = sweep::variables::from_env()?;
    let root = workspace::find(root)?;
    let labs = Labs::of_course(&root)?.narrowed_to(options.part.as_slice());
    let parts = parts(&labs, options.part.as_deref(), &root)?;
    let read = || Sources::read(&root, labs.used());
    let _ = read().touch_libraries();
    let build = Build { root: root.clone() };
    let mut watch = Watch { build, labs: &labs, variables, parts, current: 0, failure: None };

    let quit = process::stop_at_signals()?;
    let terminal = Term::stdout();
    while !quit.load(Relaxed) {
        if terminal.is_term() {
            terminal.clear_screen()?;
        }
        let (tested, stop) = (read(), AtomicBool::new(false));
        sources::refresh(&root, &labs)?;
        // The scope lasts until the next edit or signal, even if the round ends earlier.
        thread::scope(|scope| {
            scope.spawn(|| {
                while !quit.load(Relaxed) && read() == tested {
                    thread::sleep(POLL);
                }
                stop.store(true, Relaxed);
            });
            watch.round(&stop).inspect_err(|_| quit.store(true, Relaxed))
        })?;
    }
    if terminal.is_term() {
        // Erase the progress line of a build or test that was killed.
        terminal.clear_line()?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the part that the user named, or else all parts that the student writes, in the order of the course.
fn parts<'a>(labs: &'a Labs, named: Option<&str>, root: &Root) -> Result<Vec<Part<'a>>> {
    let supplied = switch::in_use(root, labs);
    let mut parts = Vec::new();
    for lab in labs.chosen() {
        if named.is_some() || lab.crates.iter().all(|name| !supplied.contains(&&**name)) {
            parts.extend(lab.parts.iter().map(|name| Part { name, lab }));
        }
    }
    let known: Vec<&str> = parts.iter().map(|part| part.name).collect();
    if let Some(named) = named {
        ensure!(known.contains(&named), "unknown part `{named}`; available: {}", known.join(", "));
        parts.retain(|part| part.name == named);
    }
    ensure!(!parts.is_empty(), "nothing to test: every lab uses a supplied crate");
    Ok(parts)
}

impl Watch<'_> {
    /// Tests one version of the sources. Fails only if nothing can be printed, since an edit may fix any other error.
    fn round(&mut self, stop: &AtomicBool) -> io::Result<()> {
        let result = self.test(stop);
        if stop.load(Relaxed) {
            return Ok(());
        }
        // `cargo test` has already printed the compiler's errors.
        if let Some(error) = result.err().filter(|error| !error.is::<CompileError>()) {
            say(&format!("error: {error:#}"))?;
        }
        say(&format!("Save a file to test {} again. Ctrl-C quits.", self.parts[self.current].name))
    }

    /// Runs the seed that failed last, the parts from the current one on, and then fresh seeds, until something fails.
    fn test(&mut self, stop: &AtomicBool) -> Result<()> {
        if self.failure.is_none() || self.cargo_test(stop)? {
            while self.current < self.parts.len() && self.cargo_test(stop)? {
                self.current += 1;
            }
        }
        let (earlier, rest) = self.parts.split_at(self.current);
        if rest.is_empty() {
            self.current = 0;
        }
        if earlier.is_empty() || stop.load(Relaxed) {
            return Ok(());
        }

        let Some(run) = self.search(earlier, rest.first(), stop)? else { return Ok(()) };
        self.current = earlier.iter().position(|part| part.name == run.part).unwrap_or(0);
        self.failure = Some((run.test.clone(), run.details.failing_seed.unwrap_or(run.seed)));
        say("\nA fresh seed fails.")?;
        if self.cargo_test(stop)? {
            let report = run.render(RenderOptions::default()).conclusion;
            say(&format!("The seed passed this time, but its first run failed:\n{report}"))?;
        }
        Ok(())
    }

    /// Runs `cargo test` on the failure if there is one, and otherwise on the current part. Its output goes to the user,
    /// and the failure that it reports becomes the new one. Returns `true` if the tests pass.
    fn cargo_test(&mut self, stop: &AtomicBool) -> Result<bool> {
        let part = self.parts[self.current];
        let filter = match &self.failure {
            Some((test, seed)) => vec![test.clone(), "--exact".into(), format!("LAB_SEED={seed}")],
            None => vec![part.name.to_owned()],
        };
        say(&format!("Testing {}", filter[0]))?;
        let mut arguments = cargo::arguments(&self.build.root, part.lab);
        arguments.retain(|argument| argument != "--no-run");
        let mut cargo = self.build.command_with(&arguments);
        cargo.arg("--").args(filter).envs(&self.variables);

        let folder = cargo::target(&self.build.root).join("lab");
        reported::take(&folder);
        let limits = Limits { wall: Duration::MAX, print: 0, stop };
        let End::Ended(status) = process::run(cargo, &limits)? else { return Ok(false) };
        // The note may be from `cargo test` in another terminal.
        self.failure = reported::take(&folder).filter(|(test, _)| {
            let is_of_part =
                test_names::crate_and_part(test).is_some_and(|(_, of)| of == part.name);
            is_of_part && !status.success()
        });
        Ok(status.success())
    }
}

/// Prints a line. Unlike other commands, this one must stop when its reader is gone, because it never finishes.
fn say(line: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{line}")
}
