//! A sweep's fault coverage. Tests count named *situations*, and this module reports how often each one occurred.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use labworkspace::labs::test_names::crate_and_part;
use serde::{Deserialize, Serialize};

/// How often a situation occurred in the runs that track it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrences {
    pub times: u64,
    /// The number of runs in which the situation occurred at least once.
    pub in_runs: u64,
    /// The number of runs that tracked the situation, whether or not it occurred.
    pub of_runs: u64,
}

pub type Situations = BTreeMap<String, Occurrences>;

pub fn merge(situations: &mut Situations, others: Situations) {
    for (name, other) in others {
        let mine = situations.entry(name).or_default();
        mine.times += other.times;
        mine.in_runs += other.in_runs;
        mine.of_runs += other.of_runs;
    }
}

/// Formats the coverage table, followed by a list of the situations that never occurred. The table has a row for each
/// situation, and a column for each lab part and each stress test. Returns an empty string if no test tracks any
/// situation.
pub fn table<'a>(tests: impl Iterator<Item = (&'a str, Situations)>) -> String {
    let mut columns: BTreeMap<&str, Situations> = BTreeMap::new();
    for (test, situations) in tests.filter(|(_, situations)| !situations.is_empty()) {
        let column = crate_and_part(test).map_or(test, |(_, part)| part);
        merge(columns.entry(column).or_default(), situations);
    }
    if columns.is_empty() {
        return String::new();
    }
    let names: BTreeSet<&String> = columns.values().flat_map(Situations::keys).collect();
    let first = names.iter().map(|name| name.len()).max().unwrap_or(0).max(8);
    let width = |column: &str| column.len().max(17);

    let mut text = format!("\n{:<first$}", "coverage");
    for column in columns.keys() {
        let _ = write!(text, "  {column:>width$}", width = width(column));
    }
    text.push('\n');
    for name in names {
        let _ = write!(text, "{name:<first$}");
        for (column, situations) in &columns {
            let cell = match situations.get(name) {
                None => "-".to_owned(),
                Some(Occurrences { times: 0, .. }) => "never".to_owned(),
                Some(Occurrences { times, in_runs, of_runs }) => {
                    let share = 100.0 * *in_runs as f64 / *of_runs as f64;
                    format!("{times} {share:>5.1} %")
                }
            };
            let _ = write!(text, "  {cell:>width$}", width = width(column));
        }
        text.push('\n');
    }
    text.push_str(
        "how often each situation occurred, and in what percentage of runs; -: not counted\n",
    );
    for (column, situations) in &columns {
        let never = situations.iter().filter(|(_, reached)| reached.times == 0);
        let never: Vec<&str> = never.map(|(name, _)| name.as_str()).collect();
        if !never.is_empty() {
            let _ = writeln!(text, "never in {column}: {}", never.join(", "));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally<'a>(test: &'a str, counted: &[(&str, u64, u64, u64)]) -> (&'a str, Situations) {
        let situations = counted.iter().map(|&(name, times, in_runs, of_runs)| {
            (name.to_owned(), Occurrences { times, in_runs, of_runs })
        });
        (test, situations.collect())
    }

    #[test]
    fn the_table_has_a_column_for_each_part_and_stress_test() {
        let tests = [
            tally("raft_3A::one", &[("leaders", 4, 2, 2), ("stalls", 0, 0, 1)]),
            tally("raft_3A::two", &[("leaders", 0, 0, 1), ("stalls", 0, 0, 1)]),
            tally("torture::raft", &[("leaders", 12345, 1, 1), ("splits", 0, 0, 1)]),
            tally("raft_3B::three", &[]),
        ];
        let expected = "
coverage                 3A      torture::raft
leaders           4  66.7 %      12345 100.0 %
splits                    -              never
stalls                never                  -
how often each situation occurred, and in what percentage of runs; -: not counted
never in 3A: stalls
never in torture::raft: splits
";
        assert_eq!(table(tests.into_iter()), expected);
        assert_eq!(table([tally("raft_3A::one", &[])].into_iter()), "");
    }
}
