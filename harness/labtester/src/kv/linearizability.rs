//! Checks that the history of client operations is linearizable, and explains any violation.

use labrt::sim;
use linearize::{Budget, CheckResult, History, Violation, check};

use super::pieces;
use crate::report::Failure;
use crate::text::at;

/// Fails the run unless this history is linearizable.
pub fn check_linearizable(history: &History, budget: Budget) {
    let failure = match check(history, budget) {
        CheckResult::Linearizable(_) => return,
        CheckResult::NotLinearizable(violation) => {
            not_linearizable(history, &violation)
        }
        CheckResult::Unknown(undecided) => Failure::undecided_history()
            .expected(
                "the tester can check the history within its budget. This is not a bug in your server",
            )
            .observed(format!(
                "no result for {} operations after {} steps, which used up its {}, {}",
                history.len(),
                undecided.steps,
                undecided.used_up,
                at(sim::elapsed())
            )),
    };
    failure.with_history(linearize::format::write(history)).raise()
}

fn not_linearizable(history: &History, violation: &Violation) -> Failure {
    let explanation = violation.explain(history);
    // Start the report with the operation that the timeline highlights.
    let culprit = &history[violation.operation];
    let own = pieces::find(history, &|op| op == culprit);
    let (observed, hint) = if let Some(own) = own {
        own
    } else if let Some((found, hint)) = pieces::find(history, &|_| true) {
        (format!("{explanation}\n  Another answer is wrong as well. {found}"), hint)
    } else {
        (explanation, "")
    };
    Failure::safety("what clients saw is not linearizable")
        .about(&culprit.client)
        .expected(
            "each operation appears to take effect once, at an instant between its call and its \
             return (Raft 8; Herlihy and Wing 1990)",
        )
        .observed(observed)
        .hint(hint)
}
