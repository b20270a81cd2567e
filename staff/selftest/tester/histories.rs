//! Tests of the checks of elections and applied commands.

use labgob::Bytes;
use labtester::{Applied, Elections};
use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::{S0, S1, id, ms};

#[test]
fn a_term_has_one_leader_and_never_goes_back() {
    let mut elections = Elections::new(3);
    elections.saw(S0, 0, (Term(1), true), ms(1)).unwrap();
    elections.saw(S0, 0, (Term(2), false), ms(2)).unwrap();
    let failure = elections.clone().saw(S0, 0, (Term(1), false), ms(3)).unwrap_err();
    assert_eq!(failure.title, "a term decreased");
    let failure = elections.saw(S1, 0, (Term(1), true), ms(900)).unwrap_err();
    assert_eq!(failure.title, "two leaders in one term");
    assert_eq!(failure.observed, "S0 led T1 at 0.001 s, and S1 leads T1 at 0.900 s");
}

#[test]
fn a_term_survives_a_crash_once_it_was_surely_saved() {
    let mut elections = Elections::new(3);
    elections.saw(S0, 0, (Term(3), false), ms(0)).unwrap();
    elections.saw(S0, 0, (Term(4), false), ms(200)).unwrap();
    elections.crashed(S0, ms(249)); // T4 may not have been saved, T3 must
    elections.started(S0, 1);
    elections.clone().saw(S0, 1, (Term(3), false), ms(251)).unwrap();
    // An observation that was in progress when the server crashed does not count against its successor.
    elections.saw(S0, 0, (Term(4), false), ms(251)).unwrap();
    let failure = elections.saw(S0, 1, (Term(2), false), ms(251)).unwrap_err();
    assert_eq!(failure.title, "a term was forgotten in a crash");
}

/// Creates the history of two servers, and a command that S0 accepted as T1:i1.
fn history() -> Applied {
    let mut history = Applied::new(2);
    history.started(S0, 0, &[], ms(0)).unwrap();
    history.started(S1, 0, &[], ms(0)).unwrap();
    accept(&mut history, id(1, 1), "a");
    history
}

fn accept(history: &mut Applied, id: EntryId, command: &str) {
    let call = history.starting(&bytes(command));
    history.accepted(call, S0, id).unwrap();
}

fn apply(
    history: &mut Applied,
    server: ServerId,
    id: EntryId,
    command: &str,
) -> Result<(), String> {
    history.command(server, 0, id, &bytes(command), ms(10)).map_err(|failure| failure.title)
}

fn bytes(text: &str) -> Bytes {
    Bytes::from(text.as_bytes())
}

#[test]
fn all_servers_apply_the_same_commands_once_and_in_order() {
    let mut history = history();
    accept(&mut history, id(1, 2), "b");
    accept(&mut history, id(2, 2), "c");
    let first = (S0, id(1, 1), "a");
    for (applied, last, title) in [
        (&[first][..], (S1, id(1, 1), "a"), ""),
        (&[], (S0, id(1, 2), "b"), "apply out of order"),
        (&[first], first, "apply out of order"),
        (&[], (S0, id(1, 1), "z"), "the entry that start() returned holds another command"),
        (
            &[first, (S1, id(1, 1), "a"), (S0, id(1, 2), "b")],
            (S1, id(2, 2), "c"),
            "two servers applied different commands at one index",
        ),
    ] {
        let mut history = history.clone();
        for &(server, id, command) in applied {
            apply(&mut history, server, id, command).unwrap();
        }
        let (server, id, command) = last;
        let outcome = apply(&mut history, server, id, command);
        assert_eq!(outcome.err().unwrap_or_default(), title);
    }
}

#[test]
fn after_a_restart_it_begins_anew() {
    let mut history = history();
    apply(&mut history, S0, id(1, 1), "a").unwrap();
    assert_eq!(history.count(LogIndex(1)), 1);
    history.crashed(S0);
    assert_eq!(history.count(LogIndex(1)), 0);
    apply(&mut history, S0, id(1, 2), "its last words").unwrap();
    history.started(S0, 1, &[], ms(5)).unwrap();
    history.command(S0, 1, id(1, 1), &bytes("a"), ms(6)).unwrap();
}

#[test]
fn a_refused_command_is_never_applied() {
    let mut history = history();
    apply(&mut history, S0, id(1, 1), "a").unwrap();
    let call = history.starting(&bytes("b"));
    // A start() that was cut short by a crash may have worked.
    let mut crashed = history.clone();
    crashed.cut_short(call);
    apply(&mut crashed, S0, id(1, 2), "b").unwrap();
    // The command may be applied while start() is still running.
    apply(&mut history, S0, id(1, 2), "b").unwrap();
    assert_eq!(
        history.clone().refused(call).unwrap_err().title,
        "an entry that start() did not return was applied"
    );
    history.accepted(call, S0, id(1, 2)).unwrap();

    let call = history.starting(&bytes("c"));
    history.refused(call).unwrap();
    let title = apply(&mut history, S0, id(1, 3), "c").unwrap_err();
    assert_eq!(title, "an entry that start() did not return was applied");
}

#[test]
fn a_snapshot_holds_what_was_applied() {
    let mut history = history();
    apply(&mut history, S0, id(1, 1), "a").unwrap();
    let snapshot = history.snapshot_at(LogIndex(1));

    let install = |id, data: &[u8]| {
        let mut history = history.clone();
        let outcome = history.installed(S1, 0, id, data, ms(9));
        outcome.map(|()| history.progress(S1)).map_err(|failure| failure.title)
    };
    assert_eq!(install(id(1, 1), &snapshot), Ok(Some(LogIndex(1))));
    assert_eq!(install(id(2, 1), &snapshot), Err("a snapshot has the wrong index or term".into()));
    assert_eq!(install(id(1, 2), &snapshot), Err("a snapshot has the wrong index or term".into()));
    assert_eq!(install(id(1, 1), &snapshot[1..]), Err("a snapshot is damaged".into()));
}

#[test]
fn a_saved_snapshot_survives_a_crash() {
    let mut history = history();
    apply(&mut history, S0, id(1, 1), "a").unwrap();
    let snapshot = history.snapshot_at(LogIndex(1));
    history.saved(S0, &snapshot, ms(20)).unwrap();
    history.crashed(S0);
    history.clone().started(S0, 1, &snapshot, ms(30)).unwrap();
    let failure = history.started(S0, 1, &[], ms(30)).unwrap_err();
    assert_eq!(failure.title, "a snapshot was lost in a crash");
}
