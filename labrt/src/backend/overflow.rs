//! Reports which task overflowed its stack.
//!
//! A coroutine's stack ends in a guard page. Touching that page causes a segmentation fault, which would normally kill
//! the process without a message. This module installs a fault handler that prints the task's name and then aborts,
//! since the process cannot continue.

use std::cell::Cell;

use crate::kernel;

thread_local! {
    /// The lowest address of the running coroutine's stack, or 0 if no coroutine is running on this thread.
    pub(super) static LOWEST: Cell<usize> = const { Cell::new(0) };
}

#[cfg(unix)]
pub(crate) use unix::install;
#[cfg(windows)]
pub(crate) use windows::install;

/// Passes a message about the running task to `write`, and aborts the process.
///
/// This function is safe in a signal handler, because it does not allocate or lock. It gets the task's name from the
/// kernel. If the kernel is already borrowed, the message omits the name. The kernel is never borrowed while lab code
/// is running.
fn report(write: impl FnOnce(&[u8])) -> ! {
    let mut text = [0_u8; 1024];
    let mut rest = &mut text[..];
    let named = kernel::try_with_unborrowed(|kernel| kernel.write_overflow(&mut rest).is_ok());
    let left = rest.len();
    let used = text.len() - left;
    write(if named == Some(true) { &text[..used] } else { b"\na task overflowed its stack\n" });
    std::process::abort()
}

#[cfg(windows)]
#[expect(unsafe_code, reason = "an exception handler is the only way to see the fault")]
mod windows {
    use std::fs::File;
    use std::io::{self, Write as _};
    use std::os::windows::io::AsHandle as _;

    use windows_sys::Win32::Foundation::EXCEPTION_STACK_OVERFLOW;
    use windows_sys::Win32::System::Diagnostics::Debug::{
        AddVectoredExceptionHandler, EXCEPTION_CONTINUE_SEARCH, EXCEPTION_POINTERS,
    };

    use super::{LOWEST, report};

    /// Installs an exception handler that runs before std's handler. It runs in the space that std reserves at the end
    /// of a stack.
    pub(crate) fn install() {
        // SAFETY: the handler is a function of the right type, and does not unwind.
        unsafe { AddVectoredExceptionHandler(1, Some(on_exception)) };
    }

    unsafe extern "system" fn on_exception(info: *mut EXCEPTION_POINTERS) -> i32 {
        // SAFETY: the system passes valid pointers to a handler.
        let code = unsafe { (*(*info).ExceptionRecord).ExceptionCode };
        if code == EXCEPTION_STACK_OVERFLOW && LOWEST.get() != 0 {
            // Bypass std's stderr, because this thread may have been using it when it overflowed.
            let stderr = io::stderr().as_handle().try_clone_to_owned();
            report(|message| drop(stderr.and_then(|handle| File::from(handle).write_all(message))));
        }
        EXCEPTION_CONTINUE_SEARCH
    }
}

#[cfg(unix)]
mod unix {
    use std::mem::MaybeUninit;
    use std::ptr;
    use std::sync::OnceLock;

    use super::{LOWEST, report};

    /// A fault within this many bytes of a stack's lowest address counts as an overflow. This is at least one page on
    /// every supported machine, so it covers the guard page.
    const GUARD: usize = 64 * 1024;

    /// The signals raised by touching a guard page: Linux sends the first, macOS the second.
    const SIGNALS: [i32; 2] = [libc::SIGSEGV, libc::SIGBUS];

    /// The previous handler for each of `SIGNALS`. These are std's, which report stack overflows on OS threads.
    static PREVIOUS: OnceLock<[libc::sigaction; SIGNALS.len()]> = OnceLock::new();

    /// Installs the signal handler, once per process. The handler runs on the alternate signal stack that std sets up
    /// for every thread it starts.
    #[expect(unsafe_code, reason = "a signal handler is the only way to see the fault")]
    pub(crate) fn install() {
        PREVIOUS.get_or_init(|| {
            SIGNALS.map(|signal| {
                // SAFETY: a zeroed `sigaction` is valid. Three of its fields are then set: a handler of the right type,
                // the flags, and an empty mask. Both pointers point to live locals. The handler calls `report`, whose
                // documentation says why `report` is safe in a signal handler.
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

    #[expect(unsafe_code, reason = "the signal's information comes as a pointer")]
    extern "C" fn on_fault(signal: i32, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
        // SAFETY: the system passes a valid pointer to a handler installed with `SA_SIGINFO`.
        let address = unsafe { (*info).si_addr() } as usize;
        let lowest = LOWEST.get();
        if lowest != 0 && (lowest.saturating_sub(GUARD)..lowest + GUARD).contains(&address) {
            report(print);
        }
        let place = SIGNALS.iter().position(|&other| other == signal);
        let previous = PREVIOUS.get().zip(place).map_or(ptr::null(), |(all, n)| &raw const all[n]);
        // SAFETY: this restores the signal's previous handler, or the default action if `PREVIOUS` is not set yet. When
        // this function returns, the faulting instruction runs again, and the restored handler gets the signal.
        unsafe {
            if previous.is_null() {
                libc::signal(signal, libc::SIG_DFL);
            } else {
                libc::sigaction(signal, previous, ptr::null_mut());
            }
        }
    }

    #[expect(unsafe_code, reason = "std's stderr has a lock, which this thread may hold")]
    fn print(message: &[u8]) {
        // SAFETY: the pointer and the length come from a live slice.
        let _ = unsafe { libc::write(libc::STDERR_FILENO, message.as_ptr().cast(), message.len()) };
    }
}
