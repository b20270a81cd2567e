//! `History` copes with unanswered operations, and its checker is never taken for the user's task.

use labheap as _;
use raftlab::test::{Failure, History, Model, World, scenario};
use raftlab::time::Duration;

/// `Some` is a write, and `None` a read.
type Op = Option<u64>;

/// A register, or a checksum of all writes.
#[derive(Clone, Copy, Default)]
struct Cell {
    is_checksum: bool,
    /// The real time that a read takes.
    delay: Duration,
}

impl Model for Cell {
    type Op = Op;
    type Output = u64;
    type State = u64;

    fn initial(&self) -> u64 {
        0
    }

    fn step(&self, value: &u64, op: &Op, output: Option<&u64>) -> Option<u64> {
        let Some(written) = op else {
            #[expect(clippy::disallowed_methods, reason = "only the watchdog must notice")]
            std::thread::sleep(self.delay);
            return output.is_none_or(|read| read == value).then_some(*value);
        };
        Some(if self.is_checksum {
            value.wrapping_mul(1_000_003).wrapping_add(*written)
        } else {
            *written
        })
    }
}

/// Records `lost` unanswered writes of even numbers, followed by reads with these answers.
fn record(world: &World, model: Cell, lost: u64, reads: &[u64]) {
    let (history, client) = (History::new(world, model), world.client());
    for number in 1..=lost {
        history.perform(&client, Some(2 * number), |_| None);
    }
    for &answer in reads {
        history.perform(&client, None, |_| Some(answer));
    }
}

#[test]
fn unanswered_writes_may_take_effect_late_but_only_once() {
    let test = scenario("late writes").default_runs(1);
    test.run(|world| record(world, Cell::default(), 200, &[26, 24, 400]));
    test.expect_failure("what clients saw is not linearizable", |world| {
        record(world, Cell::default(), 200, &[26, 24, 26]);
    });
}

#[test]
fn a_slow_check_is_no_stuck_task() {
    let model = Cell { delay: Duration::from_secs(4), ..Cell::default() };
    scenario("a slow model").default_runs(1).run(move |world| record(world, model, 0, &[0]));
}

fn record_too_much(world: &World) {
    record(world, Cell { is_checksum: true, ..Cell::default() }, 20, &[1]);
}

#[test]
fn a_checker_that_gives_up_says_so() {
    let gives_up = "the history could not be checked";
    scenario("a checksum").default_runs(1).expect_failure(gives_up, record_too_much);
}

#[test]
fn a_checker_that_gives_up_hides_no_failure() {
    scenario("a checksum").default_runs(1).expect_failure("the scenario's own", |world| {
        record_too_much(world);
        world.fail(Failure::safety("the scenario's own"));
    });
}
