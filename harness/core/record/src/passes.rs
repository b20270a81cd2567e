//! Accumulates totals for a test's passing runs, using memory that does not grow with the number of seeds.

use std::collections::BTreeSet;

use crate::layout::{WIDTH, width, wrap};
use crate::record::{Record, effort_line};

/// The minimum terminal width at which a result is printed on one line. In a narrower terminal, the titles would have
/// to be truncated so much that they would become ambiguous.
const ONE_LINE: usize = 100;

/// The totals for one test's passing runs.
#[derive(Debug, Default)]
pub struct Passes {
    /// The totals, stored in the first run's record. Each later run adds its times and its RPC, byte and command
    /// counts. `None` until a run is added.
    sums: Option<Record>,
    count: u64,
    cpu: (u64, u64),
    /// The distinct warnings of these runs.
    pub warnings: BTreeSet<String>,
}

impl Passes {
    /// Adds a run.
    pub fn add(&mut self, mut record: Record) {
        self.count += 1;
        self.warnings.extend(record.warnings.drain(..));
        let (spent, reference) = record.cpu.unwrap_or_default();
        self.cpu = (self.cpu.0 + spent, self.cpu.1 + reference);
        let Some(sums) = &mut self.sums else {
            self.sums = Some(record);
            return;
        };
        sums.virtual_seconds += record.virtual_seconds;
        sums.wall_seconds += record.wall_seconds;
        sums.rpcs += record.rpcs;
        sums.bytes += record.bytes;
        sums.commands += record.commands;
    }

    /// Returns the test's result line. It has the same columns as the Go tests, averaged over the seeds.
    pub fn line(&self) -> String {
        let Some(sums) = &self.sums else { return String::new() };
        #[expect(clippy::cast_precision_loss, reason = "a mean is shown rounded")]
        let [count, rpcs, bytes, commands] =
            [self.count, sums.rpcs, sums.bytes, sums.commands].map(|sum| sum as f64);
        let [seconds, rpcs, bytes, commands] =
            [sums.virtual_seconds, rpcs, bytes, commands].map(|sum| sum / count);
        let (title, servers) = (sums.heading(), sums.servers);
        let seeds =
            if self.count == 1 { format!("seed {}", sums.seed) } else { format!("{count} seeds") };
        if sums.part.is_empty() {
            let means =
                format!("{seconds:.1} virtual s, {rpcs:.0} messages, {commands:.0} operations");
            return format!("{title} ... Passed -- {seeds}; per run {means}\n");
        }
        let means = format!("{seconds:5.1} {servers:2} {rpcs:6.0} {bytes:9.0} {commands:5.0}");
        let result = format!("... Passed -- {means}   {seeds}");
        if width() < ONE_LINE {
            // Use two lines, as the Go tests do.
            return format!("{}\n  {result}\n", wrap(&title, 2));
        }
        if width() < WIDTH {
            let column = width().saturating_sub(result.len() + 1);
            // Shorten a long title by whole words.
            let mut title = title.as_str();
            while title.chars().count() > column
                && let Some((start, _)) = title.rsplit_once(' ')
            {
                title = start;
            }
            return format!("{title:<column$} {result}\n");
        }
        format!("{title:<62} {result}\n")
    }

    /// Returns the mean wall time of a run, in seconds.
    #[doc(hidden)]
    #[expect(clippy::cast_precision_loss, reason = "a mean is shown rounded")]
    pub fn seconds_per_seed(&self) -> f64 {
        self.sums.as_ref().map_or(0.0, |sums| sums.wall_seconds / self.count as f64)
    }

    /// Returns a warning if the runs' CPU time is unusually high.
    pub fn effort(&self) -> Option<String> {
        effort_line([self.cpu])
    }
}
