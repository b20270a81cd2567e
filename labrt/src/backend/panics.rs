//! Gives each fiber its own answer to [`std::thread::panicking`].
//!
//! std counts the unwinds in progress on each OS thread, but coroutines share a thread. If a destructor waits or is
//! abandoned during an unwind, all other tasks would appear to be panicking. So the task [`take`]s its unwinds off the
//! thread's count first.
//!
//! std changes that count only when a panic is raised or caught. A [`Token`] splits those two events: creating one adds
//! to the count of the creating thread, and redeeming it subtracts from that of the redeeming thread.

use std::mem::DropGuard;
use std::sync::Arc;
use std::{panic, thread};

use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, Yielder};
use parking_lot::Mutex;

use super::DEFAULT_STACK_SIZE;
use crate::kernel;
use crate::watchdog::Progress;

/// A coroutine that is suspended between raising a panic and catching it.
struct Token(Coroutine<(), (), ()>);

// SAFETY: the coroutine's stack holds only a `DropGuard` and the unwinder's pointer to a heap-allocated exception. std looks
// up its thread-local count anew when the panic is caught.
#[expect(unsafe_code, reason = "corosensei cannot know what a stack holds")]
unsafe impl Send for Token {}

impl Token {
    fn new() -> Token {
        let stack = DefaultStack::new(DEFAULT_STACK_SIZE).expect("the system has a stack");
        let mut coroutine = Coroutine::with_stack(stack, |yielder, ()| {
            let _caught = panic::catch_unwind(panic::AssertUnwindSafe(|| {
                let _pause =
                    DropGuard::new(yielder, |yielder: &Yielder<(), ()>| yielder.suspend(()));
                panic::resume_unwind(Box::new(()))
            }));
        });
        coroutine.resume(());
        Token(coroutine)
    }

    /// Creates a token on another thread. On a busy machine that thread waits for a core while this one is asleep, which
    /// the watchdog must not take for a blocked task.
    fn foreign() -> Token {
        let progress = kernel::try_with_unborrowed(|kernel| Arc::clone(&kernel.progress));
        let _waiting = progress.as_deref().map(Progress::wait_for_helper);
        thread::spawn(Token::new).join().expect("the system has a stack")
    }
}

/// Tokens that [`restore`] has created, so that [`take`] rarely needs another thread.
static SPARE: Mutex<Vec<Token>> = Mutex::new(Vec::new());

/// Sets this thread's count of unwinds to zero, and returns what it was.
pub(crate) fn take() -> usize {
    let mut unwinds = 0;
    while thread::panicking() {
        #[cfg(windows)]
        super::coroutine::grow_stack();
        let spare = SPARE.lock().pop();
        spare.unwrap_or_else(Token::foreign).0.resume(());
        unwinds += 1;
    }
    unwinds
}

/// Adds to this thread's count of unwinds.
#[inline]
pub(crate) fn restore(unwinds: usize) {
    for _ in 0..unwinds {
        let token = Token::new();
        SPARE.lock().push(token);
    }
}
