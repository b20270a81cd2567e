//! Property tests that compare `check_model` with the brute-force checker.

use std::cell::Cell;
use std::time::Duration;

use linearize::model::{Counterexample, History, Model, Verdict};
use linearize::{Budget, KvOp, KvOutput, OpId, check_model};
use proptest::prelude::*;
use proptest::test_runner::{TestCaseError, TestCaseResult};

use super::brute_force::{Constraint, Store, apply, constraints, has_order, of_key, verify_order};
use super::histories::{histories, mostly_unanswered, of_all_kinds, two_keys};
use super::{bump, for_each};

/// A model of a store with get, put and append. If `knows_reads` is set, it tells the search that gets are read-only.
struct Strings {
    knows_reads: bool,
}

impl Model for Strings {
    type Op = KvOp;
    type Output = KvOutput;
    type State = String;

    fn initial(&self) -> String {
        String::new()
    }

    fn step(&self, value: &String, op: &KvOp, output: Option<&KvOutput>) -> Option<String> {
        let mut store = Store::from([(op.key().to_string(), value.clone())]);
        let answer = apply(&mut store, op);
        output.is_none_or(|output| *output == answer).then(|| store.remove(&**op.key()).unwrap())
    }

    fn key<'a>(&self, op: &'a KvOp) -> &'a str {
        op.key()
    }

    fn is_read_only(&self, _: &String, op: &KvOp, _: &KvOutput) -> bool {
        self.knows_reads && matches!(op, KvOp::Get(_))
    }
}

#[test]
fn verdicts_agree_with_brute_force() {
    compare_with_brute_force(of_all_kinds(14, 6), Budget::default());
}

#[test]
fn verdicts_agree_with_brute_force_if_most_operations_are_unanswered() {
    compare_with_brute_force(mostly_unanswered(18), Budget::default());
}

/// With few steps, the search that repeats unanswered operations decides many histories.
#[test]
fn verdicts_agree_with_brute_force_on_a_small_budget() {
    compare_with_brute_force(mostly_unanswered(18), Budget::of_steps(100));
}

fn compare_with_brute_force(histories: impl Strategy<Value = linearize::History>, budget: Budget) {
    let [yes, no] = [const { Cell::new(0) }; 2];
    for_each(4000, histories, |history| {
        let all = constraints(&history);
        for knows_reads in [false, true] {
            let model = Strings { knows_reads };
            match check_model(&model, &history, budget) {
                Verdict::Linearizable(orders) => {
                    bump(&yes);
                    for (_, operation) in &all {
                        prop_assert!(orders.contains_key(operation.op.key()));
                    }
                    for (key, order) in &orders {
                        verify_order(&of_key(&all, key), order).map_err(TestCaseError::fail)?;
                    }
                }
                Verdict::NotLinearizable(found) => {
                    bump(&no);
                    prop_assert!(!has_order(&all));
                    counterexample_is_true(&of_key(&all, &found.key), &found)?;
                }
                Verdict::Unknown { .. } => prop_assert_ne!(budget, Budget::default()),
            }
        }
        Ok(())
    });
    assert!(yes.get() > 800 && no.get() > 800, "{yes:?} {no:?}");
}

/// Checks a counterexample by brute force. The *earlier* operations are those that returned before `found.operation`
/// returned. Two things must hold:
///
/// - `found.prefix` linearizes all the earlier operations, and leads to `found.state`.
/// - No valid order includes `found.operation` together with all the earlier operations.
fn counterexample_is_true(all: &[Constraint], found: &Counterexample<String>) -> TestCaseResult {
    let operation = |id: OpId| &all.iter().find(|(other, _)| *other == id).unwrap().1;
    let end = operation(found.operation).returned().unwrap().0;
    let returned_by =
        |constraint: &Constraint| constraint.1.returned().is_some_and(|(at, _)| at <= end);

    let is_explained = |constraint: &Constraint| {
        constraint.0 != found.operation
            && (returned_by(constraint) || found.prefix.contains(&constraint.0))
    };
    let explained: Vec<Constraint> =
        all.iter().filter(|constraint| is_explained(constraint)).cloned().collect();
    verify_order(&explained, &found.prefix).map_err(TestCaseError::fail)?;

    let mut store = Store::default();
    for &id in &found.prefix {
        apply(&mut store, &operation(id).op);
    }
    prop_assert_eq!(store.get(&*found.key).map_or("", String::as_str), &found.state);
    let culprit = operation(found.operation);
    prop_assert_ne!(&apply(&mut store, &culprit.op), culprit.returned().unwrap().1);

    // Some operations were still in progress when `culprit` returned, and each may or may not have taken effect by
    // then. Try every subset of these operations, and check that no subset allows a valid order.
    let (required, others): (Vec<Constraint>, Vec<Constraint>) =
        all.iter().cloned().partition(returned_by);
    let overlapping: Vec<&Constraint> =
        others.iter().filter(|constraint| constraint.1.called < end).collect();
    for subset in 0..1_u32 << overlapping.len() {
        let chosen = overlapping.iter().enumerate().filter(|(bit, _)| subset >> bit & 1 == 1);
        let mut constraints = required.clone();
        constraints.extend(chosen.map(|(_, &constraint)| constraint.clone()));
        prop_assert!(!has_order(&constraints));
    }
    Ok(())
}

#[test]
fn long_correct_histories_are_never_refuted() {
    let passed = Cell::new(0);
    for_each(30, histories(200, 0, two_keys()), |history| {
        let model = Strings { knows_reads: true };
        let verdict = check_model(&model, &history, Budget::of_steps(20_000));
        prop_assert!(!matches!(verdict, Verdict::NotLinearizable(_)), "{verdict:?}");
        if verdict.is_linearizable() {
            bump(&passed);
        }
        Ok(())
    });
    assert!(passed.get() >= 10, "{passed:?}");
}

/// Twelve overlapping appends can be ordered in too many ways for the search to rule them all out within its budget.
#[test]
fn an_undecided_key_neither_passes_nor_hides_a_violation() {
    let mut history = History::default();
    let append = |n: u32| KvOp::append("hard", n.to_string());
    let appends: Vec<OpId> =
        (0..12).map(|n| history.call("C", Duration::ZERO, append(n))).collect();
    for id in appends {
        history.returned(id, Duration::ZERO, KvOutput::Done);
    }
    let mut check_after_reading = |key: &str| {
        let get = history.call("C", Duration::ZERO, KvOp::get(key));
        history.returned(get, Duration::ZERO, KvOutput::value("never written"));
        check_model(&Strings { knows_reads: true }, &history, Budget::of_steps(1000))
    };

    assert_eq!(
        check_after_reading("hard"),
        Verdict::Unknown { key: "hard".into(), used_up: "steps" }
    );
    let verdict = check_after_reading("other");
    assert!(matches!(verdict, Verdict::NotLinearizable(found) if &*found.key == "other"));
}
