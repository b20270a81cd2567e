//! Deadlock detection and failure messages: what each task is waiting for, and which tasks hold the locks.

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::iter;
use std::panic::Location;
use std::time::Duration;

use super::Kernel;
use super::locks::Blocker;
use super::nodes::NodeId;
use super::tasks::State;
use super::waits::Key;
use crate::node::LiveTask;
use crate::outcome::seconds;
use crate::place::{self, Owner, file_line};
use crate::sim::FailureKind;

/// The maximum number of tasks that a failure message describes individually. The rest are only counted.
const LISTED: usize = 5;

/// How long a task must wait for a lock before the holder is reported for stalling it. A wait this long is enough to
/// miss a heartbeat.
const LONG_WAIT: Duration = Duration::from_millis(100);

/// An edge in the wait-for graph: `waiter` cannot acquire `lock` because of `blocker`.
#[derive(Clone, Copy)]
struct Edge {
    waiter: u32,
    lock: Key,
    wanted_at: &'static Location<'static>,
    blocker: Blocker,
}

/// Returns `false` for a line of the harness or of a lab's tester, which a message must not blame.
fn is_under_test(at: &Location<'_>) -> bool {
    place::owner(at.file()) != Owner::Harness
}

impl Kernel {
    /// Returns the live tasks that belong to a node, oldest first.
    pub(crate) fn tasks_of(&self, node: NodeId) -> Vec<LiveTask> {
        let slots = self.live_tasks().into_iter().map(|(_, slot)| slot);
        let lives_here = |slot: &u32| self.task(*slot).nodes.first() == Some(&node);
        slots.filter(lives_here).map(|slot| self.live_task(slot)).collect()
    }

    fn live_task(&self, slot: u32) -> LiveTask {
        let task = self.task(slot);
        let waits = task.state == State::Parked;
        LiveTask {
            info: self.task_info(slot),
            waits_for: waits.then_some(task.wait.what),
            at: if waits { task.wait.location } else { None },
            will_run: !waits || task.wait.has_deadline,
            holds: self.held_by(slot).map(|held| held.taken_at).collect(),
            wants: task
                .wait
                .keys
                .first()
                .filter(|_| waits)
                .and_then(|&key| self.taken_at(slot, key)),
        }
    }

    /// Returns where the holder that blocks the task in `slot` acquired `lock`.
    fn taken_at(&self, slot: u32, lock: Key) -> Option<&'static Location<'static>> {
        self.blockers(slot, lock).find_map(|blocker| blocker.taken_at)
    }

    pub(super) fn blocked_tasks(&self) -> crate::blame::Waits {
        let since = |slot| Duration::from_nanos(self.task(slot).wait.since);
        let tasks =
            self.live_tasks().into_iter().map(|(_, slot)| (since(slot), self.live_task(slot)));
        tasks.filter(|(_, task)| !task.will_run).collect()
    }

    /// Returns the locks that a task holds, except those that a tester took before it called the code under test.
    fn own_locks(&self, slot: u32) -> impl Iterator<Item = &super::Held> {
        self.held_by(slot).filter(|held| is_under_test(held.taken_at))
    }

    /// Fails the run, and attaches a list of the live tasks to the failure. If the running task was about to block,
    /// `wait` describes and identifies the lock that it would have waited for, and gives the line.
    pub(crate) fn fail_with_tasks(
        &mut self,
        kind: FailureKind,
        message: String,
        wait: Option<(&'static str, Key, &'static Location<'static>)>,
    ) {
        let live = |(_, slot)| match wait.filter(|_| self.current == Some(slot)) {
            Some((what, lock, at)) => LiveTask {
                wants: self.taken_at(slot, lock),
                waits_for: Some(what),
                at: Some(at),
                will_run: false,
                ..self.live_task(slot)
            },
            None => self.live_task(slot),
        };
        let tasks = self.live_tasks().into_iter().map(live).collect();
        let is_first = self.failure.is_none();
        // The servers of a lab share no locks or channels.
        if let Some(task) = self.abandoned.take().filter(|_| is_first && self.solution.is_empty()) {
            self.warnings.insert(format!(
                "a destructor of {task} had to wait after a crash, so that task never dropped its \
                 lock guards and channel ends"
            ));
        }
        self.fail(kind, message);
        if let Some(failure) = self.failure.as_mut().filter(|_| is_first) {
            failure.tasks = tasks;
        }
    }

    /// Describes the live tasks, one per line: what each is waiting for, where, and since when.
    pub(crate) fn describe_tasks(&self) -> String {
        // List tasks that hold locks first, because the others may be waiting for them, and the tester's last.
        let mut tasks = self.live_tasks();
        tasks.sort_by_key(|&(_, slot)| {
            let is_own = self.task(slot).wait.location.is_none_or(is_under_test);
            (self.own_locks(slot).next().is_none(), !is_own)
        });
        let mut text = String::new();
        for &(_, slot) in tasks.iter().take(LISTED) {
            let _ = write!(text, "\n  {} ", self.task_info(slot));
            let _ = match self.task(slot).state {
                State::Ready | State::Running => write!(text, "can run"),
                State::StuckUnwinding => write!(text, "waits for a lock while it unwinds"),
                State::Free => Ok(()),
                State::Parked => self.describe_wait(slot, &mut text),
            };
        }
        if tasks.len() > LISTED {
            let _ = write!(text, "\n  and {} others wait", tasks.len() - LISTED);
        }
        text
    }

    fn describe_wait(&self, slot: u32, text: &mut String) -> std::fmt::Result {
        let wait = &self.task(slot).wait;
        let since = seconds(Duration::from_nanos(wait.since));
        let location = wait.location.map_or_default(file_line);
        write!(text, "has waited for {} since {since}, at {location}", wait.what)?;
        for held in self.own_locks(slot) {
            write!(text, ", and holds the lock taken at {}", file_line(held.taken_at))?;
        }
        Ok(())
    }

    /// Writes a message about the task that overflowed its stack. This must not allocate, because the signal handler in
    /// `backend/overflow.rs` calls it.
    #[cfg(coroutines)]
    pub(crate) fn write_overflow(&self, to: &mut dyn std::io::Write) -> std::io::Result<()> {
        let slot = self.current.ok_or(std::io::ErrorKind::NotFound)?;
        let task = self.task(slot);
        write!(
            to,
            "\n[{}.{:06}s] task #{}",
            self.now / 1_000_000_000,
            self.now / 1000 % 1_000_000,
            task.serial
        )?;
        if let Some(name) = &task.name {
            write!(to, " '{name}'")?;
        }
        let (file, line) = (task.spawned_at.file(), task.spawned_at.line());
        let node = &self.nodes[task.node().0].name;
        let size = task.stack_size.unwrap_or(self.config.stack_size) / 1024;
        write!(to, " ({node}, spawned at ")?;
        for c in file.chars() {
            write!(to, "{}", if std::path::is_separator(c) { '/' } else { c })?;
        }
        write!(to, ":{line}) overflowed its {size} KiB stack: check for infinite recursion.")?;
        let name = if self.config.name.is_empty() { "this run" } else { &self.config.name };
        writeln!(to, " Aborting {name} (seed {:#x}).", self.config.seed)
    }

    /// Fails the run because every task is blocked and nothing can ever wake one.
    pub(crate) fn fail_deadlock(&mut self) {
        let message = format!("no task can ever run again:{}", self.describe_tasks());
        self.fail_with_tasks(FailureKind::Deadlock, message, None);
    }

    pub(crate) fn warn_of_lost_task(&mut self) {
        let who = self.task_info(self.current.expect("only a task is killed"));
        self.warnings.insert(format!(
            "{who} could not be unwound: either a destructor needs a lock held by another node, \
             or the task keeps catching the unwind"
        ));
    }

    pub(super) fn fail_time_limit(&mut self) {
        let limit = self.config.time_limit.unwrap_or_default();
        self.now = self.now.max(super::to_nanos(limit));
        let message = format!(
            "the run was not over after {} of virtual time:{}",
            seconds(limit),
            self.describe_tasks()
        );
        self.fail_with_tasks(FailureKind::TimeLimit, message, None);
    }

    pub(super) fn fail_too_many_tasks(&mut self) {
        let message = format!(
            "more than {} tasks are alive; most were spawned at{}",
            self.config.max_tasks,
            self.places_of_tasks()
        );
        self.fail(FailureKind::TooManyTasks, message);
    }

    /// Fails the run because the OS could not allocate another stack, even though the task limit has not been reached.
    pub(crate) fn fail_no_stack(&mut self, problem: &std::io::Error) {
        let message = format!(
            "the system has no stack for another task ({problem}); live tasks: {}, most of them spawned at{}",
            self.live,
            self.places_of_tasks()
        );
        self.fail(FailureKind::TooManyTasks, message);
    }

    /// Lists the source lines that spawned the most live tasks.
    fn places_of_tasks(&self) -> String {
        let mut places: Vec<(&Location<'_>, usize)> = Vec::new();
        for (_, slot) in self.live_tasks() {
            let at = self.task(slot).spawned_at;
            match places.iter_mut().find(|(place, _)| *place == at) {
                Some((_, tasks)) => *tasks += 1,
                None => places.push((at, 1)),
            }
        }
        if places.iter().any(|(at, _)| is_under_test(at)) {
            places.retain(|(at, _)| is_under_test(at));
        }
        let mut text = String::new();
        for _ in 0..5 {
            let Some(most) = (0..places.len()).min_by_key(|&n| Reverse(places[n].1)) else { break };
            let (place, tasks) = places.remove(most);
            let _ = write!(text, "\n  {} ({tasks})", file_line(place));
        }
        text
    }

    /// Returns a failure message if the running task would wait for `lock` forever. That happens if the task already
    /// holds the lock, if waiting would complete a deadlock cycle, or if the lock is held from outside the simulation.
    pub(crate) fn lock_trouble(
        &self,
        lock: Key,
        wanted_at: &'static Location<'static>,
    ) -> Option<String> {
        let me = self.current?;
        if !self.is_blocked(me, lock) {
            return Some(
                "waits for a lock that is held from outside this simulation: by an OS thread, by \
                 another simulation, or by a guard that was forgotten"
                    .to_owned(),
            );
        }
        self.find_cycle(me, lock, wanted_at).map(|cycle| self.describe_cycle(&cycle))
    }

    /// Returns the shortest deadlock cycle that would form if the task `me` waited for `lock`. That wait is the cycle's
    /// first edge.
    ///
    /// A task can have several blockers: a writer waits for every reader, and any reader may be in the cycle. This
    /// function therefore searches breadth first.
    fn find_cycle(
        &self,
        me: u32,
        lock: Key,
        wanted_at: &'static Location<'static>,
    ) -> Option<Vec<Edge>> {
        let edges_from = |waiter, lock, wanted_at| {
            // Only a blocked task can be part of a cycle. Usually the blocker is runnable, and will release the lock.
            let is_stuck = move |other: &Blocker| {
                let task = self.task(other.slot);
                other.slot == me || task.state == State::Parked && !task.wait.has_deadline
            };
            let blockers = self.blockers(waiter, lock).filter(is_stuck);
            blockers.map(move |blocker| Edge { waiter, lock, wanted_at, blocker })
        };
        let edge_to =
            |edges: &[Edge], slot| edges.iter().find(|edge| edge.blocker.slot == slot).copied();

        let mut edges: Vec<Edge> = edges_from(me, lock, wanted_at).collect();
        let mut next = 0;
        while edges.get(next)?.blocker.slot != me {
            let waiter = edges[next].blocker.slot;
            next += 1;
            let wait = &self.task(waiter).wait;
            let (Some(&lock), Some(wanted_at)) = (wait.keys.first(), wait.location) else {
                continue;
            };
            for edge in edges_from(waiter, lock, wanted_at) {
                if edge_to(&edges, edge.blocker.slot).is_none() {
                    edges.push(edge);
                }
            }
        }

        let previous = |edge: &Edge| edge_to(&edges, edge.waiter).filter(|_| edge.waiter != me);
        let mut cycle: Vec<Edge> = iter::successors(Some(edges[next]), previous).collect();
        cycle.reverse();
        Some(cycle)
    }

    fn describe_cycle(&self, cycle: &[Edge]) -> String {
        let taken_at = |edge: &Edge| edge.blocker.taken_at.map_or_default(file_line);
        match cycle {
            [own] => format!(
                "waits at {} for a lock that it already holds, taken at {}",
                file_line(own.wanted_at),
                taken_at(own)
            ),
            [read, write] if read.blocker.taken_at.is_none() && read.lock == write.lock => format!(
                "waits at {} for a lock that it already holds, taken at {}; this recursive read is \
                 blocked by {}, which waits at {} to write",
                file_line(read.wanted_at),
                taken_at(write),
                self.task_info(write.waiter),
                file_line(write.wanted_at)
            ),
            _ => {
                let mut text =
                    "waits for a lock forever, because tasks wait for each other's locks:"
                        .to_owned();
                for edge in cycle {
                    let (task, wanted_at) =
                        (self.task_info(edge.waiter), file_line(edge.wanted_at));
                    let _ = write!(text, "\n  {task} waits at {wanted_at} ");
                    let _ = if edge.blocker.taken_at.is_some() {
                        write!(text, "for the lock taken at {}", taken_at(edge))
                    } else {
                        let writer = self.task(edge.blocker.slot).serial;
                        write!(text, "to read, blocked by task #{writer}, which waits to write")
                    };
                }
                text
            }
        }
    }

    /// Records a warning for each lock that the running task holds while waiting for an RPC reply. `at` is the source
    /// location of the wait. Returns `true` if the task holds any lock.
    #[inline]
    pub(crate) fn note_locks_held(&mut self, at: &Location<'_>) -> bool {
        let holder = self.current.filter(|slot| self.holds_a_lock(*slot));
        if let Some(slot) = holder {
            self.note_locked_call(slot, at);
        }
        holder.is_some()
    }

    /// Checks whether the running task blocked another task for a long time by holding a lock during an RPC. If so,
    /// records that in `blocking_lock`. Call this just after the RPC returns.
    #[cold]
    pub(crate) fn note_blocked_by_call(&mut self, at: &Location<'_>) {
        if let Some(slot) = self.current {
            self.note_blocked_by(slot, LiveTask::REPLY, at);
        }
    }

    /// Records a stall if a parked task holds a lock for which another task has waited a long time.
    pub(super) fn note_blocked_by_waiting_tasks(&mut self) {
        for (_, slot) in self.live_tasks() {
            let task = self.task(slot);
            // A task that the tester has paused, or whose save it has slowed down, is not at fault.
            let own_wait = task.wait.location.filter(|at| is_under_test(at));
            // Nor is a task that waits for another lock. That lock's holder is closer to the root of the chain.
            let is_root = || !task.wait.keys.iter().any(|key| self.is_blocked(slot, *key));
            if let Some(at) = own_wait.filter(|_| task.state == State::Parked && is_root()) {
                self.note_blocked_by(slot, task.wait.what, at);
            }
        }
    }

    /// Records a stall if another task has waited at least `LONG_WAIT` for one of `holder`'s locks, while `holder` was
    /// itself waiting for `what` at line `at`.
    fn note_blocked_by(&mut self, holder: u32, what: &str, at: &Location<'_>) {
        let holder_since = self.task(holder).wait.since;
        let blocked = self.own_locks(holder).find_map(|held| {
            let wait = &self.task(self.first_waiter(held.lock)?).wait;
            let waited = Duration::from_nanos(self.now - wait.since.max(holder_since));
            (waited >= LONG_WAIT).then_some((held.taken_at, wait.location?, waited))
        });
        let Some((taken_at, wanted_at, waited)) = blocked else { return };
        let [taken_at, at, wanted_at] = [taken_at, at, wanted_at].map(file_line);
        let text = format!(
            "the lock taken at {taken_at} is held during a wait for {what} at {at}, and has blocked \
             another task at {wanted_at} for {} ms",
            waited.as_millis()
        );
        self.blocking_lock = Some((Duration::from_nanos(self.now), text));
    }

    #[cold]
    fn note_locked_call(&mut self, slot: u32, at: &Location<'_>) {
        let describe = |held: &super::Held| {
            let [taken_at, at] = [held.taken_at, at].map(file_line);
            format!("the lock taken at {taken_at} is held across a call at {at}")
        };
        let calls: Vec<_> = self.own_locks(slot).map(describe).collect();
        self.locked_calls.extend(calls);
    }
}
