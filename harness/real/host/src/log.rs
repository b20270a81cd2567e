//! Writes a server's log to standard error, in the same column layout as `LAB_LOG`.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Result, anyhow};
use lablog::lines::{self, Line, Lines, Listener};
use lablog::{Columns, Topics};
use parking_lot::Mutex;
use tracing::{Event, Metadata};

/// The topic of this crate's own log lines, which are printed regardless of `LAB_LOG`.
pub(crate) const TOPIC: &str = "raftd";

struct Printer {
    topics: Option<Topics>,
    node: String,
    columns: Columns,
}

pub(crate) fn install(me: usize, servers: usize) -> Result<()> {
    let topics = std::env::var("LAB_LOG").ok().filter(|topics| !topics.is_empty());
    let topics = topics.map(|topics| topics.parse()).transpose();
    let topics = topics.map_err(|()| {
        anyhow!("invalid LAB_LOG: expected `all` or a list of topics, such as `vote,log`")
    })?;
    let printer =
        Printer { topics, node: format!("S{me}"), columns: Columns { servers, width: 240 } };
    if printer.topics.is_some() {
        lines::forward_log();
    }
    Ok(tracing::subscriber::set_global_default(Lines(printer))?)
}

impl Listener for Printer {
    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        let includes = |topics: &Topics| {
            lablog::selects(topics, metadata.target(), Some(*metadata.level()), Some(&[&self.node]))
        };
        metadata.target() == TOPIC || self.topics.as_ref().is_some_and(includes)
    }

    fn hear(&self, event: &Event<'_>) {
        // Use the time since the Unix epoch as the timestamp, so that `sort` can merge the logs of several servers.
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let lines = self.columns.lay_out(now, lines::topic(event), &self.node, &Line::of(event));
        let _ = std::io::stderr().write_all(lines.as_bytes());
    }
}

/// Keeps other threads from logging. Call this before logging the reason for an exit, which a supervisor reads from the
/// last line.
pub(crate) fn silence_other_threads() {
    std::mem::forget(std::io::stderr().lock());
}

/// Rate-limits recurring warnings. In any ten seconds, at most 20 warnings are logged, and none is logged twice.
#[derive(Default)]
pub(crate) struct Complaints(Mutex<BTreeMap<String, Instant>>);

impl Complaints {
    pub(crate) fn log(&self, text: String) {
        let mut recent = self.0.lock();
        recent.retain(|_, logged| logged.elapsed() < Duration::from_secs(10));
        if recent.len() < 20 && !recent.contains_key(&text) {
            tracing::warn!(target: TOPIC, "{text}");
            recent.insert(text, Instant::now());
        }
    }
}
