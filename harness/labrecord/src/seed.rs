//! The seed that determines a run.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The random seed of a run. The same test, code and settings produce the same run for the same seed.
///
/// Seeds are displayed and serialized in hexadecimal, and can also be parsed from decimal.
///
/// ```
/// let seed: labrecord::Seed = "24301".parse().unwrap();
/// assert_eq!(seed.to_string(), "0x5eed");
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seed(pub u64);

impl Seed {
    /// The most seeds that a test may be asked to run. That many take days, and their list takes 800 MB.
    #[doc(hidden)]
    pub const MAX_PER_TEST: u64 = 100_000_000;

    /// Returns the seed for a test's `n`-th run, derived from the test's name.
    ///
    /// Derived seeds are 32 bits wide: short enough to type, but unlikely to collide within a thousand runs.
    #[must_use]
    pub fn derived(test: &str, n: u64) -> Seed {
        let mut hash = 0xcbf2_9ce4_8422_2325_u64 ^ n.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        for byte in test.bytes() {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3); // FNV-1a
        }
        hash = (hash ^ (hash >> 32)).wrapping_mul(0xd6e8_feb8_6659_fd93);
        Seed(hash >> 32)
    }

    /// Tags this seed with a case number, for tests that enumerate their scenarios instead of sampling them. The tag
    /// goes in the upper 32 bits, which derived seeds do not use.
    #[doc(hidden)]
    #[must_use]
    pub fn with_case(self, case: u64) -> Seed {
        Seed(((case + 1) << 32) | (self.0 & u64::from(u32::MAX)))
    }

    /// Returns the case number that [`with_case`](Self::with_case) stored in this seed, if any.
    #[doc(hidden)]
    pub fn case(self) -> Option<u64> {
        (self.0 >> 32).checked_sub(1)
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.0)
    }
}

/// Parses a seed in hexadecimal (`0x5eed`) or decimal (`24301`).
impl FromStr for Seed {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Seed, Self::Err> {
        let number = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
            // `from_str_radix` would accept a leading `+`, but `0x+5` is not a valid seed.
            Some(hex) if !hex.starts_with('+') => u64::from_str_radix(hex, 16),
            _ => text.parse(),
        };
        number.map(Seed)
    }
}

/// Serializes as a string, because many JSON parsers lose precision on large integers.
impl Serialize for Seed {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Seed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Seed, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
