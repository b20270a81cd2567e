//! Fails a run in which a solution calls a function that is reserved for the harness.
//!
//! Each such function begins with [`harness_only!`](crate::harness_only), unless it needs a value that only another one
//! returns, such as a `Node`. The line of the call says whose it is. A call through a function pointer, or by a function
//! of `std` that got the name as an argument, has no line. It is the solution's if it happens within [`as_solution`], or
//! in a task or a handler that was created there, unless the harness has been called back since.
//! So a library that solutions call must not pass a reserved function by name.
//!
//! A function of the solution with `#[track_caller]` gives its calls the line of its caller. So the line at which the
//! harness enters a solution counts as the solution's, and an adapter must enter and call it **on the same line**.
//! A test in `staff/selftest` fails if such a call is wrapped.
//!
//! "Functions of the harness" in `grade/README.md` lists where the guard cannot work.

use std::cell::Cell;
use std::mem;
use std::ops::{Deref, DerefMut};
use std::panic::Location;
use std::thread;

use crate::kernel;
use crate::place::{self, file_line};
use crate::sim::FailureKind;
use crate::task;

/// How many calling lines are remembered. A few dozen are in use.
const REMEMBERED: usize = 256;

/// The line at which the harness has entered the code of a solution. `None` stands for code of the harness.
type Entry = Option<&'static Location<'static>>;

thread_local! {
    /// Set while the running task is in the code of a solution.
    pub(crate) static IN_SOLUTION: Cell<Entry> = const { Cell::new(None) };
    /// The addresses of lines that are not the solution's. Every message makes several reserved calls.
    static PERMITTED: [Cell<usize>; REMEMBERED] = const { [const { Cell::new(0) }; REMEMBERED] };
}

/// Refuses a caller that is a solution's code. The function that has this line needs `#[track_caller]`. Others in its
/// file must not call it for a solution.
#[doc(hidden)]
#[macro_export]
macro_rules! harness_only {
    ($name:literal) => {
        $crate::guard::check(&$crate::guard::Reserved { name: $name, file: file!() })
    };
}

/// A function that is reserved for the harness. It is the payload of the failure if a solution calls it.
#[derive(Debug, Clone, Copy)]
pub struct Reserved {
    /// Its name, such as `Disk::copy`.
    pub name: &'static str,
    /// The file that defines it.
    pub file: &'static str,
}

/// Guards the current simulation against the crates in these folders. Does nothing on the real engine.
#[track_caller]
pub fn against(solution: &'static [&'static str]) {
    harness_only!("guard::against");
    PERMITTED.with(|lines| lines.iter().for_each(|line| line.set(0)));
    kernel::try_with(|kernel| kernel.solution = solution);
}

/// See [`harness_only!`](crate::harness_only).
#[track_caller]
pub fn check(function: &'static Reserved) {
    let caller = Location::caller();
    let (address, slot) = key(caller);
    if PERMITTED.with(|lines| lines[slot].get()) != address {
        check_further(function, caller);
    }
}

/// Returns the address of a line, and the first slot that may have it.
fn key(line: &'static Location<'static>) -> (usize, usize) {
    let address = std::ptr::from_ref(line).addr();
    (address, address / align_of::<Location<'_>>() % REMEMBERED)
}

#[cold]
#[inline(never)]
fn check_further(function: &'static Reserved, caller: &'static Location<'static>) {
    let (address, first) = key(caller);
    PERMITTED.with(|lines| {
        let mut slots = (first..first + 4).map(|slot| &lines[slot % REMEMBERED]);
        let slot = slots.find(|slot| [0, address].contains(&slot.get())).unwrap_or(&lines[first]);
        if slot.get() != address && examine(function, caller) {
            slot.set(address);
        }
    });
}

/// Refuses a call of the solution. Returns `true` if every call from this line is permitted.
fn examine(function: &'static Reserved, caller: &'static Location<'static>) -> bool {
    let entry = IN_SOLUTION.get();
    let has_line_of_entry =
        entry.is_some_and(|entry| entry.line() == caller.line() && entry.file() == caller.file());
    // The compiler gives a call through a pointer the line of the definition.
    let has_no_line = caller.file() == function.file || place::is_in(caller, "library/core/src/");
    if has_line_of_entry || has_no_line {
        if entry.is_some() {
            refuse(function, None);
        }
        return false;
    }
    let solution = kernel::try_with_unborrowed(|kernel| kernel.solution).unwrap_or_default();
    let is_solutions = place::is_in_crates(caller.file(), solution);
    if is_solutions {
        refuse(function, Some(caller));
    }
    !is_solutions
}

/// Fails the run before the task unwinds, so catching that does not help.
fn refuse(function: &'static Reserved, caller: Option<&Location<'_>>) {
    let is_guarded = kernel::try_with_unborrowed(|kernel| {
        if !kernel.solution.is_empty() && kernel.failure.is_none() {
            kernel.fail(FailureKind::Panic, format!("called `{}`", function.name));
            if let Some(failure) = &mut kernel.failure {
                failure.place = caller.map(file_line);
                failure.payload = Some(Box::new(*function));
            }
        }
        !kernel.solution.is_empty()
    });
    // Unwinding out of a destructor would abort the process.
    if is_guarded == Some(true) && !thread::panicking() {
        task::end_this_task();
    }
}

/// Calls code of a solution.
#[inline]
#[track_caller]
pub fn as_solution<T>(code: impl FnOnce() -> T) -> T {
    let _section = Section::enter(Some(Location::caller()));
    code()
}

/// Says whose code the task is in, until it is dropped.
pub(crate) struct Section {
    earlier: Entry,
}

// Inlined into a crate without optimization, each access of a thread-local would take dozens of instructions.
impl Section {
    #[inline(never)]
    pub(crate) fn enter(entry: Entry) -> Section {
        Section { earlier: IN_SOLUTION.replace(entry) }
    }
}

impl Drop for Section {
    #[inline(never)]
    fn drop(&mut self) {
        IN_SOLUTION.set(self.earlier);
    }
}

/// A value that may be a solution's. If so, all calls of it, and its destructor, run [`as_solution`].
#[derive(Debug)]
pub struct Guarded<T> {
    /// `None` only while it is dropped.
    value: Option<T>,
    entry: Entry,
}

impl<T> Guarded<T> {
    /// Calls a constructor of the solution.
    #[track_caller]
    pub fn new(create: impl FnOnce() -> T) -> Guarded<T> {
        Guarded { value: Some(as_solution(create)), entry: Some(Location::caller()) }
    }

    /// Wraps a value that the running code hands over. It is the solution's if that code is.
    #[inline]
    pub fn of_caller(value: T) -> Guarded<T> {
        Guarded { value: Some(value), entry: IN_SOLUTION.get() }
    }

    /// Lends the value for one call, as in `raft.enter().kill()`.
    #[inline(always)]
    #[track_caller]
    pub fn enter(&self) -> Entered<&T> {
        let Some(value) = &self.value else { unreachable!("it has not been dropped") };
        Entered { value, _section: Section::enter(self.entry.and(Some(Location::caller()))) }
    }

    /// Lends the value for one call that changes it.
    #[track_caller]
    pub fn enter_mut(&mut self) -> Entered<&mut T> {
        let Some(value) = &mut self.value else { unreachable!("it has not been dropped") };
        Entered { value, _section: Section::enter(self.entry.and(Some(Location::caller()))) }
    }
}

impl<F: FnOnce()> Guarded<F> {
    /// Runs the body of a task. It leaves no destructor behind, which would make each kill slower.
    #[inline]
    pub(crate) fn run_task(mut self) {
        IN_SOLUTION.set(self.entry);
        let body = self.value.take();
        mem::forget(self);
        body.expect("it has not been dropped")();
    }
}

impl<T> Drop for Guarded<T> {
    fn drop(&mut self) {
        let _section = Section::enter(self.entry);
        self.value = None;
    }
}

/// A reference to a [`Guarded`] value. The task is in the value's code until this is dropped.
pub struct Entered<R> {
    value: R,
    _section: Section,
}

impl<R: Deref> Deref for Entered<R> {
    type Target = R::Target;

    #[inline(always)]
    fn deref(&self) -> &R::Target {
        &self.value
    }
}

impl<R: DerefMut> DerefMut for Entered<R> {
    fn deref_mut(&mut self) -> &mut R::Target {
        &mut self.value
    }
}
