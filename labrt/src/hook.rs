//! The panic hook, which reports the task that panicked, its node, and the virtual time.

use std::backtrace::Backtrace;
use std::env;
use std::fmt::{self, Write as _};
use std::io::{self, Write as _};
use std::panic;
use std::sync::{Arc, Once};
use std::time::Duration;

use crate::backend;
use crate::blame;
use crate::debugger;
use crate::foreign;
use crate::kernel;
use crate::mode::{Mode, mode};
use crate::outcome::{TaskInfo, seconds};
use crate::place::file_line;
use crate::real;
use crate::stack::{call_site, call_stack, frames_of_lab_code};

/// The details of a panic, as recorded by the panic hook.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Panic {
    /// The text that was passed to `panic!`.
    pub message: String,
    /// The source line, as `file:line`.
    pub place: Option<String>,
    /// If `place` is in std or a third-party crate, the innermost calling line in the workspace. It is known only if
    /// the binary has line numbers. If the line was optimized out, this is only its file.
    pub caller: Option<String>,
    /// The backtrace, whose symbols are resolved only if needed. This is `None` for a panic raised by a failed harness
    /// check.
    pub backtrace: Option<Arc<Backtrace>>,
    /// The virtual time and the step at which a simulated task panicked. Its destructors may finish much later.
    pub(crate) at: Duration,
    pub(crate) step: u64,
}

impl Panic {
    /// Returns the message and the source line to report. If a library panicked, the line is in the library's caller.
    fn as_reported(&self) -> (String, &str) {
        let place = self.place.as_deref().unwrap_or_default();
        match &self.caller {
            Some(caller) => (format!("{}, at {place}", self.message), caller),
            None => (self.message.clone(), place),
        }
    }

    pub(crate) fn message_with_caller(&self) -> String {
        let Some(caller) = &self.caller else { return self.message.clone() };
        let site = self.backtrace.as_ref().and_then(|stack| call_site(&frames_of_lab_code(stack)));
        format!("{}, in a call at {}", self.message, site.as_ref().unwrap_or(caller))
    }
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message_with_caller())?;
        self.place.iter().try_for_each(|place| write!(f, ", at {place}"))
    }
}

/// Installs the panic hook and the stack overflow handler, once per process. Outside a run, the hook only calls the
/// previous hook.
pub(crate) fn install() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        backend::install_overflow_handler();
        set_panic_hook();
    });
}

/// Sets labrt's panic hook, which falls back to the previous hook outside a run.
fn set_panic_hook() {
    let previous = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        let panic = blame::describe(info);
        // Panics inside `sim::observe` are expected, so do not report them.
        if mode() == Mode::Observing {
            return;
        }
        // The process is about to abort, so print the message now: the run will never return a failure.
        if panic.message.starts_with("panic in a destructor")
            && let Some(line) = destructor_panic()
        {
            // Write to stderr directly. libtest would capture `eprintln!`, and the text would be lost in the abort.
            let _ = writeln!(io::stderr(), "\n{line}");
            return;
        }
        if let Some(observer) = debugger::observer() {
            observer.panicked(&printable(&panic.to_string()));
        }
        let line = note(panic);
        // Print nothing for a `todo!` inside a run. It is unfinished code rather than a crash, and the run's failure
        // report already shows its message.
        let is_todo = kernel::panic_message(info.payload()).starts_with("not yet implemented");
        let is_known = line.is_some() && is_todo;
        if is_quiet() || is_known || foreign::IS_TRACED.get() {
            return;
        }
        match line {
            Some(line) => eprintln!("{}{}", printable(&line), backtrace()), // captured by libtest
            None => previous(info),
        }
    }));
}

/// Describes a destructor panic that is about to abort the process, in the format of `labsupervisor`'s `abort_message`.
///
/// If the destructor was running because of an earlier panic, the first line describes that earlier panic. The
/// remaining lines are indented, and become the hint in the failure report.
fn destructor_panic() -> Option<String> {
    let (mut panics, fatal, solution, config) = kernel::try_with_unborrowed(|kernel| {
        (kernel.panics.clone(), kernel.fatal_panic.clone(), kernel.solution, kernel.config.clone())
    })?;
    let of = |task: Option<TaskInfo>| {
        task.map_or("a task".to_owned(), |task| format!("a task of {}", task.node))
    };
    let (last, task) = panics.pop()?;
    let mut lines = vec![format!("{} panicked in a destructor: {last}", of(task))];
    if let Some((first, task)) = fatal.or(panics.pop())
        && let Some(backtrace) = &first.backtrace
        // If the two panics are identical, the same destructor has panicked on two servers, so report it only once.
        && first.to_string() != last.to_string()
    {
        let (message, place) = first.as_reported();
        lines = vec![format!("{} panicked first: {message}", of(task)), place.to_owned()];
        lines.extend(call_stack(backtrace, place, solution));
        lines.push(format!("then a destructor panicked too: {last}"));
    }
    let lines: Vec<_> = lines.iter().map(|line| printable(line).replace('\n', " ")).collect();
    let name = if config.name.is_empty() { "this run" } else { &config.name };
    Some(format!("{}\nAborting {name} (seed {:#x}).", lines.join("\n  "), config.seed))
}

/// Escapes control characters, which a terminal would interpret. A panic message can quote a solution's raw data.
fn printable(line: &str) -> String {
    let is_raw = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    line.chars()
        .map(|c| if is_raw(c) { c.escape_debug().collect() } else { String::from(c) })
        .collect()
}

/// Returns `true` if panics in this run should print nothing.
fn is_quiet() -> bool {
    mode() == Mode::Simulated
        && kernel::try_with_unborrowed(|kernel| kernel.config.quiet) == Some(true)
}

/// Formats the current backtrace if `RUST_BACKTRACE` asks for one, and returns an empty string otherwise. Only frames
/// in lab code are included, unless the variable is set to `full`.
fn backtrace() -> String {
    let wanted = env::var("RUST_BACKTRACE").unwrap_or_default();
    if wanted.is_empty() || wanted == "0" {
        return String::new();
    }
    if wanted == "full" {
        return format!("\n{}", Backtrace::force_capture());
    }
    let mut text = "\nstack backtrace (runtime frames omitted):".to_owned();
    for (function, place) in frames_of_lab_code(&Backtrace::force_capture()) {
        let _ = write!(text, "\n  {function}\n    at {place}");
    }
    text
}

/// Records the panic for the failure report. Returns the text to print, which includes the task and the time, or `None`
/// outside a run.
fn note(panic: Panic) -> Option<String> {
    if mode() == Mode::Real {
        return Some(real::note_panic(panic));
    }
    // If the kernel itself panicked, the kernel's state is still borrowed. This call then records nothing, and returns
    // `None`.
    kernel::try_with_unborrowed(|kernel| {
        let task = kernel.current.map(|slot| kernel.task_info(slot));
        let (at, step) = (Duration::from_nanos(kernel.now), kernel.switches);
        kernel.panics.push((Panic { at, step, ..panic.clone() }, task.clone()));
        if let Some(place) = kernel.current.and_then(|slot| kernel.just_woken_at(slot)) {
            let place = file_line(place);
            kernel.warnings.insert(format!(
                "the task that panicked had just waited on a condition variable at {place}: if that wait \
                 is not in a loop, the condition may not hold"
            ));
        }
        let now = seconds(at);
        task.map(|task| format!("[{now}] {task} panicked: {panic}"))
    })
    .flatten()
}
