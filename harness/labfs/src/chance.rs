//! Random choices that favour the cases in which recovery goes wrong, whatever the sizes are.

use std::ops::Range;

use labrt::rand::Rng;
use rand::RngExt as _;

/// Returns a position at which to cut a write. Headers and checksums are short, so it is often near an end of the range.
pub(crate) fn cut(range: Range<usize>, rng: &mut Rng) -> usize {
    let near = [4, 8, 16, 64][rng.random_range(0..4)];
    let distance = rng.random_range(0..range.len().min(near));
    match rng.random_range(0..4) {
        0 | 1 => range.start + distance,
        2 => range.end - 1 - distance,
        _ => rng.random_range(range),
    }
}

/// What a power loss does to a change that was not synced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    /// A write reaches the disk in part. Any other change is treated as lost.
    Torn,
    Lost,
}

/// Returns the fates of `count` changes, in their order.
///
/// Independent draws alone would hardly ever keep or lose all of many changes, or lose just one.
pub(crate) fn fates(count: usize, rng: &mut Rng) -> Vec<Fate> {
    use Fate::{Kept, Lost, Torn};
    if count == 0 {
        return Vec::new();
    }
    let one = if rng.random_ratio(1, 3) { cut(0..count, rng) } else { rng.random_range(0..count) };
    let damage = if rng.random_ratio(3, 4) { Torn } else { Lost };
    let around = |before, middle, after| {
        [vec![before; one], vec![middle], vec![after; count - one - 1]].concat()
    };
    match rng.random_range(0..15) {
        0 | 1 => vec![Lost; count],
        2 | 3 => vec![Kept; count],
        4..=8 => around(Kept, damage, Lost),
        9 | 10 => around(Kept, damage, Kept),
        11 | 12 => around(Lost, Kept, Kept),
        _ => (0..count).map(|_| [Kept, Kept, Torn, Lost][rng.random_range(0..4)]).collect(),
    }
}

/// Returns the parts of a torn write that reach the disk: its beginning, its end, or both.
pub(crate) fn torn(len: usize, rng: &mut Rng) -> [Range<usize>; 2] {
    if len < 2 {
        return [0..0, 0..0];
    }
    let first = cut(1..len, rng);
    match rng.random_range(0..8) {
        0 => [0..0, first..len],
        1 => [0..first, rng.random_range(first + 1..=len)..len],
        _ => [0..first, 0..0],
    }
}
