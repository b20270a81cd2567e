//! Tests the hints in a report when the cause of the failure is known.

use labrecord::finding::{Finding, Source, choose};
use timeline::Explanation;
use timeline::model::Extension;
use timeline::rules::findings;

use crate::violations::run;

/// Returns the beginning of each line of the hint.
fn hints(run: &timeline::Run) -> Vec<String> {
    let mut all = Explanation::of(run, &findings(run)).findings(run, "");
    all.push(Finding::new(Source::Place, "its own"));
    choose(&all).hint(None).lines().map(|line| line.chars().take(25).collect()).collect()
}

#[test]
fn the_hint_of_the_check_stays_first() {
    assert_eq!(hints(&run("rejected")), ["its own", "check what a follower say"]);
    assert_eq!(hints(&run("sent; 9900 fails safety -")), ["its own"]);
}

#[test]
fn only_a_violation_outranks_the_hint_of_a_check() {
    let outranks = |run: &timeline::Run| {
        Explanation::of(run, &findings(run))
            .findings(run, "")
            .iter()
            .any(|found| found.is_conclusive)
    };
    let lost = |kind| {
        run(&format!("stored; 4000 S1 restores 1 term:2,last:T0i0; 900000 fails {kind} index:2"))
    };
    assert!(outranks(&lost("safety")));
    assert!(!outranks(&run("rejected")), "a pattern is only a guess");
    assert!(!outranks(&timeline::Run { extensions: vec![Extension::PreVote], ..lost("safety") }));
}

#[test]
fn a_violation_that_cannot_be_the_cause_is_not_reported() {
    let run = run("unsaved; 9900 fails safety index:1");
    let violations = findings(&run);
    assert!(violations.iter().any(|found| found.text.contains("a restart would lose its term")));
    assert_eq!(Explanation::of(&run, &violations).findings(&run, ""), []);
}

#[test]
fn a_hint_comes_with_its_evidence() {
    let run = run("rejected");
    let hint = choose(&Explanation::of(&run, &[]).findings(&run, "")).hint(None);
    assert!(hint.contains("the run shows: S0 got 4 rejections"), "{hint}");
}

#[test]
fn a_long_run_is_explained_by_its_beginning() {
    let mut end = run("rejected");
    end.gaps.push(labpage::happened::PARTIAL.to_owned());
    assert_eq!(findings(&end), [], "the election is missing only from the recording");

    let mut explanation = Explanation::of(&end, &[]);
    explanation.add_beginning(&timeline::Run { end: 20_000, ..run("sent; denied") });
    assert!(explanation.earlier.unwrap().text.starts_with("S1 acknowledged T1:i2"));
}
