//! Confidence bounds on a failure rate.

/// Returns an upper bound on the probability that a run fails, given `failures` failures in `runs` independent runs.
///
/// This is the exact bound at 95 % confidence (Clopper and Pearson 1934): if runs failed with this probability, the
/// chance of seeing at most `failures` failures would be 5 %. Returns 1 if there were no runs.
pub fn upper_bound(failures: u64, runs: u64) -> f64 {
    const CHANCE: f64 = 0.05;
    if failures >= runs {
        return 1.0;
    }
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..60 {
        let middle = f64::midpoint(low, high);
        if at_most(failures, runs, middle) > CHANCE {
            low = middle;
        } else {
            high = middle;
        }
    }
    high
}

/// Returns the probability of at least one failure in `n` runs that each fail with probability `p`.
pub fn any_failure(n: u64, p: f64) -> f64 {
    -(n as f64 * (-p).ln_1p()).exp_m1()
}

/// Returns the probability of at most `k` failures in `n` runs that each fail with probability `p`.
pub fn at_most(k: u64, n: u64, p: f64) -> f64 {
    // Sum the probabilities of exactly 0, 1, ..., `k` failures, computing each from the previous one. Work with
    // logarithms, because the first probability can underflow.
    let mut log_term = n as f64 * (-p).ln_1p();
    let mut sum = log_term.exp();
    for i in 0..k {
        log_term += ((n - i) as f64 / (i + 1) as f64 * p / (1.0 - p)).ln();
        sum += log_term.exp();
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn near(bound: f64, expected: f64) {
        assert!((bound / expected - 1.0).abs() < 1e-3, "{bound} is not {expected}");
    }

    #[test]
    fn the_bound_matches_clopper_pearson() {
        // With no failures, the bound has a closed form: it solves `(1 - p)^runs = 0.05`.
        for runs in [1, 10, 100, 400, 1000, 1_000_000] {
            near(upper_bound(0, runs), 1.0 - 0.05_f64.powf(1.0 / runs as f64));
        }
        // Values from published tables of the one-sided 95 % bound, and edge cases.
        for (failures, runs, bound) in [
            (1, 10, 0.394_16),
            (5, 10, 0.777_56),
            (9, 10, 0.994_88),
            (5, 100, 0.102_25),
            (500, 1000, 0.526_48),
            (0, 0, 1.0),
            (10, 10, 1.0),
        ] {
            near(upper_bound(failures, runs), bound);
        }
        // With this many runs, the first term of the sum in `at_most` underflows an `f64`.
        assert!(upper_bound(100_000, 200_000) > 0.5);
    }

    #[test]
    fn many_chances_to_fail() {
        near(any_failure(20, 0.03), 0.4562);
        near(any_failure(20, 1.0), 1.0);
    }
}
