//! Clock arithmetic and deadlines.

#![allow(clippy::unchecked_time_subtraction, reason = "this is the habit")]

use super::channel::{at, never, select, tick};
use super::sync::{Condvar, Mutex};
use super::time::{Duration, Instant};
use crate::MS;

programs! {
    fn an_instant_can_lie_in_the_past() {
        let (now, day) = (Instant::now(), Duration::from_hours(24));
        let mut overdue = now - MS;
        assert!(overdue.elapsed() >= MS && now - overdue == MS);
        overdue -= MS;
        assert_eq!(overdue + 2 * MS, now);
        assert!(now.checked_sub(MS).is_some_and(|earlier| earlier < now));
        assert_eq!(now + day - day, now);
    }

    fn differences_saturate_and_overflow_is_detected() {
        let (now, later) = (Instant::now(), Instant::now() + 1000 * MS);
        assert_eq!([now - later, now.duration_since(later), later.elapsed()], [Duration::ZERO; 3]);
        assert_eq!(now.checked_duration_since(later), None);
        assert_eq!((now.checked_add(Duration::MAX), now.checked_sub(Duration::MAX)), (None, None));
    }

    fn a_deadline_in_the_past_expires_at_once() {
        let past = Instant::now().checked_sub(MS).unwrap();
        assert_eq!(at(past).try_recv(), Ok(past));
        assert!(never::<()>().recv_deadline(past).is_err());
        assert!(Condvar::new().wait_until(&mut Mutex::new(()).lock(), past).timed_out());
    }

    fn a_deadline_ends_a_loop_of_ticks() {
        let deadline = Instant::now() + 5 * MS;
        let (ticker, end) = (tick(MS), at(deadline));
        let fired = loop {
            select! {
                recv(ticker) -> _ => {}
                recv(end) -> fired => break fired.unwrap(),
            }
        };
        assert!(fired == deadline && Instant::now() >= deadline && end.try_recv().is_err());
    }
}
