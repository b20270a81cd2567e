//! Reproducible random numbers, derived from the run's seed.
//!
//! Lab code calls [`rng`], which draws from a separate stream for each incarnation of a node. The harness draws
//! from named streams (see [`Stream`]). Drawing from one stream never affects another.
//!
//! In a solution, the crate `rand` has these functions. Elsewhere, import this module in its place:
//!
//! ```
//! use labrt::rand::{self, RngExt};
//! # labrt::sim::run(labrt::sim::Config::with_seed(7), || {
//!
//! let timeout = rand::rng().random_range(300..600);
//! assert!((300..600).contains(&timeout));
//! assert!(rand::random_range(0..5) < 5);
//! assert_ne!(rand::random::<u64>(), rand::random::<u64>());
//! # }).result.unwrap();
//! ```

use std::cell::Cell;
use std::convert::Infallible;
use std::sync::Arc;

use rand::distr::uniform::{SampleRange, SampleUniform};
use rand::distr::{Distribution, StandardUniform};
use rand::rngs::Xoshiro256PlusPlus;
use rand::{Fill, Rng as _, TryRng};
#[doc(no_inline)]
pub use rand::{RngExt, SeedableRng, distr, prelude, rngs, seq};

use crate::kernel;
use crate::mode::{ask, is_real_time};
use crate::observe;
use crate::real;

/// A random number generator whose output is stable across releases. It is not cryptographically secure.
///
/// This type implements the `rand` crate's traits. Import [`rand::RngExt`] to use methods such as `random_range`.
/// Once a run reaches a [`Fork`](crate::sim::Fork), the output of every `Rng` changes, including generators that
/// were seeded before the fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rng(Xoshiro256PlusPlus);

thread_local! {
    /// The value of `Fork::branch`, or `None` until this thread's simulation reaches its `Fork`. Every `Rng` mixes this
    /// value into its output, so that the forked run diverges from the original.
    pub(crate) static BRANCH: Cell<Option<u64>> = const { Cell::new(None) };
}

impl SeedableRng for Rng {
    type Seed = [u8; 32];

    fn from_seed(seed: Self::Seed) -> Rng {
        Rng(Xoshiro256PlusPlus::from_seed(seed))
    }

    #[inline]
    fn seed_from_u64(seed: u64) -> Rng {
        Rng(Xoshiro256PlusPlus::seed_from_u64(seed))
    }
}

impl TryRng for Rng {
    type Error = Infallible;

    #[inline]
    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.next_u64() >> 32) as u32)
    }

    #[inline]
    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let number = self.0.next_u64();
        let Ok(Some(branch)) = BRANCH.try_with(Cell::get) else { return Ok(number) };
        std::hint::cold_path();
        Ok(mix(number ^ mix(branch)))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.next_u64().to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

/// A named stream of random numbers, independent of all other streams.
///
/// The harness uses a separate stream for each purpose. For example, [`stream`]`("link/S1->S3").at(n)` decides what
/// happens to the n-th message on that link, regardless of what happens elsewhere. This makes it possible to remove
/// one fault from a failing run without changing the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stream {
    key: u64,
}

impl Stream {
    /// Creates the stream called `name` for `seed`. The same arguments give the same stream on every machine.
    pub fn new(seed: u64, name: &str) -> Self {
        let mut key = mix(seed ^ 0x9e37_79b9_7f4a_7c15);
        for &byte in name.as_bytes() {
            key = (key ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3); // FNV-1a
        }
        Stream { key: mix(key) }
    }

    /// Returns a generator at the start of the stream.
    pub fn rng(&self) -> Rng {
        Rng::seed_from_u64(self.key)
    }

    /// Like [`rng`](Self::rng), but unaffected by a [`Fork`](crate::sim::Fork). Use this for random decisions that
    /// apply to the whole run.
    pub fn fixed_rng(&self) -> Xoshiro256PlusPlus {
        self.rng().0
    }

    /// Returns an independent generator for the stream's `n`-th random decision. This takes only a few nanoseconds.
    #[inline]
    pub fn at(&self, n: u64) -> Rng {
        Rng::seed_from_u64(mix(self.key.wrapping_add(mix(n.wrapping_add(1)))))
    }
}

/// Returns the stream called `name`, derived from the current run's seed.
pub fn stream(name: &str) -> Stream {
    Stream::new(seed(), name)
}

/// Returns the current run's seed.
pub fn seed() -> u64 {
    ask(real::seed, |kernel| kernel.config.seed)
}

/// Returns the random number generator for lab code.
///
/// The generator is a handle to the calling node's random stream. A node gets a new stream each time it restarts.
/// Creating the handle does not advance the stream. Outside a run, the numbers differ in every process.
pub fn rng() -> NodeRng {
    NodeRng { _private: () }
}

/// An alias for [`rng`], under the name that `rand` 0.8 used. That version's `gen` and `gen_range` are now called
/// `random` and `random_range`.
pub fn thread_rng() -> NodeRng {
    rng()
}

/// Returns a random value from [`rng`].
pub fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    rng().random()
}

/// Returns a random value in `range` from [`rng`].
///
/// # Panics
///
/// Panics if the range is empty.
#[track_caller]
pub fn random_range<T: SampleUniform, R: SampleRange<T>>(range: R) -> T {
    rng().random_range(range)
}

/// Returns `true` with the probability `p`, which must be between 0 and 1.
#[track_caller]
pub fn random_bool(p: f64) -> bool {
    rng().random_bool(p)
}

/// Returns `true` with the probability `numerator / denominator`, which must be between 0 and 1.
#[track_caller]
pub fn random_ratio(numerator: u32, denominator: u32) -> bool {
    rng().random_ratio(numerator, denominator)
}

/// Returns an endless iterator of random values from [`rng`].
pub fn random_iter<T>() -> distr::Iter<StandardUniform, NodeRng, T>
where
    StandardUniform: Distribution<T>,
{
    rng().random_iter()
}

/// Fills `values` from [`rng`].
pub fn fill<T: Fill>(values: &mut [T]) {
    rng().fill(values);
}

/// Returns a new generator, seeded from [`rng`].
pub fn make_rng<R: SeedableRng>() -> R {
    R::from_rng(&mut rng())
}

/// The generator returned by [`rng`]. It implements the `rand` crate's traits.
#[derive(Debug, Clone, Default)]
pub struct NodeRng {
    _private: (),
}

impl TryRng for NodeRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(with_node_rng(Rng::next_u32))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(with_node_rng(Rng::next_u64))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        with_node_rng(|rng| rng.fill_bytes(bytes));
        Ok(())
    }
}

fn with_node_rng<R>(draw: impl FnOnce(&mut Rng) -> R) -> R {
    observe::abort_if_observing();
    if is_real_time() {
        return real::with_node_rng(draw);
    }
    kernel::with(|kernel| draw(kernel.node_rng()))
}

/// Returns the random number generator for one incarnation of the node called `name`.
pub(crate) fn node_stream(seed: u64, name: &Arc<str>, incarnation: u32) -> Rng {
    Stream::new(seed, &format!("node/{name}/{incarnation}")).rng()
}

/// Scrambles `x` so that every input bit affects every output bit. This is the finalizer of `SplitMix64`.
pub(crate) fn mix(mut x: u64) -> u64 {
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{self, Backend, Config, Fork};
    use crate::time::{self, Duration};

    /// These expected values must never change: replays have to work across compilers, machines and releases.
    #[test]
    fn streams_are_the_same_for_ever() {
        assert_eq!(Stream::new(7, "link/S0->S1").rng().next_u64(), 1_630_482_940_470_803_052);
        assert_eq!(Stream::new(7, "link/S0->S1").at(3).next_u64(), 7_419_118_498_857_204_105);
    }

    #[test]
    fn a_fork_changes_only_later_numbers() {
        let numbers = |branch: Option<u64>, backend| {
            let fork = branch.map(|branch| Fork { at: Duration::from_secs(1), branch });
            let run = sim::run(Config { fork, backend, ..Config::with_seed(7) }, || {
                let mut own = stream("own").rng();
                let before = own.next_u64();
                time::sleep(Duration::from_secs(1));
                let kept = [before, stream("fixed").fixed_rng().next_u64()];
                (kept, [own.next_u64(), rng().next_u64(), stream("link").at(3).next_u64()])
            });
            run.result.unwrap()
        };
        let [a, b, c] = [None, Some(0), Some(1)].map(|branch| numbers(branch, Backend::Coroutines));
        for (one, other) in [(a, b), (b, c), (c, a)] {
            assert_eq!(one.0, other.0);
            assert!((0..3).all(|n| one.1[n] != other.1[n]));
        }
        assert_eq!(numbers(Some(1), Backend::Threads), c);
    }
}
