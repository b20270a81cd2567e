//! Keeps a `std` lock that a stalled task holds from hanging the test binary.
//!
//! A run that blocks on such a lock is abandoned, and the lock is never released. If it is a `static`, another test or a
//! destructor may then wait for it outside any simulation, and libtest would never print the report. Exiting at once
//! would prevent that too, but would cost the other tests their verdicts even if they do not use the lock.

#![expect(clippy::disallowed_methods, reason = "a thread and wall time, outside the runs")]

use std::time::Duration;
use std::{process, thread};

use labrecord::wrap;
use labsupervisor::{clock, terminal};

/// The process counts as hung if it uses less than `IDLE` of CPU time in this period.
const PERIOD: Duration = Duration::from_secs(10);

const IDLE: Duration = Duration::from_millis(1);

/// From now on, ends the process with this advice if all its threads are waiting.
///
/// Another test may merely be sleeping, so call this only when `test` fails, and with it the process.
pub(crate) fn exit_if_hung(test: &str, which: &str, advice: &str) {
    let message = format!(
        "error: the remaining tests make no progress, and may be waiting for a lock that was never released. To get \
         their verdicts, run them with `--skip {test}`. A task got stuck in {test}, with {which}: {advice}"
    );
    thread::spawn(move || {
        loop {
            let before = clock::cpu_time();
            thread::sleep(PERIOD);
            if clock::cpu_time().saturating_sub(before) < IDLE {
                terminal::err(&format!("\n{}\n", wrap(&message, 2)));
                process::exit(101);
            }
        }
    });
}
