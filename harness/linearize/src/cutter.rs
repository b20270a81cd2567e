//! Splits each get's answer into the writes that produced it: a *base* (the last put, or the initial "") followed by
//! appended *pieces*. The answers are processed in sorted order, so that a shared prefix is only split once.

use std::ops::Range;

use crate::item::Item;
use crate::kv::{KvOp, KvOutput};
use crate::survey::WORK;

/// A sentinel for a missing index in large tables, where an `Option` would double the size.
pub(crate) const NONE: usize = usize::MAX;
/// The maximum number of appends that `Cuts::count` looks back through to find an earlier append of the same text.
const LOOK_BACK: usize = 1024;

/// A prefix of a get's answer that can be split into writes: a *base* (a put or the initial value), followed by any
/// number of appends. If several splits are possible, `writes` and `before` describe one of them.
pub(crate) struct Value {
    /// The candidates for this value's last write, as a range in [`Cuts::writes`]. They all wrote the same text.
    pub writes: Range<usize>,
    /// The value before the last append, as an index in `Cuts::values`. [`NONE`] if this value contains no appends.
    pub before: usize,
    /// The put or initial value that this value starts with, as an index in `Cuts::values`. [`NONE`] if this value can
    /// be split into writes in several ways, and the splits have different bases.
    pub base: usize,
    /// The earliest position in the history at which the key could have held this value. If the value can be split into
    /// writes in several ways, this is the minimum over all of them.
    pub since: u64,
    /// A lower bound on how often the text of this value's last append was appended earlier in the value. The field is
    /// left at zero if only one of the key's writes has that text.
    repeats: u32,
    /// `true` if the text of the last write is unambiguous: it is the same in every way of splitting this value into
    /// writes.
    pub is_only: bool,
}

/// The answers to the gets of one key, each split into the writes that could have produced it.
///
/// The splits need not be recomputed if the caller later treats some operations as pending, or truncates the history.
#[derive(Default)]
pub(crate) struct Cuts {
    /// The key's writes, including the initial value. Identical writes are adjacent, in call order.
    pub writes: Vec<Write>,
    pub values: Vec<Value>,
    /// For each item, the index in `values` of the answer that it returned. [`NONE`] if the item returned no value, or
    /// if its answer cannot be split into writes.
    pub answers: Vec<usize>,
    /// `true` if each value can be produced by only one sequence of writes, and no append is empty.
    pub is_unique: bool,
}

/// A put, an append, or the initial value.
pub(crate) struct Write {
    /// The position of the write's call in the history.
    pub call: u64,
    /// The write's index among the items, or [`NONE`] for the initial value.
    pub item: usize,
}

/// A byte string with fast ordering. `head` caches the first eight bytes, which decide most comparisons.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sortable<'a> {
    head: u64,
    bytes: &'a [u8],
}

impl<'a> Sortable<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        let head = std::array::from_fn(|i| bytes.get(i).copied().unwrap_or(0));
        Self { head: u64::from_be_bytes(head), bytes }
    }
}

/// The text that an operation wrote or read, and the operation's index among the `Item`s.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TextOf<'a> {
    text: Sortable<'a>,
    item: usize,
}

/// A distinct text that was put or appended. Puts and appends have separate lists of words.
struct Word<'a> {
    text: Sortable<'a>,
    /// The longest `Word` whose text is a proper prefix of `text`, as an index in the same list. [`NONE`] if there is
    /// no such word.
    shorter: usize,
    /// The writes that have this text, as a range in [`Cuts::writes`].
    writes: Range<usize>,
}

impl Cuts {
    /// Splits all answers into writes. Returns `None` if splitting takes too many comparisons. That happens when many
    /// of the written texts are prefixes of one another.
    pub(crate) fn new(items: &[Item<'_>]) -> Option<Self> {
        let mut cuts =
            Self { answers: vec![NONE; items.len()], is_unique: true, ..Self::default() };
        let mut puts = vec![TextOf { text: Sortable::new(b""), item: NONE }];
        let mut appends = Vec::new();
        let mut gets = Vec::new();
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
            kind.push(TextOf { text: Sortable::new(text.as_str().as_bytes()), item: i });
        }

        puts[1..].sort_unstable();
        appends.sort_unstable();
        gets.sort_unstable();
        let longest = appends.iter().map(|append| append.text.bytes.len()).max().unwrap_or(0);
        let bases = cuts.add_writes(puts, items);
        let pieces = cuts.add_writes(appends, items);

        // Split the text that each get returned into the writes that produced it. `previous` is the last text that was
        // split. `spots[n]` describes its first `n` bytes: it is an index into `cuts.values`, or `NONE` if no sequence
        // of writes produces those bytes.
        let mut spots = Vec::new();
        let mut previous: &[u8] = b"";
        for get in gets {
            let text = get.text.bytes;
            let known = spots.len().min(common(previous, text) + 1);
            if known <= text.len() {
                spots.truncate(known);
                spots.resize(text.len() + 1, NONE);
                left = left.checked_sub(cuts.extend(NONE, &bases, text, &mut spots, known))?;
                for at in known.saturating_sub(longest)..text.len() {
                    let before = spots[at];
                    let least = known.saturating_sub(at);
                    if before != NONE {
                        let work =
                            cuts.extend(before, &pieces, &text[at..], &mut spots[at..], least);
                        left = left.checked_sub(work)?;
                    }
                }
            }
            cuts.answers[get.item] = spots[text.len()];
            previous = text;
        }
        cuts.is_unique &= cuts.values.iter().all(|value| value.is_only && value.writes.len() == 1);
        Some(cuts)
    }

    /// Appends the `sorted` writes to `self.writes`, and returns one `Word` for each distinct text.
    fn add_writes<'a>(&mut self, sorted: Vec<TextOf<'a>>, items: &[Item<'_>]) -> Vec<Word<'a>> {
        let mut words: Vec<Word<'a>> = Vec::new();
        for TextOf { text, item } in sorted {
            let at = self.writes.len();
            self.writes.push(Write { call: items.get(item).map_or(0, |item| item.call), item });
            if let Some(word) = words.last_mut()
                && word.text == text
            {
                word.writes.end += 1;
                continue;
            }

            let mut shorter = words.len().checked_sub(1).unwrap_or(NONE);
            while let Some(word) = words.get(shorter)
                && !text.bytes.starts_with(word.text.bytes)
            {
                shorter = word.shorter;
            }
            words.push(Word { text, shorter, writes: at..at + 1 });
        }
        words
    }

    /// Finds the writes that could come next in an answer, and records the longer `Value` that each one produces.
    /// Returns the number of comparisons made.
    ///
    /// `before` is the index of the value matched so far, or `NONE` at the start of the answer. `rest` is the unmatched
    /// remainder. If one of `words` is a prefix of `rest` and has length `n >= least`, the index of the resulting value
    /// is stored in `spots[n]`.
    fn extend(
        &mut self,
        before: usize,
        words: &[Word<'_>],
        rest: &[u8],
        spots: &mut [usize],
        least: usize,
    ) -> usize {
        // Start at the last word that sorts at or before `rest`. Any word that is a prefix of `rest` is also a prefix
        // of this starting word, so the `shorter` links lead to every such word.
        let key = Sortable::new(rest);
        let mut next =
            words.partition_point(|word| word.text <= key).checked_sub(1).unwrap_or(NONE);
        let mut work = 0;
        while let Some(word) = words.get(next)
            && word.text.bytes.len() >= least
        {
            let text = word.text.bytes;
            let writes = word.writes.clone();
            next = word.shorter;
            work += 1 + text.len().min(rest.len()) / 64;
            if !rest.starts_with(text) {
                continue;
            }
            let new = self.values.len();
            let (base, since) = self.values.get(before).map_or((new, 0), |v| (v.base, v.since));
            let repeats = if writes.len() > 1 { self.count(&writes, before) } else { 0 };
            let write = self.writes[writes.clone()].get(repeats as usize);
            let since = write.map_or(u64::MAX, |write| since.max(write.call));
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

    /// Returns a lower bound on how many of the writes that make up `self.values[value]` are in the range `writes`. All
    /// writes in that range have the same text.
    fn count(&self, writes: &Range<usize>, value: usize) -> u32 {
        let parts = std::iter::successors(self.values.get(value), |v| self.values.get(v.before));
        let mut certain = parts.take(LOOK_BACK).take_while(|part| part.is_only);
        certain.find(|part| part.writes == *writes).map_or(0, |part| part.repeats + 1)
    }

    /// Sets each append's `rank`, so that the search tries appends in the order in which they appear in the answers.
    pub(crate) fn rank(&self, items: &mut [Item<'_>]) {
        for (rank, value) in (1..).zip(&self.values) {
            let writes = &self.writes[value.writes.clone()];
            if value.before != NONE && items[writes[0].item].rank == 0 {
                for append in writes {
                    items[append.item].rank = rank;
                }
            }
        }
    }
}

/// Returns the length of the common prefix.
fn common(a: &[u8], b: &[u8]) -> usize {
    if b.starts_with(a) { a.len() } else { a.iter().zip(b).take_while(|(a, b)| a == b).count() }
}
