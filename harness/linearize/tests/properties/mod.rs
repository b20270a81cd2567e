//! Property tests that compare the checker with a brute-force checker on many small random histories.

mod brute_force;
mod histories;
mod models;

use std::cell::Cell;

use brute_force::{Constraint, before, constraints, has_order, of_key, verify_order};
use histories::{histories, of_all_kinds, two_keys, unique};
use linearize::{Budget, CheckResult, History, Violation, check, format};
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestCaseError, TestCaseResult, TestRunner};

/// Runs `test` on `cases` generated histories, and panics if it fails on any of them.
fn for_each(
    cases: u32,
    histories: impl Strategy<Value = History>,
    test: impl Fn(History) -> TestCaseResult,
) {
    let config = ProptestConfig {
        cases,
        failure_persistence: None,
        // The default random number generator is slow without optimizations, and would take most of the test's time.
        rng_algorithm: RngAlgorithm::XorShift,
        ..ProptestConfig::default()
    };
    if let Err(error) = TestRunner::new(config).run(&histories, test) {
        panic!("{error}");
    }
}

fn bump(counter: &Cell<u32>) {
    counter.set(counter.get() + 1);
}

/// Verifies every claim in each verdict by brute force. Also checks that many histories are rejected without a search.
#[test]
fn verdicts_agree_with_brute_force() {
    let [yes, no, immediately, contradictions] = [const { Cell::new(0) }; 4];
    // Each history has at most 16 steps. A call and a return take one step each, so that is room for eight operations.
    for_each(20_000, of_all_kinds(16, 6), |history| {
        let all = constraints(&history);
        let is_legal = has_order(&all);
        let orders = match check(&history, Budget::default()) {
            CheckResult::Linearizable(proof) => {
                bump(&yes);
                prop_assert!(is_legal);
                for (_, operation) in &all {
                    prop_assert!(proof.orders.contains_key(operation.op.key()));
                }
                proof.orders
            }
            CheckResult::NotLinearizable(violation) => {
                bump(&no);
                prop_assert!(!is_legal);
                blame_is_true(&of_key(&all, &violation.key), &violation, &contradictions)?;
                prop_assert!(violation.explain(&history).contains("cannot fit"));
                violation.others
            }
            CheckResult::Unknown(_) => panic!("so small a history was not decided"),
        };
        for (key, order) in &orders {
            verify_order(&of_key(&all, key), order).map_err(TestCaseError::fail)?;
        }
        if let CheckResult::NotLinearizable(violation) = check(&history, Budget::of_steps(0)) {
            bump(&immediately);
            prop_assert_eq!(violation.steps, 0);
            prop_assert!(!is_legal, "refuted without a search, but linearizable");
            blame_is_true(&of_key(&all, &violation.key), &violation, &contradictions)?;
        }
        Ok(())
    });
    let [yes, no, immediately, contradictions] =
        [yes, no, immediately, contradictions].map(|count| count.get());
    assert!(yes > 2000 && no > 2000 && contradictions > 100, "{yes} {no} {contradictions}");
    assert!(immediately * 5 > no * 2, "{immediately} of {no}");
}

#[test]
fn unique_values_are_decided_without_a_search() {
    let [yes, contradictions] = [const { Cell::new(0) }; 2];
    for_each(4000, unique(18, 6), |history| {
        let all = constraints(&history);
        match check(&history, Budget::of_steps(0)) {
            CheckResult::Linearizable(mut proof) => {
                bump(&yes);
                let order = proof.orders.remove("x").unwrap_or_default();
                verify_order(&all, &order).map_err(TestCaseError::fail)
            }
            CheckResult::NotLinearizable(violation) => {
                blame_is_true(&all, &violation, &contradictions)
            }
            CheckResult::Unknown(_) => Err(TestCaseError::fail("it takes a search")),
        }
    });
    assert!(yes.get() > 1000 && contradictions.get() > 50, "{yes:?} {contradictions:?}");
}

/// Checks the claims in `violation`:
///
/// - `operation` is the culprit: the first operation that cannot be linearized.
/// - `prefix` is a valid order for the part of the history before the culprit returns.
/// - The operations in `contradicts` really contradict the culprit, and each of them is needed for the contradiction.
fn blame_is_true(
    all: &[Constraint],
    violation: &Violation,
    contradictions: &Cell<u32>,
) -> TestCaseResult {
    let (culprit, operation) = all.iter().find(|(id, _)| *id == violation.operation).unwrap();
    let end = operation.returned().unwrap().0.place;
    prop_assert!(violation.is_longest);
    let prefix = before(all, end);
    prop_assert!(has_order(&prefix));
    verify_order(&prefix, &violation.prefix).map_err(TestCaseError::fail)?;
    let with_culprit = before(all, end + 1);
    prop_assert!(!has_order(&with_culprit));

    let mut core = with_culprit;
    for (id, operation) in &mut core {
        if id != culprit && !violation.contradicts.contains(id) {
            operation.returned = None;
        }
    }
    prop_assert!(!has_order(&core));
    for id in &violation.contradicts {
        bump(contradictions);
        let mut less = core.clone();
        less.iter_mut().find(|(other, _)| other == id).unwrap().1.returned = None;
        prop_assert!(has_order(&less), "{id:?} is not needed");
    }
    Ok(())
}

/// A history produced by a correct store is never rejected, either by the fast checks or by the search.
#[test]
fn a_history_that_really_happened_is_accepted() {
    for_each(20_000, of_all_kinds(24, 0), |history| {
        let refuted =
            matches!(check(&history, Budget::of_steps(0)), CheckResult::NotLinearizable(_));
        prop_assert!(!refuted, "refuted without a search");
        prop_assert!(check(&history, Budget::default()).is_linearizable());
        Ok(())
    });
}

/// These correct histories are too long for brute force, so the test verifies the order that the checker returns.
#[test]
fn long_correct_histories_pass() {
    for_each(100, histories(400, 0, two_keys()), |history| {
        let verdict = check(&history, Budget::default());
        let CheckResult::Linearizable(proof) = verdict else { panic!("{verdict:?}") };
        for (key, order) in &proof.orders {
            verify_order(&of_key(&constraints(&history), key), order)
                .map_err(TestCaseError::fail)?;
        }
        Ok(())
    });
}

#[test]
fn histories_survive_being_written_and_read() {
    // Generate only correct answers, because the text format cannot express an answer of the wrong type, such as a get
    // that returns `Done`.
    for_each(300, histories(40, 0, two_keys()), |history| {
        let text = format::write(&history);
        prop_assert_eq!(format::parse(&text), Ok(history), "{}", text);
        Ok(())
    });
}
