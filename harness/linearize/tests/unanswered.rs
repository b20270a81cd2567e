//! `check_model` decides a register's history with many unanswered writes, within the default budget.

use std::time::Duration;

use linearize::model::{History, Model, Verdict};
use linearize::{Budget, OpId, check_model};

/// `Some` is a write, and `None` a read. Both return the value after them.
type Op = Option<u64>;

struct Register {
    knows_reads: bool,
}

impl Model for Register {
    type Op = Op;
    type Output = u64;
    type State = u64;

    fn initial(&self) -> u64 {
        0
    }

    fn step(&self, value: &u64, write: &Op, output: Option<&u64>) -> Option<u64> {
        write.or_else(|| output.is_none_or(|read| read == value).then_some(*value))
    }

    fn is_read_only(&self, _: &u64, write: &Op, _: &u64) -> bool {
        self.knows_reads && write.is_none()
    }
}

fn perform(history: &mut History<Op, u64>, op: Op, output: u64) -> OpId {
    let id = history.call("C", Duration::ZERO, op);
    history.returned(id, Duration::ZERO, output);
    id
}

/// Builds a correct history of 2,000 operations, three at a time, which write `values` different values. 200 writes get
/// no answer, nor do some reads. Every second such write takes effect, after some delay.
fn lossy(values: u64) -> History<Op, u64> {
    let mut history = History::default();
    let (mut value, mut late, mut busy) = (0, Vec::new(), Vec::new());
    let mut state = 1_u64;
    let mut random = |below: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).unwrap() % below
    };
    for n in 0..2000 {
        if busy.len() == 3 {
            let (id, output) = busy.swap_remove(random(3));
            history.returned(id, Duration::ZERO, output);
        }
        let op = (n % 10 == 0 || random(2) == 0).then(|| 1 + n * 7 / 3 % values);
        let id = history.call("C", Duration::ZERO, op);
        if n % 10 == 0 || op.is_none() && random(50) == 0 {
            late.extend(op.filter(|_| n % 20 == 0));
            continue;
        }
        if !late.is_empty() && random(15) == 0 {
            value = late.swap_remove(random(late.len()));
        }
        value = op.unwrap_or(value);
        busy.push((id, value));
    }
    for (id, output) in busy {
        history.returned(id, Duration::ZERO, output);
    }
    history
}

fn culprit(history: &History<Op, u64>, knows_reads: bool) -> Option<OpId> {
    match check_model(&Register { knows_reads }, history, Budget::default()) {
        Verdict::Linearizable(_) => None,
        Verdict::NotLinearizable(found) => Some(found.operation),
        Verdict::Unknown { used_up, .. } => panic!("the checker ran out of {used_up}"),
    }
}

#[test]
fn a_stale_read_is_found_whether_or_not_values_repeat() {
    for (values, knows_reads) in
        [(u64::MAX, true), (u64::MAX, false), (1, true), (5, true), (100, false)]
    {
        let mut history = lossy(values);
        assert_eq!(culprit(&history, knows_reads), None);
        let stale = perform(&mut history, None, 0);
        assert_eq!(culprit(&history, knows_reads), Some(stale));
    }
}

#[test]
fn an_unanswered_write_takes_effect_only_once() {
    let mut history = lossy(u64::MAX);
    history.call("C", Duration::ZERO, Some(10_000));
    perform(&mut history, None, 10_000);
    perform(&mut history, Some(10_001), 10_001);
    let again = perform(&mut history, None, 10_000);
    assert_eq!(culprit(&history, true), Some(again));
}

#[test]
fn all_writes_may_be_unanswered_from_the_start() {
    let mut history = History::default();
    for value in 1..=200 {
        history.call("C", Duration::ZERO, Some(value));
    }
    for value in (1..=200).rev() {
        perform(&mut history, None, value);
        for other in (1..=4).map(|round| round * 1000 + value) {
            perform(&mut history, Some(other), other);
            perform(&mut history, None, other);
        }
    }
    assert_eq!(culprit(&history, true), None);
    let again = perform(&mut history, None, 100);
    assert_eq!(culprit(&history, true), Some(again));
}

/// `Some` appends an entry, and `None` reads the log.
struct Log;

impl Model for Log {
    type Op = Option<String>;
    type Output = Vec<String>;
    type State = Vec<String>;

    fn initial(&self) -> Vec<String> {
        Vec::new()
    }

    fn step(
        &self,
        log: &Vec<String>,
        op: &Self::Op,
        read: Option<&Vec<String>>,
    ) -> Option<Vec<String>> {
        (op.is_some() || read.is_none_or(|read| read == log)).then(|| [log, op.as_slice()].concat())
    }
}

#[test]
fn the_memory_that_states_own_counts_towards_the_limit() {
    let check = |appends_between_reads: usize| {
        let (mut history, mut log) = (History::default(), Vec::new());
        for n in 1..=100 {
            log.push(format!("entry {n}"));
            let append = history.call("C", Duration::ZERO, log.last().cloned());
            if n % 10 != 1 {
                history.returned(append, Duration::ZERO, Vec::new());
            }
            if n % appends_between_reads == 0 {
                let read = history.call("C", Duration::ZERO, None);
                history.returned(read, Duration::ZERO, log.clone());
            }
        }
        // The steps would not fill this memory with states that own nothing.
        check_model(&Log, &history, Budget { steps: 20_000, bytes: 8 << 20, ..Budget::default() })
    };
    assert!(matches!(check(100), Verdict::Unknown { used_up: "memory", .. }));
    assert!(matches!(check(5), Verdict::Linearizable(_)));
}
