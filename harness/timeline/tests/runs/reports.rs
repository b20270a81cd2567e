//! Which hints a report has when the cause of its failure is known.

use labrecord::Verdict;
use timeline::Explanation;
use timeline::model::{EventKind, FailureReport};
use timeline::rules::findings;

use crate::Script;
use crate::violations::run;

/// Returns the beginning of each line of the hint.
fn hints(run: &timeline::Run) -> Vec<String> {
    let mut report = FailureReport { hint: "its own".to_owned(), ..run.verdict.clone().unwrap() };
    Explanation::of(run, &findings(run)).add_to(&mut report);
    report.hint.lines().map(|line| line.chars().take(25).collect()).collect()
}

#[test]
fn the_hint_of_the_check_stays_first() {
    let rejected = "9000+9000*4 S0 S1 Append term:1,prev:T1i2 term:1,success:false";
    let stall = run(&format!("{rejected}; 90000 fails liveness - no agreement"));
    assert_eq!(hints(&stall), ["its own", "check what a follower say"]);
    let cost = run("sent; sent; 9900 fails budget resource:bytes too many bytes");
    assert_eq!(hints(&cost), ["its own", "check what a leader sends"]);
    let panic = run("elected; saved; 9000 S1 started; panics");
    assert_eq!(hints(&panic), ["its own", "check how a server starts"]);
    assert_eq!(hints(&run("sent; 9900 fails safety -")), ["its own"]);
}

#[test]
fn a_violation_that_cannot_be_the_cause_is_only_noted() {
    let run = run("unsaved; 9900 fails safety index:1");
    let explanation = Explanation::of(&run, &findings(&run));
    assert_eq!((explanation.cause(), &explanation.earlier), (None, &None));
    assert!(explanation.unrelated.unwrap().text.contains("before it has saved its term"));
}

#[test]
fn the_beginning_of_a_run_shows_a_lasting_cause() {
    let mut run = run("stored; 4000 S1 restores 1 term:2,last:T0i0; 900000 fails safety index:2");
    let whole = Explanation::of(&run, &findings(&run)).cause();
    run.end = 5_000;
    assert!(whole.is_some() && Explanation::early_cause(&run) == whole);
}

#[test]
fn a_server_that_is_alone_is_told_what_it_lacks() {
    let cause = |script: &Script| {
        let verdict =
            FailureReport { kind: Verdict::Liveness, at: 9_000_000, ..FailureReport::default() };
        let run = timeline::Run { verdict: Some(verdict), ..script.0.clone() };
        Explanation::of(&run, &[]).cause().unwrap()
    };
    let mut script = Script::of(1);
    assert!(cause(&script).starts_with("when a candidate counts its votes"));
    script.event(9, 0, EventKind::Command { index: 1, term: 1, command: "a".to_owned() });
    assert!(cause(&script).starts_with("when a leader advances commitIndex"));
}
