//! The portable backend: one OS thread per task, and no unsafe code.
//!
//! The threads pass a *baton*, and only the one that holds it runs. The baton is the kernel itself, which moves from
//! thread to thread. This is slower than coroutines, but works wherever std does. It also serves as a check on the
//! coroutine backend, since a seed must produce the same trace on both.

use std::cell::RefCell;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use super::{Job, Signal, Step};
use crate::kernel::{self, Kernel};
use crate::task;

/// A command from the scheduler to a worker thread. Each command hands over the kernel, which lets the worker run.
enum Order {
    Start(Job, Signal, Box<Kernel>),
    Go(Signal, Box<Kernel>),
}

/// The worker's ends of the two channels that connect it to the scheduler.
struct Ends {
    orders: Receiver<Order>,
    baton_back: Sender<(Step, Box<Kernel>)>,
}

thread_local! {
    /// This thread's channels to the scheduler, or `None` if the thread is not a worker.
    static ENDS: RefCell<Option<Ends>> = const { RefCell::new(None) };
}

/// The scheduler's handle to a thread that runs one task at a time.
pub(crate) struct Worker {
    orders: Sender<Order>,
    baton_back: Receiver<(Step, Box<Kernel>)>,
}

pub(crate) struct Fiber {
    worker: Worker,
    /// The body of the task, or `None` once the task has started.
    job: Option<Job>,
}

/// A pool of idle worker threads. Each run has its own pool, because libtest attributes a thread's output to the test
/// that started the thread.
pub(crate) struct Workers {
    stack_size: usize,
    idle: Vec<Worker>,
}

impl Workers {
    pub(crate) fn new(stack_size: usize) -> Self {
        Workers { stack_size, idle: Vec::new() }
    }

    #[inline(never)]
    pub(crate) fn start(&mut self, job: Job) -> Result<Fiber, (io::Error, Job)> {
        match self.idle.pop().map_or_else(|| Worker::start(self.stack_size), Ok) {
            Ok(worker) => Ok(Fiber { worker, job: Some(job) }),
            Err(problem) => Err((problem, job)),
        }
    }

    pub(crate) fn recycle(&mut self, fiber: Fiber) {
        self.idle.push(fiber.worker);
    }
}

impl Worker {
    fn start(stack_size: usize) -> io::Result<Self> {
        let (orders, take_orders) = channel();
        let (give_back, baton_back) = channel();
        let ends = Ends { orders: take_orders, baton_back: give_back };
        thread::Builder::new()
            .name(crate::foreign::WORKER.to_owned())
            .stack_size(stack_size)
            .spawn(move || work(ends))?;
        Ok(Worker { orders, baton_back })
    }
}

/// Runs one job after another, until the run is over.
fn work(ends: Ends) {
    ENDS.set(Some(ends));
    let next = || ENDS.with_borrow(|ends| ends.as_ref().expect("set above").orders.recv().ok());
    while let Some(order) = next() {
        let Order::Start(job, signal, kernel) = order else {
            unreachable!("an idle worker is given a job")
        };
        take_baton(kernel);
        task::run(job, signal);
        pass_baton(Step::Finished);
    }
}

fn take_baton(kernel: Box<Kernel>) {
    kernel.progress.attach();
    kernel::install(kernel);
}

fn pass_baton(step: Step) {
    let kernel = kernel::uninstall().expect("the running thread has the baton");
    ENDS.with_borrow(|ends| {
        let ends = ends.as_ref().expect("only workers pass the baton back");
        // The send fails only if the scheduler's thread has panicked, in which case the result no longer matters.
        let _ = ends.baton_back.send((step, kernel));
    });
}

impl Fiber {
    #[inline(never)]
    pub(crate) fn resume(&mut self, signal: Signal) -> Step {
        let kernel = kernel::uninstall().expect("the running thread has the baton");
        let order = match self.job.take() {
            Some(job) => Order::Start(job, signal, kernel),
            None => Order::Go(signal, kernel),
        };
        let taken = self.worker.orders.send(order).is_ok();
        assert!(taken, "a worker lives as long as its task");
        let (step, kernel) = self.worker.baton_back.recv().expect("a worker returns the baton");
        take_baton(kernel);
        step
    }
}

pub(crate) fn is_worker() -> bool {
    ENDS.with_borrow(Option::is_some)
}

/// Suspends the running task by handing the kernel to the scheduler, and blocks until the scheduler hands it back.
#[cold]
pub(crate) fn suspend(step: Step) -> Signal {
    assert!(is_worker(), "only a task can wait");
    pass_baton(step);
    let order = ENDS.with_borrow(|ends| ends.as_ref().and_then(|ends| ends.orders.recv().ok()));
    match order {
        Some(Order::Go(signal, kernel)) => {
            take_baton(kernel);
            signal
        }
        Some(Order::Start(..)) => unreachable!("this worker has a job"),
        // The task has been abandoned and must never continue, so block forever.
        None => loop {
            thread::park();
        },
    }
}
