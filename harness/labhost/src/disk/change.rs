//! Computes and applies diffs between saved Raft states, without knowing how Raft encodes them.
//!
//! Most of a state is the log, which usually just grows, but the fields before it may change length. A diff therefore
//! keeps one range of the old state, and replaces everything before and after that range.

use std::ops::Range;

use labgob::Bytes;

/// The assumed maximum size in bytes of the fields that precede the log in an encoded Raft state. If those fields take
/// more space, diffs are larger but still correct.
const HEAD: usize = 64;

pub(super) fn between(old: &[u8], new: &[u8]) -> Vec<u8> {
    let from = HEAD.min(old.len());
    let mut best = (0, 0);
    for shift in [0, 1, -1, 2, -2, 3, -3, 4, -4] {
        let to = from.saturating_add_signed(shift).min(new.len());
        best = best.max((common_prefix(&old[from..], &new[to..]), to));
        if best.0 > old.len() / 2 {
            break;
        }
    }
    let (kept, to) = best;
    encode(&new[..to], from..from + kept, &new[to + kept..])
}

/// Encodes a diff whose result is `head`, followed by the range `kept` of the old state, followed by `tail`.
pub(super) fn encode(head: &[u8], kept: Range<usize>, tail: &[u8]) -> Vec<u8> {
    labgob::to_bytes(&(Bytes::from(head), kept.start, kept.end, Bytes::from(tail)))
}

/// Applies a diff to `state` in place. Returns `None` if the diff is invalid for that state.
pub(super) fn apply(state: &mut Vec<u8>, change: &[u8]) -> Option<()> {
    let (head, from, to, tail): (Bytes, usize, usize, Bytes) = labgob::from_bytes(change).ok()?;
    state.get(from..to)?;
    state.truncate(to);
    if head.len() == from {
        state[..from].copy_from_slice(&head);
    } else {
        state.splice(..from, head.iter().copied());
    }
    state.extend_from_slice(&tail);
    Some(())
}

fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    [4096, 64, 1].into_iter().fold(0, |same, step| {
        let chunks = a[same..].chunks_exact(step).zip(b[same..].chunks_exact(step));
        same + step * chunks.take_while(|(a, b)| a == b).count()
    })
}
