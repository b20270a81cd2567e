//! Accumulates totals for a test's passing runs, using memory that does not grow with the number of seeds.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::layout::{WIDTH, width, wrap};
use crate::record::{Record, effort_line};

/// The minimum terminal width at which a result is printed on one line. In a narrower terminal, too few titles
/// would fit.
const ONE_LINE: usize = 100;

/// The totals for one test's passing runs.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Passes {
    /// The totals, stored in the first run's record. Each later run adds its times and its server, RPC, byte and
    /// command counts. `None` until a run is added.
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
        sums.servers += record.servers;
        sums.rpcs += record.rpcs;
        sums.bytes += record.bytes;
        sums.commands += record.commands;
    }

    /// Returns the test's result line. It has the same columns as the Go tests, averaged over the seeds.
    pub fn line(&self) -> String {
        let Some(sums) = &self.sums else { return String::new() };
        #[expect(clippy::cast_precision_loss, reason = "a mean is shown rounded")]
        let [count, servers, rpcs, bytes, commands] =
            [self.count, sums.servers as u64, sums.rpcs, sums.bytes, sums.commands]
                .map(|sum| sum as f64);
        let [seconds, servers, rpcs, bytes, commands] =
            [sums.virtual_seconds, servers, rpcs, bytes, commands].map(|sum| sum / count);
        let (title, seeds) = (sums.heading(), self.seeds());
        if sums.part.is_empty() {
            let means =
                format!("{seconds:.1} virtual s, {rpcs:.0} messages, {commands:.0} operations");
            return format!("{title} ... Passed -- {seeds}; per run {means}\n");
        }
        let means = format!("{seconds:5.1} {servers:2.0} {rpcs:6.0} {bytes:9.0} {commands:5.0}");
        if (ONE_LINE..WIDTH).contains(&width()) {
            return row(&title, &format!("Passed {means}   {seeds}"));
        }
        row(&title, &format!("... Passed -- {means}   {seeds}"))
    }

    /// Returns the column names for [`line`](Self::line). Outside a lab there are none: the line names its numbers.
    #[doc(hidden)]
    pub fn header(&self) -> Option<String> {
        self.sums.as_ref().filter(|sums| !sums.part.is_empty())?;
        let padding = " ".repeat(self.seeds().len());
        let names = format!("           seconds peers RPCs     bytes  cmds   {padding}");
        Some(row("Results (mean per seed)", &names).trim_end().to_owned() + "\n")
    }

    fn seeds(&self) -> String {
        match &self.sums {
            Some(only) if self.count == 1 => format!("seed {}", only.seed),
            _ => format!("{} seeds", self.count),
        }
    }

    /// Returns a warning if the runs' CPU time is unusually high.
    pub fn effort(&self) -> Option<String> {
        // The estimate is fitted to the graded tests. In a stress test, the tester's own work can take several times as
        // long as the servers'.
        self.sums.as_ref().filter(|sums| sums.points > 0)?;
        effort_line([self.cpu])
    }
}

/// Lays out one row of the results table for the width of the terminal. The title is never cut.
fn row(title: &str, result: &str) -> String {
    if width() < ONE_LINE {
        // Use two lines, as the Go tests do.
        return format!("{}\n  {result}\n", wrap(title, 2));
    }
    if width() < WIDTH {
        let column = width().saturating_sub(result.len() + 1);
        if title.chars().count() > column {
            return format!("{}\n{:column$} {result}\n", wrap(title, 2), "");
        }
        return format!("{title:<column$} {result}\n");
    }
    format!("{title:<62} {result}\n")
}
