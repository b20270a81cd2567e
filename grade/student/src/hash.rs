//! File hashes and unpredictable seeds.

use labrecord::Seed;
use labworkspace::files::Files;
pub use labworkspace::files::scratch::secret;
use sha2::{Digest as _, Sha256};

/// Hashes the paths and contents of `files`. The result is the same on every machine.
pub fn of_files(files: &Files) -> String {
    of_parts(files.iter().flat_map(|(path, contents)| [path.as_bytes(), contents]))
}

/// Hashes a list of byte strings. Each is prefixed with its length, so moving a boundary changes the hash.
pub fn of_parts<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    format!("{:016x}", first_bytes(hash))
}

/// Returns the seed of the `n`-th run of a test. It cannot be predicted without the secret.
pub fn seed(secret: &str, test: &str, n: u64) -> Seed {
    Seed(first_bytes(Sha256::new_with_prefix(format!("{secret} {test} {n}"))))
}

fn first_bytes(hash: Sha256) -> u64 {
    hash.finalize().iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
