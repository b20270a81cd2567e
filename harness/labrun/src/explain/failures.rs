//! Builds reports for failures that do not come from the tester's checks, such as panics, deadlocks and timeouts.

use labrt::blame::{Panic, Stall, is_in_workspace};
use labrt::place::{is_in_crates, without_build_folder};
use labrt::sim::{self, FailureKind, TaskInfo};
use labrt::time::Duration;
use labworld::names::is_client;
use labworld::names::server;
use labworld::report::{Failure, Verdict};
use labworld::text::{at, span};

use crate::explain::unwritten;
use crate::test::Test;

/// Converts a simulator failure into a test failure.
pub(crate) fn unforeseen(
    end: &sim::Failure,
    panic: Option<&Panic>,
    report: &sim::Summary,
    test: &Test,
) -> Failure {
    let sim::Failure { at: when, task, message, .. } = end;
    let when = *when;
    let task = task.as_ref();
    match end.kind {
        FailureKind::Panic if !test.is_lab() => outside_a_lab(end),
        FailureKind::Panic => {
            panicked(task, when, message, end.place.as_deref(), panic, test.solution)
        }
        FailureKind::Deadlock if task.is_some() => Failure::new(Verdict::Deadlock, "deadlock")
            .servers(task.and_then(|task| server(&task.node)))
            .expected("every lock that a task waits for is eventually released")
            .observed(format!("{}, {} {message}", at(when), of(task)))
            .hint(
                "these lines: never take a lock that you already hold, and always take multiple \
                 locks in the same order",
            )
            .always(),
        FailureKind::Deadlock => Failure::new(Verdict::Deadlock, "deadlock")
            .expected("at least one task can always make progress")
            .observed(format!("{}: {message}", at(when)))
            .hint("what should wake each of these tasks, and which locks they hold while they wait")
            .always(),
        FailureKind::Livelock => without_waiting(end, test),
        FailureKind::TimeLimit => {
            let limit = Failure::liveness(labrecord::TOO_LONG)
                .expected(format!("the test ends within {} of virtual time", span(test.time_limit)))
                .observed(format!("the test was still running {}", at(when)));
            at_limit(limit, end, report)
        }
        FailureKind::Stuck => stuck(end, None),
        FailureKind::ForeignThread => {
            Failure::new(Verdict::Nondeterministic, "a thread is not part of the simulation")
                .expected("every thread is simulated")
                .observed(message)
                .hint("for code that has the real std, such as a test: use labrt::thread::spawn")
        }
        FailureKind::TooManyTasks => {
            let limit = Failure::budget(labrecord::TOO_MANY_TASKS)
                .expected("tasks end when their work is done, even while the network is down")
                .observed(format!("{}: {message}", at(when)));
            at_limit(limit, end, report)
        }
    }
}

/// Returns the failure for a task that made too many calls in a row. That count does not show whether the task polls
/// or has too much work.
fn without_waiting(end: &sim::Failure, test: &Test) -> Failure {
    let mut hint = "that task's loop. Either it polls for something that never happens, because virtual time \
        advances only while tasks wait, or its work never runs out, as when each reply causes more requests"
        .to_owned();
    if !test.is_lab() && end.task.is_some() {
        hint += ". If the loop does end, raise the limit: `scenario(..).max_calls_without_wait(n)`";
    }
    // Outside the labs, users' tests pass the title to `expect_failure`.
    let title =
        if test.is_lab() { "a task runs without waiting" } else { "a loop polls without waiting" };
    Failure::new(Verdict::Stuck, title)
        .expected("a task soon sleeps, or blocks on a condition variable or channel")
        .observed(format!("{}, {} {}", at(end.at), of(end.task.as_ref()), end.message))
        .hint(hint)
}

/// Returns the failure for a run that the watchdog stopped.
pub(crate) fn stuck(end: &sim::Failure, stall: Option<Stall>) -> Failure {
    let stuck = Failure::new(Verdict::Stuck, labrecord::STUCK_TASK)
        .expected("tasks block only in simulated calls, and never loop forever without making one");
    let failure = match stall {
        Some(Stall::OutOfMemory) => Failure::new(Verdict::Stuck, labrecord::TOO_MUCH_MEMORY)
            .expected("no task allocates hundreds of megabytes within a few steps")
            .hint("how that size is computed, or which loop keeps allocating"),
        Some(Stall::Blocked) => stuck.hint(
            "for I/O, a Once, OnceLock or LazyLock whose initializer waits, or a lock, channel or sleep \
             in code that has the real std, such as a test or a dependency: only one task runs at a \
             time, so waiting there stops them all",
        ),
        None => stuck
            .hint("what the task has done since then: time advances only while it sleeps or blocks"),
    };
    failure.observed(format!("{} {}", of(end.task.as_ref()), end.message))
}

/// Returns the failure for a run that reached one of its limits. If a task waits while it holds a lock, everything else
/// piles up behind it, and which limit is reached first is an accident.
pub(crate) fn at_limit(limit: Failure, end: &sim::Failure, report: &sim::Summary) -> Failure {
    /// The lock need not be blocking a task at the very end. A slow call under the lock may have just returned, and the
    /// next call may not have blocked any task yet.
    const RECENTLY: Duration = Duration::from_secs(5);
    // Count only lock holders that will not wake up by themselves. The tasks are known only at the time limit.
    let waits_with_lock = end.tasks.iter().any(|task| !task.will_run && !task.holds.is_empty());
    let is_blocking = |until| match end.kind {
        FailureKind::TimeLimit => waits_with_lock && until + RECENTLY > end.at,
        _ => until >= end.at,
    };
    match &report.blocking_lock {
        Some((until, lock)) if is_blocking(*until) => {
            Failure::new(limit.verdict, labrecord::LOCKED_WAIT)
                .expected("no task waits for long while it holds a lock that others need")
                .observed(format!("{lock}\nthe run was stopped {}: {}", at(end.at), limit.title))
                .hint(labrecord::LOCKS_HINT)
        }
        _ => limit,
    }
}

pub(crate) const RESERVED_CALL: &str = "the solution called a function of the harness";

/// Returns the failure for a run that [`labrt::guard`] stopped.
pub(crate) fn reserved_call(end: &sim::Failure) -> Failure {
    let task = end.task.as_ref();
    let hint =
        end.place.as_deref().unwrap_or("where your code names that function without calling it");
    Failure::new(Verdict::Panic, RESERVED_CALL)
        .servers(task.and_then(|task| server(&task.node)))
        .expected("a solution uses only its lab's API")
        .observed(format!("{}, {}: the solution's code {}", of(task), at(end.at), end.message))
        .hint(hint)
        .always()
}

/// Returns a failure if a task held a lock across an RPC.
pub(crate) fn locked_call(report: &sim::Summary) -> Option<Failure> {
    let warning = report.locked_calls.first()?;
    Some(
        Failure::liveness("a lock is held across a call")
            .expected("no lock is held across a call: until the reply arrives, it blocks the rest of the server")
            .observed(warning)
            .hint("the two places above: drop the lock guard before the call"),
    )
}

fn of(task: Option<&TaskInfo>) -> String {
    match task {
        // The harness spawns this task, so its spawn location would not help the student.
        Some(task) if task.serial == 0 && task.node != "main" => {
            format!("the main task ({}, in a call from the test)", task.node)
        }
        Some(task) => task.to_string(),
        None => "a task".to_owned(),
    }
}

/// Returns `true` if a panic at this location is the harness's fault.
///
/// When a harness library is misused, it reports the caller's location (see [`labrt::blame`]). A location in the
/// workspace is therefore the student's fault if it is in the solution, and the harness's fault otherwise, regardless
/// of which node was running.
fn is_testers(task: Option<&TaskInfo>, place: Option<&str>, solution: &[&str]) -> bool {
    let is_on_its_node = task.is_some_and(|task| task.node == "main");
    // A test without solution crates may define its servers in the test file. The location then does not show whether
    // the test or a server panicked, so decide by the node.
    if solution.is_empty() {
        return is_on_its_node;
    }
    match place.filter(|place| is_in_workspace(place)) {
        Some(place) => !is_in_crates(place, solution),
        // The location is unknown or outside the workspace, so decide by the node. The harness runs on `main`, and
        // student code runs on server and client nodes.
        None => is_on_its_node || task.is_none(),
    }
}

/// Returns the failure for a panic in a test that is not part of a lab. There, the same user wrote both the servers and
/// the scenario, so a failed `assert!` in either is an ordinary test failure.
fn outside_a_lab(end: &sim::Failure) -> Failure {
    let node = end.task.as_ref().map_or("main", |task| &task.node);
    let title = match node {
        "main" => "the test panicked",
        _ if is_client(node) => "a client panicked",
        _ => "a server panicked",
    };
    let task = end.task.as_ref().filter(|task| task.serial > 0);
    let place = task.map_or_else(|| format!("on {node}"), ToString::to_string);
    let failure = Failure::new(Verdict::Panic, title)
        .servers(server(node))
        .expected("every assertion holds")
        .observed(format!("{place}, {}: {}", at(end.at), end.message))
        .hint(end.place.as_deref().unwrap_or_default());
    // `always` lets shrinking remove the scenario's operations. Use it only for a panic on a server, because an
    // assertion in the scenario or in a client may depend on any of those operations.
    if node == "main" || is_client(node) { failure } else { failure.always() }
}

/// If a library panicked in a call from the solution, returns the line of that call.
pub(super) fn own_caller<'a>(panic: &'a Panic, solution: &[&str]) -> Option<&'a str> {
    let caller = without_build_folder(panic.caller.as_deref()?, solution);
    is_in_crates(caller, solution).then_some(caller)
}

fn panicked(
    task: Option<&TaskInfo>,
    when: Duration,
    what: &str,
    place: Option<&str>,
    panic: Option<&Panic>,
    solution: &[&str],
) -> Failure {
    let hint = place.unwrap_or("the message above");
    // Omit a spawn location inside the harness: the student could mistake it for a line to implement.
    let who =
        match task {
            Some(task) if !is_in_crates(task.spawned_at.file(), solution) => {
                if task.node == "main" { "the test".to_owned() } else { task.node.clone() }
            }
            _ => of(task),
        };
    if let Some(failure) = unwritten::failure(&who, when, what, hint, solution) {
        return failure;
    }
    let (verdict, title) = if is_testers(task, place, solution) {
        (Verdict::Tester, "the tester panicked")
    } else if task.is_some_and(|task| is_client(&task.node)) {
        (Verdict::Panic, "a client panicked")
    } else {
        (Verdict::Panic, "a server panicked")
    };
    // Only builds with line numbers know the caller, so the verdict must not depend on it.
    let (what, hint) = match panic.and_then(|panic| Some((panic, own_caller(panic, solution)?))) {
        Some((panic, caller)) => (format!("{}, at {hint}", panic.message), caller),
        None => (what.to_owned(), hint),
    };
    Failure::new(verdict, title)
        .servers(task.and_then(|task| server(&task.node)))
        .expected("no panic")
        .observed(format!("{}, {}: {what}", of(task), at(when)))
        .hint(hint)
        .always()
}

pub(crate) const NONDETERMINISTIC: &str = "one seed gave two different runs";

pub(crate) fn nondeterministic(message: &str) -> Failure {
    Failure::new(Verdict::Nondeterministic, NONDETERMINISTIC)
        .expected("servers use only simulated time, randomness and concurrency")
        .observed(message)
        .hint(
            "for statics that keep state from an earlier run, the real clock, real threads, \
             and other sources of randomness, such as an unseeded HashMap",
        )
}

#[cfg(test)]
mod tests {
    use std::panic::Location;

    use super::*;

    #[test]
    fn a_busy_task_has_the_title_that_users_expect() {
        let end = sim::Failure {
            kind: FailureKind::Livelock,
            at: Duration::ZERO,
            task: None,
            message: "made 9 labrt calls".to_owned(),
            place: None,
            payload: None,
            tasks: Vec::new(),
        };
        let failure = without_waiting(&end, &Test::new("", ""));
        assert!(failure.observed.ends_with(&end.message));
        assert_eq!(failure.title, "a loop polls without waiting", "`expect_failure` needs it");
    }

    #[test]
    fn a_panic_is_attributed_to_the_code_that_ran() {
        let report = |node: &str, place: &str| {
            let task = TaskInfo {
                serial: 1,
                name: None,
                node: node.to_owned(),
                spawned_at: Location::caller(),
            };
            let failure = panicked(
                Some(&task),
                Duration::ZERO,
                "no entry",
                Some(place),
                None,
                &["raft", "kvraft"],
            );
            (failure.verdict, failure.title)
        };
        let std = "/rustc/0123/library/alloc/src/collections/btree/map.rs:1:1";
        let server = (Verdict::Panic, "a server panicked".to_owned());
        for place in
            ["raft/src/raft.rs:1:1", "raft/supplied/raft.rs:1:1", "kvraft/src/server.rs:1:1", std]
        {
            assert_eq!(report("S1", place), server);
        }
        let clerk = (Verdict::Panic, "a client panicked".to_owned());
        for place in ["kvraft/src/clerk.rs:1:1", std] {
            assert_eq!(report("C0", place), clerk);
        }
        let tester = (Verdict::Tester, "the tester panicked".to_owned());
        assert_eq!(report("main", std), tester);
        for place in ["harness/labtester/src/service.rs", "raft/lab/main.rs", "exam/story.rs"] {
            assert_eq!(report("S1", place), tester);
            assert_eq!(report("C0", place), tester);
        }
        assert_eq!(report("main", "raft/src/tests/lab/check/mod.rs:1:1"), server);
    }
}
