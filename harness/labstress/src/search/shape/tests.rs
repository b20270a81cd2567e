use raftapi::Term;

use super::*;

/// Returns the shape of the given logs. Each digit is the term of one entry, and spaces separate the servers' logs.
fn shape(logs: &str) -> u64 {
    let server = |log: &str| {
        let entries = log.bytes().map(|digit| Term((digit - b'0').into())).collect();
        Server { log: Log::of(&RaftView { entries, ..RaftView::default() }), ..Server::default() }
    };
    of(&logs.split(' ').map(server).collect::<Vec<_>>())
}

#[test]
fn shapes_ignore_ids_absolute_numbers_and_agreed_entries() {
    assert_eq!(shape("1 1 1"), shape("1123 1123 1123"));
    assert_eq!(shape("12 13 1"), shape("1224 122499 122466"));
}

#[test]
fn the_steps_of_figure_8_differ() {
    let steps =
        ["12 12 1 1 1", "12 12 1 1 13", "124 12 12 1 13", "13 13 13 13 13", "124 124 124 1 13"];
    assert_eq!(std::collections::BTreeSet::from(steps.map(shape)).len(), steps.len());
}
