//! The crate that solutions call `rand`: the real crate's traits and distributions, on the generators of
//! [`labrt::rand`], which follow the run's seed.

// No globs. If any crate in the build turns on a feature of the real `rand`, they would export the system's randomness.
pub use labrt::rand::{
    fill, make_rng, random, random_bool, random_iter, random_range, random_ratio, rng, thread_rng,
};
pub use rand::{
    CryptoRng, Fill, Rng, RngExt, RngReader, SeedableRng, TryCryptoRng, TryRng, distr, rand_core,
    seq,
};

/// Generators. None of them is cryptographically secure.
pub mod rngs {
    pub use labrt::rand::{NodeRng as ThreadRng, Rng as StdRng};
    pub use rand::rngs::{SmallRng, Xoshiro128PlusPlus, Xoshiro256PlusPlus};
}

/// The common traits and generators.
pub mod prelude {
    pub use crate::distr::Distribution;
    pub use crate::rngs::{SmallRng, StdRng, ThreadRng};
    pub use crate::seq::{IndexedMutRandom, IndexedRandom, IteratorRandom, SliceRandom};
    pub use crate::{CryptoRng, Rng, RngExt, SeedableRng};
}
