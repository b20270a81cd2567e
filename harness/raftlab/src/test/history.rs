//! Records client operations and checks them against a model.

use std::fmt::Debug;
use std::sync::Arc;

use labrecord::model::{Mark, Operation, Run, micros};
use labrecord::words::clip;
use labrt::sim;
use labworld::text::at;
use labworld::{Client, Failure, World};
use linearize::model::{self, Model, Verdict};
use linearize::{Budget, check_model};
use parking_lot::Mutex;

/// A record of client operations that is checked for linearizability against a [`Model`].
///
/// Wrap each client operation in [`perform`](Self::perform), which records its call and its return.
/// Clones share the same history, so each client task can have one.
///
/// The history is checked automatically when the scenario ends. If it is not linearizable, the
/// report names the first operation that cannot be linearized, and the timeline opens at that
/// operation.
///
/// ```
/// use raftlab::test::{History, Model, scenario};
///
/// /// A counter whose only operation adds a number and returns the sum.
/// struct Counter;
///
/// impl Model for Counter {
///     type Op = u64;
///     type Output = u64;
///     type State = u64;
///
///     fn initial(&self) -> u64 {
///         0
///     }
///
///     fn step(&self, count: &u64, add: &u64, output: Option<&u64>) -> Option<u64> {
///         let sum = count + add;
///         output.is_none_or(|output| *output == sum).then_some(sum)
///     }
/// }
///
/// scenario("a counter adds up").run(|world| {
///     let history = History::new(world, Counter);
///     let client = world.client();
///     let mut count = 0;
///     for add in [2, 3] {
///         history.perform(&client, add, |add| {
///             count += add; // a real test would call a server here
///             Some(count)
///         });
///     }
/// });
/// ```
pub struct History<M: Model>(Arc<Shared<M>>);

struct Shared<M: Model> {
    model: M,
    history: Mutex<model::History<M::Op, M::Output>>,
}

impl<M: Model> Clone for History<M> {
    fn clone(&self) -> Self {
        History(Arc::clone(&self.0))
    }
}

impl<M> History<M>
where
    M: Model<Op: Clone + Debug + Send, Output: Clone + Debug + Send, State: Debug>
        + Send
        + Sync
        + 'static,
{
    /// Creates an empty history that is checked when the world's scenario ends.
    pub fn new(world: &World, model: M) -> History<M> {
        let history = History(Arc::new(Shared { model, history: Mutex::default() }));
        let [ended, failing, drawn] = [(); 3].map(|()| history.clone());
        world.at_end(move || ended.check());
        // An inconclusive check must not hide the failure that the scenario has found.
        world.before_failing(move || {
            let failure = failing.failure(Budget::default());
            if let Some(violation) = failure.filter(|it| it.verdict == labworld::Verdict::Safety) {
                violation.raise();
            }
        });
        world.record(move |run| drawn.draw(run));
        history
    }

    /// Runs `action` on the client's node, records it as the operation `op`, and returns its
    /// result.
    ///
    /// `action` should return `None` if the outcome is unknown, for example after a timeout. The
    /// checker then allows the operation to take effect at any later time, or never. This method
    /// also returns `None` if shrinking omits the operation.
    pub fn perform(
        &self,
        client: &Client,
        op: M::Op,
        action: impl FnOnce(M::Op) -> Option<M::Output>,
    ) -> Option<M::Output> {
        let recorded = client.operation(shown(&op), || {
            let id = self.0.history.lock().call(client.name(), sim::elapsed(), op.clone());
            let output = action(op)?;
            self.0.history.lock().returned(id, sim::elapsed(), output.clone());
            Some(output)
        });
        recorded.flatten()
    }

    /// Checks the operations recorded so far, and fails the run if they are not linearizable or if
    /// the check is inconclusive.
    pub fn check(&self) {
        if let Some(failure) = self.failure(Budget::default()) {
            failure.raise();
        }
    }

    fn failure(&self, budget: Budget) -> Option<Failure> {
        let history = self.0.history.lock();
        let unanswered = history.operations().iter().filter(|it| it.returned.is_none());
        Some(match sim::unwatched(|| check_model(&self.0.model, &history, budget)) {
            Verdict::Linearizable(_) => return None,
            Verdict::NotLinearizable(found) => Failure::safety("what clients saw is not linearizable")
                .expected("each operation takes effect at one instant between its call and its return, as in the model")
                .observed(format!(
                    "{}, which cannot be linearized. One valid order of the earlier operations ends in the state {}",
                    describe(&history[found.operation]),
                    shown(&found.state)
                ))
                .always(),
            Verdict::Unknown { used_up, .. } => Failure::undecided_history()
                .observed(format!(
                    "the checker gave up: it ran out of {used_up} on {} operations, {} of them unanswered",
                    history.len(),
                    unanswered.count()
                ))
                .hint("whether you can reduce overlapping or unanswered operations, or implement `Model::key` and `Model::is_read_only`")
                .with_history(history.operations().iter().map(|operation| describe(operation) + "\n").collect()),
        })
    }

    fn draw(&self, run: &mut Run) {
        let (model, history) = (&self.0.model, self.0.history.lock());
        let (orders, culprit) = match check_model(model, &history, Budget::default()) {
            Verdict::Linearizable(orders) => (orders.into_values().collect(), None),
            Verdict::NotLinearizable(found) => (vec![found.prefix], Some(found.operation.0)),
            Verdict::Unknown { .. } => {
                run.note_undecided_history();
                (Vec::new(), None)
            }
        };
        let initial = model.initial();
        let drawn = history.operations().iter().enumerate().map(|(n, operation)| Operation {
            client: operation.client.to_string(),
            key: model.key(&operation.op).to_owned(),
            call: shown(&operation.op),
            reads: operation
                .output()
                .is_some_and(|output| model.is_read_only(&initial, &operation.op, output)),
            replaces: false,
            value: None,
            answer: operation.output().map(shown),
            from: micros(operation.called.time),
            to: operation.returned.as_ref().map(|returned| micros(returned.at.time)),
            point: None,
            mark: (culprit == Some(n)).then_some(Mark::Culprit),
            entries: Vec::new(),
        });
        run.add_history(drawn.collect(), orders.iter().map(|order| order.iter().map(|id| id.0)));
        // A scenario may have several histories.
        run.operations.sort_by_key(|operation| operation.from);
    }
}

fn describe(operation: &model::Operation<impl Debug, impl Debug>) -> String {
    let model::Operation { client, op, called, .. } = operation;
    let answer = operation.output().map_or_else(|| "no answer".to_owned(), shown);
    format!("{client} called {} {}, and got {answer}", shown(op), at(called.time))
}

fn shown(value: &impl Debug) -> String {
    clip(&format!("{value:?}"), 120)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// A counter whose only operation adds a number, and returns the sum.
    struct Counter;

    impl Model for Counter {
        type Op = u64;
        type Output = u64;
        type State = u64;

        fn initial(&self) -> u64 {
            0
        }

        fn step(&self, count: &u64, add: &u64, output: Option<&u64>) -> Option<u64> {
            Some(count + add).filter(|sum| output.is_none_or(|output| output == sum))
        }
    }

    /// Returns two overlapping additions, of which the later one has taken effect first.
    fn overtaken() -> History<Counter> {
        let ms = Duration::from_millis;
        let mut history = model::History::default();
        let (first, second) = (history.call("C0", ms(1), 1), history.call("C1", ms(2), 10));
        history.returned(first, ms(3), 11);
        history.returned(second, ms(4), 10);
        History(Arc::new(Shared { model: Counter, history: Mutex::new(history) }))
    }

    #[test]
    fn an_undecided_history_is_attached_and_not_blamed_on_the_servers() {
        assert_eq!(overtaken().failure(Budget::default()), None);
        let failure = overtaken().failure(Budget::of_steps(1)).unwrap();
        assert_eq!(failure.verdict, labworld::Verdict::Tester);
        let text = failure.attachment.unwrap().text;
        assert!(text.starts_with("C0 called 1 ") && text.ends_with(", and got 10\n"), "{text}");
    }

    #[test]
    fn the_timeline_shows_when_operations_took_effect() {
        let mut run = Run::default();
        overtaken().draw(&mut run);
        let points: Vec<_> = run.operations.iter().map(|operation| operation.point).collect();
        assert_eq!(points, [Some(2000), Some(2000)]);
    }
}
