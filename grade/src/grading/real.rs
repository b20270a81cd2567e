//! Provides the extra resources that real-process tests need: `raftd`, a loopback network, a folder and more time.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::labs::test_names::{REAL, is_real};
use crate::policy::{Limits, Policy};
use crate::sandbox::{self, Sandbox};

/// The path of `raftd` in the sandbox.
pub(crate) const RAFTD: &str = "./raftd";

/// The maximum number of threads in a cluster of server processes. Each thread uses 1 MiB of address space.
const THREADS: u64 = 2048;

/// Returns `true` if the policy includes real-process tests. Returns an error if the policy includes them but this
/// machine cannot sandbox them.
pub(crate) fn is_wanted(policy: &Policy) -> Result<bool> {
    if !policy.parts.contains_key(REAL) && !policy.tests.keys().any(|test| is_real(test)) {
        return Ok(false);
    }
    let refusal = "the policy includes tests from part `real`, which require the full sandbox";
    let missing = sandbox::probe()?.confinement.missing();
    ensure!(missing.is_empty(), "{refusal}; this machine lacks {}", missing.join(", and "));
    let sandbox = sandbox(policy.limits.sandbox(1, None), &policy.limits);
    let tried = sandbox.command(Path::new("/bin/true"))?.output()?;
    ensure!(tried.status.success(), "{refusal}: {}", String::from_utf8_lossy(&tried.stderr).trim());
    Ok(true)
}

/// Returns the resource limits for real-process tests.
pub(crate) fn limits(usual: &Limits) -> Limits {
    Limits {
        // A run normally takes 15 s. On a busy machine, however, the test waits for up to five minutes, and then gives
        // up without blaming the server. The wall time limit must allow for that wait.
        wall_seconds: usual.wall_seconds.max(600),
        cpu_seconds: usual.cpu_seconds.max(60),
        memory_mib: usual.memory_mib + THREADS,
        processes: usual.processes.max(THREADS),
        ..usual.clone()
    }
}

/// Returns the sandbox for real-process tests.
pub(crate) fn sandbox(usual: Sandbox, limits: &Limits) -> Sandbox {
    // Each server's standard error goes to a file, so allow room for it.
    let file_mib = limits.print_mib.max(16);
    Sandbox { cluster: true, file_mib, read: vec![RAFTD.into()], ..usual }
}
