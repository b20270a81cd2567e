//! The only sort in this crate. Every student compiles the crate, and each further type or closure to sort by would
//! add a copy of the standard library's algorithm.

/// A number and a text to sort by, and the index of what they belong to.
pub(crate) type SortKey<'a> = (u64, &'a [u8], usize);

pub(crate) fn by_number(number: u64, index: usize) -> SortKey<'static> {
    (number, b"", index)
}

/// Returns a key in the order of `text`. The number holds the first bytes, which decide most comparisons.
pub(crate) fn by_text(text: &[u8], index: usize) -> SortKey<'_> {
    let head = std::array::from_fn(|i| text.get(i).copied().unwrap_or(0));
    (u64::from_be_bytes(head), text, index)
}

pub(crate) fn sort(keys: &mut [SortKey<'_>]) {
    keys.sort_unstable();
}
