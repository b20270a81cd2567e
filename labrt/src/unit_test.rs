//! A shortcut for running a unit test of lab code inside a simulation.

use std::env;

use crate::sim::{self, Config};

/// Runs the body of a unit test in a simulation, and returns its result.
///
/// The test then runs in virtual time, and its seed decides the schedule. The seed comes from `LAB_SEED`, and defaults
/// to 1.
///
/// ```
/// use labrt::time::{self, Duration, Instant};
///
/// labrt::simulate(|| {
///     let start = Instant::now();
///     time::sleep(Duration::from_secs(60));
///     assert!(start.elapsed() >= Duration::from_secs(60));
/// });
/// ```
///
/// # Panics
///
/// Panics if any task panics, if the tasks deadlock, or if `LAB_SEED` is not a number.
#[track_caller]
pub fn simulate<T: Send + 'static>(body: impl FnOnce() -> T + Send + 'static) -> T {
    crate::harness_only!("simulate");
    let seed = seed();
    let body = || {
        sim::seed_std_hashers();
        body()
    };
    match sim::run(Config::with_seed(seed), body).result {
        Ok(value) => value,
        Err(failure) => panic!("{failure} (LAB_SEED={seed:#x})"),
    }
}

fn seed() -> u64 {
    // As in the graded tests, `cargo test NAME -- LAB_SEED=7` overrides the environment.
    let argument = env::args_os()
        .rev()
        .find_map(|word| Some(word.to_str()?.strip_prefix("LAB_SEED=")?.to_owned()));
    let text = argument.or_else(|| env::var("LAB_SEED").ok()).unwrap_or_default();
    let text = text.trim().to_ascii_lowercase();
    let seed = match text.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16),
        None if text.is_empty() => Ok(1),
        None => text.parse(),
    };
    seed.unwrap_or_else(|_| {
        panic!("LAB_SEED takes a number, such as 7 or 0x5eed, and not `{text}`")
    })
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "voted twice")]
    fn a_panic_in_any_task_fails_the_test() {
        crate::simulate(|| drop(crate::thread::spawn(|| panic!("voted twice")).join()));
    }
}
