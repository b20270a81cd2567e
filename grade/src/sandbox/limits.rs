//! Sets the sandbox's resource limits, and reports any that the machine cannot provide as requested.

use anyhow::{Context as _, Result};
use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::{Deviation, Sandbox};

/// The process count limit, which `nix` does not provide on macOS.
#[cfg(target_os = "linux")]
const PROCESSES: Option<Resource> = Some(Resource::RLIMIT_NPROC);
#[cfg(not(target_os = "linux"))]
const PROCESSES: Option<Resource> = None;

/// How far the tester may raise the limit on the address space, in bytes: by the stacks of the 10,000 tasks that a run
/// may have. Otherwise a run with 4,000 tasks would pass at home and fail here.
const STACKS: u64 = 10_000 * (260 << 10);

impl Sandbox {
    /// Applies the limits to this process. Returns a `Deviation` for each memory, CPU or process limit that could not
    /// be set as requested. `own_users` says that the process has its own user namespace.
    pub(super) fn apply_limits(&self, own_users: bool) -> Result<Vec<Deviation>> {
        self.apply_with(own_users, setrlimit, |resource| Ok(getrlimit(resource)?.1))
    }

    /// Like `apply_limits`, but takes the system calls as arguments so that tests can replace them. `set` sets a soft and
    /// a hard limit, and `ceiling` returns the current hard limit.
    fn apply_with(
        &self,
        own_users: bool,
        set: impl Fn(Resource, u64, u64) -> nix::Result<()>,
        ceiling: impl Fn(Resource) -> nix::Result<u64>,
    ) -> Result<Vec<Deviation>> {
        // Sets the soft limit to `wanted` and the hard limit to `wanted + grace`. Only root can raise a hard limit, so
        // this may fail. If it does, both values are lowered to fit under the current hard limit. Returns the soft
        // limit that was actually set.
        let limit = |resource, wanted: u64, grace: u64| -> nix::Result<u64> {
            if set(resource, wanted, wanted.saturating_add(grace)).is_ok() {
                return Ok(wanted);
            }
            let hard = wanted.saturating_add(grace).min(ceiling(resource)?);
            let soft = hard.saturating_sub(grace);
            set(resource, soft, hard).map(|()| soft)
        };
        limit(Resource::RLIMIT_CORE, 0, 0).context("RLIMIT_CORE")?;
        limit(Resource::RLIMIT_FSIZE, self.file_mib << 20, 0).context("RLIMIT_FSIZE")?;
        let open_files = if self.cluster { 8192 } else { 1024 };
        limit(Resource::RLIMIT_NOFILE, open_files, 0).context("RLIMIT_NOFILE")?;

        let mut deviations = Vec::new();
        let wanted = self.memory_mib;
        let room = ceiling(Resource::RLIMIT_AS)?.saturating_sub(wanted << 20).min(STACKS);
        match limit(Resource::RLIMIT_AS, wanted << 20, room).map(|bytes| bytes >> 20) {
            Ok(mib) if mib < wanted => deviations.push(Deviation::LessMemory { mib, wanted }),
            Ok(_) => {}
            // macOS rejects a limit below the address space already in use, which is hundreds of GiB for every process.
            Err(Errno::EINVAL) => deviations.push(Deviation::UnlimitedMemory),
            Err(error) => return Err(error).context("RLIMIT_AS"),
        }
        // Put the soft CPU limit one second below the hard one, so that the process dies of SIGXCPU. The hard limit
        // sends SIGKILL, which would look the same as the machine running out of memory.
        let wanted = self.cpu_seconds;
        let seconds = limit(Resource::RLIMIT_CPU, wanted, 1).context("RLIMIT_CPU")?;
        if seconds < wanted {
            deviations.push(Deviation::LessCpu { seconds, wanted });
        }
        // The process limit counts all of a user's processes. Set it only if the sandbox has a separate user or user
        // namespace, because it would otherwise count the grader's processes too.
        if let Some(processes) = PROCESSES.filter(|_| self.uid.is_some() || own_users) {
            let wanted = self.processes;
            let count = limit(processes, wanted, 0).context("RLIMIT_NPROC")?;
            if count < wanted {
                deviations.push(Deviation::FewerProcesses { count, wanted });
            }
        }
        Ok(deviations)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sandbox() -> Sandbox {
        Sandbox { cpu_seconds: 200, memory_mib: 1024, processes: 64, ..Sandbox::default() }
    }

    #[test]
    fn a_system_that_refuses_to_limit_memory_can_grade() {
        let macos = |resource, _, _| match resource {
            Resource::RLIMIT_AS => Err(Errno::EINVAL),
            _ => Ok(()),
        };
        let deviations = sandbox().apply_with(true, macos, |_| Ok(u64::MAX)).unwrap();
        assert_eq!(deviations, [Deviation::UnlimitedMemory]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn hard_limits_that_are_lower_stay() {
        let ceiling = |resource| if resource == Resource::RLIMIT_AS { 512 << 20 } else { 50 };
        let set = |resource, _, hard| (hard <= ceiling(resource)).then_some(()).ok_or(Errno::EPERM);
        let expected = [
            Deviation::LessMemory { mib: 512, wanted: 1024 },
            Deviation::LessCpu { seconds: 49, wanted: 200 },
            Deviation::FewerProcesses { count: 50, wanted: 64 },
        ];
        assert_eq!(
            sandbox().apply_with(true, set, |resource| Ok(ceiling(resource))).unwrap(),
            expected
        );
    }
}
