//! std's locks, threads and dates, as the crate that solutions call `std` has them.

use bincode::config::standard;

use super::library::sync::{Arc, Barrier, Condvar, Mutex, RwLock, TryLockError};
use super::library::thread;
use super::library::time::{Duration, SystemTime, UNIX_EPOCH};
use crate::{LONG, MS};

programs! {
    fn a_lock_may_be_held_during_a_wait() {
        let (count, copy) = (Mutex::new(0), RwLock::new(0));
        thread::scope(|scope| {
            for _ in 0..3 {
                scope.spawn(|| {
                    let (mut count, mut copy) = (count.lock().unwrap(), copy.write().unwrap());
                    thread::sleep(MS);
                    *count += 1;
                    *copy = *count;
                });
            }
        });
        let _guards = (count.lock().unwrap(), copy.read().unwrap());
        assert!(matches!(count.try_lock(), Err(TryLockError::WouldBlock)));
        assert!(matches!(copy.try_write(), Err(TryLockError::WouldBlock)));
        assert_eq!(*copy.try_read().unwrap(), 3);
    }

    fn a_condvar_returns_its_guard() {
        let shared = Arc::new((Mutex::new(false), Condvar::new()));
        let (guard, result) = shared.1.wait_timeout_while(shared.0.lock().unwrap(), MS, |_| true).unwrap();
        assert!(result.timed_out());
        let other = Arc::clone(&shared);
        thread::spawn(move || {
            *other.0.lock().unwrap() = true;
            other.1.notify_one();
        });
        let (guard, result) = shared.1.wait_timeout_while(guard, LONG, |is_set| !*is_set).unwrap();
        assert!(*guard && !result.timed_out());
    }

    fn a_barrier_has_one_leader_in_each_round() {
        let (barrier, log) = (Barrier::new(3), Mutex::new(Vec::new()));
        let round = |round| {
            log.lock().unwrap().push(round);
            barrier.wait().is_leader()
        };
        let leaders: usize = thread::scope(|scope| {
            let threads = [(); 3].map(|()| scope.spawn(|| (0..2).filter(|&n| round(n)).count()));
            threads.into_iter().map(|thread| thread.join().unwrap()).sum()
        });
        assert_eq!((leaders, log.into_inner().unwrap()), (2, vec![0, 0, 0, 1, 1, 1]));
        assert!(Barrier::new(0).wait().is_leader());
    }

    fn a_thread_has_its_name_and_its_stack() {
        let parent = thread::current();
        let builder = thread::Builder::new().name("large".into()).stack_size(8 << 20);
        let child = builder.spawn(move || {
            #[expect(clippy::large_stack_arrays, reason = "more than any default")]
            std::hint::black_box(&mut [0_u8; 3 << 20]);
            parent.unpark();
            (thread::current().name().map(str::to_owned), thread::current().id() != parent.id())
        });
        thread::park();
        assert_eq!(child.unwrap().join().unwrap(), (Some("large".to_owned()), true));
        assert!(thread::available_parallelism().is_ok());
    }

    fn dates_have_arithmetic() {
        let now = SystemTime::now();
        assert!(now.duration_since(UNIX_EPOCH).unwrap() > Duration::from_hours(50 * 365 * 24));
        assert_eq!((now + LONG).duration_since(now).unwrap(), LONG);
        assert_eq!((UNIX_EPOCH - MS).duration_since(UNIX_EPOCH).unwrap_err().duration(), MS);
        assert!((now + LONG).elapsed().is_err() && now.checked_add(Duration::MAX).is_none());
    }

    fn locks_and_dates_are_encoded_as_their_values() {
        type State = (Mutex<u8>, RwLock<u8>, SystemTime);
        let since = Duration::new(3, 400);
        let state: State = (Mutex::new(1), RwLock::new(2), UNIX_EPOCH + since);
        let bytes = bincode::encode_to_vec((1_u8, 2_u8, since), standard()).unwrap();
        assert_eq!(bincode::encode_to_vec(&state, standard()).unwrap(), bytes);
        assert_eq!(bincode::serde::encode_to_vec(&state, standard()).unwrap(), bytes);

        let own: State = bincode::decode_from_slice(&bytes, standard()).unwrap().0;
        let by_serde: State = bincode::serde::decode_from_slice(&bytes, standard()).unwrap().0;
        for (mutex, rwlock, date) in [own, by_serde] {
            assert_eq!((mutex.into_inner().unwrap(), rwlock.into_inner().unwrap(), date), (1, 2, state.2));
        }
    }
}
