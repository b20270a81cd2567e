//! Prints how close runs came to each test's limits: the lowest and highest percentage used of each budget, over all
//! runs saved with `LAB_RECORDS`.
//!
//! ```text
//! LAB_RUNS=100 LAB_RECORDS=target/records.jsonl cargo test raft_3
//! cargo run -q -p labrecord --example budgets -- target/records.jsonl
//! ```

use std::collections::BTreeMap;
use std::io::{self, Write as _};

use labrecord::{RunRecord, excerpt, read_text};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut found: BTreeMap<(String, String), Vec<(u64, u64)>> = BTreeMap::new();
    for path in std::env::args().skip(1) {
        let text = read_text(path.as_ref()).map_err(|error| format!("{path}: {error}"))?;
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            let record: RunRecord = serde_json::from_str(line)
                .map_err(|error| format!("{path}: {}", excerpt(&error.to_string())))?;
            for (what, spent) in record.budgets.clone() {
                found.entry((record.test.clone(), what)).or_default().push(spent);
            }
        }
    }
    let mut out = io::stdout().lock();
    writeln!(out, "runs  over  lowest  highest  limit     test, budget")?;
    for ((test, what), spent) in found {
        // The fraction of the budget that a run used, in thousandths so that integer division is precise enough.
        let share = |(spent, limit): &(u64, u64)| spent.saturating_mul(1000) / (*limit).max(1);
        let over = spent.iter().filter(|(spent, limit)| spent > limit).count();
        let lowest = spent.iter().map(share).min().unwrap_or_default() / 10;
        let highest = spent.iter().map(share).max().unwrap_or_default() / 10;
        let limit = spent.first().map_or(0, |(_, limit)| *limit);
        let runs = spent.len();
        writeln!(
            out,
            "{runs:>4}  {over:>4}  {lowest:>5}%  {highest:>6}%  {limit:<8}  {test}, {what}"
        )?;
    }
    Ok(())
}
