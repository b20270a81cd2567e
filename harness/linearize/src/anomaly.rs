//! Diagnoses an incorrect get result as a missing or duplicated write.

use crate::kv::KvOp;

/// A write that is missing from, or duplicated in, the result of a get. `W` identifies the write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Anomaly<W> {
    /// The result lacks this write, but contains later ones.
    Missing(W),
    /// The result contains this write twice.
    Twice(W),
}

/// Finds the first missing or duplicated write in `answer`, the value that a get of `key` returned.
///
/// `executed` lists the operations in the order in which a correct service executes them. Gets, and
/// operations on other keys, are ignored.
///
/// Returns `None` if the key held `answer` at some point, even if the read was stale. Also returns
/// `None` if the start of `answer` matches none of the key's values, or if it continues with text
/// that no write explains.
///
/// ```
/// use linearize::{Anomaly, KvOp, anomaly};
///
/// let ops = [KvOp::append("k", "a"), KvOp::append("k", "b"), KvOp::append("k", "c")];
/// let executed = || ops.iter().enumerate();
/// assert_eq!(anomaly("k", "ac", executed()), Some(Anomaly::Missing(1)));
/// assert_eq!(anomaly("k", "abb", executed()), Some(Anomaly::Twice(1)));
/// assert_eq!(anomaly("k", "ab", executed()), None);
/// ```
pub fn anomaly<'a, W: Copy>(
    key: &str,
    answer: &str,
    executed: impl IntoIterator<Item = (W, &'a KvOp)>,
) -> Option<Anomaly<W>> {
    let mut pieces: Vec<(W, &str)> = Vec::new();
    // Tracks which of the key's values so far matches the longest prefix of `answer`. The tuple holds the writes that
    // make up this value, the number of those writes that match, and the unmatched rest of `answer`.
    let mut nearest = (Vec::new(), 0, answer);
    for (write, op) in executed {
        match op {
            KvOp::Put(of, text) if **of == *key => pieces = vec![(write, text.as_str())],
            KvOp::Append(of, text) if **of == *key => pieces.push((write, text.as_str())),
            _ => continue,
        }
        let (mut same, mut rest) = (0, answer);
        while let Some(after) = pieces.get(same).and_then(|(_, piece)| rest.strip_prefix(piece)) {
            same += 1;
            rest = after;
        }
        if rest.is_empty() && same == pieces.len() {
            return None;
        }
        if rest.len() < answer.len() && rest.len() <= nearest.2.len() {
            nearest = (pieces.clone(), same, rest);
        }
    }
    let (pieces, same, rest) = nearest;
    let is_next = |(_, piece): &&(W, &str)| !piece.is_empty() && rest.starts_with(piece);
    if let Some((write, _)) = pieces[..same].iter().find(is_next) {
        return Some(Anomaly::Twice(*write));
    }
    let later = pieces.iter().skip(same + 1).find(is_next);
    later.map(|_| Anomaly::Missing(pieces[same].0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first anomaly in `answer`, given these writes to the key `k`. `=a` puts "a", and `+a` appends "a".
    /// This helper adds two final operations that should be ignored: a get of `k`, and a write to another key.
    fn of(answer: &str, writes: &[&str]) -> Option<Anomaly<usize>> {
        let op = |write: &&str| match write.split_at(1) {
            ("=", text) => KvOp::put("k", text),
            (_, text) => KvOp::append("k", text),
        };
        let others = [KvOp::get("k"), KvOp::append("other", "b")];
        let ops: Vec<KvOp> = writes.iter().map(op).chain(others).collect();
        anomaly("k", answer, ops.iter().enumerate())
    }

    #[test]
    fn the_write_that_is_missing_or_repeated_is_found() {
        for (answer, writes, expected) in [
            ("cd", &["+x", "=c", "+b", "+d"][..], Anomaly::Missing(2)),
            ("abbc", &["+a", "+b", "+c"], Anomaly::Twice(1)),
            ("abca", &["+a", "+b", "+c"], Anomaly::Twice(0)),
            ("xabab", &["+y", "=x", "+ab", "+c"], Anomaly::Twice(2)),
        ] {
            assert_eq!(of(answer, writes), Some(expected), "{answer}");
        }
    }

    #[test]
    fn old_values_and_unexplained_ones_have_no_anomaly() {
        for old in ["a", "ab", "abc", "z", "zc"] {
            assert_eq!(of(old, &["+a", "+b", "+c", "=z", "+c"]), None, "{old}");
        }
        for unexplained in ["", "bc", "abx", "ax", "q"] {
            assert_eq!(of(unexplained, &["+a", "+b"]), None, "{unexplained}");
        }
        assert_eq!(of("a", &[]), None);
        // An empty append matches anywhere in the answer, but must not be reported as a duplicate.
        assert_eq!(of("ax", &["+", "+a"]), None);
    }
}
