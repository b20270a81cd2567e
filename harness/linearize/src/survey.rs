//! Detects gets that returned a value of an impossible length. This works even if a value does not show which writes
//! produced it.

use crate::item::Item;
use crate::kv::{KvOp, KvOutput};
use crate::list::{Event, events};

/// The maximum number of comparisons that `impossible_length` may make.
///
/// The `cutter` module, which splits the gets' answers into writes, also uses this limit. It raises the limit for each
/// byte of text.
pub(crate) const WORK: usize = 1 << 24;

/// Searches the operations on one key for a get with an impossible answer. Returns the indexes of that get and of all
/// operations that returned before the get did. Adds the number of comparisons to `work`.
pub(crate) fn survey(items: &[Item<'_>], work: &mut u64) -> Option<Vec<usize>> {
    let events = events(items);
    let last = impossible_length(items, &events, work).or_else(|| shrinks(items, &events))?;
    let returns = events.iter().filter(|event| event.is_return && event.place <= last);
    Some(returns.map(|event| event.item).collect())
}

/// A put, reduced to the length of its value and the position of its call in the history.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Base {
    len: usize,
    call: u64,
}

/// Looks for a get whose answer has an impossible length. Returns the position in the history at which the get
/// returned.
///
/// An answer's length must equal the length of one put's value (or 0, for the initial value) plus the lengths of some
/// subset of the appends. Only writes that were called before the get returned count.
fn impossible_length(items: &[Item<'_>], events: &[Event], work: &mut u64) -> Option<u64> {
    let mut puts = Vec::new();
    let mut appends = 0;
    let mut gets = 0;
    let mut longest = 0;
    for item in items {
        match item.op {
            KvOp::Put(..) => puts.push(Base { len: item.text().len(), call: item.call }),
            KvOp::Append(..) => appends += 1,
            KvOp::Get(_) => {
                gets += 1;
                longest = longest.max(item.text().len());
            }
        }
    }
    // If several puts have values of the same length, keep only the put that was called first.
    puts.sort_unstable();
    puts.dedup_by_key(|put| put.len);

    let words = longest / 64 + 1;
    let cost = appends * words + gets * puts.len();
    if cost > WORK {
        return None;
    }
    *work += cost as u64;

    // Subset sums: bit `n` is set if some subset of the appends called so far totals `n` bytes.
    let mut sums = vec![0; words];
    sums[0] = 1;
    for &Event { place, item, is_return } in events {
        match (items[item].op, items[item].output) {
            (KvOp::Append(_, piece), _) if !is_return => {
                add_all(&mut sums, piece.as_str().len());
            }
            (KvOp::Get(_), Some(KvOutput::Value(value))) if is_return => {
                let is_sum = |len: usize| sums[len / 64] >> (len % 64) & 1 == 1;
                let len = value.as_str().len();
                let called = puts.iter().filter(|put| put.call < place);
                let mut rests = called.filter_map(|put| len.checked_sub(put.len));
                if !is_sum(len) && !rests.any(is_sum) {
                    return Some(place);
                }
            }
            _ => {}
        }
    }
    None
}

/// For each `n` in the bitset `sums`, also inserts `n + length`, unless that is beyond the end of the bitset.
fn add_all(sums: &mut [u64], length: usize) {
    let (words, bits) = (length / 64, length % 64);
    for to in (words..sums.len()).rev() {
        let low = sums[to - words] << bits;
        let high = if bits > 0 && to > words { sums[to - words - 1] >> (64 - bits) } else { 0 };
        sums[to] |= low | high;
    }
}

/// Looks for a get with an impossible answer, and returns the position in the history at which that get returned. The
/// search stops when the first put is called, because it relies on the value only growing.
///
/// An answer is impossible in two cases:
///
/// - It is shorter than the text that had already been appended or read when the get was called.
/// - It diverges from an earlier answer, so that neither is a prefix of the other.
fn shrinks(items: &[Item<'_>], events: &[Event]) -> Option<u64> {
    let mut longest = "";
    let mut appended = 0;
    // The minimum length of each get's answer.
    let mut least = vec![0; items.len()];
    for &Event { place, item, is_return } in events {
        match (items[item].op, items[item].output) {
            (KvOp::Put(..), _) => break,
            (KvOp::Append(_, piece), _) if is_return => appended += piece.as_str().len(),
            (KvOp::Get(_), _) if !is_return => least[item] = longest.len().max(appended),
            (KvOp::Get(_), Some(KvOutput::Value(value))) => {
                let value = value.as_str();
                let (short, long) =
                    if value.len() < longest.len() { (value, longest) } else { (longest, value) };
                if value.len() < least[item] || !long.starts_with(short) {
                    return Some(place);
                }
                longest = long;
            }
            _ => {}
        }
    }
    None
}
