//! A program that replaces libc's `syscall` itself still links, and passes without raftlab's hooks.

#![cfg(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64"))]
#![expect(unsafe_code, reason = "it stands for another simulator")]

use std::ffi::{c_long, c_void};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use raftlab::test::scenario;
use raftlab::time::Duration;
use raftlab::{channel, thread};

static IS_CALLED: AtomicBool = AtomicBool::new(false);

// A `#[no_mangle]` function would need the feature `no-libc-hooks` if it shared an object file with the scenario.
std::arch::global_asm!(".globl syscall", "syscall: jmp {}", sym own_syscall);

unsafe extern "C" fn own_syscall(
    number: c_long,
    p1: usize,
    p2: usize,
    p3: usize,
    p4: usize,
    p5: usize,
    p6: usize,
) -> c_long {
    IS_CALLED.store(true, Relaxed);
    // SAFETY: libc's function has this type, and gets the caller's arguments.
    unsafe {
        let real = libc::dlsym(libc::RTLD_NEXT, c"syscall".as_ptr());
        let real =
            std::mem::transmute::<*mut c_void, unsafe extern "C" fn(c_long, ...) -> c_long>(real);
        real(number, p1, p2, p3, p4, p5, p6)
    }
}

#[test]
fn a_std_lock_may_still_be_held() {
    scenario("no hooks").run(|world| {
        #[expect(clippy::disallowed_types, reason = "the simulator cannot see this lock")]
        let lock = std::sync::Mutex::new(());
        let task = move || {
            for _ in 0..50 {
                thread::sleep(Duration::from_micros(200));
                let _held = lock.lock();
                _ = channel::never::<()>().len();
            }
        };
        let both = move || thread::scope(|tasks| _ = (tasks.spawn(&task), tasks.spawn(&task)));
        world.client().begin(both).wait();
    });
    assert!(IS_CALLED.load(Relaxed));
}
