//! Resource limits for the linearizability search.

/// Resource limits for the search.
///
/// The limits count steps, comparisons and bytes rather than time, so the verdict is the same on every machine.
///
/// A key needs no search if each get's answer shows which writes produced that answer. Such a key can be checked with
/// any budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// The maximum number of search steps, across all keys. A step tries one operation in one
    /// state, and takes about 100 ns to 1 µs.
    pub steps: u64,
    /// The maximum number of comparisons, across all keys. A single step may need many comparisons, each of which takes
    /// a few nanoseconds.
    ///
    /// The search compares values, and also compares its current position with cached ones. A position includes a bit
    /// set of operations, and comparing two such sets counts as one comparison per 64 bits.
    pub work: u64,
    /// The maximum size of the cache of search positions, in bytes, across all keys.
    pub bytes: u64,
}

impl Budget {
    pub(crate) const NOTHING: Self = Self { steps: 0, work: 0, bytes: 0 };

    /// Creates a budget with the given step limit, and defaults for the other limits.
    pub fn of_steps(steps: u64) -> Self {
        Self { steps, ..Self::default() }
    }

    /// Returns the name of a resource that is used up, or `None` if there is none. `self` holds the amounts used so
    /// far, and `limit` holds the amounts allowed.
    pub(crate) fn exhausted(self, limit: Self) -> Option<&'static str> {
        match self {
            Self { steps, .. } if steps >= limit.steps => Some("steps"),
            Self { work, .. } if work >= limit.work => Some("comparisons"),
            Self { bytes, .. } if bytes >= limit.bytes => Some("memory"),
            _ => None,
        }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            steps: self.steps + other.steps,
            work: self.work + other.work,
            bytes: self.bytes + other.bytes,
        }
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        Self {
            steps: self.steps.saturating_sub(other.steps),
            work: self.work.saturating_sub(other.work),
            bytes: self.bytes.saturating_sub(other.bytes),
        }
    }
}

impl Default for Budget {
    /// Creates a budget of two million steps, which take a few seconds at most. This is hundreds of times more steps
    /// than a correct server's history needs. The memory limit is half of the limit for a graded run.
    fn default() -> Self {
        Self { steps: 2_000_000, work: 1_000_000_000, bytes: 512 << 20 }
    }
}
