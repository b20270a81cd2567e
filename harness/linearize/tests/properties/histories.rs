//! Generates random histories with a few clients, as input for the property tests.

use std::collections::BTreeMap;
use std::time::Duration;

use linearize::{History, KvOp, KvOutput, OpId};
use proptest::prelude::*;

use super::brute_force::{Store, apply};

/// A kind of history, defined by two strategies: one generates its operations, and the other its wrong answers.
pub(crate) type Kind = (BoxedStrategy<KvOp>, BoxedStrategy<KvOutput>);

fn any_key() -> impl Strategy<Value = &'static str> {
    prop_oneof![3 => Just("x"), 1 => Just("y")]
}

/// Generates a text by concatenating `count` pieces, each chosen from the `|`-separated alternatives in `pieces`.
fn text(
    pieces: &'static str,
    count: std::ops::RangeInclusive<usize>,
) -> impl Strategy<Value = String> {
    let piece = proptest::sample::select(pieces.split('|').collect::<Vec<_>>());
    proptest::collection::vec(piece, count).prop_map(|pieces| pieces.concat())
}

/// Generates operations on two keys. There are few distinct values, so that the operations interact.
pub(crate) fn two_keys() -> Kind {
    let ops = prop_oneof![
        4 => any_key().prop_map(KvOp::get),
        1 => (any_key(), text("a|b", 0..=2)).prop_map(|(key, value)| KvOp::put(key, value)),
        3 => (any_key(), text("a|b", 0..=2)).prop_map(|(key, value)| KvOp::append(key, value)),
    ];
    let answers = prop_oneof![
        9 => text("a|b", 0..=3).prop_map(KvOutput::value),
        1 => Just(KvOutput::Done),
    ];
    (ops.boxed(), answers.boxed())
}

/// Generates operations on a single key.
///
/// `gets` is the relative weight of gets. `puts` and `appends` each hold a weight and the `|`-separated values to
/// choose from. `answers` generates the wrong answers.
fn one_key(
    gets: u32,
    puts: (u32, &'static str),
    appends: (u32, &'static str),
    answers: impl Strategy<Value = String> + 'static,
) -> Kind {
    let ops = prop_oneof![
        gets => Just(KvOp::get("x")),
        puts.0 => text(puts.1, 1..=1).prop_map(|value| KvOp::put("x", value)),
        appends.0 => text(appends.1, 1..=1).prop_map(|value| KvOp::append("x", value)),
    ];
    (ops.boxed(), answers.prop_map(KvOutput::value).boxed())
}

/// Generates a mix of histories. At one extreme, a value is rarely written twice. At the other, all values are nearly
/// identical.
pub(crate) fn of_all_kinds(turns: usize, wrong: u32) -> impl Strategy<Value = History> {
    prop_oneof![
        histories(turns, wrong, two_keys()),
        // Puts choose from many values, so the same value is rarely put twice.
        histories(
            turns,
            wrong,
            one_key(
                3,
                (2, "a|b|c|d|e|f|g|h"),
                (1, "p|q"),
                (text("a|b|c|d|e|f|g|h", 1..=1), text("p|q", 0..=1))
                    .prop_map(|(put, appended)| put + &appended)
            )
        ),
        // Many puts, some of them of empty or repeated values.
        histories(
            turns,
            wrong,
            one_key(1, (1, "|a|ab|b|c|d"), (1, "|a|b|bc|d"), text("a|b|c|d", 0..=3))
        ),
        // Appends of several lengths that consist almost entirely of one letter.
        histories(
            turns,
            wrong,
            one_key(2, (0, ""), (3, "aa|aaa|ab|aaaaa"), text("aa|aaa|ab", 0..=3))
        ),
    ]
}

/// Generates single-key histories in which every write uses a different letter, starting from `a`. Wrong answers are
/// built from the first four letters.
pub(crate) fn unique(turns: usize, wrong: u32) -> impl Strategy<Value = History> {
    let kind = one_key(4, (2, FRESH), (3, FRESH), text("a|b|c|d", 0..=2));
    histories(turns, wrong, kind)
}

/// Generates single-key histories in which most operations never return.
pub(crate) fn mostly_unanswered(turns: usize) -> impl Strategy<Value = History> {
    let lossy = |kind| histories_with_losses(turns, 12, 10, kind);
    prop_oneof![
        lossy(one_key(2, (3, FRESH), (0, ""), text("a|b|c|d", 0..=1))),
        lossy(one_key(2, (3, "|a|b"), (0, ""), text("a|b|c", 0..=1))),
        lossy(one_key(2, (2, "|a|b"), (2, "a|b"), text("a|b", 0..=3))),
    ]
}

/// A placeholder value, which `play` replaces with a letter that has not been written yet.
const FRESH: &str = "?";

/// One step of a generated history: a client's number, an operation and an `Ending`. An idle client calls the
/// operation. A busy client instead finishes its current operation, as the `Ending` describes.
type Turn = (usize, KvOp, Ending);

#[derive(Debug, Clone)]
enum Ending {
    /// The operation takes effect and returns the correct answer.
    Right,
    /// The operation takes effect now, but does not return until the next `Turn` of the same client.
    Slow,
    /// The operation takes effect but never returns.
    LostReply,
    /// The operation never returns, and takes effect just before the next operation does.
    Late,
    /// The operation never returns and has no effect.
    LostRequest,
    /// The operation returns this answer, regardless of the store's contents. The `bool` says whether the operation
    /// also takes effect.
    Wrong(KvOutput, bool),
    /// The operation has no effect, and answers from an old state of the store. The number says how old: 0 is the state
    /// before the latest operation, 1 is the state before the last two operations, and so on.
    Stale(usize),
}

/// Generates histories whose length is at most `turns`. `wrong` is the approximate number of incorrect operations for
/// every 17 correct ones.
pub(crate) fn histories(turns: usize, wrong: u32, kind: Kind) -> BoxedStrategy<History> {
    histories_with_losses(turns, wrong, 1, kind)
}

/// `lost` is the weight of each way in which an operation can go unanswered.
fn histories_with_losses(
    turns: usize,
    wrong: u32,
    lost: u32,
    (ops, answers): Kind,
) -> BoxedStrategy<History> {
    let right = prop_oneof![
        9 => Just(Ending::Right),
        5 => Just(Ending::Slow),
        lost => Just(Ending::LostReply),
        lost => Just(Ending::Late),
        lost => Just(Ending::LostRequest),
    ];
    let answer = (answers, any::<bool>()).prop_map(|(output, took)| Ending::Wrong(output, took));
    let stale = (0..3_usize).prop_map(Ending::Stale);
    let ending = prop_oneof![34 => right, wrong => answer, wrong => stale];
    proptest::collection::vec((0..4_usize, ops, ending), 0..=turns).prop_map(play).boxed()
}

fn play(turns: Vec<Turn>) -> History {
    let mut history = History::default();
    let mut store = Store::default();
    // The state of the store before each of the last three operations, most recent first.
    let mut past = vec![store.clone(); 3];
    // The current operation of each client, with its answer if it has taken effect.
    let mut busy: BTreeMap<usize, (OpId, Option<KvOutput>)> = BTreeMap::new();
    let mut late: Vec<OpId> = Vec::new();
    let mut letters = 'a'..;
    for ((client, mut op, ending), micros) in turns.into_iter().zip(1..) {
        let time = Duration::from_micros(micros * 7);
        let id = match busy.remove(&client) {
            None => {
                if let KvOp::Put(_, text) | KvOp::Append(_, text) = &mut op
                    && text.as_str() == FRESH
                {
                    *text = letters.next().unwrap().to_string().into();
                }
                let id = history.call(format!("C{client}"), time, op);
                busy.insert(client, (id, None));
                continue;
            }
            Some((id, Some(output))) => {
                history.returned(id, time, output);
                continue;
            }
            Some((id, None)) => id,
        };
        let mut take_effect = || {
            for id in late.drain(..) {
                apply(&mut store, &history[id].op);
            }
            past.rotate_right(1);
            past[0] = store.clone();
            apply(&mut store, &history[id].op)
        };
        let output = match ending {
            Ending::Right => take_effect(),
            Ending::Slow => {
                busy.insert(client, (id, Some(take_effect())));
                continue;
            }
            Ending::LostReply => {
                take_effect();
                continue;
            }
            Ending::Late => {
                late.push(id);
                continue;
            }
            Ending::LostRequest => continue,
            Ending::Wrong(output, took_effect) => {
                if took_effect {
                    take_effect();
                }
                output
            }
            Ending::Stale(age) => apply(&mut past[age].clone(), &history[id].op),
        };
        history.returned(id, time, output);
    }
    history
}
