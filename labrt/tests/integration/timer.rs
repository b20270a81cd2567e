//! The timer that can be reset and stopped, on both engines.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::{
    LONG, MS, OnDrop, at_most, for_many_seeds, join_all, on_both_engines, really, spawn_all,
};
use labrt::channel::{RecvTimeoutError, TryRecvError, bounded, never, select, unbounded};
use labrt::node::Node;
use labrt::time::{Instant, Timer, sleep};
use labrt::{sim, thread};

#[test]
fn a_timer_fires_once_for_each_reset() {
    on_both_engines(|| {
        let began = Instant::now();
        let timer = Timer::new(2 * MS);
        assert!(timer.recv().unwrap() >= began + 2 * MS);
        assert_eq!(timer.recv_timeout(5 * MS), Err(RecvTimeoutError::Timeout));

        assert!(!timer.reset(MS), "its tick was received");
        timer.recv().unwrap();
        assert!(!timer.stop());
    });
}

#[test]
fn a_reset_or_a_stop_leaves_no_stale_tick() {
    on_both_engines(|| {
        let timer = Timer::new(MS);
        sleep(2 * MS);
        assert!(timer.reset(LONG));
        assert_eq!(timer.try_recv(), Err(TryRecvError::Empty));

        assert!(timer.reset(Duration::ZERO));
        assert!(timer.stop());
        assert_eq!(timer.recv_timeout(2 * MS), Err(RecvTimeoutError::Timeout));
    });
}

#[test]
fn a_waiting_task_notices_an_earlier_time() {
    on_both_engines(|| {
        for timer in [Timer::stopped(), Timer::new(2 * LONG)] {
            let timer = Arc::new(timer);
            let shared = Arc::clone(&timer);
            let waiter = thread::spawn(move || {
                let (_open, silent) = bounded::<()>(0);
                shared.recv().unwrap();
                select! {
                    recv(shared) -> tick => tick.unwrap(),
                    recv(silent) -> _ => unreachable!(),
                }
            });
            let began = Instant::now();
            while !waiter.is_finished() {
                sleep(3 * MS);
                timer.reset(MS);
            }
            assert!(waiter.join().unwrap() >= began + 7 * MS);
            assert!(began.elapsed() < at_most(10 * MS));
        }
    });
}

#[test]
fn a_waiting_task_is_not_woken_by_a_time_that_was_replaced() {
    for_many_seeds(|| {
        let timer = Timer::new(5 * MS);
        let handle = timer.clone();
        let waiter = thread::spawn(move || handle.recv().unwrap());
        for _ in 0..5 {
            sleep(3 * MS);
            timer.reset(5 * MS);
        }
        timer.stop();
        sleep(20 * MS);
        let last_reset = Instant::now();
        timer.reset(5 * MS);
        let tick = waiter.join().unwrap();
        assert!((5 * MS..6 * MS).contains(&(tick - last_reset)));
    });
}

#[test]
fn each_tick_goes_to_one_of_the_waiting_tasks() {
    on_both_engines(|| {
        let timer = Timer::stopped();
        let (report, reports) = unbounded();
        let handle = timer.clone();
        let waiters = spawn_all(3, move |_| report.send(handle.recv().unwrap()).unwrap());
        for _ in 0..3 {
            assert_eq!(reports.recv_timeout(3 * MS), Err(RecvTimeoutError::Timeout));
            timer.reset(MS);
            reports.recv().unwrap();
        }
        join_all(waiters);
    });
}

#[test]
fn a_reset_changes_the_period_of_a_repeating_timer() {
    on_both_engines(|| {
        let timer = Timer::repeating(MS);
        let first = timer.recv().unwrap();
        assert!(timer.recv().unwrap() >= first + MS);
        assert!(timer.stop());
        assert_eq!(timer.recv_timeout(3 * MS), Err(RecvTimeoutError::Timeout));

        timer.reset(4 * MS);
        let first = timer.recv().unwrap();
        assert!((4 * MS..at_most(5 * MS)).contains(&(timer.recv().unwrap() - first)));
    });
}

/// On OS threads, a stop can come between the selection of the timer and the completion of that operation.
#[test]
fn a_select_does_not_get_stuck_on_a_timer_that_is_stopped_as_it_fires() {
    really(|| {
        let timer = Timer::new(Duration::ZERO);
        let mut select = labrt::channel::Select::new();
        select.recv(&timer);
        let chosen = select.select();
        assert!(!timer.stop(), "the selection has received the tick");
        chosen.recv(&timer).unwrap();
    });
}

#[test]
fn a_task_that_waits_for_a_timer_can_be_killed_and_stop_it() {
    on_both_engines(|| {
        let node = Node::new("S0");
        let was_running = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&was_running);
        let (started, has_started) = unbounded();
        node.spawn(move || {
            let timer = Timer::new(LONG);
            let _stop = OnDrop(|| seen.store(timer.stop(), Ordering::SeqCst));
            started.send(()).unwrap();
            select! {
                recv(timer) -> _ => unreachable!(),
                recv(never::<()>()) -> _ => unreachable!(),
            }
        });
        has_started.recv().unwrap();
        node.kill();
        assert!(was_running.load(Ordering::SeqCst));
    });
}

#[test]
fn an_observation_cannot_change_a_timer() {
    for_many_seeds(|| {
        let timer = Timer::new(MS);
        assert_eq!(sim::observe(|| timer.stop()), None);
        assert_eq!(sim::observe(|| timer.reset(LONG)), None);
        assert!(timer.recv_timeout(2 * MS).is_ok());
    });
}
