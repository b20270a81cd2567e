//! Asks the operating system what a thread is doing, so that the watchdog can tell a stuck task from a busy machine.
//!
//! The table shows where each measurement comes from. An empty cell means that the measurement is unavailable.
//!
//! | system | CPU time | time waiting for a core | whether the thread is asleep |
//! | --- | --- | --- | --- |
//! | Linux | the thread's clock | `/proc` | `/proc` |
//! | Linux without `/proc`, as in the grader's sandbox | the thread's clock | | |
//! | macOS | `thread_info` | | `thread_info` |
//! | Windows | `GetThreadTimes` | | assumed, if it gets almost no CPU time |
//! | others | | | |

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A handle for measuring one thread. Any thread can read it, even after the measured thread has exited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Gauge {
    pub(super) thread: Option<system::Thread>,
    /// The thread's folder in `/proc`, or `None` if `/proc` is unavailable.
    pub(super) folder: Option<PathBuf>,
}

impl Gauge {
    pub(super) fn of_this_thread() -> Gauge {
        let link = fs::read_link("/proc/thread-self").ok();
        Gauge {
            thread: system::this_thread(),
            folder: link.map(|link| Path::new("/proc").join(link)),
        }
    }

    /// Returns the CPU time that the thread has used so far.
    pub(super) fn used(&self) -> Option<Duration> {
        system::used(self.thread?)
    }

    /// Returns the time that the thread has waited for a core so far.
    pub(super) fn queued(&self) -> Option<Duration> {
        let nanos = self.read("schedstat")?.split_whitespace().nth(1)?.parse().ok()?;
        Some(Duration::from_nanos(nanos))
    }

    /// Returns `true` if the thread is asleep right now. A thread is not asleep while it runs, waits for a core or
    /// handles a page fault. Returns `None` if the OS does not report the thread's state.
    pub(super) fn is_asleep(&self) -> Option<bool> {
        match self.read("stat") {
            Some(stat) => Some(stat.rsplit_once(") ")?.1.starts_with('S')),
            None => system::is_asleep(self.thread?),
        }
    }

    fn read(&self, file: &str) -> Option<String> {
        fs::read_to_string(self.folder.as_ref()?.join(file)).ok()
    }
}

/// Returns the CPU time that the calling thread has used, or `None` where the system does not report it.
pub(crate) fn cpu_time() -> Option<Duration> {
    system::used(system::this_thread()?)
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "std has no clock for the CPU time of a thread")]
mod system {
    use std::mem::MaybeUninit;
    use std::time::Duration;

    pub(crate) type Thread = libc::clockid_t;

    pub(super) fn this_thread() -> Option<Thread> {
        let mut clock = 0;
        // SAFETY: the calling thread is alive, and the pointer points to a live local.
        let error = unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &raw mut clock) };
        (error == 0).then_some(clock)
    }

    pub(super) fn used(clock: Thread) -> Option<Duration> {
        let mut time = MaybeUninit::<libc::timespec>::zeroed();
        // SAFETY: the pointer points to a live local, and all zeros is a valid `timespec`. If the clock's thread has
        // exited, the call returns an error.
        let (error, time) =
            unsafe { (libc::clock_gettime(clock, time.as_mut_ptr()), time.assume_init()) };
        let used = Duration::new(time.tv_sec.try_into().ok()?, time.tv_nsec.try_into().ok()?);
        (error == 0).then_some(used)
    }

    pub(super) fn is_asleep(_: Thread) -> Option<bool> {
        None
    }
}

#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "std has no clock for the CPU time of a thread")]
mod system {
    use std::mem::MaybeUninit;
    use std::time::Duration;

    pub(crate) type Thread = libc::mach_port_t;

    pub(super) fn this_thread() -> Option<Thread> {
        // SAFETY: the calling thread is alive. The port is borrowed from it, and need not be released.
        let port = unsafe { libc::pthread_mach_thread_np(libc::pthread_self()) };
        (port != 0).then_some(port)
    }

    pub(super) fn used(port: Thread) -> Option<Duration> {
        let duration = |time: libc::time_value_t| {
            let seconds = Duration::from_secs(time.seconds.try_into().ok()?);
            Some(seconds + Duration::from_micros(time.microseconds.try_into().ok()?))
        };
        let info = info(port)?;
        Some(duration(info.user_time)? + duration(info.system_time)?)
    }

    pub(super) fn is_asleep(port: Thread) -> Option<bool> {
        Some(info(port)?.run_state == libc::TH_STATE_WAITING)
    }

    fn info(port: Thread) -> Option<libc::thread_basic_info> {
        let flavor = libc::THREAD_BASIC_INFO.cast_unsigned();
        let mut info = MaybeUninit::<libc::thread_basic_info>::zeroed();
        let mut size = libc::THREAD_BASIC_INFO_COUNT;
        // SAFETY: both pointers point to live locals, `size` is the size of `info`, and all zeros is a valid value for
        // `info`. If the port's thread has exited, the call returns an error.
        let (result, info) = unsafe {
            let result = libc::thread_info(port, flavor, info.as_mut_ptr().cast(), &raw mut size);
            (result, info.assume_init())
        };
        (result == libc::KERN_SUCCESS).then_some(info)
    }
}

#[cfg(windows)]
#[expect(unsafe_code, reason = "std has no clock for the CPU time of a thread")]
mod system {
    use std::os::windows::io::{AsRawHandle as _, HandleOrNull, OwnedHandle};
    use std::time::Duration;

    use windows_sys::Win32::Foundation::FILETIME;
    use windows_sys::Win32::System::Threading::{
        GetCurrentThreadId, GetThreadTimes, OpenThread, THREAD_QUERY_LIMITED_INFORMATION,
    };

    pub(crate) type Thread = u32;

    pub(super) fn this_thread() -> Option<Thread> {
        // SAFETY: `GetCurrentThreadId` has no preconditions.
        let id = unsafe { GetCurrentThreadId() };
        (id != 0).then_some(id)
    }

    pub(super) fn used(id: Thread) -> Option<Duration> {
        // SAFETY: the call returns a new handle, or null if the thread has ended.
        let thread = unsafe {
            HandleOrNull::from_raw_handle(OpenThread(THREAD_QUERY_LIMITED_INFORMATION, 0, id))
        };
        let thread = OwnedHandle::try_from(thread).ok()?;
        let [began, ended, system, user] =
            &mut [FILETIME { dwLowDateTime: 0, dwHighDateTime: 0 }; 4];
        // SAFETY: the handle is open, and the pointers point to live locals.
        let succeeded =
            unsafe { GetThreadTimes(thread.as_raw_handle(), began, ended, system, user) };
        let ticks =
            |time: &FILETIME| u64::from(time.dwHighDateTime) << 32 | u64::from(time.dwLowDateTime);
        (succeeded != 0).then(|| Duration::from_nanos((ticks(system) + ticks(user)) * 100))
    }

    /// Assumes that the thread is asleep, because Windows has no documented API for finding out. The watchdog relies on
    /// this answer only if the thread has also used almost no CPU time.
    pub(super) fn is_asleep(id: Thread) -> Option<bool> {
        used(id).map(|_| true)
    }
}

#[cfg(not(any(target_os = "linux", target_os = "macos", windows)))]
mod system {
    use std::time::Duration;

    pub(crate) type Thread = std::convert::Infallible;

    pub(super) fn this_thread() -> Option<Thread> {
        None
    }

    pub(super) fn used(thread: Thread) -> Option<Duration> {
        match thread {}
    }

    pub(super) fn is_asleep(thread: Thread) -> Option<bool> {
        match thread {}
    }
}
