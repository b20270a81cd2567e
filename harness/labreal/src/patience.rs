//! Timeouts that advance only while the machine is responsive. This keeps a busy machine from causing false liveness
//! failures.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

const TICK: Duration = Duration::from_millis(50);

/// Waits until `is_done` returns `true`. Returns `false` if that takes longer than `limit`, counting only the time
/// during which the machine was responsive.
///
/// On each tick, this function probes the machine: it wakes up, starts a thread and syncs a file in `folder`. A server
/// does the same to answer a request. If a tick overruns, the excess is subtracted from the time counted so far. The
/// cluster needs this extra time, because it may have lost its leader during the slowdown.
///
/// Time spent in `is_done` also counts as a slowdown, because `is_done` shares a lock with the proxies that carry the
/// servers' messages.
///
/// Returns an error if the machine stays too busy to reach a verdict.
pub(crate) fn wait(
    folder: &Path,
    limit: Duration,
    is_done: impl Fn() -> Result<bool>,
) -> Result<bool> {
    let probe = File::create(folder.join("probe"))?;
    let (began, mut good) = (Instant::now(), Duration::ZERO);
    loop {
        let tick = Instant::now();
        if is_done()? {
            return Ok(true);
        }
        if good > limit {
            return Ok(false);
        }
        ensure!(began.elapsed() < 30 * limit, "no verdict: this machine is too busy");
        thread::sleep(TICK);
        let _ = thread::spawn(|| ()).join();
        probe.write_all_at(b".", 0)?;
        probe.sync_data()?;
        good = (good + 2 * TICK).saturating_sub(tick.elapsed());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tester_that_stalls_has_no_verdict() {
        let scratch = tempfile::tempdir().unwrap();
        let folder = scratch.path();
        let stall = || {
            thread::sleep(TICK);
            Ok(false)
        };
        let verdict = wait(folder, TICK / 5, stall);
        assert!(verdict.unwrap_err().to_string().contains("too busy"));
    }
}
