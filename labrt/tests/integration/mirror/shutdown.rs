//! Types that stop their threads when they are dropped, and check that the threads have finished their work.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use super::channel::{Receiver, Sender, bounded, select, tick, unbounded};
use super::sync::{Condvar, Mutex};
use super::thread::{self, JoinHandle};
use crate::{LONG, MS};

struct Joined<T>(Option<JoinHandle<T>>);

impl<T> Drop for Joined<T> {
    fn drop(&mut self) {
        self.0.take().map(|thread| thread.join().expect("the thread has not panicked"));
    }
}

/// Stops its workers by closing their channel.
struct Pool {
    jobs: Option<Sender<u32>>,
    workers: Vec<JoinHandle<u32>>,
    submitted: u32,
}

impl Drop for Pool {
    fn drop(&mut self) {
        drop(self.jobs.take());
        let done: u32 = self.workers.drain(..).map(|worker| worker.join().unwrap()).sum();
        assert_eq!(done, self.submitted);
    }
}

/// Asks its thread to stop, and waits for the answer.
struct Actor {
    stop: Sender<Sender<u32>>,
    _thread: Joined<()>,
}

impl Drop for Actor {
    fn drop(&mut self) {
        let (answer, answered) = bounded(1);
        self.stop.send(answer).unwrap();
        assert_eq!(answered.recv_timeout(LONG), Ok(7));
    }
}

fn act(stop: &Receiver<Sender<u32>>) {
    let ticker = tick(MS);
    loop {
        select! {
            recv(ticker) -> _ => {}
            recv(stop) -> answer => return answer.unwrap().send(7).unwrap(),
        }
    }
}

/// Waits until its count of running threads is zero.
#[derive(Default)]
struct WaitGroup(Arc<(Mutex<u32>, Condvar)>);

impl Drop for WaitGroup {
    fn drop(&mut self) {
        let (running, changed) = &*self.0;
        let waited = changed.wait_while_for(&mut running.lock(), |running| *running > 0, LONG);
        assert!(!waited.timed_out());
    }
}

/// Sets a flag, and polls until its thread has seen it.
struct Flagged(Arc<(AtomicBool, AtomicU32)>, JoinHandle<()>);

impl Drop for Flagged {
    fn drop(&mut self) {
        self.0.0.store(true, SeqCst);
        while self.0.1.load(SeqCst) == 0 || !self.1.is_finished() {
            thread::sleep(MS);
        }
    }
}

programs! {
    fn a_pool_joins_its_workers() {
        let (jobs, queue) = bounded(1);
        let work = |queue: Receiver<u32>| move || queue.iter().inspect(|_| thread::sleep(MS)).sum();
        let workers = (0..3).map(|_| thread::spawn(work(queue.clone()))).collect();
        let mut pool = Pool { jobs: Some(jobs), workers, submitted: 0 };
        for job in 1..=5 {
            pool.jobs.as_ref().unwrap().send(job).unwrap();
            pool.submitted += job;
        }
    }

    fn the_last_handle_stops_the_actors() {
        let actors = Arc::new([bounded(0), bounded(1), unbounded()].map(|(stop, requests)| {
            Actor { stop, _thread: Joined(Some(thread::spawn(move || act(&requests)))) }
        }));
        let _users = [(1, Arc::clone(&actors)), (2, actors)]
            .map(|(time, actors)| Joined(Some(thread::spawn(move || drop((thread::sleep(time * MS), actors))))));
    }

    fn a_wait_group_waits_when_dropped() {
        let group = WaitGroup::default();
        for time in 0..3 {
            let shared = Arc::clone(&group.0);
            *shared.0.lock() += 1;
            thread::spawn(move || {
                thread::sleep(time * MS);
                *shared.0.lock() -= 1;
                shared.1.notify_all();
            });
        }
        thread::sleep(MS);
    }

    fn a_parked_thread_is_unparked_and_knows_its_id() {
        let stop = Arc::new(AtomicBool::new(false));
        let own = Arc::clone(&stop);
        let worker = thread::spawn(move || {
            thread::park_timeout(MS);
            while !own.load(SeqCst) {
                thread::park();
            }
            thread::current().id()
        });
        let id = worker.thread().id();
        assert_ne!(id, thread::current().id());
        thread::sleep(MS);
        stop.store(true, SeqCst);
        worker.thread().unpark();
        assert_eq!(worker.join().unwrap(), id);

        thread::current().unpark();
        thread::park();
    }

    fn a_destructor_polls_for_the_end() {
        let flushed = Arc::new(AtomicBool::new(false));
        let own = Arc::clone(&flushed);
        let flusher = thread::spawn(move || (thread::sleep(2 * MS), own.store(true, SeqCst)));
        let _polls = crate::OnDrop(move || {
            while !flusher.is_finished() {
                thread::sleep(MS);
            }
            assert!(flushed.load(SeqCst));
        });
        thread::sleep(MS);
    }

    fn a_worker_catches_the_panics_of_its_jobs() {
        for _ in 0..3 {
            std::panic::catch_unwind(|| thread::sleep(MS)).expect("no job panics");
        }
    }

    fn a_flag_stops_a_thread() {
        let shared = Arc::new((AtomicBool::new(false), AtomicU32::new(0)));
        let own = Arc::clone(&shared);
        let _flagged = Flagged(shared, thread::spawn(move || {
            while !own.0.load(SeqCst) {
                thread::sleep(MS);
            }
            own.1.store(1, SeqCst);
        }));
        thread::sleep(2 * MS);
    }
}
