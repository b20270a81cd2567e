//! The main loop of a simulation. It picks the next task, runs it until it suspends, and unwinds the tasks of killed
//! nodes.

use std::mem;
use std::panic::{self, AssertUnwindSafe, Location};
use std::sync::atomic::Ordering::Relaxed;

use crate::backend::{self, Fiber, Fibers, Job, Signal, Step};
use crate::debugger;
use crate::kernel::{self, EventFn, Kernel, Kill, MAIN_NODE, Runnable, State};
use crate::node::Node;
use crate::sim::FailureKind;
use crate::thread::Builder;
use crate::{dying, task};

/// The driver of a simulation. It owns each task's fiber (the coroutine or thread that executes the task), indexed by
/// the task's slot. All other task state is in the kernel.
pub(crate) struct Scheduler {
    tasks: Vec<Option<Fiber>>,
    fibers: Fibers,
}

impl Scheduler {
    /// Runs the simulation to its end, with `main` as task 0, and returns its final state.
    pub(crate) fn run(
        kernel: Kernel,
        main: Job,
        started_at: &'static Location<'static>,
    ) -> Box<Kernel> {
        let fibers = Fibers::new(kernel.config.backend, kernel.config.stack_size);
        kernel::install(Box::new(kernel));
        task::spawn_detached(MAIN_NODE, Builder::named("main".into()), started_at, main);
        let mut scheduler = Scheduler { tasks: Vec::new(), fibers };
        scheduler.run_until_main_returns();
        scheduler.tear_down();
        backend::release_abandoned_stacks();
        kernel::uninstall().expect("it was installed above")
    }

    fn run_until_main_returns(&mut self) {
        loop {
            let next = kernel::with(|kernel| {
                if kernel.progress.abandoned.load(Relaxed) {
                    // This message is a placeholder: `sim::run` reports the real reason.
                    kernel.fail(FailureKind::Stuck, "was aborted".to_owned());
                }
                if kernel.failure.is_some() {
                    return None;
                }
                let next = kernel.next();
                match next {
                    Some(Runnable::Task(slot)) => kernel.begin_step(slot),
                    Some(Runnable::Event(_)) => kernel.begin_event(),
                    None if kernel.failure.is_none() => kernel.fail_deadlock(),
                    None => {}
                }
                next
            });
            match next {
                None => return,
                Some(Runnable::Event(event)) => self.run_event(event),
                Some(Runnable::Task(slot)) => {
                    // The main task has slot 0 and serial number 0. Check both, because another task may reuse the slot
                    // if the main task is abandoned.
                    let is_main = slot == 0 && is_alive(0, slot);
                    let observed = debugger::observer().map(|observer| (observer, Node::current()));
                    if self.step(slot, Signal::Run) == Step::Finished && is_main {
                        return;
                    }
                    if let Some((observer, node)) = observed {
                        observer.stepped(&node);
                    }
                }
            }
        }
    }

    /// Runs a task until it suspends or ends. The caller must already have called `begin_step`.
    #[inline(always)]
    fn step(&mut self, slot: u32, signal: Signal) -> Step {
        let fiber = match self.tasks.get_mut(slot as usize) {
            Some(Some(fiber)) => Some(fiber),
            _ => self.start(slot),
        };
        let step = fiber.map_or(Step::Finished, |fiber| fiber.resume(signal));
        if step != Step::Suspended {
            match self.tasks[slot as usize].take() {
                Some(fiber) if step == Step::Finished => {
                    // A larger stack must not pass to a later task, and hide its overflow.
                    if kernel::with(|kernel| kernel.task(slot).stack_size.is_none()) {
                        self.fibers.recycle(fiber);
                    }
                }
                Some(fiber) => abandon(fiber, slot),
                None => {}
            }
            kernel::with(|kernel| kernel.remove_task(slot));
        }
        self.end_step().unwrap_or(step)
    }

    /// Creates the fiber for a new task. Fails the run if the OS cannot allocate a stack.
    fn start(&mut self, slot: u32) -> Option<&mut Fiber> {
        if self.tasks.len() <= slot as usize {
            self.tasks.resize_with(slot as usize + 1, || None);
        }
        let (job, backend, stack_size) = kernel::with(|kernel| {
            (kernel.task_mut(slot).job.take(), kernel.config.backend, kernel.task(slot).stack_size)
        });
        let job = job.expect("a task has a job until it starts, then a fiber");
        let started = match stack_size {
            Some(size) => Fibers::new(backend, size).start(job),
            None => self.fibers.start(job),
        };
        match started {
            Ok(fiber) => Some(self.tasks[slot as usize].insert(fiber)),
            Err((problem, job)) => {
                kernel::with(|kernel| {
                    kernel.fail_no_stack(&problem);
                    // Clear the current task before dropping `job`. A destructor that tries to block then panics.
                    (kernel.current, kernel.node) = (None, MAIN_NODE);
                });
                drop(panic::catch_unwind(AssertUnwindSafe(|| drop(job))));
                None
            }
        }
    }

    /// Runs an event on the scheduler's own stack. If the event panics, the run fails, just as it does for a task.
    fn run_event(&mut self, event: EventFn) {
        if let Err(payload) = panic::catch_unwind(AssertUnwindSafe(event)) {
            kernel::with(|kernel| kernel.fail_with_panic(Some(payload)));
        }
        self.end_step();
    }

    #[inline]
    fn end_step(&mut self) -> Option<Step> {
        if kernel::with(Kernel::end_step) { self.kill() } else { None }
    }

    /// Carries out the kills that were requested during the last step. If that step's task cancelled a scope, it then
    /// continues immediately, and the outcome of its new step is returned.
    #[cold]
    fn kill(&mut self) -> Option<Step> {
        let mut step = None;
        for request in kernel::with(|kernel| mem::take(&mut kernel.kill_requests)) {
            match request {
                Kill::Node(node) => self.unwind(kernel::with(|kernel| {
                    kernel.mark_dead(node);
                    kernel.mark_for_unwind(node)
                })),
                Kill::Scope(tasks, (serial, owner)) => {
                    self.unwind(tasks);
                    // A destructor may have killed the owner's node, which resumes the owner.
                    if is_alive(serial, owner) && is_stuck(owner) {
                        kernel::with(|kernel| kernel.begin_step(owner));
                        step = Some(self.step(owner, Signal::Run));
                    }
                }
            }
        }
        step
    }

    /// Unwinds all remaining tasks, and drops pending timers and events.
    fn tear_down(&mut self) {
        let everyone = kernel::with(|kernel| {
            kernel.mark_all_dead();
            let everyone = kernel.live_tasks();
            for &(_, slot) in &everyone {
                kernel.task_mut(slot).unwind_to = Some(0);
            }
            everyone
        });
        self.unwind(everyone);
        // Dropping pending timers and events runs destructors that may call labrt, so the kernel must be installed but
        // not borrowed. Anything that those destructors schedule is dropped in the next iteration.
        loop {
            let (queue, timers) = kernel::with(Kernel::take_pending);
            if queue.is_empty() && timers.next_at().is_none() {
                break;
            }
            dying::discard(MAIN_NODE, (queue, timers));
        }
    }

    /// Unwinds `tasks`. If a task's destructor needs a lock that is held, the task is retried after the others, since
    /// one of them may hold the lock. If all are stuck, the youngest gives up.
    ///
    /// Each task is given as a serial number and a slot. The slot alone is not enough, because it may be reused while
    /// this function runs. A destructor may kill another node. That node's tasks are then unwound immediately and their
    /// slots are freed, even if those tasks are also in `tasks`.
    fn unwind(&mut self, mut tasks: Vec<(u64, u32)>) {
        while !tasks.is_empty() {
            let before = tasks.len();
            tasks.retain(|&task| self.unwind_one(task, Signal::Kill));
            if tasks.len() == before {
                tasks.pop_if(|&mut task| !self.unwind_one(task, Signal::Run));
            }
        }
    }

    /// Unwinds one task, unless it has ended. Returns `true` if the task got stuck, and must be retried.
    fn unwind_one(&mut self, (serial, slot): (u64, u32), signal: Signal) -> bool {
        if !is_alive(serial, slot) {
            return false;
        }
        kernel::with(|kernel| {
            kernel.dequeue(slot);
            kernel.begin_step(slot);
        });
        // A task can suspend here for two reasons. It may be stuck waiting for a lock. Or it may have entered the killed
        // node through `Node::run`, unwound out of that call, and continued normally.
        self.step(slot, signal) == Step::Suspended && is_stuck(slot)
    }
}

#[cold]
fn abandon(fiber: Fiber, slot: u32) {
    fiber.leak();
    dying::release(kernel::with(|kernel| {
        kernel.abandoned = Some(kernel.task_info(slot));
        kernel.task_mut(slot).heir.take()
    }));
}

fn is_stuck(slot: u32) -> bool {
    kernel::with(|kernel| kernel.task(slot).state == State::StuckUnwinding)
}

fn is_alive(serial: u64, slot: u32) -> bool {
    kernel::with(|kernel| {
        let task = kernel.task(slot);
        task.serial == serial && task.state != State::Free
    })
}

/// Leaks any unfinished fibers, because dropping them would forcibly unwind them. Such fibers remain if the scheduler
/// itself panics.
impl Drop for Scheduler {
    fn drop(&mut self) {
        for fiber in mem::take(&mut self.tasks).into_iter().flatten() {
            fiber.leak();
        }
    }
}
