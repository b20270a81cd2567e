//! Makes the tester give up on observing servers whose state can never be read. For example, `sim::observe` always
//! fails if the solution's `get_state` waits for another task.
//!
//! Giving up saves CPU time. Messages trigger observations, and each failed observation unwinds the stack. That
//! unwinding costs ten times as much as the message itself.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

use labrt::sim::{self, ObserveError};

/// The tester gives up on observing the servers if this many attempts have failed and none has succeeded.
///
/// If a solution can be observed at all, an attempt fails only while a lock is held. Such a solution is therefore
/// observed successfully as soon as a request reaches an idle server.
const PATIENCE: u32 = 64;

/// Tracks whether attempts to observe a cluster's servers succeed. `get_state` and `view` are tracked separately,
/// because a design may allow observing one but not the other.
#[derive(Default)]
pub(crate) struct Attempts {
    pub(crate) at_states: Tally,
    pub(crate) at_views: Tally,
}

#[derive(Default)]
pub(crate) struct Tally {
    failures: AtomicU32,
    has_succeeded: AtomicBool,
}

impl Tally {
    /// Like [`sim::observe`], but returns `None` without trying once the tester has given up. `look` should return
    /// `None` if the server is down, which counts as neither success nor failure.
    pub(crate) fn observe<T>(&self, look: impl FnOnce() -> Option<T>) -> Option<T> {
        if self.has_succeeded.load(Relaxed) {
            return sim::observe(look)?;
        }
        if self.failures.load(Relaxed) >= PATIENCE {
            return None;
        }
        match sim::try_observe(look) {
            Ok(seen) => {
                self.has_succeeded.store(seen.is_some(), Relaxed);
                return seen;
            }
            // The observation had a side effect, such as sending on a channel. Every later attempt would have the same
            // side effect, so give up immediately.
            Err(ObserveError::SideEffect) => self.failures.store(PATIENCE, Relaxed),
            Err(_) => _ = self.failures.fetch_add(1, Relaxed),
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use labrt::sim::Config;
    use labrt::sync::Mutex;

    use super::*;

    #[test]
    fn a_server_that_uses_a_channel_is_tried_once() {
        let run = sim::run(Config::default(), || {
            let tally = Tally::default();
            let (inbox, _events) = labrt::channel::unbounded();
            (tally.observe(|| inbox.send(()).ok()), tally.observe(|| Some(())))
        });
        assert_eq!(run.result.unwrap(), (None, None));
    }

    #[test]
    fn only_servers_that_were_never_seen_are_given_up() {
        let run = sim::run(Config::default(), || {
            let state = Mutex::new(7);
            let look = |tally: &Tally| tally.observe(|| Some(*state.lock()));
            let (seen, unseen) = (Tally::default(), Tally::default());
            assert_eq!(look(&seen), Some(7));

            let guard = state.lock();
            for _ in 0..PATIENCE {
                assert_eq!((look(&seen), look(&unseen)), (None, None));
            }
            drop(guard);
            (look(&seen), look(&unseen))
        });
        assert_eq!(run.result.unwrap(), (Some(7), None));
    }
}
