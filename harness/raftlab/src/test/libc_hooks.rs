//! Notices when a task is about to block on a lock of std, `parking_lot` or `dashmap`, and lets the holder run instead.
//!
//! std's locks wait in libc's `syscall`, and the others first call `sched_yield`. A test binary defines both functions,
//! and passes on every call that [`give_way`] does not handle.

#![expect(unsafe_code, reason = "replaces two functions of libc")]
#![expect(clippy::disallowed_methods, reason = "waits for threads outside the simulation")]

use std::ffi::{c_int, c_long, c_void};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};
use std::time::Duration;
use std::{io, mem, ptr, thread};

use labrt::foreign_locks::give_way;
use libc::{FUTEX_PRIVATE_FLAG, FUTEX_WAIT, FUTEX_WAIT_BITSET, SYS_futex};

/// libc's `syscall`, once ours has been called.
static LIBC: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());

/// The number of stack frames that identify a [`place`]. Without optimization, a lock's own code has up to ten.
const FRAMES: c_int = 16;

/// Defines the two functions in the calling crate. Returns `false` if the program has its own `syscall`.
///
/// With `#[no_mangle]`, every program that depends on raftlab would link them, including servers. These symbols exist
/// only where this function is inlined. They are weak, so several crates can have them.
#[inline]
#[expect(named_asm_labels, reason = "`.ifndef` skips a second definition")]
pub(super) fn link() -> bool {
    // SAFETY: the assembly adds no instruction to this function. Each symbol jumps to a function with libc's signature.
    unsafe {
        std::arch::asm!(
            ".ifndef syscall",
            ".pushsection .text.raftlab_hooks, \"ax\"",
            ".weak syscall, sched_yield",
            ".p2align 2",
            #[cfg(target_arch = "x86_64")] "syscall: jmp {0}; sched_yield: jmp {1}",
            #[cfg(target_arch = "aarch64")] "syscall: b {0}; sched_yield: b {1}",
            ".popsection",
            ".endif",
            sym on_syscall,
            sym on_yield,
        );
        libc::syscall(libc::SYS_gettid);
    }
    !LIBC.load(Relaxed).is_null()
}

/// The arguments are named as for a futex. libc's function reads six words, however many it was given.
#[rustfmt::skip]
unsafe extern "C" fn on_syscall(
    number: c_long, word: usize, operation: usize, value: usize, timeout: usize, fifth: usize, sixth: usize,
) -> c_long {
    // SAFETY: libc's function has this type, and gets the caller's arguments or those of the same wait with a timeout.
    unsafe {
        if LIBC.load(Relaxed).is_null() {
            LIBC.store(libc::dlsym(libc::RTLD_NEXT, c"syscall".as_ptr()), Relaxed);
        }
        let real: unsafe extern "C" fn(c_long, ...) -> c_long = mem::transmute(LIBC.load(Relaxed));
        let wait = |time: Duration| {
            let time = libc::timespec { tv_sec: time.as_secs().cast_signed(), tv_nsec: time.subsec_nanos().into() };
            real(number, word, FUTEX_WAIT | FUTEX_PRIVATE_FLAG, value, &raw const time) == 0
                || io::Error::last_os_error().kind() != io::ErrorKind::TimedOut
        };
        #[expect(clippy::cast_possible_truncation, clippy::cast_possible_wrap, reason = "both are passed as `int`")]
        let [kind, expected] = [operation as c_int, value as c_int];
        let is_wait_of_std = number == SYS_futex && kind == FUTEX_WAIT_BITSET | FUTEX_PRIVATE_FLAG && timeout == 0;
        if is_wait_of_std && !(expected == -1 && is_parker(word)) && give_way(place, wait) {
            return 0; // a spurious wake-up, after which std tries again
        }
        real(number, word, operation, value, timeout, fifth, sixth)
    }
}

/// Returns `true` for the word that `thread::park` waits on. Tasks share it, so only one of them may be waiting.
fn is_parker(word: usize) -> bool {
    // SAFETY: a `Thread` is a pointer to the thread's data, which includes that word.
    labrt::sim::active()
        && word.wrapping_sub(unsafe { mem::transmute_copy(&thread::current()) }) < 64
}

/// Identifies the code that wants a lock, by its return addresses. `sched_yield` is not told the address of the lock.
fn place() -> u64 {
    let mut frames = [ptr::null_mut(); FRAMES as usize];
    // SAFETY: the array has room for that many addresses.
    unsafe { libc::backtrace(frames.as_mut_ptr(), FRAMES) };
    BuildHasherDefault::<DefaultHasher>::default().hash_one(frames)
}

extern "C" fn on_yield() -> c_int {
    let wait = |time| {
        thread::sleep(time);
        false
    };
    if !give_way(place, wait) {
        // SAFETY: this system call has no arguments, and cannot fail.
        unsafe { libc::syscall(libc::SYS_sched_yield) };
    }
    0
}
