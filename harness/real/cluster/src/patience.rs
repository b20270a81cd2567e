//! Deadlines that count only the time in which the machine was responsive.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

const TICK: Duration = Duration::from_millis(50);

/// Waits until `is_done`, and returns `false` if that takes more than `limit` of good time.
///
/// Each tick does what a server must do to answer: it wakes up, starts a thread, and syncs a file in `folder`. Any
/// delay counts against the time that has passed, since it may have cost the cluster its leader. That includes a delay
/// in `is_done`, which shares a lock with the proxies. If the machine stays too busy for a verdict, that is an error.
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
