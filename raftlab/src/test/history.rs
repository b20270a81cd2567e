//! Records what clients see, and checks it against a model.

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

/// The operations of all clients, which must be linearizable by a [`Model`]. Clones refer to the same history.
///
/// It is checked when the story ends. The report names the first operation that fits no order, and the timeline opens there.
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
    /// Creates an empty history in a world.
    pub fn new(world: &World, model: M) -> History<M> {
        let history = History(Arc::new(Shared { model, history: Mutex::default() }));
        let [ended, failing, drawn] = [(); 3].map(|()| history.clone());
        world.at_end(move || ended.check());
        world.before_failing(move || failing.check());
        world.record(move |run| drawn.draw(run));
        history
    }

    /// Lets a client perform an operation, and returns its result. If `action` returns `None`, the outcome is unknown:
    /// the operation may take effect at any later time, or never. Shrinking may leave it out, which also gives `None`.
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

    /// Fails the run unless the operations so far are linearizable.
    pub fn check(&self) {
        let history = self.0.history.lock();
        match check_model(&self.0.model, &history, Budget::default()) {
            Verdict::Linearizable(_) => {}
            Verdict::NotLinearizable(found) => {
                let model::Operation { client, op, called, returned } = &history[found.operation];
                let answer = returned.as_ref().map(|it| shown(&it.output)).unwrap_or_default();
                Failure::safety("what clients saw is not linearizable")
                    .expected("each operation takes effect at one instant between its call and its return, as in the model")
                    .observed(format!(
                        "{client} called {} {}, and got {answer}, which fits no order. One order of the earlier operations \
                         leads to the state {}",
                        shown(op), at(called.time), shown(&found.state)
                    ))
                    .always()
                    .raise();
            }
            Verdict::Unknown { used_up, .. } => Failure::budget("the history is too hard to check")
                .expected("the check decides whether it is linearizable")
                .observed(format!("it ran out of {used_up} for {} operations", history.operations().len()))
                .hint("whether fewer operations can overlap or stay unknown; and `Model::key` and `Model::is_read_only`")
                .raise(),
        }
    }

    fn draw(&self, run: &mut Run) {
        let (model, history) = (&self.0.model, self.0.history.lock());
        let culprit = match check_model(model, &history, Budget::default()) {
            Verdict::NotLinearizable(found) => Some(found.operation.0),
            _ => None,
        };
        let initial = model.initial();
        run.operations.extend(history.operations().iter().enumerate().map(|(n, it)| Operation {
            client: it.client.to_string(),
            key: model.key(&it.op).to_owned(),
            call: shown(&it.op),
            reads: it.output().is_some_and(|output| model.is_read_only(&initial, &it.op, output)),
            replaces: false,
            value: None,
            answer: it.output().map(shown),
            from: micros(it.called.time),
            to: it.returned.as_ref().map(|returned| micros(returned.at.time)),
            point: None,
            mark: (culprit == Some(n)).then_some(Mark::Culprit),
            entries: Vec::new(),
        }));
        // A story may have several histories.
        run.operations.sort_by_key(|operation| operation.from);
    }
}

fn shown(value: &impl Debug) -> String {
    clip(&format!("{value:?}"), 120)
}
