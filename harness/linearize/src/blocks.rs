//! The fast path for one key: decides in O(n log n) whether the operations have a valid order. This works if each get's
//! answer shows which writes produced it.
//!
//! A *block* consists of a put, the appends that follow the put in the answers, and the gets that returned those
//! answers. The answers fix the order within a block, and no other write can take effect in the middle of the block. A
//! write that no get observed forms a block by itself.
//!
//! ```text
//! [get → ""]  [put a, get → a, append b, append c, get → abc]  [append d]  [put e, get → e]
//! ```
//!
//! Blocks are sorted by their first return or their last call, whichever is earlier. Suppose that this places operation
//! A before operation B, although B returned before A was called. Then either A and B are in the same block, whose
//! order is fixed, or each of their blocks must precede the other. In both cases, no valid order exists. This extends
//! the *zones* of Gibbons and Korach ("Testing shared memories", 1997) to appends.

use std::ops::Range;

use crate::cutter::{Cuts, NONE};
use crate::history::OpId;
use crate::item::{Found, Item};
use crate::kv::{KvOp, KvOutput};

/// Maximum number of operations in a conflict that [`decide`] returns.
pub(crate) const MAX_CONFLICT: usize = 6;

/// How to interpret an ambiguous answer, which several sequences of writes could have produced.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    /// Guess which sequence of writes produced the get's answer. Among identical writes, choose the latest. An order
    /// found this way is valid. A conflict found this way may not be real, because the guess may be wrong.
    Guess,
    /// Use only the unambiguous suffix of the get's answer. If several writes are identical, skip them all. A conflict
    /// found this way is real. An order found this way may be invalid.
    End,
    /// Use only the put that the get's answer definitely starts with, and ignore appends. A conflict found this way is
    /// real, but an order found this way may be invalid.
    Base,
}

impl Reading {
    /// Returns `true` if `op` is left out of the blocks, because this `Reading` of the gets' answers says nothing
    /// about it.
    fn ignores(self, op: &KvOp) -> bool {
        let KvOp::Append(_, piece) = op else { return false };
        match self {
            Reading::Guess => false,
            Reading::End => piece.as_str().is_empty(),
            Reading::Base => true,
        }
    }
}

/// Tries to find a valid order or a conflict without searching. The result is always conclusive if
/// [`Cuts::is_unique`] is set, and may be `Found::Undecided` otherwise.
pub(crate) fn decide(items: &[Item<'_>], cuts: Option<&Cuts>) -> Found {
    let Some(cuts) = cuts else { return Found::Undecided };
    for reading in [Reading::Guess, Reading::End, Reading::Base] {
        let is_guess = reading == Reading::Guess;
        match link(items, cuts, reading).and_then(|links| arrange(items, &links, reading)) {
            Ok(order) if is_guess => return Found::Order(order),
            Err(conflict) if !is_guess || cuts.is_unique => return Found::Conflict(conflict),
            _ => {}
        }
    }
    Found::Undecided
}

/// How an operation is connected to others, according to the values that gets returned. Each `usize` field is an index,
/// or [`NONE`] if it has nothing to point to.
#[derive(Clone, Copy)]
struct Link {
    /// The value that this write produced, as an index into `Cuts::values`.
    value: usize,
    /// For a write, the index of the first get whose answer includes the written text.
    seen_by: usize,
    /// For a write, the index of the next append. A get's answer shows that append's text right after the write's text.
    append: usize,
    /// The index of a get. Gets that returned the same value form a linked list through this field. The write that
    /// produced the value points to the last of those gets, and each get points to the one before it.
    get: usize,
    /// `true` if this operation is an append that directly follows another write in a get's answer. That write's
    /// `append` field then holds this operation's index.
    follows: bool,
}

/// Builds a `Link` for each item, plus a final one for the key's initial value.
///
/// Fails with the indexes of the conflicting gets in three cases:
///
/// - A get returned an impossible value.
/// - Two gets show different appends directly after the same write.
/// - The gets' answers would require a write to have executed twice.
fn link(items: &[Item<'_>], cuts: &Cuts, reading: Reading) -> Result<Vec<Link>, Vec<usize>> {
    let unseen = Link { value: NONE, seen_by: NONE, append: NONE, get: NONE, follows: false };
    let mut links = vec![unseen; items.len() + 1];
    for (get, item) in items.iter().enumerate() {
        let Some(returned) = item.returned else { continue };
        if !item.is_get() && item.output == Some(&KvOutput::Done) {
            continue;
        }
        let answer = cuts.values.get(cuts.answers[get]).filter(|value| value.since < returned);
        let Some(answer) = answer else { return Err(vec![get]) };
        let mut at = if reading == Reading::Base { answer.base } else { cuts.answers[get] };
        // Walk backwards through the answer's writes, until reaching one that an earlier get observed.
        let mut after = get;
        while let Some(value) = cuts.values.get(at)
            && (value.is_only || reading == Reading::Guess)
        {
            let writes = &cuts.writes[value.writes.clone()];
            if writes.len() > 1 && reading != Reading::Guess {
                after = NONE;
                at = value.before;
                continue;
            }
            let called = &writes[..writes.partition_point(|write| write.call < returned)];
            let Some(write) = called.last() else { return Err(vec![get]) };
            let write = if write.item == NONE { items.len() } else { write.item };
            let known = links[write];
            if after == get {
                links[get].get = known.get;
                links[write].get = get;
            } else if after == NONE {
                // The write that follows `write` is one of several identical writes. It cannot be identified, so the
                // block ends at `write`.
            } else if known.append == NONE {
                links[write].append = after;
                links[after].follows = true;
            } else {
                return Err(vec![get, links[known.append].seen_by]); // two different appends follow one value
            }
            if known.value == at {
                break;
            } else if known.value != NONE {
                return Err(vec![get, known.seen_by]); // one append follows two different values
            }
            links[write].value = at;
            links[write].seen_by = get;
            after = write;
            at = value.before;
        }
    }
    Ok(links)
}

/// A group of operations that must take effect back to back.
struct Block {
    /// The sort key: the block's first return or its last call, whichever is earlier.
    place: u64,
    /// The block's operations, as a range in the member list that all blocks share.
    members: Range<usize>,
}

/// Groups the operations into blocks. Returns the sorted blocks and the member list that their ranges refer to. The
/// first block is the one for the key's initial value.
fn blocks(items: &[Item<'_>], links: &[Link], reading: Reading) -> (Vec<Block>, Vec<usize>) {
    let mut members = Vec::with_capacity(items.len());
    add_followers(links, items.len(), &mut members);
    let mut blocks = vec![Block { place: 0, members: 0..members.len() }];
    for (first, (item, link)) in items.iter().zip(links).enumerate() {
        // Gets, and appends that follow another write, do not start a block. `add_followers` adds them.
        if item.is_get() || link.follows {
            continue;
        }
        // A write that never returned, and that no get saw, need not take effect.
        if item.is_open() && link.seen_by == NONE {
            continue;
        }
        if reading.ignores(item.op) {
            continue;
        }

        let start = members.len();
        members.push(first);
        add_followers(links, first, &mut members);
        let mut first_return = u64::MAX;
        let mut last_call = 0;
        for &i in &members[start..] {
            first_return = first_return.min(items[i].returned.unwrap_or(u64::MAX));
            last_call = last_call.max(items[i].call);
        }
        blocks.push(Block { place: first_return.min(last_call), members: start..members.len() });
    }
    blocks[1..].sort_unstable_by_key(|block| (block.place, block.members.start));
    (blocks, members)
}

/// Concatenates the sorted blocks into one order. Returns a conflict instead if that order contradicts real time: an
/// operation that returned before another was called must also come before it in the order.
fn arrange(items: &[Item<'_>], links: &[Link], reading: Reading) -> Result<Vec<OpId>, Vec<usize>> {
    let (blocks, members) = blocks(items, links, reading);
    let block = |n: usize| &members[blocks[n].members.clone()];
    let returned = |i: usize| items[i].returned.unwrap_or(u64::MAX);
    let called_after =
        |n, other| block(n).iter().copied().find(|&i| items[i].call > returned(other));
    // Returns the operation whose result proves that `i` belongs to its block: the first get that saw `i`, or `i`
    // itself if no get saw it.
    let witness = |i: usize| if links[i].seen_by == NONE { i } else { links[i].seen_by };

    let mut order = Vec::with_capacity(members.len());
    let mut last_call = 0;
    for b in 0..blocks.len() {
        for &early in block(b) {
            if returned(early) < last_call {
                let late = (0..=b).find_map(|a| Some((a, called_after(a, early)?)));
                let (a, late) = late.expect("`last_call` is the call of a member");
                let mut conflict = vec![early, witness(early), witness(late)];
                if a != b && a != 0 {
                    // The three operations in `conflict` show that block `b` must precede block `a`. Complete the
                    // contradiction with three more, which show that `a` must precede `b`.
                    let first =
                        block(a).iter().copied().min_by_key(|&i| returned(i)).unwrap_or(late);
                    let last = called_after(b, first).expect("`a` is sorted by its first return");
                    conflict.extend([first, witness(first), witness(last)]);
                }
                return Err(conflict);
            }
            last_call = last_call.max(items[early].call);
            order.push(items[early].id);
        }
    }
    Ok(order)
}

/// Appends to `members` the operations that follow `write` in its block, in order.
fn add_followers(links: &[Link], mut write: usize, members: &mut Vec<usize>) {
    loop {
        let start = members.len();
        let mut get = links[write].get;
        while get != NONE {
            members.push(get);
            get = links[get].get;
        }
        members[start..].reverse();
        write = links[write].append;
        if write == NONE {
            return;
        }
        members.push(write);
    }
}
