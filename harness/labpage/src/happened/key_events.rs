//! Ranks the steps of a whole report for a short one. It goes by a step's kind and weight, never by its text.

use std::cmp::Reverse;

use labrecord::KeyEvent;

use super::{Interest, Progress, Step, Weight};

/// Why a step is shown, from the best reason to the weakest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// A clue among the steps of the failed operation.
    OwnClue,
    Progress,
    Clue,
    Other(Weight),
}

/// Returns the steps that concern the failure, most important first. Of equally important steps, the latest is first.
pub fn key_events(happened: &[Step], progress: Option<&Progress>) -> Vec<KeyEvent> {
    let followed = progress.into_iter().flat_map(|progress| &progress.steps);
    let mut steps: Vec<(&Step, bool)> = happened.iter().map(|step| (step, false)).collect();
    steps.extend(followed.map(|step| (step, true)));
    steps.sort_by_key(|(step, _)| step.at);

    let mut ranked = Vec::new();
    for (order, (step, is_followed)) in steps.into_iter().enumerate().rev() {
        let rank = match (step.interest, step.weight) {
            (Interest::Filler, _) | (Interest::Plain, Weight::Context) => continue,
            (Interest::Clue, _) if is_followed => Rank::OwnClue,
            (_, Weight::Decisive) if is_followed => Rank::Progress,
            (Interest::Clue, _) => Rank::Clue,
            // What the test did says less about a bug than what happened to the subject.
            (Interest::Plain, Weight::Fault) => Rank::Other(Weight::Holder),
            (Interest::Plain, weight) => Rank::Other(weight),
        };
        let (text, is_routine) =
            (step.text.replace('\n', " "), rank > Rank::Other(Weight::Decisive));
        ranked.push((rank, KeyEvent { order, at: step.at, text, is_routine }));
    }
    ranked.sort_by(|(a, first), (b, second)| {
        (a, Reverse(first.order)).cmp(&(b, Reverse(second.order)))
    });
    ranked.into_iter().map(|(_, event)| event).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_failed_operation_and_the_clues_come_first() {
        let step = |at, weight, text: &str| Step::new(at, weight, text.to_owned());
        let happened = [
            step(1, Weight::Context, "old copy").clue(),
            step(2, Weight::Fault, "crash"),
            step(3, Weight::Holder, "snapshot").clue(),
            step(4, Weight::History, "copy").clue(),
            step(6, Weight::Decisive, "commit"),
            step(7, Weight::Context, "log line"),
            step(8, Weight::Decisive, "call in flight").filler(),
        ];
        let steps = vec![
            step(0, Weight::Decisive, "own copy").clue(),
            step(5, Weight::Decisive, "answer"),
            step(9, Weight::History, "routine"),
        ];
        let events = key_events(&happened, Some(&Progress { steps, finding: None }));
        let texts: Vec<&str> = events.iter().map(|event| &*event.text).collect();
        assert_eq!(
            texts,
            ["own copy", "answer", "copy", "snapshot", "old copy", "commit", "routine", "crash"]
        );
        assert_eq!(events.iter().position(|event| event.is_routine), Some(6));
    }
}
