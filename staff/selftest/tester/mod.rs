//! Tests of the tester: its output, its settings, and its checks.

mod blame;
mod budgets;
mod causes;
mod chance;
mod deadlocks;
mod drivers;
mod failing;
mod fields;
mod guard;
mod habits;
mod histories;
mod hunts;
mod leaks;
mod logs;
mod mishaps;
mod options;
mod pauses;
mod premises;
mod printed;
mod records;
mod regressions;
mod remembered;
mod replays;
mod reports;
mod reuse;
mod screen;
mod settings;
mod shrinking;
mod spec;
mod threads;
mod turns;
mod views;
mod workers;

use std::time::Duration;

use raftapi::{EntryId, LogIndex, ServerId, Term};

const S0: ServerId = ServerId(0);
const S1: ServerId = ServerId(1);

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn id(term: u64, index: u64) -> EntryId {
    EntryId { term: Term(term), index: LogIndex(index) }
}
