//! A random workload of gets and puts, in which clients compete for the same keys.

use kvapi::{KvClerk as _, Version};
use labrt::rand::Rng;
use labrt::time::{self, Duration};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use crate::clients::KvClient;

/// Unusual keys and values that expose careless encoding or comparison of strings.
pub const ODD_STRINGS: [&str; 8] = ["", "a", "A", "a ", "ab", "a,b:\"c\"\n", "键\u{1f511}", "0"];

/// A version that no key ever reaches. Its low 32 bits are zero, so if it is truncated, it looks like the version of an
/// absent key.
const NEVER_REACHED: Version = Version(1 << 40);

/// A workload that runs in rounds. In each round, a client gets a key, then puts a new value at the version it read.
#[derive(Debug, Clone)]
pub struct Load {
    /// The keys to use. Each round picks one at random.
    pub keys: Vec<String>,
    /// The maximum length of a pause. A client may pause after each get and after each put, with probability 0.5.
    pub longest_pause: Duration,
    /// The probability that a put writes an unusual value, such as an empty or long string. Independently, with the
    /// same probability, a put uses an unusual version instead of the one that the client read.
    pub oddness: f64,
}

impl Load {
    /// Creates a load on the keys `k0`, `k1`, ..., with unique values and without pauses.
    pub fn on_keys(count: usize) -> Load {
        let keys = (0..count).map(|n| format!("k{n}")).collect();
        Load { keys, longest_pause: Duration::ZERO, oddness: 0.0 }
    }

    /// Creates a load with unusual keys, values and versions, for a generated run.
    pub fn generate(rng: &mut Rng, longest_pause: Duration) -> Load {
        let count = rng.random_range(1..=3);
        let keys = ODD_STRINGS.sample(rng, count).map(|&key| key.to_owned()).collect();
        Load { keys, longest_pause, oddness: rng.random_range(0.0..0.5) }
    }

    /// Runs rounds of one get and one put on `client`, for as long as `goes_on` returns `true`.
    pub fn run(&self, client: &KvClient, rng: &mut Rng, mut goes_on: impl FnMut() -> bool) {
        for round in (0_u64..).take_while(|_| goes_on()) {
            let key = &self.keys[rng.random_range(0..self.keys.len())];
            let read = client.get(key).unwrap_or_default();
            self.pause(rng);

            let unique = format!("{}.{round}", client.client().name());
            let value = if rng.random_bool(self.oddness) {
                odd_value(rng, unique, read.value)
            } else {
                unique
            };
            let is_odd = rng.random_bool(self.oddness);
            let version = if is_odd { odd_version(rng, read.version) } else { read.version };
            // Whatever the result is, the linearizability check decides whether it is correct.
            let _ = client.put(key, &value, version);
            self.pause(rng);
        }
    }

    /// Reads every key, so that the history shows the effect of the last puts.
    pub fn read_all(&self, client: &KvClient) {
        for key in &self.keys {
            client.get(key);
        }
    }

    fn pause(&self, rng: &mut Rng) {
        if !self.longest_pause.is_zero() && rng.random_bool(0.5) {
            time::sleep(self.longest_pause.mul_f64(rng.random()));
        }
    }
}

/// Returns a long value, the value that the key already has, or one of [`ODD_STRINGS`].
fn odd_value(rng: &mut Rng, unique: String, current: String) -> String {
    match rng.random_range(0..4) {
        0 => unique + &".".repeat(300),
        1 => current,
        _ => ODD_STRINGS[rng.random_range(0..ODD_STRINGS.len())].to_owned(),
    }
}

/// Returns a version that the key has already had, or one that it will never reach.
///
/// Versions that the key may reach later are avoided, because a delayed request with such a version could take effect
/// after its put has returned.
fn odd_version(rng: &mut Rng, read: Version) -> Version {
    match rng.random_range(0..3) {
        0 => Version::ABSENT,
        1 => Version(read.0.saturating_sub(1)),
        _ => NEVER_REACHED,
    }
}
