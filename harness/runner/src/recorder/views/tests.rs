use raftapi::{EntryId, Term};

use super::*;

#[test]
fn a_snapshot_counts_as_installed_only_if_it_was_sent() {
    let (server, index, term) = (ServerId(0), LogIndex(2), Term(1));
    let mut views = Views::new(1);
    views.saw(server, Some(RaftView { entries: vec![term; 2], ..RaftView::default() }));
    let view = RaftView {
        last_included: EntryId { term, index },
        last_applied: index,
        ..RaftView::default()
    };
    let applied = |index| EventKind::Applied { index, term: 1, command: String::new() };
    assert_eq!(views.applied(server, Some(&view)), [applied(1), applied(2)]);
    views.offered.insert((server, index));
    assert_eq!(views.applied(server, Some(&view)), [EventKind::Installed { index: 2, term: 1 }]);
}
