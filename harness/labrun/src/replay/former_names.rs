//! The former test names and failure titles that stored replay files may have.

use labrecord::RENAMED;

/// Old test names in `torture_directed`, each paired with the current test that runs the same scenario.
const DIRECTED: [(&str, &str); 10] = [
    ("a_leader_that_leads_again_begins_anew", OLD_REPLIES),
    (
        "a_snapshot_takes_away_no_entry_that_follows_it",
        "raft_3D::transfer::entries_after_a_snapshot_are_kept",
    ),
    ("an_answer_to_an_earlier_leadership_counts_for_nothing", OLD_REPLIES),
    ("figure_7_c_one_entry_too_much", "torture_directed::figure_7_c_one_extra_entry"),
    ("figure_7_d_a_term_too_much", "torture_directed::figure_7_d_an_extra_term"),
    ("figure_7_f_several_terms_too_much", "torture_directed::figure_7_f_several_extra_terms"),
    (
        "figure_8_d_an_old_entry_on_a_majority_is_not_committed",
        "raft_3C::old_terms::copies_of_an_old_entry_commit_nothing",
    ),
    (
        "heartbeats_commit_nothing_of_a_stale_tail",
        "raft_3B::repair::heartbeats_commit_no_stale_entries",
    ),
    (
        "who_led_before_is_the_only_one_that_can_win",
        "torture_directed::a_former_leader_is_the_only_server_that_can_win",
    ),
    (
        "who_was_away_learns_what_an_earlier_leader_committed",
        "torture_directed::an_idle_leader_sends_its_commit_index",
    ),
];

const OLD_REPLIES: &str = "raft_3C::old_terms::replies_to_an_earlier_leadership_are_ignored";

/// Returns a test's current path.
pub(super) fn current_test_name(test: &str) -> &str {
    let name = test.strip_prefix("torture_directed::");
    DIRECTED.iter().find(|(former, _)| Some(*former) == name).map_or(test, |(_, current)| current)
}

/// Pairs of (old, current) failure titles. A failure that a replay file records under the old title may be reported
/// under the current one.
const TITLES: &[(&str, &str)] = &[
    ("a clerk panicked", "a client panicked"),
    ("a get returned a wrong value", "a get did not return the value that the test expects"),
    ("a get returned a wrong value", "a minority completed an operation"),
    (
        "an applied entry is not on the disks of a majority",
        "an applied entry is lost if a majority restarts",
    ),
    ("the history is too hard to check", "the history could not be checked"),
    ("two servers applied different commands at one index", ONE_PLACE),
    ("a server applied another command at an index after its restart", ONE_PLACE),
    (
        "one command was applied with two terms",
        "two servers applied different commands at one index",
    ),
    (
        "one command was applied with two terms",
        "a server applied another command at an index after its restart",
    ),
    ("a key went back to an older version", "a write was lost in a move"),
    ("a write was undone", "a key went back to an older version"),
    ("a group answers for a shard that it has given away", "a key went back to an older version"),
    ("a write was lost in a move", "a key went back to an older version"),
    (
        "a shard that has moved away is not deleted",
        "a group has keys of a shard that it has given away",
    ),
    ("a shard that has moved away is not deleted", "snapshots are too large after a move"),
    (
        "work is done twice by healthy workers",
        "two calls of reduce each get only some of a key's values",
    ),
    ("work is done twice by healthy workers", "map or reduce gets wrong arguments"),
    ("the term keeps changing", "no agreement"),
    (labrecord::STUCK_TASK, labrecord::TOO_MUCH_MEMORY),
    ("the test took too long", labrecord::LOCKED_WAIT),
    ("too many tasks", labrecord::LOCKED_WAIT),
    ("too many steps", labrecord::LOCKED_WAIT),
    ("too much traffic", labrecord::LOCKED_WAIT),
    ("too much memory", labrecord::LOCKED_WAIT),
    ("a group takes no snapshots", "a server takes no new snapshot"),
    ("nobody acquires a free lock", "nobody acquires a lock that no client holds"),
    ("a resent put took effect, but returned WrongVersion", "a put was wrongly rejected"),
    ("no put returned Maybe", "this never happened: a put returns Maybe after its reply was lost"),
    (
        "a change is published before its shards have moved",
        "a change ends although a group is down",
    ),
    ("a change is published before its shards have moved", "a shard is not served"),
    ("servers executed different operations", "two operations were executed at one position"),
    ("completed requests are never cleaned up", "channels or condition variables pile up"),
    (
        "two servers applied different commands at one index",
        "a server applied another command at an index after its restart",
    ),
    (
        "two servers applied different commands at one index",
        "one command was applied with two terms",
    ),
    (
        "two servers committed different entries at one index",
        "a server committed two different entries at one index",
    ),
];

const ONE_PLACE: &str = "two different commands were applied with one index and term";

/// The old, generic titles for wrong output in Lab 1, and the specific titles that replace them.
const OUTPUT: [&[&str]; 2] = [
    &["the job is done, but its output is wrong", "a worker exits before the output is right"],
    &[
        "the job is done, but an output file is missing",
        "a worker exits while an output file is missing",
        "the output has the pairs of an input twice",
        "the output lacks the pairs of an input",
        "the output lacks lines",
        "the output has a wrong line",
    ],
];

/// Returns `true` if two titles may name the same failure. `in_file` is the title in a replay file, and `title` is the
/// title that is reported now.
pub(super) fn is_same_failure(in_file: &str, title: &str) -> bool {
    in_file == title
        || TITLES.contains(&(in_file, title))
        || RENAMED.contains(&(in_file, title))
        || (OUTPUT[0].contains(&in_file) && OUTPUT[1].contains(&title))
}
