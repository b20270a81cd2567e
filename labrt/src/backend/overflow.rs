//! Names the task whose stack overflows.
//!
//! The stack of a coroutine ends with a guard page. Touching it is a segmentation fault, which would end the
//! process without a message. The handler prints the name of the task; the process still ends, since it
//! cannot continue.

use std::cell::Cell;

thread_local! {
    /// The lowest address of the coroutine stack on which this thread runs; 0 while it runs on its own stack.
    pub(super) static LOWEST: Cell<usize> = const { Cell::new(0) };
}

#[cfg(unix)]
pub(crate) use unix::install;

/// Does nothing: there is only the system's own message.
#[cfg(not(unix))]
pub(crate) fn install() {}

#[cfg(unix)]
mod unix {
    use std::mem::MaybeUninit;
    use std::ptr;
    use std::sync::OnceLock;

    use super::LOWEST;
    use crate::kernel;

    /// At least the size of a page on any supported machine.
    const GUARD: usize = 64 * 1024;

    /// The signals for touching a guard page: Linux sends the first, macOS the second.
    const SIGNALS: [i32; 2] = [libc::SIGSEGV, libc::SIGBUS];

    /// The previous handlers of the signals: std's own, for the stacks of OS threads.
    static PREVIOUS: OnceLock<[libc::sigaction; SIGNALS.len()]> = OnceLock::new();

    /// Installs the handler, once per process. It runs on the alternate stack that std sets up for every
    /// thread it starts.
    #[expect(unsafe_code, reason = "a signal handler is the only way to see the fault")]
    pub(crate) fn install() {
        PREVIOUS.get_or_init(|| {
            SIGNALS.map(|signal| {
                // SAFETY: all zeros is a valid `sigaction`, and its three fields are then set to a handler
                // of the right type, its flags, and an empty mask. Both pointers point to live locals. The
                // documentation of `on_fault` says why it is safe as a signal handler.
                unsafe {
                    let mut action: libc::sigaction = MaybeUninit::zeroed().assume_init();
                    let handler: extern "C" fn(i32, *mut libc::siginfo_t, *mut libc::c_void) =
                        on_fault;
                    action.sa_sigaction = handler as usize;
                    action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
                    libc::sigemptyset(&raw mut action.sa_mask);
                    let mut previous: libc::sigaction = MaybeUninit::zeroed().assume_init();
                    let failed = libc::sigaction(signal, &raw const action, &raw mut previous);
                    assert_eq!(failed, 0, "{signal} is a signal that can be handled");
                    previous
                }
            })
        });
    }

    /// Handles a fault. Allocates nothing, and takes no lock except the kernel's, which is free whenever lab
    /// code runs. If it is not free, the task is not named.
    #[expect(unsafe_code, reason = "the signal's information comes as a pointer")]
    extern "C" fn on_fault(signal: i32, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
        // SAFETY: the system passes a valid pointer to a handler installed with `SA_SIGINFO`.
        let address = unsafe { (*info).si_addr() } as usize;
        let lowest = LOWEST.get();
        if lowest != 0 && (lowest.saturating_sub(GUARD)..lowest + GUARD).contains(&address) {
            print_task();
            std::process::abort();
        }
        let place = SIGNALS.iter().position(|&other| other == signal);
        let previous = PREVIOUS.get().zip(place).map_or(ptr::null(), |(all, n)| &raw const all[n]);
        // SAFETY: restores the previous handler of the signal, or the system's if that is not known yet.
        // When this function returns, the fault happens again, and reaches that handler.
        unsafe {
            if previous.is_null() {
                libc::signal(signal, libc::SIG_DFL);
            } else {
                libc::sigaction(signal, previous, ptr::null_mut());
            }
        }
    }

    #[expect(unsafe_code, reason = "std's stderr has a lock, which this thread may hold")]
    fn print_task() {
        let mut text = [0_u8; 1024];
        let mut rest = &mut text[..];
        let named = kernel::try_with_unborrowed(|kernel| kernel.write_overflow(&mut rest).is_ok());
        let left = rest.len();
        let used = text.len() - left;
        let unnamed = b"\na task overflowed its stack\n";
        let message = if named == Some(true) { &text[..used] } else { &unnamed[..] };
        // SAFETY: the pointer and the length are those of a live slice.
        let _ = unsafe { libc::write(libc::STDERR_FILENO, message.as_ptr().cast(), message.len()) };
    }
}
