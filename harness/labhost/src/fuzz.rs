//! Generates mutated inputs for fuzzing the parsers. `make fuzz` runs each test on a million inputs.

use labrt::rand::Stream;
use rand::RngExt as _;

pub(crate) fn mutations(samples: &[Vec<u8>]) -> impl Iterator<Item = Vec<u8>> {
    let count = std::env::var("FUZZ_INPUTS").map_or(10_000, |count| count.parse().unwrap());
    let mut rng = Stream::new(0, "fuzz").fixed_rng();
    samples.iter().cycle().take(count).cloned().map(move |mut bytes| {
        for _ in 0..rng.random_range(1..4) {
            let at = rng.random_range(0..bytes.len());
            match rng.random_range(0..6) {
                0 => bytes[at] ^= 1 << rng.random_range(0..8),
                1 => bytes[at] = rng.random(),
                2 => bytes.truncate(at + 1),
                3 => bytes.extend_from_within(at..),
                // The last two cases insert a huge number, as decimal digits or in labgob's encoding.
                4 => drop(bytes.splice(at..at, vec![b'9'; rng.random_range(1..24)])),
                _ => drop(bytes.splice(at..at, vec![rng.random_range(251..=255); 9])),
            }
        }
        bytes
    })
}
