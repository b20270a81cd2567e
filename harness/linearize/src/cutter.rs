//! Cuts the answers to gets into a base (what was put last, or "" at first) and appended pieces. The answers are
//! sorted, so that a prefix is cut only once, however many answers share it.

use std::ops::Range;

use crate::item::Item;
use crate::kv::{KvOp, KvOutput};
use crate::sort::{SortKey, by_text, sort};
use crate::survey::WORK;

/// Stands for a missing index in large tables, where an `Option` would double the size.
pub(crate) const NONE: usize = usize::MAX;
/// Maximum number of pieces that are searched for an equal one.
const LOOK_BACK: usize = 1024;

/// A prefix of an answer that the writes can produce, and one way in which they can.
pub(crate) struct Value {
    /// The equal writes of its last part, in [`Cuts::writes`].
    pub writes: Range<usize>,
    /// The value without its last piece; [`NONE`] if it is a base.
    pub before: usize,
    /// The value that is its base however it is cut, or [`NONE`].
    pub base: usize,
    /// The first place at which it can have been the value, however it is cut.
    pub since: u64,
    /// How often its last piece certainly occurs in `before`. Counted only if there are equal writes.
    repeats: u32,
    /// `true` if its last part is the same however it is cut.
    pub is_only: bool,
}

/// The answers of one key, cut into writes. This remains true if operations are weakened, or the last ones removed.
#[derive(Default)]
pub(crate) struct Cuts {
    /// The place of the call and the index of each write; the index of the initial value is [`NONE`]. Equal writes
    /// are adjacent, in the order of their calls.
    pub writes: Vec<(u64, usize)>,
    pub values: Vec<Value>,
    /// For each item, the value that it returned; [`NONE`] if it has none, or one that cannot be cut.
    pub answers: Vec<usize>,
    /// `true` if each value has only one sequence of writes, and no append is empty.
    pub is_unique: bool,
}

/// The distinct texts that were put, or those that were appended.
struct Words<'a> {
    /// In order, each with the index of the longest other word that it begins with, or [`NONE`].
    keys: Vec<SortKey<'a>>,
    /// The writes of word `n` are `starts[n]..starts[n + 1]` in [`Cuts::writes`].
    starts: Vec<usize>,
}

impl Cuts {
    /// Cuts all answers. Returns `None` if that takes too long, because many words are prefixes of one another.
    pub(crate) fn new(items: &[Item<'_>]) -> Option<Self> {
        let mut cuts =
            Self { answers: vec![NONE; items.len()], is_unique: true, ..Self::default() };
        let (mut puts, mut appends, mut gets) = (vec![by_text(b"", NONE)], Vec::new(), Vec::new());
        let mut left = WORK;
        for (i, item) in items.iter().enumerate() {
            let (kind, text) = match (item.op, item.output) {
                (KvOp::Put(_, text), _) => (&mut puts, text),
                (KvOp::Append(_, text), _) if !text.as_str().is_empty() => (&mut appends, text),
                (KvOp::Get(_), Some(KvOutput::Value(text))) => (&mut gets, text),
                _ => {
                    cuts.is_unique = false;
                    continue;
                }
            };
            left += 16 * text.as_str().len();
            kind.push(by_text(text.as_str().as_bytes(), i));
        }
        sort(&mut puts[1..]);
        sort(&mut appends);
        sort(&mut gets);
        let longest = appends.iter().map(|(_, text, _)| text.len()).max().unwrap_or(0);
        let (bases, pieces) = (cuts.words(puts, items), cuts.words(appends, items));
        // `spots[n]` is the value that consists of the first `n` bytes of `previous`.
        let (mut previous, mut spots): (&[u8], _) = (b"", Vec::new());
        for (_, text, get) in gets {
            let known = spots.len().min(common(previous, text) + 1);
            if known <= text.len() {
                spots.truncate(known);
                spots.resize(text.len() + 1, NONE);
                left = left.checked_sub(cuts.extend(NONE, &bases, text, &mut spots, known))?;
                for at in known.saturating_sub(longest)..text.len() {
                    let (before, least) = (spots[at], known.saturating_sub(at));
                    if before != NONE {
                        let work =
                            cuts.extend(before, &pieces, &text[at..], &mut spots[at..], least);
                        left = left.checked_sub(work)?;
                    }
                }
            }
            cuts.answers[get] = spots[text.len()];
            previous = text;
        }
        cuts.is_unique &= cuts.values.iter().all(|value| value.is_only && value.writes.len() == 1);
        Some(cuts)
    }

    /// Adds sorted writes, and returns their distinct texts.
    fn words<'a>(&mut self, sorted: Vec<SortKey<'a>>, items: &[Item<'_>]) -> Words<'a> {
        let (mut keys, mut starts) = (Vec::<SortKey<'_>>::new(), Vec::new());
        for (head, text, item) in sorted {
            if keys.last().is_none_or(|last| last.1 != text) {
                let mut shorter = keys.len().checked_sub(1).unwrap_or(NONE);
                while let Some(&(_, word, next)) = keys.get(shorter)
                    && !text.starts_with(word)
                {
                    shorter = next;
                }
                keys.push((head, text, shorter));
                starts.push(self.writes.len());
            }
            self.writes.push((items.get(item).map_or(0, |item| item.call), item));
        }
        starts.push(self.writes.len());
        Words { keys, starts }
    }

    /// Continues the value `before` with each word of at least `least` bytes that `rest` begins with, and enters the
    /// result in `spots` under the word's length. Returns the number of comparisons.
    fn extend(
        &mut self,
        before: usize,
        Words { keys, starts }: &Words<'_>,
        rest: &[u8],
        spots: &mut [usize],
        least: usize,
    ) -> usize {
        // Every word that `rest` begins with is a prefix of the last word that is not greater than `rest`.
        let key = by_text(rest, NONE);
        let mut next = keys.partition_point(|word| *word <= key).checked_sub(1).unwrap_or(NONE);
        let mut work = 0;
        while let Some(&(_, text, shorter)) = keys.get(next)
            && text.len() >= least
        {
            let writes = starts[next]..starts[next + 1];
            next = shorter;
            work += 1 + text.len().min(rest.len()) / 64;
            if !rest.starts_with(text) {
                continue;
            }
            let new = self.values.len();
            let (base, since) = self.values.get(before).map_or((new, 0), |v| (v.base, v.since));
            let repeats = if writes.len() > 1 { self.count(&writes, before) } else { 0 };
            let write = self.writes[writes.clone()].get(repeats as usize);
            let since = write.map_or(u64::MAX, |(call, _)| since.max(*call));
            if let Some(other) = self.values.get_mut(spots[text.len()]) {
                other.base = if other.base == base { base } else { NONE };
                other.since = other.since.min(since);
                other.is_only = false;
            } else {
                spots[text.len()] = new;
                self.values.push(Value { writes, before, base, since, repeats, is_only: true });
            }
        }
        work
    }

    /// Returns a lower bound on how often the text of `writes` occurs in a value.
    fn count(&self, writes: &Range<usize>, value: usize) -> u32 {
        let parts = std::iter::successors(self.values.get(value), |v| self.values.get(v.before));
        let mut certain = parts.take(LOOK_BACK).take_while(|part| part.is_only);
        certain.find(|part| part.writes == *writes).map_or(0, |part| part.repeats + 1)
    }

    /// Sets the ranks of appends to the order in which they appear in the answers.
    pub(crate) fn rank(&self, items: &mut [Item<'_>]) {
        for (rank, value) in (1..).zip(&self.values) {
            let writes = &self.writes[value.writes.clone()];
            if value.before != NONE && items[writes[0].1].rank == 0 {
                for &(_, append) in writes {
                    items[append].rank = rank;
                }
            }
        }
    }
}

/// Returns the length of the common prefix.
fn common(a: &[u8], b: &[u8]) -> usize {
    if b.starts_with(a) { a.len() } else { a.iter().zip(b).take_while(|(a, b)| a == b).count() }
}
