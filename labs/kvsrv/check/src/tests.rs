//! Uses small single-key histories to test the linearizability model's verdicts, and how mistakes are classified.

use std::time::Duration;

use kvapi::PutError::{self, Maybe, NoKey, WrongVersion};
use kvapi::{Version, Versioned};
use linearize::model::Verdict;

use crate::mistake::{self, Kind};
use crate::model::{Answer, History, Op, Output, Traffic, VersionedStore};

const ONCE: Traffic = Traffic { requests: 1, replies: 1, duplicated: false };
const RESENT: Traffic = Traffic { requests: 2, ..ONCE };

fn entry(value: &str, version: u64) -> Versioned {
    Versioned { value: value.to_owned(), version: Version(version) }
}

fn get(read: Option<Versioned>) -> (Op, Answer) {
    (Op { key: "k".to_owned(), put: None }, Answer { output: Output::Get(read), traffic: ONCE })
}

fn put(value: &str, version: u64, result: Result<(), PutError>, traffic: Traffic) -> (Op, Answer) {
    let op = Op { key: "k".to_owned(), put: Some(entry(value, version)) };
    (op, Answer { output: Output::Put(result), traffic })
}

/// Builds a history from `rounds`, and returns the kind of mistake in it, if any. The operations within a round are
/// concurrent, and the rounds run one after another.
fn mistake_in(rounds: &[&[(Op, Answer)]]) -> Option<Kind> {
    let mut history = History::default();
    for round in rounds {
        let call = |(op, _): &(Op, Answer)| history.call("C0", Duration::ZERO, op.clone());
        let ids: Vec<_> = round.iter().map(call).collect();
        for (id, (_, answer)) in ids.into_iter().zip(*round) {
            history.returned(id, Duration::ZERO, answer.clone());
        }
    }
    match VersionedStore::check(&history) {
        Verdict::Linearizable(_) => None,
        Verdict::NotLinearizable(found) => Some(mistake::find(&history, &found).kind),
        Verdict::Unknown { .. } => panic!("the history was not decided"),
    }
}

#[test]
fn either_of_two_maybes_may_have_won_but_one_has() {
    let race = [put("a", 0, Err(Maybe), RESENT), put("b", 0, Err(Maybe), RESENT)];
    assert_eq!(mistake_in(&[&race, &[get(Some(entry("a", 1)))]]), None);
    assert_eq!(mistake_in(&[&race, &[get(Some(entry("b", 1)))]]), None);
    assert_eq!(mistake_in(&[&race, &[get(None)]]), Some(Kind::MaybeUnsent));
    let both = [get(Some(entry("a", 1))), get(Some(entry("b", 1)))];
    assert_eq!(mistake_in(&[&race, &both]), Some(Kind::Fork));
}

#[test]
fn the_networks_copy_of_a_put_may_overtake_the_original() {
    let read = [get(Some(entry("a", 1)))];
    let rejected = |traffic| mistake_in(&[&[put("a", 0, Err(WrongVersion), traffic)], &read]);
    assert_eq!(rejected(Traffic { duplicated: true, ..ONCE }), None);
    assert_eq!(rejected(ONCE), Some(Kind::WronglyRejected));
    assert_eq!(rejected(RESENT), Some(Kind::RejectedAfterResend));
}

#[test]
fn a_rejected_put_took_effect_only_if_a_get_shows_it() {
    let rejected = [put("a", 0, Err(WrongVersion), RESENT)];
    assert_eq!(mistake_in(&[&rejected]), Some(Kind::WronglyRejected));
    assert_eq!(mistake_in(&[&rejected, &[get(None)]]), Some(Kind::WronglyRejected));
}

#[test]
fn errors_and_versions_are_checked() {
    let create = [put("a", 0, Ok(()), ONCE)];
    let after_creating = |operation| mistake_in(&[&create, &[operation]]);
    assert_eq!(mistake_in(&[&[put("a", 1, Err(NoKey), ONCE)]]), None);
    assert_eq!(mistake_in(&[&[put("a", 1, Ok(()), ONCE)]]), Some(Kind::WronglyAccepted));
    assert_eq!(mistake_in(&[&[put("a", 1, Err(WrongVersion), ONCE)]]), Some(Kind::WrongError));
    assert_eq!(mistake_in(&[&[get(Some(entry("", 0)))]]), Some(Kind::Invented));
    assert_eq!(after_creating(get(Some(entry("a", 2)))), Some(Kind::Invented));
    assert_eq!(after_creating(get(None)), Some(Kind::Stale));
    assert_eq!(after_creating(put("b", 0, Ok(()), ONCE)), Some(Kind::Fork));
}

/// Each round has 20 concurrent puts that return `Maybe`. Once one of them takes effect, the others have an outdated
/// version, so the model treats them as read-only. Without that shortcut, the search would visit 2^20 states per round.
#[test]
fn many_overlapping_maybes_are_refuted_within_the_budget() {
    let race = |version| -> Vec<_> {
        (0..20).map(|client| put(&client.to_string(), version, Err(Maybe), RESENT)).collect()
    };
    let stale = [get(Some(entry("7", 2)))];
    assert_eq!(mistake_in(&[&race(0), &race(1), &race(2), &stale]), Some(Kind::MaybeUnsent));
}
