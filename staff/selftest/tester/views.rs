//! Tests of the checks of views.

use labtester::inspect::Observation;
use labtester::{Applied, Elections, Failure, Views};
use raftapi::{EntryId, LogIndex, RaftView, RoleView, ServerId, Term};

use super::{S0, S1, ms};
use crate::child::{GRADED, fails, on_one_line};

/// Returns the view of a follower in T2 whose log has entries of these terms, of which the first `commit` are
/// committed.
fn view(terms: &[u64], commit: u64) -> RaftView {
    RaftView {
        current_term: Term(2),
        role: RoleView::Follower { leader: Some(S0) },
        voted_for: Some(S0),
        last_included: EntryId::default(),
        entries: terms.iter().map(|term| Term(*term)).collect(),
        commit_index: LogIndex(commit),
        last_applied: LogIndex(commit),
        followers: Vec::new(),
    }
}

fn leader(terms: &[u64], commit: u64) -> RaftView {
    RaftView { role: RoleView::Leader, ..view(terms, commit) }
}

/// Checks a view, with which `get_state` returns `state`, in a term that begins at this millisecond.
fn check(
    history: &mut Views,
    server: ServerId,
    state: (Term, bool),
    view: RaftView,
    millis: u64,
) -> Result<(), Failure> {
    let mut elections = Elections::new(2);
    elections.saw(server, 0, state, ms(millis)).unwrap();
    let observation = Observation { incarnation: 0, state, view: Some(view) };
    history.check(server, observation, &elections, &Applied::new(2), ms(millis))
}

/// Checks these views one after the other, a second apart. Returns the failure of the last one.
fn shows(views: &[(ServerId, RaftView)]) -> Option<Failure> {
    let mut history = Views::new(2);
    let mut outcome = Ok(());
    for (n, (server, view)) in (0..).zip(views) {
        let state = (view.current_term, view.role == RoleView::Leader);
        outcome.unwrap();
        outcome = check(&mut history, *server, state, view.clone(), 1000 * n + 1);
    }
    outcome.err()
}

#[test]
fn a_leader_may_commit_an_old_entry_only_if_it_was_committed_before() {
    let [old, new] = [0, 1].map(|commit| leader(&[1], commit));
    assert!(shows(&[(S1, view(&[1], 1)), (S0, old.clone()), (S0, new.clone())]).is_none());

    for (first, millis, is_allowed) in [(S1, 15, true), (S0, 5, true), (S0, 15, false)] {
        let (id, command) = (EntryId { term: Term(1), index: LogIndex(1) }, vec![7].into());
        let mut applied = Applied::new(2);
        applied.started(first, 0, &[], ms(0)).unwrap();
        let call = applied.starting(&command);
        applied.accepted(call, first, id).unwrap();
        applied.command(first, 0, id, &command, ms(millis)).unwrap();

        let (mut history, state) = (Views::new(2), (Term(2), true));
        check(&mut history, S0, state, old.clone(), 10).unwrap();
        let observation = Observation { incarnation: 0, state, view: Some(new.clone()) };
        let outcome = history.check(S0, observation, &Elections::new(2), &applied, ms(20));
        assert_eq!(outcome.is_ok(), is_allowed, "{first} at {millis} ms");
    }
}

#[test]
fn the_five_properties_are_checked_from_look_to_look() {
    let title = |views: &[(ServerId, RaftView)]| shows(views).map(|failure| failure.title);
    let fine = [(S0, view(&[1, 1], 1)), (S0, view(&[1, 2, 2], 3)), (S1, view(&[1, 2], 2))];
    assert_eq!(title(&fine), None, "a follower replaces what is not committed");
    let indirectly = [(S0, leader(&[1, 2], 0)), (S0, leader(&[1, 2], 2))];
    assert_eq!(title(&indirectly), None, "an entry of the leader's term commits those before it");

    let other_vote = RaftView { voted_for: Some(S1), ..view(&[], 0) };
    for (first, second, expected) in [
        ((S0, leader(&[1, 2], 0)), (S0, leader(&[1, 1], 0)), "a leader changed its own log"),
        ((S0, leader(&[1, 2], 0)), (S0, leader(&[1], 0)), "a leader changed its own log"),
        (
            (S0, leader(&[1], 0)),
            (S0, leader(&[1], 1)),
            "a leader committed an entry of an earlier term by counting replicas",
        ),
        (
            (S0, view(&[1, 2], 0)),
            (S1, view(&[2, 2], 0)),
            "two logs share an entry but not the one before it",
        ),
        ((S0, view(&[1, 1], 2)), (S1, leader(&[1], 0)), "a leader lacks a committed entry"),
        (
            (S0, view(&[1, 1], 2)),
            (S1, view(&[1, 2], 2)),
            "two servers committed different entries at one index",
        ),
        ((S0, view(&[1, 1], 2)), (S0, view(&[1, 1], 1)), "the commit index decreased"),
        ((S0, view(&[], 0)), (S0, other_vote), "a server changed its vote within a term"),
    ] {
        assert_eq!(title(&[first, second]).as_deref(), Some(expected));
    }
}

#[test]
fn a_leader_that_lacks_an_entry_is_named_with_it() {
    let failure = shows(&[(S0, view(&[1, 1], 2)), (S1, leader(&[1], 0))]).unwrap();
    assert_eq!(
        failure.observed,
        "S0 shows T1:i2 as committed, at 0.001 s; S1 leads T2 at 1.001 s, and has a log that ends at T1:i1"
    );
}

#[test]
fn a_view_that_is_recorded_after_a_newer_one_is_ignored() {
    let mut history = Views::new(2);
    let mut saw =
        |terms: &[u64], at| check(&mut history, S0, (Term(2), true), leader(terms, 0), at);
    saw(&[2, 2], 2).unwrap();
    saw(&[2], 1).unwrap();
    assert_eq!(saw(&[2], 3).unwrap_err().title, "a leader changed its own log");
}

/// A student's view has a term, a role and a vote before it has a log.
#[test]
fn a_log_that_is_never_shown_is_not_checked() {
    let mut history = Views::new(2);
    let mut saw = |server, view: RaftView| {
        let state = (view.current_term, view.role == RoleView::Leader);
        check(&mut history, server, state, view, 1)
    };
    saw(S1, view(&[], 3)).unwrap();
    saw(S0, leader(&[], 3)).unwrap();
    let other_vote = RaftView { voted_for: Some(S1), ..leader(&[], 3) };
    assert_eq!(saw(S0, other_vote).unwrap_err().title, "a server changed its vote within a term");
    assert!(history.remarks()[0].starts_with("view() shows no log, "));
}

/// A view that contradicts `get_state` is reported, and is not used to fail the server.
#[test]
fn a_wrong_view_is_not_held_against_a_right_server() {
    let mut history = Views::new(2);
    for n in 0..20 {
        // The server leads T3, but shows a follower in T2 whose log keeps changing.
        let view = view(if n % 2 == 0 { &[1, 1] } else { &[2, 2] }, 2);
        check(&mut history, S0, (Term(3), true), view, 10 * n).unwrap();
    }
    let remarks = history.remarks();
    assert_eq!(
        remarks,
        [
            "view() contradicts get_state(): on S0, view() returned T2, not leading, and get_state() T3, \
          leading, from 0.000 to 0.050 s; the views of S0 were ignored from then on"
        ]
    );
    history.nothing();
    let unchecked = "view() returns None or is ignored, so these were not checked: ";
    assert!(history.remarks().iter().any(|remark| remark.starts_with(unchecked)));
}

#[test]
fn servers_that_have_sent_nothing_are_not_said_to_hide_their_views() {
    labsystem::lab("self", "a short life").run(|cluster| {
        cluster.finish();
        assert_eq!(*cluster.measures().notes.lock(), [""; 0]);
    });
}

#[test]
fn a_missing_view_is_mentioned_only_after_a_failure() {
    let failed = fails(labsystem::lab("self", "no view"), &[("LAB_VIEW", "no")], |cluster| {
        cluster.expect_one_leader();
        Failure::safety("a rule").always().raise();
    });
    let failed = on_one_line(failed);
    assert!(failed.contains("view() returns None"), "{failed}");

    let passed = GRADED.command().args(["3A::re_election", "LAB_VIEW=no"]).output().unwrap();
    let passed = on_one_line(passed);
    assert!(passed.contains("1 passed") && !passed.contains("view()"), "{passed}");
}
