//! Fails a run in which a solution calls a function that is reserved for the harness.
//!
//! Reserved functions start with [`harness_only!`](crate::harness_only), which uses the caller's source location to
//! decide who made the call. A function omits this check only if it needs a value, such as a `Node`, that only another
//! reserved function can provide.
//!
//! A call has no useful location if it goes through a function pointer, or if the function was passed by name to `std`,
//! as in `.map(function)`. Such a call is attributed to the solution if it happens inside [`as_solution`], or in a task
//! or handler that was created inside `as_solution`. Calls during a harness callback are exempt. If solutions use a
//! library, that library must never pass a reserved function by name, because the solution would be blamed.
//!
//! If a solution marks a function `#[track_caller]`, calls inside that function appear to come from the function's
//! caller. That caller may be the harness. The guard therefore notes the line where the harness enters a solution, and
//! attributes calls from that line to the solution. For this to work, an adapter must enter the solution and call it
//! **on the same line**, as in `raft.enter().kill()`. A test in `staff/selftest` fails if such a call is split across
//! lines.
//!
//! The section "Functions of the harness" in `grade/README.md` lists the calls that this guard cannot detect.

use std::cell::Cell;
use std::mem;
use std::ops::{Deref, DerefMut};
use std::panic::Location;

use crate::kernel::{self, NodeId};
use crate::mode::{Mode, mode};
use crate::place::{self, file_line};
use crate::sim::FailureKind;
use crate::{dying, real, task};

/// Size of the cache of permitted call sites. Only a few dozen entries are normally in use.
const REMEMBERED: usize = 256;

/// The line where the harness entered the solution's code, or `None` while harness code is running.
type Entry = Option<&'static Location<'static>>;

thread_local! {
    /// The line where the harness entered the solution, or `None` if the running task is not executing solution code.
    pub(crate) static IN_SOLUTION: Cell<Entry> = const { Cell::new(None) };
    /// A cache of call sites that are known to be permitted, stored as the addresses of their `Location`s. Zero marks
    /// an empty slot. The check must be fast, because every message involves several calls to reserved functions.
    static PERMITTED: [Cell<usize>; REMEMBERED] = const { [const { Cell::new(0) }; REMEMBERED] };
}

/// Fails the run if the enclosing function was called by a solution.
///
/// The enclosing function must be `#[track_caller]`. Other functions in its file must not call it while solution code
/// is running, because such a call would be blamed on the solution.
#[doc(hidden)]
#[macro_export]
macro_rules! harness_only {
    ($name:literal) => {
        $crate::guard::check(&$crate::guard::Reserved { name: $name, file: file!() })
    };
}

/// Identifies a function that is reserved for the harness. If a solution calls the function, the run fails with this
/// struct as the failure's payload.
#[derive(Debug, Clone, Copy)]
pub struct Reserved {
    /// The function's name, such as `Disk::copy`.
    pub name: &'static str,
    /// The source file that defines the function.
    pub file: &'static str,
}

/// Enables the guard for the current simulation, treating the crates in the given folders as the solution. Does nothing
/// on the real engine.
#[track_caller]
pub fn against(solution: &'static [&'static str]) {
    harness_only!("guard::against");
    PERMITTED.with(|lines| lines.iter().for_each(|line| line.set(0)));
    kernel::try_with(|kernel| kernel.solution = solution);
}

/// Fails the run if a solution called the reserved `function`. Use it through [`harness_only!`](crate::harness_only).
#[track_caller]
pub fn check(function: &'static Reserved) {
    let caller = Location::caller();
    let (address, slot) = key(caller);
    if PERMITTED.with(|lines| lines[slot].get()) != address {
        check_further(function, caller);
    }
}

/// Returns a call site's address, and the first cache slot to probe for it.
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

/// Refuses the call if it came from the solution. Returns `true` if every call from this line is permitted, so that the
/// answer can be cached.
fn examine(function: &'static Reserved, caller: &'static Location<'static>) -> bool {
    let entry = IN_SOLUTION.get();
    let has_line_of_entry =
        entry.is_some_and(|entry| entry.line() == caller.line() && entry.file() == caller.file());
    // For a call through a function pointer, the compiler reports the location of the function's definition.
    let has_no_line =
        || caller.file() == function.file || place::is_in(caller, "library/core/src/");
    if has_line_of_entry || has_no_line() {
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

/// Fails the run and ends the task. The failure is recorded first, so a solution gains nothing by catching the unwind.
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
    if is_guarded == Some(true) {
        task::end_this_task();
    }
}

/// Runs `code`, and attributes the calls that it makes to the solution.
#[inline]
#[track_caller]
pub fn as_solution<T>(code: impl FnOnce() -> T) -> T {
    let _section = Section::enter(Some(Location::caller()));
    code()
}

/// A guard that marks the task as running solution code or harness code until it is dropped.
pub(crate) struct Section {
    earlier: Entry,
}

// `enter` and `drop` are never inlined. If they were inlined into an unoptimized crate, each thread-local access would
// take dozens of instructions.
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

/// A wrapper for a value that may belong to a solution. If the value does belong to a solution, its methods and its
/// destructor run as solution code, as with [`as_solution`].
#[derive(Debug)]
pub struct Guarded<T> {
    /// The wrapped value. This is `None` only while the wrapper is being dropped or consumed.
    value: Option<T>,
    entry: Entry,
    owner: Option<Owner<T>>,
}

/// The node that created a value, and [`dying::discard`] for its type.
type Owner<T> = (NodeId, fn(NodeId, T));

impl<T: 'static> Guarded<T> {
    /// Like [`new`](Self::new), for a value that the harness may hold for longer than the calling node lives. Its
    /// destructor then runs as that of a killed task does.
    #[track_caller]
    pub fn of_node(create: impl FnOnce() -> T) -> Guarded<T> {
        let mut guarded = Guarded::new(create);
        guarded.owner = here();
        guarded
    }

    /// Wraps a value supplied by the caller. The value belongs to the solution if solution code is currently running,
    /// and to the calling node as with [`of_node`](Self::of_node).
    #[inline]
    pub fn of_caller(value: T) -> Guarded<T> {
        Guarded { value: Some(value), entry: IN_SOLUTION.get(), owner: here() }
    }
}

impl<T> Guarded<T> {
    /// Calls `create`, a solution's constructor, and wraps the result as a value that belongs to the solution.
    #[track_caller]
    pub fn new(create: impl FnOnce() -> T) -> Guarded<T> {
        Guarded { value: Some(as_solution(create)), entry: Some(Location::caller()), owner: None }
    }

    /// Like [`of_caller`](Self::of_caller), for the body of a task, which ends with its node anyway.
    #[inline]
    pub(crate) fn of_task(value: T) -> Guarded<T> {
        Guarded { value: Some(value), entry: IN_SOLUTION.get(), owner: None }
    }

    /// Borrows the value for one call, as in `raft.enter().kill()`.
    #[inline(always)]
    #[track_caller]
    pub fn enter(&self) -> Entered<&T> {
        let Some(value) = &self.value else { unreachable!("it has not been dropped") };
        Entered { value, _section: Section::enter(self.entry.and(Some(Location::caller()))) }
    }

    /// Mutably borrows the value for one call.
    #[track_caller]
    pub fn enter_mut(&mut self) -> Entered<&mut T> {
        let Some(value) = &mut self.value else { unreachable!("it has not been dropped") };
        Entered { value, _section: Section::enter(self.entry.and(Some(Location::caller()))) }
    }
}

impl<F: FnOnce()> Guarded<F> {
    /// Runs the wrapped closure as the body of a task.
    ///
    /// This method sets `IN_SOLUTION` directly. A `Section` could do that, but its destructor would slow down the
    /// unwinding of every killed task.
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
        if let Some(value) = self.value.take()
            && let Some((owner, discard)) = self.owner
            && let Some(node) = dying::crashed(Some(owner))
        {
            discard(node, value);
        }
    }
}

fn here<T: 'static>() -> Option<Owner<T>> {
    let is_real = mode() == Mode::Real;
    let node = if is_real { real::current_node() } else { kernel::try_with(|kernel| kernel.node)? };
    Some((node, dying::discard))
}

/// A reference to a [`Guarded`] value. Until it is dropped, the task's calls are attributed to the value's owner.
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
