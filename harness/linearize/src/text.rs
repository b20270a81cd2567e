//! Strings that are cheap to compare and to extend: [`Text`], and [`Chain`], a string made of
//! appended texts.
//!
//! An append-only value grows with every operation, and the search keeps thousands of versions of it. To make that
//! cheap, each version shares all but its last piece with the previous one, and stores a content hash that does not
//! depend on where the piece boundaries fall.

use std::fmt;
use std::sync::Arc;

/// The hash of a string is a polynomial modulo this prime, 2^61 - 1, so that the hash of a concatenation
/// can be computed from the hashes of its parts.
const PRIME: u64 = (1 << 61) - 1;
/// The point at which the polynomial is evaluated.
const BASE: u64 = 0x0d3c_21f6_5b7a_94e1;

/// Returns `a * b` modulo [`PRIME`].
fn times(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    #[expect(clippy::cast_possible_truncation, reason = "both halves are below 2^62")]
    let sum = (product as u64 & PRIME) + (product >> 61) as u64;
    if sum >= PRIME { sum - PRIME } else { sum }
}

/// Returns `a + b` modulo [`PRIME`].
fn plus(a: u64, b: u64) -> u64 {
    let sum = a + b;
    if sum >= PRIME { sum - PRIME } else { sum }
}

/// An immutable string that is cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct Text(Arc<str>);

impl Text {
    /// Returns the string itself.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<S: Into<Box<str>>> From<S> for Text {
    fn from(string: S) -> Self {
        Self(string.into().into())
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

/// A text with a precomputed hash, ready to be appended to a [`Chain`].
pub(crate) struct Piece {
    text: Text,
    /// The polynomial hash of the bytes.
    hash: u64,
    /// [`BASE`] raised to the text's length. Appending this piece to a string multiplies the string's hash by this
    /// factor, and then adds `hash`.
    shift: u64,
}

impl Piece {
    pub(crate) fn new(text: &str) -> Self {
        let (hash, shift) = text.bytes().fold((0, 1), |(hash, shift), byte| {
            (plus(times(hash, BASE), u64::from(byte) + 1), times(shift, BASE))
        });
        Self { text: Text(text.into()), hash, shift }
    }
}

/// A persistent append-only string, in which each version shares its prefix with earlier ones.
///
/// Appending and hashing take constant time. Equality is by content: it compares the lengths and hashes first, and then
/// the pieces, working backwards until it reaches a shared link.
#[derive(Clone, Default)]
pub(crate) struct Chain(Option<Arc<Link>>);

struct Link {
    before: Chain,
    /// The text that this link appends to `before`. It is never empty.
    piece: Text,
    /// The length in bytes of the whole string, up to the end of `piece`.
    len: usize,
    /// The hash of the whole string, up to the end of `piece`.
    hash: u64,
}

impl Chain {
    /// The number of bytes that one append allocates: a `Link` and its two reference counts. Earlier links are shared.
    pub(crate) const PIECE_BYTES: u64 = (size_of::<Link>() + 2 * size_of::<usize>()) as u64;

    /// Returns this string with `piece` at its end.
    pub(crate) fn append(&self, piece: &Piece) -> Self {
        let Piece { text: piece, hash, shift } = piece;
        if piece.as_str().is_empty() {
            return self.clone();
        }
        let hash = plus(times(self.hash(), *shift), *hash);
        let len = self.len() + piece.as_str().len();
        Self(Some(Arc::new(Link { before: self.clone(), piece: piece.clone(), len, hash })))
    }

    /// Returns the length in bytes.
    pub(crate) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |link| link.len)
    }

    /// Returns the hash of the content.
    pub(crate) fn hash(&self) -> u64 {
        self.0.as_ref().map_or(0, |link| link.hash)
    }

    /// Returns `true` if the content is exactly `text`.
    pub(crate) fn is(&self, text: &Text) -> bool {
        let mut versions =
            std::iter::successors(Some(self), |chain| Some(&chain.0.as_ref()?.before));
        self.len() == text.as_str().len() && versions.all(|chain| chain.may_begin(text))
    }

    /// Returns `true` if this chain may be a prefix of `text`, and `false` if it certainly is not.
    ///
    /// To keep this cheap, only the chain's last piece is compared. A caller that checks after every append will have
    /// compared all the pieces.
    pub(crate) fn may_begin(&self, text: &Text) -> bool {
        let Some(link) = &self.0 else { return true };
        text.as_str()
            .as_bytes()
            .get(..link.len)
            .is_some_and(|begin| begin.ends_with(link.piece.as_str().as_bytes()))
    }
}

impl PartialEq for Chain {
    fn eq(&self, other: &Self) -> bool {
        if self.len() != other.len() || self.hash() != other.hash() {
            return false;
        }
        let (mut left, mut right) = (self, other);
        // The two chains may be split into pieces at different places. `x` and `y` hold the bytes of each chain's
        // current piece that have not been compared yet.
        let (mut x, mut y): (&[u8], &[u8]) = (&[], &[]);
        loop {
            let [link, other] = [left, right].map(|chain| chain.0.as_ref().map(Arc::as_ptr));
            if x.is_empty() && y.is_empty() && link == other {
                return true;
            }
            if x.is_empty() {
                let Some(link) = &left.0 else { return false };
                (x, left) = (link.piece.as_str().as_bytes(), &link.before);
            }
            if y.is_empty() {
                let Some(link) = &right.0 else { return false };
                (y, right) = (link.piece.as_str().as_bytes(), &link.before);
            }
            let common = x.len().min(y.len());
            let (x_rest, x_end) = x.split_at(x.len() - common);
            let (y_rest, y_end) = y.split_at(y.len() - common);
            if x_end != y_end {
                return false;
            }
            (x, y) = (x_rest, y_rest);
        }
    }
}

impl Eq for Chain {}

/// Frees the chain iteratively, because the default drop would recurse once per link and could overflow the stack.
impl Drop for Chain {
    fn drop(&mut self) {
        let mut next = self.0.take();
        while let Some(mut link) = next.and_then(Arc::into_inner) {
            next = link.before.0.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Chain, Piece, Text};

    fn chain(pieces: &[&str]) -> Chain {
        pieces.iter().fold(Chain::default(), |chain, &piece| chain.append(&Piece::new(piece)))
    }

    #[test]
    fn equality_is_that_of_the_content_however_it_was_cut() {
        let cuts = [&["abcde"][..], &["ab", "cde"], &["a", "", "bc", "d", "e"], &["abc", "de"]];
        for a in cuts {
            for b in cuts {
                assert!(chain(a) == chain(b));
            }
            assert!(chain(a).is(&Text::from("abcde")));
            assert!(!chain(a).is(&Text::from("abcdf")));
            assert!(chain(a) != chain(&["ab", "cdf"]));
            assert!(chain(a) != chain(&["abcd"]));
        }
        assert!(chain(&[]).is(&Text::from("")));
        assert!(chain(&[]) == chain(&[""]));
    }

    #[test]
    fn a_long_chain_is_freed_without_recursion() {
        let piece = Piece::new("x");
        let long = (0..300_000).fold(Chain::default(), |chain, _| chain.append(&piece));
        assert_eq!(long.len(), 300_000);
        drop(long);
    }
}
