use super::*;
use crate::testing::{entries, id, log};

#[test]
fn indexes_do_not_change_with_compaction() {
    let mut log = log(id(0, 0), &[1, 1, 2, 3]);
    log.compact_to(id(2, 3));
    assert_eq!((log.last_included(), log.last_entry()), (id(2, 3), id(3, 4)));
    let terms = [2, 3, 4, 5].map(|index| log.term_at(LogIndex(index)));
    assert_eq!(terms, [None, Some(Term(2)), Some(Term(3)), None]);
}

#[test]
fn only_a_different_term_is_a_conflict() {
    let log = log(id(0, 0), &[1, 1, 2]);
    let splice = |terms: &[u64]| {
        let mut log = log.clone();
        let conflict = log.splice(id(1, 1), entries(2, terms));
        (conflict, log.last_entry())
    };
    assert_eq!(splice(&[1]), (None, id(2, 3))); // a late request deletes nothing
    assert_eq!(splice(&[1, 2]), (None, id(2, 3)));
    assert_eq!(splice(&[1, 2, 2]), (None, id(2, 4)));
    assert_eq!(splice(&[1, 3]), (Some(LogIndex(3)), id(3, 3)));
    assert_eq!(splice(&[3]), (Some(LogIndex(2)), id(3, 2)));
}

#[test]
fn last_at_or_before_skips_whole_terms() {
    let log = log(id(1, 2), &[1, 4, 4, 6]); // indexes 3 to 6
    assert_eq!(log.last_at_or_before(id(9, 99)), Some(id(6, 6)));
    assert_eq!(log.last_at_or_before(id(5, 6)), Some(id(4, 5)));
    assert_eq!(log.last_at_or_before(id(4, 4)), Some(id(4, 4)));
    assert_eq!(log.last_at_or_before(id(3, 6)), Some(id(1, 3)));
    assert_eq!(log.last_at_or_before(id(1, 2)), Some(id(1, 2)));
    assert_eq!(log.last_at_or_before(id(1, 1)), None);
}

#[test]
fn a_batch_is_bounded_but_never_empty() {
    let log = log(id(0, 0), &[1, 1, 1]); // each command has 5 bytes
    let lengths = [0, 9, 10, 99].map(|max_bytes| log.batch_from(LogIndex(1), max_bytes).len());
    assert_eq!(lengths, [1, 1, 2, 3]);
    assert!(log.batch_from(LogIndex(4), 99).is_empty());
}
